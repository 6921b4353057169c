package jsonb

import (
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

var errPath = sqlstate.Define("22P02", "an element of the path is no integer where the JSON has an array")

// Concat merges two objects. Other values are joined into an array.
func Concat(a, b string) string {
	if KindOf(a) == KindObject && KindOf(b) == KindObject {
		return Object(append(Members(a), Members(b)...))
	}
	return Array(append(asElements(a), asElements(b)...))
}

func asElements(doc string) []string {
	if KindOf(doc) == KindArray {
		return Elements(doc)
	}
	return []string{doc}
}

// StripNulls removes the members that are null, at all levels.
func StripNulls(doc string) string {
	switch KindOf(doc) {
	case KindArray:
		elements := Elements(doc)
		for i := range elements {
			elements[i] = StripNulls(elements[i])
		}
		return Array(elements)
	case KindObject:
		members := slices.DeleteFunc(Members(doc), func(m Member) bool { return m.Value == "null" })
		for i := range members {
			members[i].Value = StripNulls(members[i].Value)
		}
		return Object(members)
	}
	return doc
}

// Set replaces the value at a path, or removes it if value is "". With create, it adds a value whose last step is missing.
func Set(doc string, path []string, value string, create bool) (_ string, err error) {
	if len(path) == 0 || KindOf(doc) < KindArray {
		return doc, nil
	}
	replaced := func(old string) (string, error) { // old is "" if the step is missing
		if len(path) == 1 && (old != "" || create) {
			return value, nil
		}
		return Set(old, path[1:], value, create)
	}
	if KindOf(doc) == KindObject {
		members := slices.DeleteFunc(Members(doc), func(m Member) bool { return m.Name == path[0] })
		part, err := replaced(Field(doc, path[0]))
		if part != "" {
			members = append(members, Member{path[0], part})
		}
		return Object(members), err
	}
	at, err := strconv.ParseInt(path[0], 10, 32)
	if err != nil {
		return "", errPath
	}
	padded := slices.Concat([]string{""}, Elements(doc), []string{""}) // positions beyond either end add there
	if at < 0 {
		at += int64(len(padded) - 2)
	}
	at = min(max(at+1, 0), int64(len(padded)-1))
	padded[at], err = replaced(padded[at])
	return Array(slices.DeleteFunc(padded, func(element string) bool { return element == "" })), err
}
