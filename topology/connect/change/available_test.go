package change

import (
	"testing"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: the mark is found in each of its forms, and the members that stay keep their schemas.
// Method: a row with all forms before a date; then what is left of it.
func TestAvailable(t *testing.T) {
	row := data.Value{Schema: &data.Schema{Fields: make([]data.Field, 5)}, Tree: data.Object{
		{Name: "a", Value: Unavailable}, {Name: "b", Value: []byte(Unavailable)}, {Name: "c", Value: []any{Unavailable}},
		{Name: "d", Value: "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="}, {Name: "day", Value: int32(1)},
	}}
	row.Schema.Fields[4].Schema = &data.Schema{Type: data.TypeInt32, Name: data.NameDays}
	rest, partial := Available(row)
	if got := string(data.AppendJSON(nil, rest)); !partial || got != `{"day":"1970-01-02"}` {
		t.Fatal(got, partial)
	}
	if _, partial := Available(rest); partial {
		t.Fatal("a whole row is taken for a partial one")
	}
}
