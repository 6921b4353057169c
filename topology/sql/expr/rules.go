package expr

// Types with the rules of a database (package dbtype) in expressions. Three things happen to them:
//
//   - Operands get a common type as in the database: citext = text compares as text, and char(3) = varchar as char.
//   - Computed text inherits the collation of its operands, so lower(name) sorts as name does.
//   - Each operation declares what it uses of a type, and Scope.Inexact hears of every use that may differ from the database.

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// anyRules reports whether t or one of its parts has rules that pass a test.
func anyRules(t row.Type, test func(*dbtype.Rules) bool) bool {
	return t.Rules != nil && test(t.Rules) || t.Element != nil && anyRules(*t.Element, test) ||
		slices.ContainsFunc(t.Fields, func(f row.Column) bool { return anyRules(f.Type, test) })
}

// HasRules reports whether t or one of its parts has the rules of a database.
func HasRules(t row.Type) bool { return anyRules(t, func(*dbtype.Rules) bool { return true }) }

// Respells reports whether the rules of t take values for equal that print differently, such as 'Ann' and 'ann'.
func Respells(t row.Type) bool { return anyRules(t, (*dbtype.Rules).Respells) }

// DiffersFromBytes reports whether values of t may compare differently without its rules.
func DiffersFromBytes(t row.Type) bool {
	return anyRules(t, func(r *dbtype.Rules) bool {
		return !r.Is(dbtype.Text, dbtype.MySQLYear) || r.Keyed() || r.Exactness(dbtype.Order) != dbtype.Always
	})
}

func isKeyed(t row.Type) bool { return anyRules(t, (*dbtype.Rules).Keyed) }

// PaddedWithoutRules reports whether t is a char(n) as release 0.3.0 has it: its comparisons ignore the padding, but its keys do not.
func PaddedWithoutRules(t row.Type) bool {
	return strings.HasPrefix(t.Postgres, "bpchar") && !t.Rules.Is(dbtype.Char)
}

// SameKeys reports whether the rules of two Equal types compare and hash values alike.
func SameKeys(a, b row.Type) bool { return rulesAgree(a, b, (*dbtype.Rules).SameKeys) }

// SameRules reports whether two Equal types have equal rules.
func SameRules(a, b row.Type) bool { return rulesAgree(a, b, (*dbtype.Rules).Equal) }

func rulesAgree(a, b row.Type, agree func(a, b *dbtype.Rules) bool) bool {
	return agree(a.Rules, b.Rules) && (a.Element == nil || b.Element == nil || rulesAgree(*a.Element, *b.Element, agree)) &&
		slices.EqualFunc(a.Fields, b.Fields, func(f, g row.Column) bool { return rulesAgree(f.Type, g.Type, agree) })
}

// MapScalars returns t with each type in it that has no parts converted.
func MapScalars(t row.Type, convert func(row.Type) row.Type) row.Type {
	if !t.Nested() {
		return convert(t)
	}
	if t.Fields = slices.Clone(t.Fields); t.Element != nil {
		t.Element = new(MapScalars(*t.Element, convert))
	}
	for i, f := range t.Fields {
		t.Fields[i].Type = MapScalars(f.Type, convert)
	}
	return t
}

// WithoutRules returns a written type as release 0.3.0 reads it. ok is false if that release lacks the type.
func WithoutRules(t row.Type) (_ row.Type, ok bool) {
	added := anyRules(t, func(r *dbtype.Rules) bool { return r.Is(dbtype.CIText, dbtype.Money, dbtype.Inet, dbtype.CIDR) })
	return MapScalars(t, func(t row.Type) row.Type {
		t.Rules = nil
		return t
	}), !added
}

func collationOf(t row.Type) dbtype.Collation {
	switch {
	case t.Element != nil:
		return collationOf(*t.Element)
	case t.Rules == nil:
		return dbtype.Collation{}
	}
	return t.Rules.Collation
}

// collated gives a collation to text, or to the elements of an array of text.
func collated(t row.Type, c dbtype.Collation) row.Type {
	switch {
	case c == collationOf(t):
	case t.Kind == row.Array:
		t.Element = new(collated(*t.Element, c))
	case t.Kind == row.Varchar && (t.Postgres != "uuid" || t.Rules != nil):
		t.Rules = t.Rules.Copy()
		t.Rules.Collation = c
	}
	return t
}

// inherited gives the collation of the operands that were just bound to a result that has none.
func (b *binder) inherited(t row.Type) row.Type {
	if b.collation.Name == "" || collationOf(t).Name != "" {
		return t
	}
	return collated(t, b.collation)
}

// commonText is the common type of two VARCHARs, of which at least one has rules.
func commonText(a, b row.Type) (row.Type, bool) {
	collation := collationOf(a).Merge(collationOf(b))
	isText := func(t row.Type) bool {
		return t.Rules == nil || t.Rules.Is(dbtype.Text, dbtype.Char, dbtype.CIText, dbtype.MySQLEnum)
	}
	isChar := func(t row.Type) bool { return t.Postgres == "bpchar" || t.Postgres == "varchar" }
	inexact := []dbtype.Class{dbtype.Opaque, dbtype.Incomparable, dbtype.Unordered}
	if a.Rules == nil || a.Rules.Is(dbtype.Text) || isText(a) && !isText(b) || b.Rules.Is(inexact...) {
		a, b = b, a // a is the more specific one
	}
	switch r, other := a.Rules.Copy(), b.Rules.Copy(); {
	case r.Is(dbtype.MySQLEnum):
		a = typeVarchar
	case r.Equal(other) && a.Postgres == b.Postgres, r.Is(inexact...):
	case r.Is(dbtype.Char) && isChar(b):
		a.Rules = r.Unlimited()
	case r.Is(dbtype.Enum) && other.Is(dbtype.Enum) && r.Name != other.Name:
		a.Rules = &dbtype.Rules{Class: dbtype.Unordered, Name: r.Name + " mixed with " + other.Name}
	case r.Class == other.Class && len(other.Labels) > len(r.Labels), r.Is(dbtype.CIDR) && other.Is(dbtype.Inet):
		a = b
	case r.Class == other.Class && a.Postgres == b.Postgres, r.Is(dbtype.Inet) && other.Is(dbtype.CIDR):
	case r.Is(dbtype.UUID) && b.Postgres == "uuid":
	case isText(a), r.Is(dbtype.UUID):
		a = typeVarchar
	case !isText(b):
		return row.Type{}, false
	}
	return collated(a, collation), true
}

// ResultType corrects the common type of alternatives, such as those of COALESCE or UNION. PostgreSQL converts between char(n) and other
// text in both directions, so the type of the first alternative stays.
func ResultType(first, common row.Type) row.Type {
	switch {
	case first.Rules.Is(dbtype.Char) && (common.Rules == nil || common.Rules.Is(dbtype.Text)):
		return collated(pgUnlimited(first), collationOf(common))
	case first.Postgres == "varchar" && common.Rules.Is(dbtype.Char):
		return collated(first, collationOf(common))
	}
	return common
}

// commonNumberOf keeps the rules of a real, so that its values keep their short form in records.
func commonNumberOf(a, b row.Type) row.Type {
	t := pgNumbers[max(pgRank(pgNumbers, a), pgRank(pgNumbers, b))]
	for _, r := range []*dbtype.Rules{a.Rules, b.Rules} {
		if r.IsReal() && t.Postgres == "float4" || r.Is(dbtype.Opaque) {
			t.Rules = r
		}
	}
	return t
}

// compared returns the type in which operators compare values of t. MySQL only sorts an enum by its labels' positions.
func compared(t row.Type) row.Type {
	if t.Rules.Is(dbtype.MySQLEnum) {
		return collated(typeVarchar, t.Rules.Collation)
	}
	return t
}

// ruledCanonical is pgCanonical for a scalar whose rules fold its values.
func ruledCanonical(t row.Type) step {
	if t.Kind == row.Double {
		return step(nearestReal).then(canonical(typeDouble))
	}
	return func(v row.Value) row.Value { return row.FromText(t.Rules.Canonical(v.Text)) }
}

func nearestReal(v row.Value) row.Value { return row.FromFloat(float64(float32(v.Float()))) }

// comparand returns the type of a quoted literal or a parameter that is compared with t. MySQL does not round it to a FLOAT.
func comparand(t row.Type) row.Type {
	if t.Rules.Is(dbtype.MySQLFloat) {
		return typeDouble
	}
	return t
}
