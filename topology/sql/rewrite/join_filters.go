package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Filter pushdown at a join has two lists of conditions: the join's own (ON), and those that arrive from above (WHERE).
// Three rules apply.
//
// 1. An outer join stops padding a side if WHERE would drop the padded rows anyway (reducedKind).
//
// 2. A condition that reads one side moves into it. ON cannot move into a preserved side, whose rows must stay even if
// it is false. WHERE cannot move into a padded side, since the partners of a dropped row would come back padded. At an
// inner join, the rest of WHERE is added to ON, where it can become a key.
//
//	kind           ON moves into    WHERE moves into
//	inner          either side      either side
//	semi           either side      left
//	left, anti     right            left
//	right          left             right
//	full           neither          neither
//
// 3. A constant crosses an equation of ON (withImplied). The three together:
//
//	Filter s.a = 2 AND u.b > 0           Join inner where s.a = u.a
//	  Join left where s.a = u.a            Filter s.a = 2
//	    Scan s                       →       Scan s
//	    Scan u                             Filter u.b > 0 AND u.a = 2
//	                                         Scan u
//
// Special cases:
//   - In a continuous query in the dialect ksql, nothing moves at a join that has an ON, so that the rows which it
//     stores do not depend on WHERE.
//   - The right input of a lookup or temporal join takes no condition, because the table is read by its key as it is
//     stored. So rule 1 has no use there. The left input takes none that reads the clock, whose retractions a lookup
//     cannot follow. WHERE is added to ON only if that is empty, since its equations would change the key of the
//     lookup.
//   - The right input of a lateral join takes no outer value: within it, outer#1 means another one.
//   - A dataflow follows the clock, and joins a subquery, in a Filter. So an inner join treats such conditions of ON as
//     part of WHERE, and volatile ones too.

// isLookup reports whether j is a lookup join or a temporal join.
func isLookup(j *rel.Join) bool { return j.Lookup || j.AsOf != nil }

// pushIntoJoin returns the rows of the join n that satisfy where. j is a copy of n's operator.
func (p *pusher) pushIntoJoin(n *rel.Node, j rel.Join, where []syntax.Expr) *rel.Node {
	if hasOn := j.Condition != nil || j.Keys != nil; p.ksql && hasOn {
		return filter(withInputs(n, mapped(n.Inputs, p.pushOwnFilters)...), where...)
	}
	middle := width(n.Inputs[0])
	end := middle + width(n.Inputs[1])
	lookup := isLookup(&j)
	where = p.withSharedEquations(where, middle)
	if !lookup {
		j.Kind = reducedKind(j.Kind, where, middle, end)
	}
	var left, right, on, kept []syntax.Expr
	moveToInput := func(e syntax.Expr, toLeft, toRight bool) (moved bool) {
		forLeft := toLeft && readsOnly(e, 0, middle)
		forRight := toRight && readsOnly(e, middle, end)
		switch {
		case forLeft && (!lookup || p.stable(e)):
			left = append(left, e)
		case forRight && canMoveRight(&j, e):
			right = append(right, shifted(e, -middle))
		default:
			return false
		}
		return true
	}
	preservesLeft := j.Kind == rel.Left || j.Kind == rel.Full || j.Kind == rel.Anti
	preservesRight := j.Kind == rel.Right || j.Kind == rel.Full
	onActsAsWhere := j.Kind == rel.Inner && p.dataflow
	for _, e := range p.withSharedEquations(rel.Conjuncts(j.Condition), middle) {
		switch {
		case isTrue(e):
		case onActsAsWhere && !p.stable(e):
			where = append(slices.Clip(where), e)
		case p.volatile(e) || !moveToInput(e, !preservesLeft, !preservesRight):
			on = append(on, e)
		}
	}
	lookupHasKey := lookup && j.Condition != nil
	whereJoinsOn := j.Kind == rel.Inner && !lookupHasKey
	for _, e := range where {
		switch {
		case p.movable(e) && moveToInput(e, !preservesRight, !preservesLeft): // a side is padded if the other is preserved
		case whereJoinsOn && p.stable(e):
			on = append(on, e)
		default:
			kept = append(kept, e)
		}
	}
	if j.Kind != rel.Full && !lookup {
		left, right = p.withImplied(on, middle, [2][]syntax.Expr{left, right}, [2]bool{preservesLeft, preservesRight})
	}
	j.Condition = rel.And(on...)
	pushed := *n
	pushed.Op = &j
	pushed.Inputs = []*rel.Node{p.push(n.Inputs[0], left), p.push(n.Inputs[1], right)}
	return filter(&pushed, kept...)
}

// canMoveRight reports whether e may be evaluated within a join's right input.
func canMoveRight(j *rel.Join, e syntax.Expr) bool {
	changesMeaning := j.Lateral != nil && has[*rel.Outer](e)
	return !isLookup(j) && !changesMeaning
}

func isTrue(e syntax.Expr) bool {
	l, ok := e.(*syntax.Literal)
	return ok && l.Value.True()
}

// withImplied adds b = 5 for a = 5 and the join's a = b, so that a key look-up reaches both sides. sides has the
// conditions that move into the two inputs. A preserved side gets none, since its unmatched rows must stay.
func (p *pusher) withImplied(on []syntax.Expr, middle int, sides [2][]syntax.Expr, preserved [2]bool) (left, right []syntax.Expr) {
	constants := [2]map[int]syntax.Expr{p.equatedConstants(sides[0]), p.equatedConstants(sides[1])}
	for _, e := range on {
		q, ok := p.joinEquation(e, middle)
		if equatesColumns := ok && is[*rel.Ref](q.x) && is[*rel.Ref](q.y); !equatesColumns {
			continue
		}
		columns := [2]*rel.Ref{q.x.(*rel.Ref), shifted(q.y, -middle).(*rel.Ref)}
		for i, c := range columns {
			other := columns[1-i]
			value := constants[1-i][other.Column]
			isNew := value != nil && constants[i][c.Column] == nil
			// A constant takes the type of its column. One in milliseconds truncates it, and a float4 rounds it.
			readsValueAlike := c.Type.Millis == other.Type.Millis && c.Type.Postgres == other.Type.Postgres
			if preserved[i] || !isNew || !readsValueAlike || !p.chargeCopy(value) {
				continue
			}
			if implied := binary(c, "=", value); p.typeOf(implied).Kind == row.Boolean {
				sides[i] = append(sides[i], implied)
				constants[i][c.Column] = value
			}
		}
	}
	return sides[0], sides[1]
}

// equatedConstants returns the value of each column that has a condition of the form column = constant. A parameter is
// a constant.
func (p *pusher) equatedConstants(conditions []syntax.Expr) map[int]syntax.Expr {
	constants := map[int]syntax.Expr{}
	for _, e := range conditions {
		b, ok := e.(*syntax.Binary)
		if equatesColumn := ok && b.Op == "=" && is[*rel.Ref](b.X); !equatesColumn {
			continue
		}
		isConstant := !has[syntax.Extension](b.Y) && p.stable(b.Y)
		if isConstant && !p.seesSpelling(e) {
			constants[b.X.(*rel.Ref).Column] = b.Y
		}
	}
	return constants
}

// reducedKind returns the kind of join that leaves out the padded rows which the conditions above it would drop.
func reducedKind(kind rel.JoinKind, where []syntax.Expr, middle, end int) rel.JoinKind {
	dropsPadding := func(from, to int) bool {
		return slices.ContainsFunc(where, func(e syntax.Expr) bool { return rejectsNulls(e, from, to) })
	}
	switch {
	case kind == rel.Full && dropsPadding(0, middle):
		return reducedKind(rel.Left, where, middle, end) // the right side's padding may be dropped too
	case kind == rel.Full && dropsPadding(middle, end):
		return rel.Right
	case kind == rel.Left && dropsPadding(middle, end), kind == rel.Right && dropsPadding(0, middle):
		return rel.Inner
	}
	return kind
}

// rejectsNulls reports whether e cannot be true if the columns in [from, to) are NULL. It knows IS NOT NULL and
// comparisons of a bare column. A column within another expression proves nothing, as COALESCE(u.b, 0) = 0 shows.
func rejectsNulls(e syntax.Expr, from, to int) bool {
	padded := func(e syntax.Expr) bool { return is[*rel.Ref](e) && readsOnly(e, from, to) }
	if inner, negated := withoutNot(e); negated {
		test, ok := inner.(*syntax.IsNull)
		return ok && padded(test.X)
	}
	return slices.ContainsFunc(comparisons(e), func(c syntax.Binary) bool { return padded(c.X) || padded(c.Y) })
}
