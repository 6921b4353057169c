package jsonb

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
)

// Kind is the type of a JSON value. Kinds are numbered in their sort order.
type Kind byte

// The kinds.
const (
	KindNull Kind = iota + 1
	KindString
	KindNumber
	KindBoolean
	KindArray
	KindObject
)

// String returns the name that jsonb_typeof gives.
func (k Kind) String() string {
	return [...]string{"null", "string", "number", "boolean", "array", "object"}[k-1]
}

// KindOf returns the kind of doc.
func KindOf(doc string) Kind {
	switch doc[:min(len(doc), 1)] {
	case "", "n":
		return KindNull
	case `"`:
		return KindString
	case "t", "f":
		return KindBoolean
	case "[":
		return KindArray
	case "{":
		return KindObject
	}
	return KindNumber
}

// Text returns a string unquoted, and other values unchanged.
func Text(doc string) string {
	if KindOf(doc) == KindString {
		return jsonscan.Unquote(doc)
	}
	return doc
}

// Elements returns the elements of an array. Other values have none.
func Elements(doc string) (all []string) {
	p := jsonscan.New(doc)
	for more := p.Peek() == '[' && p.Open(']'); more; more = p.More(']') {
		all = append(all, p.Value(0))
	}
	return all
}

// Members returns the members of an object. Other values have none.
func Members(doc string) (all []Member) {
	p := jsonscan.New(doc)
	for more := p.Peek() == '{' && p.Open('}'); more; more = p.More('}') {
		all = append(all, Member{p.Name(), p.Value(0)})
	}
	return all
}

// Field returns the value of a member, or "" if there is none.
func Field(doc, name string) string {
	p := jsonscan.New(doc)
	for more := p.Peek() == '{' && p.Open('}'); more; more = p.More('}') {
		if found, value := p.Name(), p.Value(0); found == name {
			return value
		}
	}
	return ""
}

// Element returns an element, counted from 0 or backwards from -1, or "" if there is none.
func Element(doc string, at int64) string {
	if at < 0 {
		at += Length(doc)
	}
	p := jsonscan.New(doc)
	for more := p.Peek() == '[' && p.Open(']'); more; more, at = p.More(']'), at-1 {
		if element := p.Value(0); at == 0 {
			return element
		}
	}
	return ""
}

// Length returns the number of Elements.
func Length(doc string) (n int64) {
	for next := ElementCursor(doc); next() != ""; {
		n++
	}
	return n
}

// ElementCursor returns a function that gives each of the Elements, and then "".
func ElementCursor(doc string) func() string {
	p := jsonscan.New(doc)
	more := p.Peek() == '[' && p.Open(']')
	return func() (element string) {
		if more {
			element, more = p.Value(0), p.More(']')
		}
		return element
	}
}

// MemberCursor returns a function that gives each of the Members, and then false.
func MemberCursor(doc string) func() (Member, bool) {
	p := jsonscan.New(doc)
	more := p.Peek() == '{' && p.Open('}')
	return func() (m Member, ok bool) {
		if ok = more; ok {
			m, more = Member{p.Name(), p.Value(0)}, p.More('}')
		}
		return m, ok
	}
}

// AppendKey appends bytes that sort as doc does in PostgreSQL, and are no prefix of another value's. Keys are stored.
func AppendKey(dst []byte, doc string) []byte {
	if doc == "[]" { // at the top level, PostgreSQL sorts it below all scalars
		return append(dst, 0)
	}
	return appendKey(dst, doc)
}

func appendKey(dst []byte, doc string) []byte {
	kind := KindOf(doc)
	switch dst = append(dst, byte(kind)); kind {
	case KindNumber:
		dst = numeric.AppendKey(dst, doc)
	case KindString, KindBoolean:
		dst = append(append(dst, Text(doc)...), 0)
	case KindArray:
		elements := Elements(doc)
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(elements)))
		for _, element := range elements {
			dst = appendKey(dst, element)
		}
	case KindObject:
		members := Members(doc)
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(members)))
		for _, m := range members {
			dst = appendKey(append(append(dst, m.Name...), 0), m.Value)
		}
	}
	return dst
}
