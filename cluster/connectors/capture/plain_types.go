package capture

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// typedColumn is a column that change.HeaderTypes may have to name.
type typedColumn struct {
	index  int    // in a record's row
	member string // of the header's JSON, after a comma
}

// typedColumns omits what a schema says, if the records have one.
func typedColumns(columns []Column, isPlain bool) (typed []typedColumn) {
	for i, c := range columns {
		kind := plainType(c.Schema)
		if c.isHex {
			kind = "hex"
		}
		if c.isHex || isPlain && kind != "" {
			name, _ := json.Marshal(c.Name) // text cannot fail
			typed = append(typed, typedColumn{i, "," + string(name) + `:"` + kind + `"`})
		}
	}
	return typed
}

// plainTypes returns the change.HeaderTypes for the rows of an event, or false if they need none.
func (t *Table) plainTypes(before, after data.Object) (record.Header, bool) {
	var value []byte
	for _, c := range t.typed {
		if before != nil && isWrittenAsString(before[c.index].Value) || after != nil && isWrittenAsString(after[c.index].Value) {
			value = append(value, c.member...)
		}
	}
	if value == nil {
		return record.Header{}, false
	}
	value[0] = '{'
	return record.Header{Key: change.HeaderTypes, Value: append(value, '}')}, true
}

func plainType(s *data.Schema) string {
	switch {
	case s.Type == data.TypeArray:
		return plainType(s.Element)
	case s.Type == data.TypeBytes && s.Name != data.NameDecimal:
		return "bytes"
	case s.Type == data.TypeFloat32, s.Type == data.TypeFloat64:
		return "float"
	}
	return ""
}

// isWrittenAsString also looks at the elements of an array. With several dimensions, they are strings already.
func isWrittenAsString(tree any) bool {
	switch tree := tree.(type) {
	case []byte, string:
		return true
	case float32:
		return math.IsNaN(float64(tree)) || math.IsInf(float64(tree), 0)
	case float64:
		return math.IsNaN(tree) || math.IsInf(tree, 0)
	case []any:
		return slices.ContainsFunc(tree, isWrittenAsString)
	}
	return false
}
