package batch

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/grouptable"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/sortkey"
)

// accumulator is the state of one aggregate call over some rows.
type accumulator struct {
	state row.Row
	*heldValues
}

// heldValues is the part of an accumulator that grows with its input.
type heldValues struct {
	seen      map[string]struct{} // of DISTINCT
	unsorted  []keyedRow          // of ORDER BY
	collector expr.Collector      // of a holistic aggregate without ORDER BY
}

// heldValuesBytes is the size of heldValues with an empty map or collector.
const heldValuesBytes = 256

func holdsValues(call *expr.Aggregate) bool {
	return call.Distinct || call.Holistic || len(call.OrderBy) > 0
}

// aggregator updates accumulators, and counts their memory.
type aggregator struct {
	q       *query
	account *Account

	args   row.Row
	texts  grouptable.Texts
	buffer []byte
}

func (a *aggregator) start(call *expr.Aggregate) (accumulator, error) {
	acc := accumulator{state: make(row.Row, call.Width)}
	if !holdsValues(call) {
		return acc, a.account.Grow(Size(acc.state))
	}
	acc.heldValues = &heldValues{}
	if call.Distinct {
		acc.seen = map[string]struct{}{}
	}
	if call.Holistic {
		acc.collector = call.NewCollector()
	}
	return acc, a.account.Grow(Size(acc.state) + heldValuesBytes)
}

// input evaluates a call's arguments and sort key. It returns false if the call ignores r. The row is valid until the next call.
func (a *aggregator) input(call *expr.Aggregate, r row.Row) (in keyedRow, ok bool) {
	if in.row, ok = call.Inputs(a.args[:0], r); cap(in.row) > cap(a.args) {
		a.args = in.row
	}
	if ok && len(call.OrderBy) > 0 {
		a.buffer = a.buffer[:0]
		for _, by := range call.OrderBy {
			v := by.Eval(r)
			if !a.q.fitsEncoded("a key", int64(len(a.buffer)+len(v.Text))) {
				return in, false
			}
			a.buffer = sortkey.Append(a.buffer, by.Type, v, sortkey.Order{Descending: by.Descending, NullsFirst: by.NullsFirst})
		}
		in.key = string(a.buffer)
	}
	return in, ok
}

func (a *aggregator) add(call *expr.Aggregate, acc *accumulator, in keyedRow) (err error) {
	if call.Distinct {
		if !a.q.fitsEncoded("a key", Size(in.row)) {
			return a.q.err
		}
		a.buffer = a.buffer[:0]
		for i := range call.Args {
			a.buffer = sortkey.Append(a.buffer, call.Args[i].Type, in.row[i], sortkey.Order{})
		}
		if _, ok := acc.seen[string(a.buffer)]; ok {
			return nil
		}
		acc.seen[string(a.buffer)] = struct{}{}
		if err := a.account.Grow(entryBytes + int64(len(a.buffer))); err != nil {
			return err
		}
	}
	switch {
	case len(call.OrderBy) > 0:
		if in.row, err = a.account.Keep(in.row); err != nil {
			return err
		}
		in.arrival = len(acc.unsorted)
		acc.unsorted = append(acc.unsorted, in)
		return a.account.Grow(in.overhead())
	case call.Holistic:
		return a.collect(acc.collector, in.row)
	}
	return a.update(acc.state, call.AddArgs, in.row)
}

func (a *aggregator) collect(c expr.Collector, args row.Row) error {
	before := c.Bytes()
	c.Add(args)
	return a.account.Grow(int64(c.Bytes() - before))
}

// update changes a state, and counts its texts.
func (a *aggregator) update(state row.Row, change func(state, with row.Row), with row.Row) error {
	a.texts.Before(state)
	change(state, with)
	grown := a.texts.After(state)
	if grown == 0 {
		return nil
	}
	return a.account.Grow(int64(grown))
}

// result leaves the accumulator open for more rows.
func (a *aggregator) result(call *expr.Aggregate, acc *accumulator) (row.Value, error) {
	switch {
	case len(call.OrderBy) > 0:
		held, c, err := a.account.held, call.NewCollector(), a.q.sortRows(acc.unsorted)
		for i := 0; i < len(acc.unsorted) && err == nil; i++ {
			if err = a.collect(c, acc.unsorted[i].row); err == nil {
				err = a.q.check()
			}
		}
		if a.account.shrink(a.account.held - held); err != nil {
			return row.Value{}, err
		}
		return c.Result(), nil
	case call.Holistic:
		return acc.collector.Result(), nil
	}
	return call.Result(acc.state), nil
}
