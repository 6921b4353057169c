package debezium

import (
	"cmp"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Doubt says that a declared column may be ordered differently in its database. Its JSON is stored.
type Doubt struct {
	Lacks    string `json:"lacks"`              // such as "the type citext"
	Equality bool   `json:"equality,omitempty"` // that may differ too
}

// What a Doubt lacks, besides a known type or collation.
const (
	LacksMicros      = "microseconds"
	LacksDescription = "a connector's description"
	LacksPadding     = "the type char(n)"
	LacksCollation   = "MySQL's collation"
	LacksYear        = "the type year"
)

func scalarOf(t row.Type) row.Type {
	for t.Kind == row.Array {
		t = *t.Element
	}
	return t
}

// DoubtOf compares the type of a declared column with the one that its connector describes.
func DoubtOf(declared, described row.Type) (_ Doubt, doubted bool) {
	declared, described = scalarOf(declared), scalarOf(described)
	r := described.Rules
	switch {
	case declared.Kind == described.Kind && described.Micros && !declared.Micros:
		return Doubt{LacksMicros, true}, true
	case described.Postgres == "uuid" && declared.Kind == row.Varchar && declared.Postgres != "uuid":
		return Doubt{"the type uuid", true}, true
	case r.Is(dbtype.MySQLYear):
		return Doubt{Lacks: LacksYear}, declared.Rules == nil && (declared.Kind == row.Int || declared.Kind == row.BigInt)
	case r.Is(dbtype.Opaque) && r.Name == dbtype.TwoDigitYear:
		return Doubt{"the type " + r.Name, true}, !r.Equal(declared.Rules)
	case r == nil, r.Equal(declared.Rules), declared.Kind != row.Varchar && (declared.Kind != row.Double || declared.Rules != nil):
		return Doubt{}, false
	}
	d := Doubt{"the collation " + r.Collation.Name, r.Exactness(dbtype.Equality) != dbtype.Always}
	if r.Keyed() && declared.Rules.Is(r.Class) && r.Class != dbtype.Text {
		return d, d.Equality || r.Exactness(dbtype.Order) == dbtype.Never
	}
	if r.Class != dbtype.Text {
		d.Lacks = "the type " + cmp.Or(r.Name, string(r.Class))
	}
	d.Equality = d.Equality || r.Folds() || declared.Kind != described.Kind
	return d, expr.DiffersFromBytes(described)
}

// IsPlainText reports whether a type is text, or an array of it, of which nothing else is known.
func IsPlainText(t row.Type) bool {
	t = scalarOf(t)
	return t.Kind == row.Varchar && t.Rules == nil && t.Postgres == ""
}

// Mark returns a type whose doubted uses rel.Inexact reports, as "the order of " and the warning. A plan with it must not be run.
func (d Doubt) Mark(t row.Type, warning string) row.Type {
	return expr.MapScalars(t, func(t row.Type) row.Type {
		t.Rules = t.Rules.Copy()
		c := dbtype.Collation{Doubt: warning, Order: dbtype.Never}
		if d.Equality {
			c.Equality = dbtype.Never
		}
		switch {
		case t.Kind == row.Varchar:
			c.Name = "unknown" // with a name, computed text inherits it
		case d.Lacks == LacksYear:
			t.Rules.Class = dbtype.MySQLYear
		default:
			t.Rules.Class = dbtype.Incomparable
		}
		t.Rules.Collation = c
		return t
	})
}

// InheritedDoubt returns the doubt about a result that is computed from marked columns.
func InheritedDoubt(t row.Type) (_ Doubt, doubted bool) {
	t = scalarOf(t)
	d := Doubt{LacksMicros, t.Rules.Exactness(dbtype.Equality) != dbtype.Always}
	if t.Kind == row.Varchar || t.Kind == row.Double {
		d.Lacks = "its type or collation"
	} else if t.Rules.Is(dbtype.MySQLYear) {
		d.Lacks = LacksYear
	}
	return d, t.Rules.Doubted()
}
