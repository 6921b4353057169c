package statements

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: a declaration, a plan and a record with a database's types and microseconds keep their meaning. Method: the sample's definitions
// are written back, its plan is compiled to the same state, and its record is read.
func TestStoredDatabaseTypes(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile("../../tests/stored/testdata/sql-types-1.jsonl")
	must(err)
	lines := bytes.Split(text, []byte("\n"))
	var table, view body
	var r sql.Record
	for i, into := range []any{&table, &view, &r} {
		must(json.Unmarshal(lines[i], into))
		if b, ok := into.(*body); ok && !bytes.Equal(encode(b), lines[i]) {
			t.Errorf("line %d is written back as %s", i+1, encode(b))
		}
	}
	p, err := view.Query.compile(sql.Env{Formats: format.BuiltIn()}, dataflow.Cluster{})
	if must(err); p.State != view.Query.State {
		t.Errorf("the plan has the state %s, want %s", p.State, view.Query.State)
	}
	reader, err := sql.NewRecordReader(table.Source.Source, format.BuiltIn())
	must(err)
	values, err := reader.ReadWithHeaders(r.Key, r.Value, r.Headers)
	if must(err); values[0].Micros() != 999_600 || values[1].Micros() != 1_000_007 {
		t.Errorf("the record is read as %v", values)
	}
}

// Goal: a YEAR and a declared unit of time keep their meaning. Method: a record is read with the sample's declaration.
func TestStoredTimeUnit(t *testing.T) {
	text, err := os.ReadFile("../../tests/stored/testdata/sql-units-1.json")
	if err != nil {
		t.Fatal(err)
	}
	var table body
	if err := json.Unmarshal(text, &table); err != nil {
		t.Fatal(err)
	}
	formats := format.BuiltIn()
	addDebezium(formats)
	reader, err := sql.NewRecordReader(table.Source.Source, formats)
	if err != nil {
		t.Fatal(err)
	}
	values, err := reader.ReadWithHeaders([]byte(`{"y":2020}`), []byte(`{"y":2020,"at":1000007}`), nil)
	if err != nil || values[1].Micros() != 1_000_007 || table.Source.Columns[0].Type.Rules.Class != "mysql_year" {
		t.Errorf("the record is read as %v, %v", values, err)
	}
}

// Goal: the declaration of an actor type, a view's plan over it, and the names of its formats keep their meaning. Method: the sample's
// definitions are written back, its plan is compiled to the same state, and a state is read in each format.
func TestStoredActorTable(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile("../../tests/stored/testdata/sql-actors-1.jsonl")
	must(err)
	lines, formats := bytes.Split(text, []byte("\n")), format.BuiltIn()
	addActorFormats(formats)
	var table, view body
	for i, into := range []*body{&table, &view} {
		if must(json.Unmarshal(lines[i], into)); !bytes.Equal(encode(into), lines[i]) {
			t.Errorf("line %d is written back as %s", i+1, encode(into))
		}
	}
	p, err := view.Query.compile(sql.Env{Formats: formats}, dataflow.Cluster{})
	if must(err); p.State != view.Query.State {
		t.Errorf("the plan has the state %s, want %s", p.State, view.Query.State)
	}
	var states map[string]struct {
		Value []byte
		Want  string
	}
	must(json.Unmarshal(lines[2], &states))
	for name := range actorFormats {
		table.Source.ValueFormat = name
		reader, err := sql.NewRecordReader(table.Source.Source, formats)
		must(err)
		if values, err := reader.Read([]byte("ada"), states[name].Value); err != nil || values[1].Text != states[name].Want {
			t.Errorf("the state in %s is read as %v, %v", name, values, err)
		}
	}
}

// Goal: no value makes a format of actors panic, or give a state that is no JSON. Method: fuzzing.
func FuzzActorState(f *testing.F) {
	f.Add([]byte(`12345678{"$value":[1],"$millstream":{}}`))
	f.Fuzz(func(t *testing.T, value []byte) {
		for name, states := range actorFormats {
			read, _ := states.Reader(actorSource("t", "t").ValueSpec(), []int{0}) // it fails only for keys
			dst := make(row.Row, 1)
			if read(value, dst) == nil && dst[0].Set && !json.Valid([]byte(dst[0].Text)) {
				t.Errorf("%s reads %q as %q", name, value, dst[0].Text)
			}
		}
	})
}
