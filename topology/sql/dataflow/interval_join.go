package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// timedJoin lowers the joins that need less state than all rows of both inputs, and those with versions of a table.
func (l *lowering) timedJoin(n *rel.Node, op *rel.Join) (_ flow, ok bool, err error) {
	if l.joinsByKey(n) {
		f, err := l.tableJoin(n)
		return f, true, err
	}
	left, err := l.lower(n.Inputs[0])
	switch {
	case err != nil:
		return left, false, err
	case op.AsOf != nil:
		left, err = l.temporalJoin(n, op, left)
		return left, true, err
	case op.Lookup && left.appendOnly:
		left, err = l.lookupJoin(n, op, left)
		return left, true, err
	}
	left.stream = left.stream.WithSerdes(nil, nil) // attaches it now: in a self-join, a record reaches the left side first
	right, err := l.lower(n.Inputs[1])
	if err != nil {
		return left, false, err
	}
	times := [2]eventTime{l.eventTime(n.Inputs[0]), l.eventTime(n.Inputs[1])}
	if bounds, ok := recordBounds(op, times); ok {
		left, err = l.intervalJoin(n, [2]flow{left, right}, times, bounds)
		return left, true, err
	}
	return left, false, nil
}

// recordBounds returns how far apart the times of matching records can be: by the join's bounds, or because their windows are equal.
func recordBounds(op *rel.Join, times [2]eventTime) (b rel.TimeBounds, ok bool) {
	var candidates []rel.TimeBounds
	if op.Bounds != nil {
		candidates = append(candidates, *op.Bounds)
	}
	for _, k := range op.Keys {
		if times[0].columns[k.Left].window && times[1].columns[k.Right].window && !k.NullEqual {
			candidates = append(candidates, rel.TimeBounds{Left: k.Left, Right: k.Right})
		}
	}
	for _, b := range candidates {
		left, hasLeft := times[0].columns[b.Left]
		right, hasRight := times[1].columns[b.Right]
		if hasLeft && hasRight && -maxSpanMs <= b.LowMs && b.LowMs <= b.HighMs && b.HighMs <= maxSpanMs {
			b.LowMs, b.HighMs = b.LowMs+right.minMs-left.maxMs, b.HighMs+right.maxMs-left.minMs
			return b, true
		}
	}
	return b, false
}

// describeJoin compiles a join of the inputs of n.
func (l *lowering) describeJoin(n *rel.Node, op *rel.Join) (j *operator.Join, err error) {
	j = &operator.Join{Kind: op.Kind}
	for side, columns := range keyColumns(op.Keys) {
		j.Keys[side], j.Widths[side] = operator.NewKey(n.Inputs[side].Columns, columns), len(n.Inputs[side].Columns)
	}
	for _, k := range op.Keys {
		j.NullEqual = append(j.NullEqual, k.NullEqual)
	}
	if l.view && op.Condition != nil && l.compiler.Scope.ReadsClock(op.Condition) {
		return nil, unsupported(op.Condition.Position(), "a view cannot follow the clock in ON; filter in WHERE, or in a subquery")
	}
	j.Matches, err = l.residual(op, j.Widths[0])
	return j, err
}

func keyColumns(keys []rel.JoinKey) (columns [2][]int) {
	for _, k := range keys {
		columns[0], columns[1] = append(columns[0], k.Left), append(columns[1], k.Right)
	}
	return columns
}

// intervalJoin joins two streams within bounds on the times of their records.
func (l *lowering) intervalJoin(n *rel.Node, sides [2]flow, times [2]eventTime, bounds rel.TimeBounds) (flow, error) {
	op := *n.Op.(*rel.Join)
	if b := op.Bounds; b != nil && *b == bounds && times[0].exact(b.Left) && times[1].exact(b.Right) {
		op.Bounds = nil // the join window enforces them
	}
	j, err := l.describeJoin(n, &op)
	if err != nil {
		return flow{}, err
	}
	l.at(n)
	name, keys := l.name("join"), keyColumns(op.Keys)
	graceMs, declared := times[0].with(times[1]).grace(bounds.GraceMs)
	m := topology.Matching[row.Row, row.Row]{
		Left: op.Kind != rel.Inner && op.Kind != rel.Right, Right: op.Kind == rel.Right || op.Kind == rel.Full,
		Eager: op.Kind == rel.Semi || !declared || !l.ksql && !l.final(),
	}
	if j.Matches != nil {
		m.Where = func(left, right row.Row) bool {
			l.poll()
			return j.Matches(j.Pair(left, right))
		}
	}
	// Without a grace period, ksqlDB emits an unmatched row at once, and leaves it there if a match follows.
	retracts := m.Eager && op.Kind != rel.Inner && op.Kind != rel.Semi && (!l.ksql || op.Kind == rel.Anti)
	l.note(name, l.lineage(n), l.lineage(n.Inputs[1]), graceMs, m.Eager)
	l.finalized = l.finalized || !m.Eager
	for i := range sides {
		sides[i] = sides[i].leaving(sides[i].stage.root().mixed)
		sides[i].foreign = sides[i].foreign && sides[i].partitions > 1
	}
	sides = l.coPartitioned(sides, keys, name)
	sides[0].stage.root().timed = true
	var keyed [2]stream
	for i, side := range [...]string{"left", "right"} {
		keptMs := max([...]int64{bounds.HighMs, -bounds.LowMs}[i], 0) + graceMs
		l.report(name+"-"+side, "the "+side+" rows that can still match", boundByTime(keptMs))
		keyed[i] = l.withJoinKeys(sides[i].stream, [...]bool{m.Left, m.Right}[i], func(r row.Row) source.Key {
			return source.Key{Text: string(j.Keys[i].Append(nil, r)), Set: j.CanMatch(i, r)}
		}).WithSerdes(nil, source.Packed(j.Widths[i]))
	}
	windows := topology.Within(0).Before(span(-bounds.LowMs)).After(span(bounds.HighMs)).Grace(span(graceMs))
	matches := topology.MatchStreams(keyed[0], keyed[1], windows, name, m, topology.Named(name))
	out := flow{placement: sides[0].placement, appendOnly: !retracts}
	out.stream = topology.MapValues(matches, func(match topology.Match[row.Row, row.Row]) row.Row {
		return matchChange(j, match, retracts).Encode()
	}).Filter(func(_ source.Key, r row.Row) bool { return r != nil })
	out.by, _ = joinedKeys(op.Kind, sides, keys)
	l.times[n] = joinedTime(j, times, bounds)
	return out, nil
}

// matchChange returns what a match means for the result. retracts says that the first match of a buffered row replaces its padded row.
func matchChange(j *operator.Join, m topology.Match[row.Row, row.Row], retracts bool) (c operator.Change) {
	left, right := m.Left.Value, m.Right.Value
	replacesLeft := retracts && m.LeftFirst && !m.LeftArrived
	switch j.Kind {
	case rel.Semi:
		if m.LeftFirst {
			c.New = left
		}
	case rel.Anti:
		if replacesLeft {
			c.Old = left
		} else if !m.Right.Ok {
			c.New = left
		}
	default:
		if c.New = j.Pair(left, right); replacesLeft {
			c.Old = j.Pair(left, nil)
		} else if retracts && m.RightFirst && m.LeftArrived {
			c.Old = j.Pair(nil, right)
		}
	}
	return c
}

// joinedTime follows from a pair having the later time of its two records.
func joinedTime(j *operator.Join, times [2]eventTime, bounds rel.TimeBounds) eventTime {
	out := times[0].with(times[1])
	out.joins = times[0].joins + times[1].joins + 1
	laterMs, padded := [...]int64{bounds.HighMs, -bounds.LowMs}, [...]rel.JoinKind{rel.Right, rel.Left}
	for side, in := range times {
		for column, c := range in.columns {
			if in.exact(column) {
				c.latestOf = in.allJoined()
			}
			c.latestOf <<= side * (times[0].joins + 1)
			c.maxMs, c.nullable = c.maxMs+max(laterMs[side], 0), c.nullable || j.Kind == rel.Full || j.Kind == padded[side]
			out.columns[side*j.Widths[0]+column] = c
		}
		if slices.Contains([]rel.JoinKind{rel.Semi, rel.Anti}, j.Kind) {
			break
		}
	}
	return out
}
