package row

import "slices"

// Identical is Equal, and also compares what Equal ignores, such as the labels of an enum.
//
// Unstable: it follows the fields of Type.
func (t Type) Identical(u Type) bool {
	return t.Equal(u) && t.Postgres == u.Postgres && t.Micros == u.Micros && t.RoundTo == u.RoundTo && t.Rules.Equal(u.Rules) &&
		(t.Element == nil || t.Element.Identical(*u.Element)) &&
		slices.EqualFunc(t.Fields, u.Fields, func(a, b Column) bool { return a.Type.Identical(b.Type) })
}
