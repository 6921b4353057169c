package row

import (
	"cmp"
)

// Part returns the type of the part with an index from 0, as Value.Parts counts them. t must be Nested.
func (t Type) Part(i int) Type {
	switch {
	case t.Kind == Map && i%2 == 0:
		return Of(Varchar)
	case t.Kind != Struct:
		return *t.Element
	case i < len(t.Fields):
		return t.Fields[i].Type
	}
	return Type{}
}

// compareParts orders by the first part that differs. A NULL part is above all others, and a missing part below.
func compareParts(t Type, a, b string) int {
	for i := 0; a != "" && b != ""; i++ {
		var u, v Value
		u, a, _ = Next(a)
		v, b, _ = Next(b)
		switch {
		case u == v:
		case !u.Set:
			return 1
		case !v.Set:
			return -1
		default:
			if order := Compare(t.Part(i), u, v); order != 0 {
				return order
			}
		}
	}
	return cmp.Compare(len(a), len(b))
}
