package mutation

import (
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Goal: a field counts as left out only if it has a value and no column, at any depth.
func TestFieldCheck(t *testing.T) {
	item := row.Type{Kind: row.Struct, Fields: []row.Column{{Name: "n", Type: row.Of(row.Int)}}}
	covers := FieldCheck(source.Source{ValueFormat: source.JSONFormat, Columns: []source.Column{
		{Column: row.Column{Name: "id", Type: row.Of(row.Int)}, Key: true, OnlyInKey: true},
		{Column: row.Column{Name: "doc", Type: row.Of(row.JSON)}},
		{Column: row.Column{Name: "items", Type: row.MapOf(row.ArrayOf(item))}},
	}}, nil)
	for value, want := range map[string]bool{
		`{"items": {"a": [{"N": 1}, null, {}], "b": []}, "id": 1, "DOC": {"any": [1]}, "more": null}`: true,
		`{}`: true, `{"id": 1, "more": 0}`: false, `{"items": {"a": [{"n": 1}, {"more": ""}]}}`: false,
	} {
		if covers([]byte(value)) != want {
			t.Errorf("%s: want %t", value, want)
		}
	}
}
