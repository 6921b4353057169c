package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Some types of a database take values for equal that are spelled differently: as citext, 'Ann' equals 'ann'. Such a
// type respells (expr.Respells), and a cast to text tells the values apart again. Two rules assume that equal values
// are interchangeable, and are corrected here. In the examples, email is a citext.
//
// A condition on a group's column normally moves below the Aggregate (filters.go). This one stays, because the group of
// 'Ann' and 'ann' would count one row instead of two. email = 'Ann' does move, since it is true of both.
//
//	Filter email::text = 'Ann'                                   Aggregate COUNT(*) by email
//	  Aggregate COUNT(*) by email        must not become           Filter email::text = 'Ann'
//	    Scan users                                                   Scan users
//
// A subquery is computed once for each distinct outer value (domain.go), but its result may depend on the spelling. So
// the bytes become a further outer value, and the domain changes. The batch evaluator has no domain, and needs none of
// this.
//
//	Aggregate by email           →       Aggregate by email, bytes
//	  Scan users                           Project email, email COLLATE "C" AS bytes
//	                                         Scan users

// seesSpelling reports whether a condition may tell equal values of a column apart, as email::text = 'Ann' does for a citext. Such a
// condition holds for neither a whole group nor the other side of a join.
func (r *rewriter) seesSpelling(condition syntax.Expr) (sees bool) {
	syntax.Walk(condition, func(e syntax.Expr) bool {
		switch e := e.(type) {
		case *rel.Ref:
			sees = sees || expr.Respells(e.Type)
		case *syntax.Binary:
			ignoresSpelling := e.Op == "=" && r.comparesAsColumn(e.X, e.Y)
			return !ignoresSpelling // the walk skips a column that is only compared by its own rules
		case *syntax.In:
			return !r.comparesAsColumn(e.X, e.List...)
		}
		return !sees
	})
	return sees
}

// withSpellings adds the bytes of each outer value that respells, so that a subquery's domain has a row for both 'Ann' and 'ann'.
func (r *rewriter) withSpellings(args []syntax.Expr) []syntax.Expr {
	bytes := row.Type{Kind: row.Varchar, Rules: &dbtype.Rules{Collation: dbtype.Collation{Name: "C"}}}
	for _, e := range args {
		if r.dataflow && expr.Respells(r.typeOf(e)) {
			args = append(slices.Clip(args), &syntax.Cast{Pos: e.Position(), X: e, Type: bytes})
		}
	}
	return args
}

// comparesAsColumn reports whether x is a column that respells, and is compared with constants by its own rules.
func (r *rewriter) comparesAsColumn(x syntax.Expr, values ...syntax.Expr) bool {
	column, ok := x.(*rel.Ref)
	if !ok || !expr.Respells(column.Type) {
		return false
	}
	for _, v := range values {
		if has[*rel.Ref](v) {
			return false
		}
		// A literal takes the column's type. Any other constant has its own, whose rules might decide the comparison.
		if hasOtherRules := !is[*syntax.Literal](v) && !expr.SameKeys(column.Type, r.typeOf(v)); hasOtherRules {
			return false
		}
	}
	return true
}
