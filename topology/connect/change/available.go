package change

import (
	"encoding/base64"
	"slices"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// unavailableInJSON is Unavailable as it appears in JSON without a schema when its field is bytes.
var unavailableInJSON = base64.StdEncoding.EncodeToString([]byte(Unavailable))

// Available returns a row without the members whose value is Unavailable, and reports whether there were any. A sink leaves those
// columns unchanged.
func Available(row data.Value) (rest data.Value, partial bool) {
	o, _ := row.Tree.(data.Object)
	if !slices.ContainsFunc(o, func(m data.Member) bool { return unavailable(m.Value) }) {
		return row, false
	}
	members := data.Object{}
	if row.Schema != nil {
		rest.Schema = &data.Schema{Type: data.TypeStruct}
	}
	for i, m := range o {
		if unavailable(m.Value) {
			continue
		}
		if members = append(members, m); rest.Schema != nil {
			rest.Schema.Fields = append(rest.Schema.Fields, data.Field{Name: m.Name, Schema: row.Member(i).Schema})
		}
	}
	rest.Tree = members
	return rest, true
}

func unavailable(tree any) bool {
	switch tree := tree.(type) {
	case string:
		return tree == Unavailable || tree == unavailableInJSON
	case []byte:
		return string(tree) == Unavailable
	case []any:
		return len(tree) == 1 && unavailable(tree[0])
	}
	return false
}
