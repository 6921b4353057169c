package source

import (
	"slices"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// documentSlots returns the slots of the captured columns that tell JSON's null from NULL, by name. It is nil without any.
func (s Source) documentSlots(slots []int) (byName map[string]int) {
	for i, c := range s.Columns {
		t := c.Type
		if t.Kind == row.Array {
			t = *t.Element
		}
		if t.Kind == row.JSON && t.Rules != nil && slots[i] >= 0 && s.ValueFormat == DebeziumFormat {
			if byName == nil {
				byName = map[string]int{}
			}
			byName[c.Name] = slots[i]
		}
	}
	return byName
}

// restoreJSONNulls completes a decoded row. A change event in plain JSON has null for both JSON's null and NULL, and
// the header change.HeaderExact tells them apart.
func (d *Decoder) restoreJSONNulls(headers []records.Header, dst row.Row) {
	if d.documents == nil {
		return
	}
	exact, _ := change.ExactOf(headers) // a header that no connector has written has no notes
	for name, note := range exact.After {
		switch slot, wanted := d.documents[name]; {
		case !wanted:
		case note.Text == change.JSONNull && !dst[slot].Set && !d.isArray(name):
			dst[slot] = row.FromText("null")
		case note.Elements != nil && dst[slot].Set && d.isArray(name):
			elements := dst[slot].Parts()
			for i := range elements {
				if note.Elements[i] == change.JSONNull {
					elements[i] = row.FromText("null")
				}
			}
			dst[slot] = row.Pack(elements...)
		}
	}
}

func (d *Decoder) isArray(column string) bool {
	return slices.ContainsFunc(d.Columns, func(c Column) bool { return c.Name == column && c.Type.Kind == row.Array })
}
