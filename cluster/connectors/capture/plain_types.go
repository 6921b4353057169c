package capture

import (
	"encoding/json"
	"math"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// typesHeader names the columns whose strings are no text in JSON without a schema: {"photo":"bytes","ratio":"float"}. Only a record
// with bytes, NaN or an infinity has it. For an array, it has the type of the elements.
const typesHeader = "ms-types"

// plainTypes returns the typesHeader for the rows of an event, or false if they need none.
func (t *Table) plainTypes(rows ...data.Object) (record.Header, bool) {
	var types map[string]string
	for _, row := range rows {
		for i, m := range row {
			if name := plainType(t.shaped[i].Schema); name != "" && isWrittenAsString(m.Value) {
				if types == nil {
					types = map[string]string{}
				}
				types[m.Name] = name
			}
		}
	}
	if types == nil {
		return record.Header{}, false
	}
	value, _ := json.Marshal(types) // text cannot fail
	return record.Header{Key: typesHeader, Value: value}, true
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
