package statements

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/debezium"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: a declaration of 0.3.0 keeps its types if its records are sampled before its connector first describes it. Method: both orders;
// as a control, the same description after another one is a change.
func TestSampleBeforeFirstDescription(t *testing.T) {
	table := func(of row.Type) CapturedTable {
		id := sql.Column{Column: row.Column{Name: "id", Type: row.Of(row.Int)}, Key: true}
		return CapturedTable{Topic: "t", Columns: []sql.Column{id, {Column: row.Column{Name: "c", Type: of}}}}
	}
	for _, first := range []string{"nothing", "sample", "description"} {
		e, _ := engineWith(t, &query{})
		plain, c := table(row.Of(row.Varchar)), readCatalog(nil)
		s := &source{Inferred: true, Source: sql.Source{
			Name: "t", Topic: "t", Table: true, KeyFormat: "DEBEZIUM", ValueFormat: "DEBEZIUM", Columns: plain.Columns,
		}}
		c.sources["T"] = s
		b := e.binder(requester{ports: &e.ports}, nil, c.draft(), Request{})
		switch first {
		case "sample":
			r := sql.Record{Key: []byte(`{"id":1}`), Value: []byte(`{"op":"c","after":{"id":1,"c":"Ann"},"source":{}}`)}
			columns, guessed, err := debezium.New(convert.Auto(nil)).Infer("t", []sql.Record{r})
			if s.compareWithRow(columns, guessed, r.Value, debezium.Evidence{}); err != nil || s.Seen == nil {
				t.Fatalf("it was not sampled: %v", err)
			}
		case "description":
			b.followTable(s, plain, "0")
		}
		for _, shape := range []string{"1", "2"} {
			b.followTable(b.draft.sources["T"], table(citextType(t)), shape)
			next := b.draft.sources["T"]
			if kept := next.Columns[1].Type.Rules == nil; kept != (first != "description") || kept != next.Doubts["c"].Equality {
				t.Errorf("after %s: %s", first, encode(&body{Source: next}))
			}
		}
	}
}

// Goal: the unit of a column and what a terminated query has left keep their meaning. Method: a sample of each; rows in two units.
func TestStoredDoubts(t *testing.T) {
	text, err := os.ReadFile("../../tests/stored/testdata/sql-doubts-1.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	var table, view body
	for i, into := range []*body{&table, &view} {
		if err := json.Unmarshal(bytes.Split(text, []byte("\n"))[i], into); err != nil {
			t.Fatal(err)
		}
	}
	for at, differs := range map[string]bool{"1767225600000": false, "1767225600000000": true} {
		e := debezium.New(convert.Auto(nil)).Evidence("t", []sql.Record{{Key: []byte(`{"id":1}`), Value: []byte(`{"at":` + at + `}`)}})
		if got := table.Source.weigh(e, nil, true); strings.Contains(got, "one unit") != differs {
			t.Errorf("%s: %q", at, got)
		}
	}
	want := terminated{
		rel.MySQL | rel.OtherDatabase, doubts{"c": {Lacks: debezium.LacksPadding, Equality: true}},
		rel.Samples{"k": {"B", "a"}, "any": {}}, "of literals",
	}
	if got := view.Source.Terminated; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
