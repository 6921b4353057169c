package syntax

import "strings"

// windowSpec is a window as it was written. The WINDOW clause follows its uses, so those are completed at the end of the SELECT.
type windowSpec struct {
	over   *Over
	base   Name // the named window that it refines; may be zero
	whole  bool // OVER name, without parentheses
	framed bool
}

// over takes OVER and its window, or returns nil. Alone, the word is an alias.
func (p *parser) over() *Over {
	if p.tok.key != "OVER" || p.peek().key != "(" && !p.peek().isName() {
		return nil
	}
	p.advance()
	var w *windowSpec
	if p.tok.key == "(" {
		w = p.windowSpec(p.inner)
	} else {
		w = &windowSpec{over: &Over{}, base: p.advance().name(), whole: true}
	}
	if w.base.Text != "" {
		p.scope.uses = append(p.scope.uses, w)
	}
	return w.over
}

func (p *parser) windowSpec(expression func() Expr) *windowSpec {
	defer p.close(p.open("("))
	w := &windowSpec{over: &Over{Frame: defaultFrame}}
	if p.tok.isName() && !p.tok.is("PARTITION", "ORDER", "ROWS", "RANGE", "GROUPS") {
		w.base = p.advance().name()
	}
	if p.accept("PARTITION") {
		p.expect("BY")
		p.list(func() { w.over.PartitionBy = append(w.over.PartitionBy, expression()) })
	}
	if p.accept("ORDER") {
		p.expect("BY")
		w.over.OrderBy = p.orders(expression)
	}
	if w.framed = p.acceptAny("ROWS", "RANGE", "GROUPS"); w.framed {
		w.over.Frame = p.frame(p.last, expression)
	}
	return w
}

func (p *parser) frame(unit token, expression func() Expr) Frame {
	f, between := Frame{Unit: unit.key}, p.accept("BETWEEN")
	f.Start = p.bound(expression)
	if between {
		p.expect("AND")
		f.End = p.bound(expression)
	}
	if f.Start.Side > f.End.Side || f.Start == (Bound{Side: 1}) || f.End == (Bound{Side: -1}) {
		p.failCode(windowingError, unit.pos, "this frame ends before it starts")
	}
	if p.acceptBoth("EXCLUDE", "NO") {
		p.expect("OTHERS")
	} else if p.tok.key == "EXCLUDE" {
		p.refuse("EXCLUDE in a frame", "")
	}
	return f
}

func (p *parser) bound(expression func() Expr) (b Bound) {
	if p.acceptBoth("CURRENT", "ROW") {
		return b
	}
	if !p.accept("UNBOUNDED") {
		b.Offset = expression()
	}
	b.Side = 1
	if p.expect("PRECEDING", "FOLLOWING") == "PRECEDING" {
		b.Side = -1
	}
	return b
}

// folded is the name as PostgreSQL looks it up.
func folded(n Name) string {
	if n.Quoted {
		return n.Text
	}
	return strings.ToLower(n.Text)
}

// namedWindow takes name AS (…).
func (p *parser) namedWindow() {
	name, uses := p.name("the name of a window"), len(p.scope.uses)
	p.expect("AS")
	w := p.windowSpec(p.expression)
	switch {
	case len(p.scope.uses) > uses: // the tree could get a cycle
		p.failCode(windowingError, name.Pos, "the definition of a window cannot use a window function")
	case p.scope.windows[folded(name)] != nil:
		p.failCode(windowingError, name.Pos, "the query defines the window %s twice", shown(name.Text))
	case w.base.Text != "":
		p.inherit(w)
	}
	if p.scope.windows == nil {
		p.scope.windows = map[string]*windowSpec{}
	}
	p.scope.windows[folded(name)] = w
}

func (p *parser) resolveWindows() {
	for _, w := range p.scope.uses {
		p.inherit(w)
	}
}

// inherit completes w from the window that it names.
func (p *parser) inherit(w *windowSpec) {
	base, at := p.scope.windows[folded(w.base)], w.base.Pos
	switch {
	case p.err != nil:
	case base == nil:
		p.failCode(undefinedObject, at, "there is no window %s; define it with WINDOW %[1]s AS (…)", shown(w.base.Text))
	case w.whole:
		*w.over = *base.over
	case base.framed || w.over.PartitionBy != nil || w.over.OrderBy != nil && base.over.OrderBy != nil:
		p.failCode(windowingError, at, "a window can only add ORDER BY and a frame to %s, which must not have them", shown(w.base.Text))
	default:
		w.over.PartitionBy = base.over.PartitionBy
		w.over.OrderBy = append(w.over.OrderBy, base.over.OrderBy...)
	}
	p.again(&Call{Pos: at, Over: w.over})
}
