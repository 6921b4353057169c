package bind

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The dialect ksql differs from PostgreSQL in these rules, apart from the meaning of expressions:
//   - Aliases keep their case, and the names of a result are unique (nameItems).
//   - HAVING sees aliases (ksqlName), and KSQL_COL_0 means col_0 (generatedName).
//   - A constant in GROUP BY need not be the number of a column (constantKey).
//   - ROWTIME, WINDOWSTART and WINDOWEND can be compared with times in quotes (timesAsMilliseconds).
//   - A stream looks up the table that it is joined with (ksqlJoin), and NULL is no group (mode.records).

// ksqlName resolves an alias in HAVING, or a bound of the WINDOW clause. It returns nil if ref is neither.
func (b *binder) ksqlName(ref *syntax.ColumnRef, s *scope) syntax.Expr {
	q := s.selection
	if q == nil || !s.clause.aggregates {
		return nil
	}
	if e := q.aliased(ref.Name); e != nil && s.clause.aliases && ref.Of.Text == "" {
		b.typeOf(e) // counts each reference as work
		return e
	}
	if bound := q.windowBound(ref.Name); bound != nil {
		return &variable{Pos: ref.Pos, column: bound, label: b.spelling(ref.Name)}
	}
	return nil
}

// windowBound returns the column of the WINDOW clause that n names, or nil.
func (q *selection) windowBound(n syntax.Name) *column {
	for _, c := range q.bounds {
		if n.Matches(c.name) {
			return c
		}
	}
	return nil
}

// generatedName translates ksqlDB's name of an unnamed column.
func (b *binder) generatedName(n syntax.Name) (syntax.Name, bool) {
	rest, ok := strings.CutPrefix(strings.ToUpper(n.Text), "KSQL_")
	return syntax.Name{Text: rest}, ok && strings.HasPrefix(rest, "COL_") && !b.postgres()
}

// constantKey reports whether e, an entry of GROUP BY or PARTITION BY, is a constant that stands for itself.
func (b *binder) constantKey(q *selection, e syntax.Expr) bool {
	l, ok := e.(*syntax.Literal)
	if !ok || b.postgres() || b.failed() {
		return false
	}
	n := l.Value.Int()
	return l.Type.Kind != row.Int || n < 1 || n > int64(q.visible) || q.callsIn(aggregateCall, q.items[n-1].expr) != nil
}

var comparisons = []string{"=", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM"}

// timesAsMilliseconds converts, in place, the constant texts that e compares with a pseudocolumn of time.
func (b *binder) timesAsMilliseconds(e syntax.Expr) syntax.Expr {
	if b.postgres() {
		return e
	}
	compared := comparedOperands(e)
	if !slices.ContainsFunc(compared, func(operand *syntax.Expr) bool {
		v, ok := (*operand).(*variable)
		return ok && v.typ.Kind == row.BigInt &&
			slices.Contains([]string{source.RowTime, source.WindowStart, source.WindowEnd}, strings.ToUpper(v.label))
	}) {
		return e
	}
	for _, operand := range compared {
		c, err := expr.Bind(*operand, b.exprScope())
		if err != nil || !c.Constant || c.Type.Kind != row.Varchar {
			continue
		}
		ms := &syntax.Literal{Pos: (*operand).Position()}
		if written := c.Eval(nil); written.Set {
			ms.Type = typeBigInt
			if ms.Value, err = row.ParseText(row.Of(row.Timestamp), written.Text); err != nil {
				return b.refuse(datatypeMismatch, ms.Pos, "this cannot be read as a TIMESTAMP: %v", err)
			}
			if warn := b.env.Scope.MisreadConstant; warn != nil && row.BeginsWithDay(written.Text) {
				warn(pgtext.DayFirstWarning)
			}
		}
		*operand = ms
	}
	return e
}

// comparedOperands returns the operands that e compares with each other.
func comparedOperands(e syntax.Expr) (operands []*syntax.Expr) {
	switch e := e.(type) {
	case *syntax.Binary:
		if slices.Contains(comparisons, e.Op) {
			return []*syntax.Expr{&e.X, &e.Y}
		}
	case *syntax.Between:
		return []*syntax.Expr{&e.X, &e.Low, &e.High}
	case *syntax.In:
		for i := range e.List {
			operands = append(operands, &e.List[i])
		}
		return append(operands, &e.X)
	case *syntax.Case:
		if e.Operand != nil {
			for i := range e.Whens {
				operands = append(operands, &e.Whens[i].If)
			}
			return append(operands, &e.Operand)
		}
	}
	return nil
}

// ksqlJoin makes a stream look up a table. In a continuous query it refuses the joins of a stream that would keep all its records.
func (b *binder) ksqlJoin(j *join) {
	const otherwise = ", or write CREATE MATERIALIZED VIEW"
	switch {
	case j.op.AsOf != nil || j.op.Lookup || j.left.first == nil || j.right.first == nil || j.left.changes && j.right.changes:
	case j.right.changes && !j.padsLeft():
		j.op.Lookup = true
	case !b.continuous:
	case j.left.changes:
		b.refuse(featureNotSupported, j.Pos, "a table cannot be joined with a stream; name the stream first"+otherwise)
	case j.right.changes:
		b.refuse(featureNotSupported, j.Pos, "a stream looks up a table, whose other rows it never sees; use JOIN or LEFT JOIN"+otherwise)
	case j.Before == nil && j.condition != nil && !hasRange(j.condition):
		b.refuse(featureNotSupported, j.Pos,
			"a join of two streams says how far apart records may be; write WITHIN 1 HOUR, say, before ON"+otherwise)
	}
}

// hasRange reports whether a condition may bound the distance of two times.
func hasRange(condition syntax.Expr) bool {
	switch e := condition.(type) {
	case *syntax.Between:
		return true
	case *syntax.Binary:
		return slices.Contains([]string{"<", "<=", ">", ">="}, e.Op) || e.Op == "AND" && (hasRange(e.X) || hasRange(e.Y))
	}
	return false
}
