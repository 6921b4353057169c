package dataflow

import (
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// An interval join is a join of two streams whose matching rows are close in event time. It keeps a row only until the
// watermark shows that no match can follow. The lowering turns the condition on two columns into bounds on the times of
// the two records, with the lags of event_time.go. It hands those to the DSL's windowed stream join, and turns each
// topology.Match into a change.
//
// Example: orders o LEFT JOIN shipments s ON o.id = s.id AND s.ts BETWEEN o.ts AND o.ts + INTERVAL '1 hour', where both ts
// are the times of their records. The bounds are 0 to 1 h. An order can match for an hour plus the grace period, and a
// shipment for the grace period. A view emits (order, NULL) at once, and updates it to (order, shipment) at the first
// match. With EMIT FINAL, (order, NULL) is emitted only when the order can no longer match.
//
// Special cases:
//   - A join on the bounds of windows is an interval join too, whose two columns are 0 apart.
//   - If a column is not exactly the time of its record, the bounds on the records are wider than the condition. Then
//     each pair is also tested against the condition.
//   - An unmatched row can wait only with a declared grace period. Then it does so with EMIT FINAL, and in ksqlDB's
//     statements. Without one, ksqlDB leaves the padded row of an outer join in place when a match follows.
//   - A semi join emits a left row at its first match, and so has nothing to wait for or to retract.
//   - Bounds that are empty or exceed maxSpanMs, and columns without a lag, are left to the general join.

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
		equatesWindows := times[0].columns[k.Left].window && times[1].columns[k.Right].window
		if equatesWindows && !k.NullEqual { // two NULLs would match however far apart their records are
			candidates = append(candidates, rel.TimeBounds{Left: k.Left, Right: k.Right})
		}
	}
	for _, b := range candidates {
		left, hasLeft := times[0].columns[b.Left]
		right, hasRight := times[1].columns[b.Right]
		isUsableSpan := -maxSpanMs <= b.LowMs && b.LowMs <= b.HighMs && b.HighMs <= maxSpanMs
		if hasLeft && hasRight && isUsableSpan {
			// A record's time is its column plus its lag.
			b.LowMs += right.minMs - left.maxMs
			b.HighMs += right.maxMs - left.minMs
			return b, true
		}
	}
	return b, false
}

// describeJoin compiles a join of the inputs of n.
func (l *lowering) describeJoin(n *rel.Node, op *rel.Join) (j *operator.Join, err error) {
	j = &operator.Join{Kind: op.Kind}
	for side, columns := range keyColumns(op.Keys) {
		j.Keys[side] = operator.NewKey(n.Inputs[side].Columns, columns)
		j.Widths[side] = len(n.Inputs[side].Columns)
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
		columns[0] = append(columns[0], k.Left)
		columns[1] = append(columns[1], k.Right)
	}
	return columns
}

// intervalJoin joins two streams within bounds on the times of their records.
func (l *lowering) intervalJoin(n *rel.Node, sides [2]flow, times [2]eventTime, bounds rel.TimeBounds) (flow, error) {
	op := *n.Op.(*rel.Join)
	b := op.Bounds
	if windowEnforcesBounds := b != nil && *b == bounds && times[0].exact(b.Left) && times[1].exact(b.Right); windowEnforcesBounds {
		op.Bounds = nil
	}
	j, err := l.describeJoin(n, &op)
	if err != nil {
		return flow{}, err
	}
	l.at(n)
	name := l.name("join")
	keys := keyColumns(op.Keys)
	graceMs, declared := times[0].combinedWith(times[1]).grace(bounds.GraceMs)
	holdsUnmatched := declared && (l.ksql || l.final()) && op.Kind != rel.Semi
	m := topology.Matching[row.Row, row.Row]{
		Left:  op.Kind != rel.Inner && op.Kind != rel.Right, // also for a semi join, which needs Match.LeftFirst
		Right: op.Kind == rel.Right || op.Kind == rel.Full,
		Eager: !holdsUnmatched,
	}
	if j.Matches != nil {
		m.Where = func(left, right row.Row) bool {
			l.poll()
			return j.Matches(j.Pair(left, right))
		}
	}
	// Without a grace period, ksqlDB emits an unmatched row at once, and leaves it there if a match follows.
	leavesPaddedRows := l.ksql && op.Kind != rel.Anti
	emitsUnmatched := op.Kind != rel.Inner && op.Kind != rel.Semi
	retracts := m.Eager && emitsUnmatched && !leavesPaddedRows
	l.note(name, l.lineage(n), l.lineage(n.Inputs[1]), graceMs, m.Eager)
	l.finalized = l.finalized || !m.Eager
	for i := range sides {
		sides[i] = sides[i].leaving(sides[i].stage.root().mixed)
		sides[i].foreign = sides[i].foreign && sides[i].partitions > 1 // with one partition, all hashes agree
	}
	sides = l.coPartitioned(sides, keys, name)
	sides[0].stage.root().timed = true
	var keyed [2]stream
	laterMs := laterMatchMs(bounds)
	padded := [...]bool{m.Left, m.Right}
	for i, side := range [...]string{"left", "right"} {
		keptMs := laterMs[i] + graceMs
		l.report(name+"-"+side, "the "+side+" rows that can still match", boundByTime(keptMs))
		keyed[i] = l.withJoinKeys(sides[i].stream, padded[i], func(r row.Row) source.Key {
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

// laterMatchMs returns for each side how much later than one of its records a matching record can be.
func laterMatchMs(bounds rel.TimeBounds) [2]int64 {
	return [2]int64{max(bounds.HighMs, 0), max(-bounds.LowMs, 0)}
}

// matchChange returns what a match means for the result. retracts says that the first match of a buffered row replaces its padded row.
func matchChange(j *operator.Join, m topology.Match[row.Row, row.Row], retracts bool) (c operator.Change) {
	left := m.Left.Value
	right := m.Right.Value
	// A row that finds its first match on arrival has not been emitted without one.
	replacesLeft := retracts && m.LeftFirst && !m.LeftArrived
	replacesRight := retracts && m.RightFirst && m.LeftArrived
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
		c.New = j.Pair(left, right)
		if replacesLeft {
			c.Old = j.Pair(left, nil)
		} else if replacesRight {
			c.Old = j.Pair(nil, right)
		}
	}
	return c
}

// joinedTime follows from a pair having the later time of its two records.
func joinedTime(j *operator.Join, times [2]eventTime, bounds rel.TimeBounds) eventTime {
	out := times[0].combinedWith(times[1])
	out.joins = times[0].joins + times[1].joins + 1
	laterMs := laterMatchMs(bounds)
	paddedBy := [...]rel.JoinKind{rel.Right, rel.Left}
	for side, in := range times {
		for column, c := range in.columns {
			if in.exact(column) {
				c.latestOf = in.allJoined()
			}
			c.latestOf <<= side * (times[0].joins + 1) // the bits of the right side follow those of the left
			c.maxMs += laterMs[side]
			c.nullable = c.nullable || j.Kind == rel.Full || j.Kind == paddedBy[side]
			out.columns[side*j.Widths[0]+column] = c
		}
		if onlyLeftColumns := j.Kind == rel.Semi || j.Kind == rel.Anti; onlyLeftColumns {
			break
		}
	}
	return out
}
