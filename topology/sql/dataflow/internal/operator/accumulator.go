package operator

import (
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// An Accumulator keeps each aggregate call in the cheapest of these ways that gives the right result:
//
//	state only  The call adds and removes rows in a few values of the group's state row.
//	DISTINCT    The same, but a store key for each list of arguments lets only its first occurrence into the state.
//	            With retractions that key has a count, and the last occurrence leaves the state again.
//	stored      The call has no state. A sorted multiset has its arguments, and each result is computed from those.
//	            That is for a call that needs all values or an order, or must retract and has no Remove.
//
// Example: count(*), count(DISTINCT city) and max(price) over a table with the rows (Oslo, 5) and (Oslo, 9). The states
// are 2 and 1, Oslo has the count 2, and the multiset is 9, 5. Deleting (Oslo, 9) lowers the first state to 1, and Oslo's
// count to 1, which leaves the second state alone. max is the first of the multiset, now 5.
//
// Special cases:
//   - Without retractions, DISTINCT needs only a bit for each call. Up to 64 calls share the key of equal arguments.
//   - A stored call with a Best order, such as max, reads only the first entry. Any other reads them all for each result.
//   - A stored call that collects more than expr.MaxRowBytes is NULL, and is reported. Its arguments stay in the store, so
//     it has a result again once enough rows are retracted.

// Accumulator computes the aggregate calls of groups in one task. A group has Width values of state, initially NULL, which the caller
// stores. Calls that need their input's values keep those in the task's store, under keys that extend the group's.
type Accumulator struct {
	Width int

	calls      []call
	retracts   bool
	tooLarge   func()
	values     multiset
	scratch    entry
	args       row.Row
	key, marks []byte
}

type call struct {
	expr.Aggregate
	at     int   // of its state
	stored bool  // it has no state, and its result is computed from a multiset of its arguments
	order  Order // of that multiset
	args   Key
}

// NewAccumulator returns an Accumulator that can remove rows if retracts is set. tooLarge is called when a result is NULL because it
// needs more than expr.MaxRowBytes.
func NewAccumulator(aggregates []expr.Aggregate, retracts bool, tooLarge func()) *Accumulator {
	a := &Accumulator{retracts: retracts, tooLarge: tooLarge}
	for _, agg := range aggregates {
		c := call{Aggregate: agg, at: a.Width, order: agg.OrderBy}
		if len(agg.Best) > 0 {
			c.order = agg.Best
		}
		needsAllValues := agg.Holistic || len(agg.OrderBy) > 0
		lacksRemove := retracts && agg.Remove == nil
		c.stored = needsAllValues || lacksRemove
		if !c.stored {
			a.Width += agg.Width
		}
		c.args = argumentsKey(agg)
		a.calls = append(a.calls, c)
	}
	return a
}

// argumentsKey is the key by which the arguments of a call are distinct.
func argumentsKey(call expr.Aggregate) Key {
	columns := make([]row.Column, len(call.Args))
	all := make([]int, len(call.Args))
	for i, arg := range call.Args {
		columns[i].Type = arg.Type
		all[i] = i
	}
	return NewKey(columns, all)
}

// ReadsValues reports whether Results uses the store.
func (a *Accumulator) ReadsValues() bool {
	return slices.ContainsFunc(a.calls, func(c call) bool { return c.stored })
}

// KeepsValues reports whether any call uses the store.
func (a *Accumulator) KeepsValues() bool {
	for i := range a.calls {
		if a.calls[i].stored || a.calls[i].Distinct {
			return true
		}
	}
	return false
}

// Add adds a row to a group if delta is 1, and removes it if delta is -1. No group key may be the prefix of another.
func (a *Accumulator) Add(t *Task, group []byte, state, in row.Row, delta int64) {
	for i := range a.calls {
		c := &a.calls[i]
		stateOnly := !c.stored && !c.Distinct
		if stateOnly && delta > 0 && len(c.Args) == 1 { // with more arguments, Add allocates
			c.Add(state[c.at:c.at+c.Width], in)
			continue
		}
		args, ok := c.Inputs(a.args[:0], in)
		if !ok { // the call ignores the row, such as for its FILTER
			continue
		}
		a.args = args
		if c.stored {
			a.scratch = c.order.entry(a.scratch.key, in, args)
			a.values.open(t, group, i).add(a.scratch, delta)
			continue
		}
		changesState := true
		if c.Distinct && a.retracts {
			a.setKey(group, i, c, args)
			args, changesState = a.countDistinct(t, args, delta)
		} else if c.Distinct {
			a.setKey(group, len(a.calls)+i/64, c, args) // lower numbers belong to single calls
			changesState = a.markDistinct(t, 1<<(i%64))
		}
		if !changesState {
			continue
		}
		if delta > 0 {
			c.AddArgs(state[c.at:c.at+c.Width], args)
		} else {
			c.RemoveArgs(state[c.at:c.at+c.Width], args)
		}
	}
}

// merge adds the rows of another state, given that no call keeps values.
func (a *Accumulator) merge(state, other row.Row) {
	for i := range a.calls {
		c := &a.calls[i]
		c.Merge(state[c.at:c.at+c.Width], other[c.at:c.at+c.Width])
	}
}

func (a *Accumulator) setKey(group []byte, number int, c *call, args row.Row) {
	a.key = c.args.Append(binary.AppendUvarint(append(a.key[:0], group...), uint64(number)), args)
}

// markDistinct sets a call's bit at a.key, and reports whether it was clear. So calls that differ in their FILTER share a stored row.
func (a *Accumulator) markDistinct(t *Task, bit uint64) bool {
	stored, _, _ := t.Get(a.key)
	seen, _ := binary.Uvarint(stored)
	if seen&bit == 0 {
		a.marks = binary.AppendUvarint(a.marks[:0], seen|bit)
		t.Put(a.key, a.marks)
	}
	return seen&bit == 0
}

// countDistinct counts the occurrences of the arguments at a.key, and reports whether this is the first or the last. It returns them
// as they were first spelled: 1.0 equals 1.00, but removing one does not undo adding the other.
func (a *Accumulator) countDistinct(t *Task, args row.Row, delta int64) (row.Row, bool) {
	stored, _ := t.GetRow(a.key, 1+len(args))
	if stored == nil {
		stored = concat(row.Row{{}}, args)
	}
	before := stored[0].Int()
	after := before + delta
	stored[0] = row.FromInt(after)
	if after > 0 {
		t.PutRow(a.key, stored)
	} else {
		t.Delete(a.key)
	}
	isFirstOrLast := min(before, after) == 0 // false for the retraction of arguments that have expired
	return stored[1:], isFirstOrLast
}

// Results appends the result of each call to dst.
func (a *Accumulator) Results(dst row.Row, t *Task, group []byte, state row.Row) row.Row {
	for i := range a.calls {
		if c := &a.calls[i]; c.stored {
			dst = append(dst, a.collect(t, c, a.values.open(t, group, i)))
		} else {
			dst = append(dst, c.Result(state[c.at:c.at+c.Width]))
		}
	}
	return dst
}

// collect computes a call from its stored arguments. MIN and its like need only the first.
func (a *Accumulator) collect(t *Task, c *call, values *multiset) row.Value {
	collector := c.NewCollector()
	seen := map[string]bool{}
	values.each(func(e *entry) bool {
		args := t.unpack(e.packed(), len(c.Args))
		count := e.count
		if len(c.Best) > 0 {
			collector.Add(args)
			return false
		}
		if c.Distinct {
			// Equal arguments have several entries if their spellings or their sort keys differ.
			a.key = c.args.Append(a.key[:0], args)
			if seen[string(a.key)] {
				return true
			}
			seen[string(a.key)] = true
			count = 1
		}
		for ; count > 0 && collector.Bytes() <= expr.MaxRowBytes; count-- {
			t.Interrupted.Poll()
			collector.Add(args)
		}
		return count == 0 // otherwise the collector is full
	})
	if collector.Bytes() > expr.MaxRowBytes {
		a.tooLarge()
		return row.Value{}
	}
	return collector.Result()
}
