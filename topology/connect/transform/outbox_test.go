package transform_test

import (
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: only what EventRouter drops of an outbox's deletes and truncations is a cleanup. Method: a letter for each operation, 0 for a
// tombstone, and for each of them whether it is dropped as a cleanup (c), dropped otherwise (d), or kept (k).
func TestCleanupOfOutbox(t *testing.T) {
	row := data.Object{{Name: "id", Value: int64(7)}}
	for _, c := range []struct{ line, ops, want string }{
		{"EventRouter ; table.op.invalid.behavior=warn", "d0tu", "cccd"},
		{"EventRouter", "0", "d"},
		{"Unwrap || EventRouter", "cd0", "kdd"},
		{"EventRouter ; if=RecordIsTombstone ; negate=true", "d0", "dk"},
		{"Filter", "d0", "dd"},
	} {
		chain, got := chainOf(t, c.line), ""
		for _, op := range c.ops {
			r := connect.Record{Topic: "t", Key: data.Value{Tree: row}}
			rows := data.Object{{Name: "before", Value: row}, {Name: "after", Value: row}}
			if op == 't' {
				rows = data.Object{{Name: "before"}, {Name: "after"}}
			}
			if op != '0' {
				r.Value.Tree = append(rows, data.Member{Name: "source", Value: data.Object{}}, data.Member{Name: "op", Value: string(op)})
			}
			switch keep, err := chain.Apply(&r); {
			case err != nil:
				t.Fatalf("%s: %v", c.line, err)
			case keep:
				got += "k"
			case chain.DroppedCleanup():
				got += "c"
			default:
				got += "d"
			}
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
