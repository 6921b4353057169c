package capture

import (
	"math"
	"testing"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: the header names each column once, and only if a row needs it. Method: pairs of rows.
func TestPlainTypes(t *testing.T) {
	table := Table{typed: typedColumns([]Column{
		{Name: "s", Schema: &data.Schema{Type: data.TypeString}}, {Name: `b"`, Schema: &data.Schema{Type: data.TypeBytes}},
		{Name: "f", Schema: &data.Schema{Type: data.TypeFloat64}},
	}, true)}
	row := func(b any, f float64) data.Object { return data.Object{{Value: "text"}, {Value: b}, {Value: f}} }
	for want, rows := range map[string][2]data.Object{
		``:                            {nil, row(nil, 1)},
		`{"f":"float"}`:               {row(nil, math.NaN()), nil},
		`{"b\"":"bytes","f":"float"}`: {row([]byte{1}, 1), row([]byte{2}, math.Inf(1))},
	} {
		if got, needed := table.plainTypes(rows[0], rows[1]); string(got.Value) != want || needed != (want != "") {
			t.Errorf("got %s, want %s", got.Value, want)
		}
	}
}
