package syntax

import (
	"strconv"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// relational writes the expression types that only the full grammar has.
func (w *writer) relational(e Expr) {
	switch e := e.(type) {
	case *Parameter:
		w.put("$", strconv.Itoa(e.Number))
	case *Subquery:
		if e.Kind != ScalarSubquery {
			w.put(capitals(string(e.Kind)))
		}
		w.put("(", e.Query.Text, ")")
	case *Quantified:
		quantifier := " ANY ("
		if e.All {
			quantifier = " ALL ("
		}
		w.operand("", e.X, binaryLevel(e.Op)+1, " "+e.Op)
		w.operand(quantifier, e.Array, orLevel, ")")
	case *Lambda:
		separator := "("
		for _, name := range e.Parameters {
			w.put(separator, nameText(name))
			separator = ", "
		}
		w.then(") => ", e.Body)
	case *Variable:
		w.put(nameText(e.Name))
	case Extension:
		var operands []string
		for _, operand := range e.Operands() {
			operands = append(operands, Text(operand, w.column))
		}
		w.put(e.Format(operands))
	}
}

func (w *writer) orders(before string, orders []Order) {
	for _, o := range orders {
		w.then(before, o.Expr)
		before = ", "
		if o.Descending {
			w.put(" DESC")
		}
		if written := o.NullsAsUsual || o.NullsFirst != o.Descending; written && o.NullsFirst {
			w.put(" NULLS FIRST")
		} else if written {
			w.put(" NULLS LAST")
		}
	}
}

func (w *writer) over(o *Over) {
	w.put(" OVER (")
	space := ""
	if len(o.PartitionBy) > 0 {
		w.put("PARTITION BY ")
		w.list(o.PartitionBy)
		space = " "
	}
	if len(o.OrderBy) > 0 {
		w.orders(space+"ORDER BY ", o.OrderBy)
		space = " "
	}
	if o.Frame != defaultFrame {
		w.bound(space+o.Frame.Unit+" BETWEEN ", o.Frame.Start)
		w.bound(" AND ", o.Frame.End)
	}
	w.put(")")
}

func (w *writer) bound(before string, b Bound) {
	side := " PRECEDING"
	if b.Side > 0 {
		side = " FOLLOWING"
	}
	switch {
	case b.Side == 0:
		w.put(before, "CURRENT ROW")
	case b.Offset == nil:
		w.put(before, "UNBOUNDED", side)
	default:
		w.operand(before, b.Offset, concatLevel, side)
	}
}

// typeText is Type.String with PostgreSQL's name where the type has one, since a cast to regclass is not a cast to BIGINT.
func typeText(t row.Type) string {
	switch {
	case t.RoundTo != 0:
		return roundedTypeText(t)
	case t.Postgres == "char":
		return `"char"`
	case t.Postgres != "":
		return t.Postgres
	case t.Kind == row.Array:
		return "ARRAY<" + typeText(*t.Element) + ">"
	}
	return t.String()
}
