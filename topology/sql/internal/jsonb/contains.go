package jsonb

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

// maxComparedBytes bounds Contains, which compares each element of one array with each of another.
const maxComparedBytes = 256 << 20

var errCompared = sqlstate.Define("54000", "the JSON arrays are too long to compare each element with each")

// Contains is the operator @>.
func Contains(doc, part string) (bool, error) {
	if KindOf(doc) == KindArray && KindOf(part) < KindArray {
		part = Array([]string{part})
	}
	budget := maxComparedBytes
	if found := contains(doc, part, &budget); budget >= 0 {
		return found, nil
	}
	return false, errCompared
}

func contains(doc, part string, budget *int) bool {
	*budget -= len(doc) + len(part)
	switch kind := KindOf(part); {
	case kind != KindOf(doc) || *budget < 0:
		return false
	case kind == KindNumber:
		return numeric.Trim(doc) == numeric.Trim(part)
	case kind == KindObject:
		members := Members(doc)
		return !slices.ContainsFunc(Members(part), func(m Member) bool {
			at, found := slices.BinarySearchFunc(members, m, compareNames)
			return !found || !contains(members[at].Value, m.Value, budget)
		})
	case kind == KindArray:
		elements := Elements(doc)
		return !slices.ContainsFunc(Elements(part), func(wanted string) bool {
			return !slices.ContainsFunc(elements, func(element string) bool { return contains(element, wanted, budget) })
		})
	}
	return doc == part
}
