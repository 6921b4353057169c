package syntax

import (
	"strconv"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// rowOf returns the STRUCT for (a, b) or ROW(a, b), with PostgreSQL's field names.
func (p *parser) rowOf(at Pos, fields []Expr) Expr {
	c := &Construct{Pos: at, Kind: row.Struct, Parts: fields}
	for i := range fields {
		c.Names = append(c.Names, Name{Text: "f" + strconv.Itoa(i+1), Pos: at})
	}
	if p.rows == nil {
		p.rows = map[*Construct]bool{}
	}
	p.rows[c] = true
	return c
}

// rowFields returns the fields of a row constructor, or nil if e is none.
func (p *parser) rowFields(e Expr) []Expr {
	if c, ok := e.(*Construct); ok && p.rows[c] {
		return c.Parts
	}
	return nil
}

// compared returns x op y. Two row constructors are compared field by field, so a NULL field can make the result NULL.
func (p *parser) compared(at Pos, op string, x, y Expr) Expr {
	xs, ys := p.rowFields(x), p.rowFields(y)
	if xs == nil || ys == nil {
		return &Binary{at, op, x, y}
	}
	if len(xs) != len(ys) {
		p.fail(at, "a row of %d values cannot be compared with one of %d", len(xs), len(ys))
		return x
	}
	pairs := make([]Expr, len(xs))
	for i := range xs {
		pairs[i] = &Binary{at, op, xs[i], ys[i]}
	}
	switch op {
	case "=":
		return balanced(at, "AND", pairs)
	case "<>", distinctFrom:
		return balanced(at, "OR", pairs)
	}
	e := pairs[len(xs)-1]
	for i := len(xs) - 2; i >= 0; i-- {
		tied := p.again(&Binary{at, "=", xs[i], ys[i]})
		e = &Binary{at, "OR", &Binary{at, op[:1], xs[i], ys[i]}, &Binary{at, "AND", tied, e}}
	}
	return e
}

// nullTest returns x IS [NOT] NULL. For a row constructor, that must hold for each field.
func (p *parser) nullTest(x Expr, at Pos, not bool) Expr {
	var tests []Expr
	for _, field := range p.rowFields(x) {
		tests = append(tests, negated(not, &IsNull{at, field}))
	}
	if tests == nil {
		return negated(not, &IsNull{at, x})
	}
	return balanced(at, "AND", tests)
}

// balanced joins operands with AND or OR in a tree of logarithmic depth.
func balanced(at Pos, op string, operands []Expr) Expr {
	if len(operands) == 1 {
		return operands[0]
	}
	half := (len(operands) + 1) / 2
	return &Binary{at, op, balanced(at, op, operands[:half]), balanced(at, op, operands[half:])}
}
