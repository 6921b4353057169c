package source

import (
	"maps"
	"slices"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// approximableColumns lists the captured columns that a query uses, and whose fields may stand for a value that they cannot hold.
func (s Source) approximableColumns(slots []int) (names []string) {
	kinds := []row.Kind{row.Date, row.Timestamp, row.Decimal, row.Numeric, row.Array}
	for i, c := range s.Columns {
		if s.ValueFormat == DebeziumFormat && slots[i] >= 0 && slices.Contains(kinds, c.Type.Kind) {
			names = append(names, c.Name)
		}
	}
	return names
}

// Approximated says why the decoded row of a change event differs from the database's, or returns "". Such a row is kept, since its
// other columns are right, and stored views have it. The text has no data of the row.
//
// Unstable: it is for the engine's scans.
func (d *Decoder) Approximated(headers []records.Header) string {
	if d.approximable == nil {
		return ""
	}
	exact, _ := change.ExactOf(headers) // a header that no connector has written has no notes
	isLost := func(note string) bool {
		return !slices.Contains([]string{"", change.JSONNull, change.JSONString, "infinity", "-infinity"}, note)
	}
	for _, name := range d.approximable {
		switch note, noted := exact.After[name]; {
		case !noted:
		case note.Bounds != nil:
			return "column " + name + " of " + d.Name + " has an array with several dimensions or its own bounds, which is read as a plain list"
		case isLost(note.Text) || slices.ContainsFunc(slices.Collect(maps.Values(note.Elements)), isLost):
			return "column " + name + " of " + d.Name + " has a value that SQL cannot hold, such as a zero date or NaN, which is read as NULL"
		}
	}
	return ""
}
