package syntax

// Rewrite returns a copy of e in which replace has substituted nodes, top-down. Where replace returns nil, the node is kept and
// its children are rewritten. e may be nil, and is not changed.
func Rewrite(e Expr, replace func(Expr) Expr) Expr {
	if e == nil {
		return nil
	}
	if other := replace(e); other != nil {
		return other
	}
	return mapper(func(child Expr) Expr { return Rewrite(child, replace) }).children(e)
}

// mapper converts an expression, which may be nil.
type mapper func(Expr) Expr

func (m mapper) children(e Expr) Expr {
	switch e := e.(type) {
	case *Unary:
		return edited(e, func(c *Unary) { c.X = m(e.X) })
	case *Binary:
		return edited(e, func(c *Binary) { c.X, c.Y = m(e.X), m(e.Y) })
	case *IsNull:
		return edited(e, func(c *IsNull) { c.X = m(e.X) })
	case *In:
		return edited(e, func(c *In) { c.X, c.List = m(e.X), m.list(e.List) })
	case *Between:
		return edited(e, func(c *Between) { c.X, c.Low, c.High = m(e.X), m(e.Low), m(e.High) })
	case *Like:
		return edited(e, func(c *Like) { c.X, c.Pattern = m(e.X), m(e.Pattern) })
	case *Case:
		return edited(e, func(c *Case) { c.Operand, c.Whens, c.Else = m(e.Operand), m.whens(e.Whens), m(e.Else) })
	case *Cast:
		return edited(e, func(c *Cast) { c.X = m(e.X) })
	case *Call:
		return edited(e, func(c *Call) {
			c.Args, c.Filter, c.OrderBy, c.Over = m.list(e.Args), m(e.Filter), m.orders(e.OrderBy), m.over(e.Over)
		})
	case *Index:
		return edited(e, func(c *Index) { c.X, c.At = m(e.X), m(e.At) })
	case *Field:
		return edited(e, func(c *Field) { c.X = m(e.X) })
	case *Construct:
		return edited(e, func(c *Construct) { c.Parts = m.list(e.Parts) })
	case *Quantified:
		return edited(e, func(c *Quantified) { c.X, c.Array = m(e.X), m(e.Array) })
	case *Lambda:
		return edited(e, func(c *Lambda) { c.Body = m(e.Body) })
	case Extension:
		return e.WithOperands(m.list(e.Operands()))
	}
	return e
}

func edited[T any](original *T, edit func(*T)) *T {
	c := *original
	edit(&c)
	return &c
}

func (m mapper) list(all []Expr) (mapped []Expr) {
	for _, e := range all {
		mapped = append(mapped, m(e))
	}
	return mapped
}

func (m mapper) whens(all []When) (mapped []When) {
	for _, w := range all {
		mapped = append(mapped, When{m(w.If), m(w.Then)})
	}
	return mapped
}

func (m mapper) orders(all []Order) (mapped []Order) {
	for _, o := range all {
		o.Expr = m(o.Expr)
		mapped = append(mapped, o)
	}
	return mapped
}

func (m mapper) over(o *Over) *Over {
	if o == nil {
		return nil
	}
	return edited(o, func(c *Over) {
		c.PartitionBy, c.OrderBy = m.list(o.PartitionBy), m.orders(o.OrderBy)
		c.Frame.Start.Offset, c.Frame.End.Offset = m(o.Frame.Start.Offset), m(o.Frame.End.Offset)
	})
}
