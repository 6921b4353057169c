package transform

// The key of a captured change identifies its row, and usually repeats a column of the value. Masks can go wrong on it in two ways:
//
//	a mask of the key without a hash    ann@example.org and bob@example.org become one row, and a deletion of either removes it
//	a mask of the value alone           the key still shows the text, and a sink may store it

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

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
	case name == maskPattern.name && c["hash.key"] != "":
		return masksNothing
	}
	return mergesKeys
}

// maskedText is a text of the key that a link has removed from the value.
type maskedText struct {
	text string
	by   *link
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
	fields, _ := key.Tree.(data.Object)
	for _, f := range fields {
		text, isText := f.Value.(string)
		if isText && countField(r.Value.Tree, f.Name, text) < countField(value.Tree, f.Name, text) {
			w.masked = append(w.masked, maskedText{text, l})
		}
	}
}

// end warns of the masked texts that the chain has left in the key.
func (w *keyWatch) end(r *connect.Record) {
	fields, _ := r.Key.Tree.(data.Object)
	for _, m := range w.masked {
		if i := slices.IndexFunc(fields, func(f data.Member) bool { return f.Value == m.text }); i >= 0 {
			m.by.warn(fmt.Sprintf("it masks field %.100q in the value, but the key has it unmasked: use MaskPattern and MaskPattern$Key with "+
				"the same hash.key, and copy the table again", fields[i].Name))
		}
	}
}

func isCapturedChange(r *connect.Record) bool {
	if _, isEnvelope := change.Of(r.Value); isEnvelope {
		return true
	}
	_, captured := origin.Captured(r.Headers)
	return captured
}

// countField returns how many fields of a name have a text, in an object and in the objects within it.
func countField(tree any, name, text string) (count int) {
	fields, _ := tree.(data.Object)
	for _, f := range fields {
		if f.Name == name && f.Value == text {
			count++
		}
		count += countField(f.Value, name, text)
	}
	return count
}
