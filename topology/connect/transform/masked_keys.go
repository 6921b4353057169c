package transform

// The key of a captured change identifies its row, and usually repeats a column of the value. Masks can go wrong on it in two ways:
//
//	a mask of the key without a hash    ann@example.org and bob@example.org become one row, and a deletion of either removes it
//	a mask of the value alone           the key still shows the text, and a sink may store it

import (
	"reflect"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// maskRole is what a transform means for the keys of captured changes.
type maskRole uint8

const (
	masksNothing maskRole = iota // or it hashes the key, which keeps keys distinct
	masksValue
	mergesKeys
)

func maskRoleOf(kind string, c connect.Config) maskRole {
	name, side, _ := strings.Cut(kind, "$")
	switch {
	case name != maskPattern.name && name != maskField.name:
		return masksNothing
	case side == "Value":
		return masksValue
	case isHash(kind, c):
		return masksNothing
	}
	return mergesKeys
}

func isHash(kind string, c connect.Config) bool {
	return strings.HasPrefix(kind, maskPattern.name+"$") && c["hash.key"] != ""
}

// maskedText is a text of the key that a link has removed from the value.
type maskedText struct {
	name, text string
	by         *link
}

// keyWatch follows one record through a chain.
type keyWatch struct {
	masked []maskedText
}

// follow takes the record as it entered the chain, its key and value before a link, and the link's result.
func (w *keyWatch) follow(l *link, entered *connect.Record, key, value data.Value, r *connect.Record) {
	if l.role == masksNothing || !isCapturedChange(entered) {
		return
	}
	if l.role == mergesKeys {
		if !reflect.DeepEqual(key.Tree, r.Key.Tree) {
			l.warn("it masks the keys of captured changes, so different rows may get the same key, and then replace and delete each other: " +
				"use MaskPattern with the same hash.key on the key and the value, and copy the table again")
		}
		return
	}
	for _, f := range slices.Concat(fieldsOfKey(entered.Key), fieldsOfKey(key)) {
		text := textOf(f.Value)
		before, after := countField(value.Tree, f.Name, text), countField(r.Value.Tree, f.Name, text)
		if after < before && (f.Name != "" || after == 0) { // without a name, another field may have had the same text
			w.masked = append(w.masked, maskedText{f.Name, text, l})
		}
	}
}

// end warns of the masked texts that the chain has left in the key.
func (w *keyWatch) end(r *connect.Record) {
	for _, m := range w.masked {
		fields := fieldsOfKey(r.Key)
		if i := slices.IndexFunc(fields, func(f data.Member) bool { return f.Name == m.name }); i >= 0 {
			fields = fields[i : i+1] // another column of the key may have the same text
		}
		if slices.ContainsFunc(fields, func(f data.Member) bool { return textOf(f.Value) == m.text }) {
			m.by.warn("it masks a field in the value that the key has unmasked: use MaskPattern and MaskPattern$Key with the same hash.key, " +
				"after a Cast to string for a number, and copy the table again")
		}
	}
}

// fieldsOfKey also reads the JSON that a converter has left as text or bytes. A key that is no object is one field without a name.
func fieldsOfKey(key data.Value) data.Object {
	tree := key.Tree
	if text := textOf(tree); text != "" {
		if parsed, err := data.ParseJSON([]byte(text)); err == nil {
			tree = parsed
		}
	}
	if fields, isObject := tree.(data.Object); isObject {
		return fields
	}
	return data.Object{{Value: tree}}
}

// textOf returns "" for null and for an object.
func textOf(tree any) string {
	if _, isObject := tree.(data.Object); isObject || tree == nil {
		return ""
	}
	return string(data.AppendText(nil, data.Value{Tree: tree}))
}

func isCapturedChange(r *connect.Record) bool {
	if _, isEnvelope := change.Of(r.Value); isEnvelope {
		return true
	}
	if _, isStamped := origin.Captured(r.Headers); isStamped {
		return true
	}
	// A source stamps its records only after the transforms. A file may be called like the log, but its offsets have two numbers.
	isOfLog := r.Position.Where == origin.WhereLog && r.Position.At[2] != 0
	return isOfLog || slices.ContainsFunc(r.Headers, func(h record.Header) bool { return h.Key == origin.HeaderSnapshot })
}

// countField returns how many fields of a name have a text, in an object and in the objects within it. "" is any name, and no text.
func countField(tree any, name, text string) (count int) {
	fields, _ := tree.(data.Object)
	for _, f := range fields {
		if text != "" && (name == "" || f.Name == name) && textOf(f.Value) == text {
			count++
		}
		count += countField(f.Value, name, text)
	}
	return count
}
