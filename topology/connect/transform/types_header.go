package transform

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"unsafe"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// followTypes updates change.HeaderTypes after a chain. It leaves out the columns that have got other values, since a reader would
// decode their text as base64, and adds the new names of those that were renamed.
func followTypes(r *connect.Record, was data.Value) {
	i := slices.IndexFunc(r.Headers, change.IsTypesHeader)
	if i < 0 {
		return
	}
	var former map[string]string
	if json.Unmarshal(r.Headers[i].Value, &former) != nil {
		return
	}
	types := maps.Clone(former)
	maps.DeleteFunc(types, func(column, _ string) bool { return hasNewValue(column, was, r.Value) })
	for column, name := range former {
		for _, renamed := range newNames(column, was, r.Value) {
			types[renamed] = name
		}
	}
	if from, to, found := renamedEmpty(was, r.Value); found && former[from] != "" {
		types[to] = former[from]
	}
	if maps.Equal(types, former) {
		return
	}
	if r.Headers = slices.Clone(r.Headers); len(types) == 0 {
		r.Headers = slices.Delete(r.Headers, i, i+1)
	} else {
		r.Headers[i].Value, _ = json.Marshal(types) // text cannot fail
	}
}

// newNames returns the other fields that have got a value of a column.
func newNames(column string, was, is data.Value) (names []string) {
	former := columnValues(was, column)
	for _, row := range rowsOf(is) {
		members, _ := row.Tree.(data.Object)
		for _, m := range members {
			if m.Name != column && slices.ContainsFunc(former[:], func(old any) bool { return isMoved(old, m.Value) }) {
				names = append(names, m.Name)
			}
		}
	}
	return names
}

// renamedEmpty finds the one empty string that has another name, since such a string has no address of its own.
func renamedEmpty(was, is data.Value) (from, to string, found bool) {
	gone, added := emptyFields(was), emptyFields(is)
	for name := range gone {
		if added[name] {
			delete(gone, name)
			delete(added, name)
		}
	}
	if len(gone) != 1 || len(added) != 1 {
		return "", "", false
	}
	from, to = slices.Collect(maps.Keys(gone))[0], slices.Collect(maps.Keys(added))[0]
	existed := columnValues(was, to) // then it may have been masked
	return from, to, !slices.ContainsFunc(existed[:], func(tree any) bool { return tree != nil })
}

func emptyFields(v data.Value) map[string]bool {
	names := map[string]bool{}
	for _, row := range rowsOf(v) {
		members, _ := row.Tree.(data.Object)
		for _, m := range members {
			if m.Value == "" {
				names[m.Name] = true
			}
		}
	}
	return names
}

// isMoved compares addresses, because text may equal the base64 of other bytes. Short strings can share theirs, but are neither base64
// nor NaN.
func isMoved(old, tree any) bool {
	const shortest = len("NaN")
	switch old := old.(type) {
	case string:
		text, ok := tree.(string)
		return ok && len(old) >= shortest && text == old && unsafe.StringData(text) == unsafe.StringData(old)
	case []any:
		list, ok := tree.([]any)
		return ok && len(old) > 0 && len(list) == len(old) && &list[0] == &old[0]
	case []byte, float32, float64: // not yet JSON, so the tree has its type
		return reflect.TypeOf(old) == reflect.TypeOf(tree) && sameTree(old, tree)
	}
	return false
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

// rowsOf takes a value both as a row and as an envelope, since a transform may turn one into the other.
func rowsOf(v data.Value) [3]data.Value {
	before, _ := v.Field("before")
	after, _ := v.Field("after")
	return [...]data.Value{v, before, after}
}

func columnValues(v data.Value, column string) (trees [3]any) {
	for i, row := range rowsOf(v) {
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
