package batch

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// movingAggregate computes an aggregate over a frame that only moves forward. Rows leave the frame by retraction if the aggregate
// supports that, or else by merging states (the two-stack queue). Only aggregates that support neither start again.
type movingAggregate struct {
	aggregator // its account has the states
	p          *partition
	call       *expr.Aggregate
	shrinks    bool // rows can leave the frame

	from, to int
	value    row.Value
	started  bool

	inputs       []keyedRow // of the rows in the frame, if it shrinks; a row that the call ignores is nil
	inputAccount *Account

	// The frame is the rows of suffixes, followed by those of newest. Each suffix is the state of its row and the later suffixes.
	suffixes []row.Row
	newest   accumulator
}

func newMovingAggregate(p *partition, c *windowCall) *movingAggregate {
	m := &movingAggregate{p: p, call: &c.aggregate, shrinks: c.frame.start.Side >= 0 || c.frame.start.Offset != nil}
	m.q, m.account, m.inputAccount = p.q, p.q.account("OVER"), p.q.account("OVER")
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
		m.started, err = true, m.reset()
	case from == m.from && to == m.to:
		return m.value, nil
	case from > m.from:
		err = m.drop(min(from, m.to) - m.from)
	}
	for m.from, m.to = from, max(m.to, from); m.to < to && err == nil; m.to++ {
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

func (m *movingAggregate) reset() (err error) {
	m.account.release()
	m.suffixes = nil
	m.newest, err = m.start(m.call)
	return err
}

func (m *movingAggregate) push(r row.Row) error {
	in, ok := m.input(m.call, m.p.metered(r))
	if m.shrinks {
		var kept keyedRow
		if ok {
			kept = keyedRow{key: in.key, row: append(row.Row{}, in.row...)}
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
	case m.call.Merge != nil && !holdsValues(m.call):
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
