package batch

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// The frame of a window function only moves forward: rows enter at its end, and leave at its start. A row enters by being
// added to the state newest. How rows leave depends on the aggregate:
//   - One that can retract, such as count, removes them from newest.
//   - One that can only merge, such as max, uses a queue of two stacks. The older rows of the frame have suffixes, each
//     the state of one row and all later ones of that stack. A row leaves by dropping its suffix. If there are too few,
//     all remaining rows become suffixes and newest starts empty. So each row is added at most twice.
//   - Any other starts again from the rows that remain. So does one that holds values, for DISTINCT or ORDER BY.
//
// Example: max over ROWS 2 PRECEDING, with the values 5, 9, 3, 4 and 1.
//
//	frame  suffixes  newest  result
//	5 9 3            9       9
//	9 3 4  9 3       4       9       5 has left without a suffix, so those of 9 and 3 are built
//	3 4 1  3         4       4       the result merges the first suffix and newest
//
// Special cases:
//   - A frame that starts at UNBOUNDED PRECEDING loses no rows, so its inputs are not kept.
//   - A frame that equals the previous one, as for peers in a RANGE, has the previous result.
//   - A frame may start after the end of the previous one. The rows in between never enter.
//   - A row that the call ignores, such as for its FILTER, keeps its place among the inputs, so that rows can be dropped
//     by their number.

// movingAggregate computes an aggregate over the frames of one partition.
type movingAggregate struct {
	aggregator // its account has the states
	p          *partition
	call       *expr.Aggregate
	shrinks    bool // rows can leave the frame

	from, to int       // the last frame
	value    row.Value // its result
	started  bool

	inputs       []keyedRow // of the rows in the frame, if it shrinks; a row that the call ignores is nil
	inputAccount *Account

	// The frame is the rows of suffixes, followed by those of newest. Each suffix is the state of its row and the later suffixes.
	suffixes []row.Row
	newest   accumulator
}

func newMovingAggregate(p *partition, c *windowCall) *movingAggregate {
	unboundedPreceding := c.frame.start.Side < 0 && c.frame.start.Offset == nil
	m := &movingAggregate{p: p, call: &c.aggregate, shrinks: !unboundedPreceding}
	m.q = p.q
	m.account = p.q.account("OVER")
	m.inputAccount = p.q.account("OVER")
	return m
}

func (m *movingAggregate) release() {
	m.account.release()
	m.inputAccount.release()
}

// over returns the result for the rows [from, to).
func (m *movingAggregate) over(from, to int) (v row.Value, err error) {
	switch {
	case !m.started:
		m.started = true
		err = m.reset()
	case from == m.from && to == m.to:
		return m.value, nil
	case from > m.from:
		err = m.drop(min(from, m.to) - m.from)
	}
	m.from = from
	m.to = max(m.to, from)
	for ; m.to < to && err == nil; m.to++ {
		if err = m.push(m.p.rows[m.to]); err == nil {
			err = m.q.check()
		}
	}
	if err != nil {
		return v, err
	}
	whole := m.newest
	if len(m.suffixes) > 0 {
		whole.state = slices.Clone(m.suffixes[0])
		m.call.Merge(whole.state, m.newest.state)
	}
	m.value, err = m.result(m.call, &whole)
	return m.value, err
}

// reset empties the states, and keeps the inputs.
func (m *movingAggregate) reset() (err error) {
	m.account.release()
	m.suffixes = nil
	m.newest, err = m.start(m.call)
	return err
}

// push adds a row at the end of the frame.
func (m *movingAggregate) push(r row.Row) error {
	in, ok := m.input(m.call, m.p.metered(r))
	if m.shrinks {
		var kept keyedRow
		if ok {
			kept = keyedRow{key: in.key, row: append(row.Row{}, in.row...)} // not nil, even for a call without arguments
		}
		m.inputs = append(m.inputs, kept)
		if err := m.inputAccount.Grow(Size(kept.row) + kept.overhead()); err != nil {
			return err
		}
	}
	if !ok {
		return nil
	}
	return m.add(m.call, &m.newest, in)
}

// drop removes the first rows of the frame.
func (m *movingAggregate) drop(count int) (err error) {
	retracts := m.call.RemoveArgs != nil && !holdsValues(m.call)
	merges := m.call.Merge != nil && !holdsValues(m.call)
	for _, in := range m.inputs[:count] {
		m.inputAccount.shrink(Size(in.row) + in.overhead())
		if retracts && in.row != nil && err == nil {
			err = m.update(m.newest.state, m.call.RemoveArgs, in.row)
		}
	}
	clear(m.inputs[:count])
	m.inputs = m.inputs[count:]
	switch {
	case retracts:
		return err
	case count <= len(m.suffixes):
		m.suffixes = m.suffixes[count:]
		return nil
	case merges:
		return m.buildSuffixes()
	}
	err = m.reset()
	for i := 0; i < len(m.inputs) && err == nil; i++ {
		if m.inputs[i].row != nil {
			if err = m.add(m.call, &m.newest, m.inputs[i]); err == nil {
				err = m.q.check()
			}
		}
	}
	return err
}

// buildSuffixes gives all rows of the frame a suffix, from the last one back.
func (m *movingAggregate) buildSuffixes() error {
	err := m.reset()
	m.suffixes = make([]row.Row, len(m.inputs))
	for i := len(m.inputs) - 1; i >= 0 && err == nil; i-- {
		state := make(row.Row, m.call.Width)
		if m.inputs[i].row != nil {
			m.call.AddArgs(state, m.inputs[i].row)
		}
		if i+1 < len(m.inputs) {
			m.call.Merge(state, m.suffixes[i+1])
		}
		m.suffixes[i] = state
		if err = m.account.Grow(Size(state)); err == nil {
			err = m.q.check()
		}
	}
	return err
}
