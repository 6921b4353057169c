package schemaformat_test

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: NUMERIC, INTERVAL, JSON and special DOUBLEs survive a topic exactly, in every format. Method: write and read, as a column, as
// the whole value, and within an ARRAY.
func TestExactKinds(t *testing.T) {
	for kind, texts := range map[row.Kind][]string{
		row.Numeric:  {"0", "-1.500", "1e60", "1e-60"},
		row.Interval: {"0", "24 hours", "-1 year 2 days -00:00:00.001"},
		row.JSON:     {"null", `"null"`, `""`, "1.0", `{"a": [null, "x,\n"]}`},
		row.Double:   {"NaN", "Infinity", "-Infinity", "-0"},
	} {
		var values row.Row
		for _, text := range texts {
			v, err := row.ParseText(row.Of(kind), text)
			if err != nil {
				t.Fatal(text, err)
			}
			values = append(values, v)
		}
		for _, name := range slices.Concat(names, []string{"JSON", "DELIMITED", "KAFKA"}) {
			if name == "JSON_SR" && kind == row.Double { // its schema says number, so it refuses them
				continue
			}
			survive(t, name, row.Of(kind), name != "PROTOBUF", values...)
			if name != "KAFKA" {
				survive(t, name, row.Of(kind), false, append(values, row.Value{})...)
			}
			if name != "KAFKA" && name != "DELIMITED" {
				survive(t, name, row.ArrayOf(row.Of(kind)), false, row.Pack(values...))
			}
		}
	}
}

func survive(t *testing.T, name string, typ row.Type, unwrapped bool, values ...row.Value) {
	w := newWorld(t)
	all := schemaformat.All(w)
	maps.Copy(all, format.BuiltIn())
	s := format.Spec{Topic: "t", Columns: []row.Column{{Name: "x", Type: typ}}, Unwrapped: unwrapped}
	read, err := all[name].Reader(s, []int{0})
	w.must(err)
	for _, v := range values {
		write, err := all[name].Writer(s) // a new one finds the schema that the last has registered
		w.must(err)
		record, err := write(nil, row.Row{v})
		got := make(row.Row, 1)
		if err = errors.Join(err, read(record, got)); err != nil || got[0] != v {
			t.Errorf("%s %s: %v comes back as %v, %v", name, typ, v, got[0], err)
		}
	}
}
