package transform

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// dropChangedTypes removes the columns that have got other values from change.HeaderTypes. A reader would decode their text as base64.
func dropChangedTypes(r *connect.Record, was data.Value) {
	i := slices.IndexFunc(r.Headers, change.IsTypesHeader)
	if i < 0 {
		return
	}
	var types map[string]string
	if json.Unmarshal(r.Headers[i].Value, &types) != nil {
		return
	}
	count := len(types)
	maps.DeleteFunc(types, func(column, _ string) bool { return hasNewValue(column, was, r.Value) })
	if len(types) == count {
		return
	}
	if r.Headers = slices.Clone(r.Headers); len(types) == 0 {
		r.Headers = slices.Delete(r.Headers, i, i+1)
	} else {
		r.Headers[i].Value, _ = json.Marshal(types) // text cannot fail
	}
}

func hasNewValue(column string, was, is data.Value) bool {
	former := columnValues(was, column)
	for _, tree := range columnValues(is, column) {
		if tree != nil && !slices.ContainsFunc(former[:], func(old any) bool { return sameTree(old, tree) }) {
			return true
		}
	}
	return false
}

// columnValues looks at both a row and an envelope, since a transform may turn one into the other.
func columnValues(v data.Value, column string) (trees [3]any) {
	before, _ := v.Field("before")
	after, _ := v.Field("after")
	for i, row := range []data.Value{v, before, after} {
		field, _ := row.Field(column)
		trees[i] = field.Tree
	}
	return trees
}

// sameTree also compares the JSON, in which NaN equals itself.
func sameTree(a, b any) bool {
	text := func(tree any) []byte { return data.AppendJSON(nil, data.Value{Tree: tree}) }
	return reflect.DeepEqual(a, b) || reflect.TypeOf(a) == reflect.TypeOf(b) && bytes.Equal(text(a), text(b))
}
