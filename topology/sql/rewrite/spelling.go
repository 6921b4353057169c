package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// seesSpelling reports whether a condition may tell equal values of a column apart, as email::text = 'Ann' does for a citext. Such a
// condition holds for neither a whole group nor the other side of a join.
func (r *rewriter) seesSpelling(condition syntax.Expr) (sees bool) {
	syntax.Walk(condition, func(e syntax.Expr) bool {
		switch e := e.(type) {
		case *rel.Ref:
			sees = sees || expr.Respells(e.Type)
		case *syntax.Binary:
			return e.Op != "=" || !r.comparesAsColumn(e.X, e.Y)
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
	return ok && expr.Respells(column.Type) && !slices.ContainsFunc(values, func(v syntax.Expr) bool {
		return has[*rel.Ref](v) || !is[*syntax.Literal](v) && !expr.SameKeys(column.Type, r.typeOf(v))
	})
}
