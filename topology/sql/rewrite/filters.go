package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// pusher moves conditions towards the scans. They stop above a node that has other readers.
type pusher struct {
	*rewriter
	readers map[*rel.Node]int
	shared  map[*rel.Node]*rel.Node
}

func (r *rewriter) pushFilters(root *rel.Node) *rel.Node {
	p := pusher{r, readers(root), map[*rel.Node]*rel.Node{}}
	return p.alone(root)
}

func (p *pusher) alone(n *rel.Node) *rel.Node { return p.push(n, nil) }

// push returns the rows of n that satisfy the conditions.
func (p *pusher) push(n *rel.Node, conditions []syntax.Expr) *rel.Node {
	if is[*rel.Scan](n.Op) {
		return filter(new(*n), conditions...) // each reader gets its own, with its own columns
	}
	if p.readers[n] > 1 {
		if p.shared[n] == nil {
			p.shared[n] = p.into(n, nil)
		}
		return filter(p.shared[n], conditions...)
	}
	for _, e := range conditions {
		if !p.afford(e) {
			return filter(p.into(n, nil), conditions...)
		}
	}
	return p.into(n, conditions)
}

func (p *pusher) into(n *rel.Node, conditions []syntax.Expr) *rel.Node {
	n = mapSubplans(n, p.alone)
	switch op := n.Op.(type) {
	case *rel.Filter:
		return p.push(n.Inputs[0], slices.Concat(rel.Conjuncts(op.Condition), conditions))
	case *rel.Join:
		return p.intoJoin(n, *op, conditions)
	case *rel.Over:
		n, conditions = p.topN(n, op, conditions)
	}
	var below, kept []syntax.Expr
	for _, e := range conditions {
		if moved := p.through(n, e); moved != nil {
			below = append(below, moved)
		} else {
			kept = append(kept, e)
		}
	}
	return filter(withInputs(n, mapped(n.Inputs, func(input *rel.Node) *rel.Node { return p.push(input, below) })...), kept...)
}

// through returns the condition on n's inputs that has the effect of e on its output, or nil.
func (p *pusher) through(n *rel.Node, e syntax.Expr) syntax.Expr {
	if project, ok := n.Op.(*rel.Project); ok && p.movable(e) {
		return p.inline(e, project)
	}
	among := func(columns []int) bool {
		return !some(e, func(c *rel.Ref) bool { return !slices.Contains(columns, c.Column) })
	}
	passes := false
	switch op := n.Op.(type) {
	case *rel.Sort, *rel.Union:
		passes = !has[*rel.Subplan](e) // it would be repeated, or become a join
		for range n.Inputs[1:] {
			passes = passes && p.afford(e)
		}
	case *rel.Unnest:
		passes = readsOnly(e, 0, width(n.Inputs[0]))
	case *rel.Window:
		passes = !op.Session && readsOnly(e, 0, width(n.Inputs[0]))
	case *rel.Rank:
		passes = among(op.PartitionBy) && !p.seesSpelling(e)
	case *rel.Over:
		passes = among(op.PartitionBy) && !p.seesSpelling(e)
	case *rel.Aggregate:
		if passes = !p.ksql && len(op.GroupBy) > 0 && readsOnly(e, 0, len(op.GroupBy)) && !p.seesSpelling(e); passes {
			e = rel.MapRefs(e, func(column int) int { return op.GroupBy[column] })
		}
	}
	if !passes || !p.stable(e) {
		return nil
	}
	return e
}

// movable is stable, but allows the clock: rows that expire before a join leave its state.
func (p *pusher) movable(e syntax.Expr) bool {
	return !p.volatile(e) && (!p.dataflow || !has[*rel.Subplan](e))
}

func looksUp(j *rel.Join) bool { return j.Lookup || j.AsOf != nil }

func (p *pusher) intoJoin(n *rel.Node, j rel.Join, where []syntax.Expr) *rel.Node {
	if p.ksql && (j.Condition != nil || j.Keys != nil) {
		return filter(withInputs(n, mapped(n.Inputs, p.alone)...), where...)
	}
	middle := width(n.Inputs[0])
	end := middle + width(n.Inputs[1])
	where = p.withSharedEquations(where, middle)
	if !looksUp(&j) {
		j.Kind = reducedKind(j.Kind, where, middle, end)
	}
	var left, right, on, kept []syntax.Expr
	toSide := func(e syntax.Expr, toLeft, toRight bool) bool {
		switch {
		case toLeft && readsOnly(e, 0, middle) && (!looksUp(&j) || p.stable(e)):
			left = append(left, e)
		case toRight && readsOnly(e, middle, end) && fitsRight(&j, e):
			right = append(right, shifted(e, -middle))
		default:
			return false
		}
		return true
	}
	keepsLeft, keepsRight := j.Kind == rel.Left || j.Kind == rel.Full || j.Kind == rel.Anti, j.Kind == rel.Right || j.Kind == rel.Full
	for _, e := range p.withSharedEquations(rel.Conjuncts(j.Condition), middle) {
		switch {
		case isTrue(e):
		case j.Kind == rel.Inner && p.dataflow && !p.stable(e):
			where = append(slices.Clip(where), e)
		case p.volatile(e) || !toSide(e, !keepsLeft, !keepsRight):
			on = append(on, e)
		}
	}
	for _, e := range where {
		switch {
		case p.movable(e) && toSide(e, !keepsRight, !keepsLeft):
		case j.Kind == rel.Inner && p.stable(e) && (!looksUp(&j) || j.Condition == nil):
			on = append(on, e)
		default:
			kept = append(kept, e)
		}
	}
	if j.Kind != rel.Full && fitsRight(&j, nil) {
		left, right = p.withImplied(on, middle, [2][]syntax.Expr{left, right}, [2]bool{keepsLeft, keepsRight})
	}
	j.Condition = rel.And(on...)
	inputs := []*rel.Node{p.push(n.Inputs[0], left), p.push(n.Inputs[1], right)}
	return filter(edited(n, func(n *rel.Node) { n.Op, n.Inputs = &j, inputs }), kept...)
}

// fitsRight reports whether e may be evaluated within a join's right input.
func fitsRight(j *rel.Join, e syntax.Expr) bool {
	return !looksUp(j) && (j.Lateral == nil || !has[*rel.Outer](e))
}

func isTrue(e syntax.Expr) bool {
	l, ok := e.(*syntax.Literal)
	return ok && l.Value.True()
}

// withImplied adds b = 5 for a = 5 and the join's a = b, so that a key look-up reaches both sides. A preserved side gets none.
func (p *pusher) withImplied(on []syntax.Expr, middle int, sides [2][]syntax.Expr, preserved [2]bool) (left, right []syntax.Expr) {
	var fixed [2]map[int]syntax.Expr
	for i, conditions := range sides {
		fixed[i] = map[int]syntax.Expr{}
		for _, e := range conditions {
			if b, ok := e.(*syntax.Binary); ok && b.Op == "=" && is[*rel.Ref](b.X) && !has[syntax.Extension](b.Y) && p.stable(b.Y) &&
				!p.seesSpelling(e) {
				fixed[i][b.X.(*rel.Ref).Column] = b.Y
			}
		}
	}
	for _, e := range on {
		q, ok := p.joinEquation(e, middle)
		if !ok || !is[*rel.Ref](q.x) || !is[*rel.Ref](q.y) {
			continue
		}
		columns := [2]*rel.Ref{q.x.(*rel.Ref), shifted(q.y, -middle).(*rel.Ref)}
		for i, c := range columns {
			other := columns[1-i]
			if c.Type.Millis != other.Type.Millis { // only one of them truncates the constant
				continue
			}
			if value := fixed[1-i][other.Column]; value != nil && !preserved[i] && c.Type.Postgres == other.Type.Postgres {
				if implied := binary(c, "=", value); fixed[i][c.Column] == nil && p.afford(value) && p.typeOf(implied).Kind == row.Boolean {
					sides[i], fixed[i][c.Column] = append(sides[i], implied), value
				}
			}
		}
	}
	return sides[0], sides[1]
}

// reducedKind returns the kind of join that leaves out the padded rows which the conditions above it would drop.
func reducedKind(kind rel.JoinKind, where []syntax.Expr, middle, end int) rel.JoinKind {
	padded := func(from, to int) bool {
		return !slices.ContainsFunc(where, func(e syntax.Expr) bool { return rejectsNulls(e, from, to) })
	}
	switch {
	case kind == rel.Full && !padded(0, middle):
		return reducedKind(rel.Left, where, middle, end)
	case kind == rel.Full && !padded(middle, end):
		return rel.Right
	case kind == rel.Left && !padded(middle, end), kind == rel.Right && !padded(0, middle):
		return rel.Inner
	}
	return kind
}

// rejectsNulls reports whether e cannot be true if the columns in [from, to) are NULL.
func rejectsNulls(e syntax.Expr, from, to int) bool {
	padded := func(e syntax.Expr) bool { return is[*rel.Ref](e) && readsOnly(e, from, to) }
	if inner, negated := withoutNot(e); negated {
		test, ok := inner.(*syntax.IsNull)
		return ok && padded(test.X)
	}
	return slices.ContainsFunc(comparisons(e), func(c syntax.Binary) bool { return padded(c.X) || padded(c.Y) })
}
