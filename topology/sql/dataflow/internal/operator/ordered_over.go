package operator

import (
	"bytes"
	"encoding/binary"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// OrderedOver buffers each row until the grace period after its time has passed, with a timer for that moment. No earlier
// row is accepted from then on. So the timer can take the rows in their final order, number them from 0, and move each
// call's frame forward: the row enters the call's Accumulator, and the rows that the frame has left are removed from it.
//
// Example: SUM(v) OVER (ORDER BY t ROWS 1 PRECEDING) with 5 s of grace. The rows (t, v) arrive as (2 s, 20), (1 s, 10)
// and (3 s, 30).
//
//	timer at  row  number  frame   result  rows kept
//	6.001 s   10   0       10      10      0
//	7.001 s   20   1       10, 20  30      0 and 1
//	8.001 s   30   2       20, 30  50      1 and 2
//
// A row with t = 1 s that arrives when the task's event time has reached 6.001 s is dropped, and counted as late.
//
// Special cases:
//   - Peers, the rows that are equal in Order, are taken together. With RANGE each of them has all of them in its frame.
//     With ROWS they follow each other in the order of their bytes.
//   - Timers follow the times of records, which may be up to LagMs later than the column by which rows are ordered. So a
//     row waits that much longer.
//   - A row is kept only while some call can still need it. LAG(x, n) needs the last n. An UNBOUNDED frame removes
//     nothing, so like ROW_NUMBER it needs none.
//   - LAG of a row with too few predecessors is its third argument, or NULL.
//   - The distance in a RANGE is rounded up to whole milliseconds, so a row that is a microsecond too old leaves the frame.

// TrailingCall is a window function whose frame ends at the current row.
type TrailingCall struct {
	// Accumulator has the call if it is an aggregate. Otherwise it is LAG with Args, or ROW_NUMBER without.
	Accumulator *Accumulator
	Args        []expr.Compiled
	// Range makes the frame include the current row's peers, and Preceding count milliseconds instead of rows.
	Range     bool
	Preceding int64 // -1: UNBOUNDED; for LAG, its offset
}

// The values of a partition's state row. Each call has the number of its frame's first row, and then its
// Accumulator's state.
const (
	rowCountAt = iota
	firstKeptAt
	callsAt
)

// OrderedOver computes window functions over inserts in event-time order. Rows wait for the watermark, so no result is retracted.
// A partition stores:
//
//	group            the number of its rows, the first of them that is kept, and for each call the first of its frame and its state
//	group 0 …        the waiting rows, as a multiset
//	group 1 number   a row that is still in some frame
//	group 2+call …   the values of a call's Accumulator
type OrderedOver struct {
	Key   Key
	Order Order
	Time  int // the first column of Order
	Width int // of the input
	Calls []TrailingCall
	// LagMs is the most that a record's time exceeds its row's, and GraceMs how much longer the row waits.
	LagMs, GraceMs int64
	Metered        bool

	waiting    sortedRows
	group, key []byte
}

// Apply implements Operator.
func (o *OrderedOver) Apply(t *Task, c Change) {
	dueMs := c.New[o.Time].Int() + o.LagMs + o.GraceMs + 1
	if t.Timers.Reached(dueMs) {
		t.Late()
		return
	}
	o.group = o.Key.Append(o.group[:0], c.New)
	o.waiting.update(t, o.group, o.Order, c)
	t.Fail(t.Timers.Set(dueMs, string(o.group)))
}

// Fire implements Timed.
func (o *OrderedOver) Fire(t *Task, dueMs int64, group string) {
	o.group = append(o.group[:0], group...)
	t.TimeMs = dueMs - o.GraceMs - 1 // the time of the timer's row plus LagMs, which the results get
	width := callsAt
	for i := range o.Calls {
		width += o.Calls[i].width()
	}
	state, _ := t.GetRow(o.group, width)
	if state == nil {
		state = make(row.Row, width)
	}
	for peers := o.takePeers(t); len(peers) > 0 && t.Err == nil; peers = o.takePeers(t) {
		o.advance(t, state, peers)
	}
	t.PutRow(o.group, state)
}

// width is how many values of the state row the call has.
func (c *TrailingCall) width() int {
	if c.Accumulator == nil {
		return 1
	}
	return 1 + c.Accumulator.Width
}

// takePeers removes the first waiting row and its peers, if they are due.
func (o *OrderedOver) takePeers(t *Task) []row.Row {
	var peers rowList
	o.waiting.open(t, o.group, 0).each(func(e *entry) bool {
		r := t.unpack(e.packed(), o.Width)
		if isDue := r[o.Time].Int()+o.LagMs <= t.TimeMs; !isDue {
			return false
		}
		if isPeer := peers.rows == nil || bytes.Equal(o.key, e.sortKey()); !isPeer {
			return false
		}
		o.key = append(o.key[:0], e.sortKey()...)
		for e.count > 0 && peers.add(t, r) {
			e.count--
		}
		return true
	})
	return peers.rows
}

func (o *OrderedOver) rowKey(number int64) []byte {
	o.key = binary.BigEndian.AppendUint64(append(append(o.key[:0], o.group...), 1), uint64(number))
	return o.key
}

// advance emits the results of some peers, and then keeps the rows that later frames need.
func (o *OrderedOver) advance(t *Task, state row.Row, peers []row.Row) {
	s := overStep{OrderedOver: o, t: t, peers: peers, first: state[rowCountAt].Int()}
	for _, r := range peers {
		s.out = append(s.out, append(make(row.Row, 0, o.Width+len(o.Calls)), r...))
	}
	count := s.first + int64(len(peers))
	kept := count // the first row that some call still needs
	rest := state[callsAt:]
	for i := range o.Calls {
		c := &o.Calls[i]
		if c.Accumulator == nil {
			s.navigate(c)
			rest[0] = row.FromInt(max(count-c.Preceding, 0))
		} else {
			s.aggregate(c, binary.AppendUvarint(bytes.Clone(o.group), uint64(2+i)), rest[:c.width()])
		}
		if c.Preceding >= 0 {
			kept = min(kept, rest[0].Int())
		}
		rest = rest[c.width():]
	}
	// Of the rows that no call needs any more, only those before the peers were ever stored.
	for number := state[firstKeptAt].Int(); number < min(kept, s.first); number++ {
		t.Delete(o.rowKey(number))
	}
	for number := max(kept, s.first); number < count; number++ {
		t.PutRow(o.rowKey(number), peers[number-s.first])
	}
	state[rowCountAt] = row.FromInt(count)
	state[firstKeptAt] = row.FromInt(kept)
	emitDifference(t, nil, s.out)
}

// overStep computes the results of one group of peers.
type overStep struct {
	*OrderedOver
	t          *Task
	peers, out []row.Row
	first      int64 // the number of peers[0] in its partition, from 0
}

// row returns one of the peers, or an earlier row that was kept.
func (s *overStep) row(number int64) (r row.Row) {
	if number >= s.first {
		r = s.peers[number-s.first]
	} else if r, _ = s.t.GetRow(s.rowKey(number), s.Width); r == nil {
		s.t.Fail(row.ErrDamaged)
		r = make(row.Row, s.Width)
	}
	if s.Metered {
		return expr.Metered(r)
	}
	return r
}

// navigate appends the result of ROW_NUMBER or LAG to each output row.
func (s *overStep) navigate(c *TrailingCall) {
	for i := range s.out {
		var v row.Value
		switch number := s.first + int64(i); {
		case len(c.Args) == 0: // ROW_NUMBER
			v = row.FromInt(number + 1)
		case number >= c.Preceding:
			v = c.Args[0].Eval(s.row(number - c.Preceding))
		case len(c.Args) > 2: // the default of LAG
			v = c.Args[2].Eval(s.row(number))
		}
		s.out[i] = append(s.out[i], v)
	}
}

// ceilMsBetween returns the distance of two times in milliseconds, rounded up.
func ceilMsBetween(from, to row.Value) int64 {
	return to.Int() - from.Int() + (to.SubMillis()-from.SubMillis()+999)/1000
}

// aggregate appends the result of an aggregate to each output row. state is the call's part of the state row.
func (s *overStep) aggregate(c *TrailingCall, group []byte, state row.Row) {
	// Invariant: the Accumulator has the rows [from, to).
	from := state[0].Int()
	to := s.first
	accumulated := state[1:]
	for i, current := range s.peers {
		number := s.first + int64(i)
		frameEnd := number + 1
		if c.Range {
			frameEnd = s.first + int64(len(s.peers))
		}
		for ; to < frameEnd; to++ {
			c.Accumulator.Add(s.t, group, accumulated, s.row(to), 1)
		}
		for end := c.removableBefore(number); from < end && s.t.Err == nil; from++ {
			oldest := s.row(from)
			if inRange := c.Range && ceilMsBetween(oldest[s.Time], current[s.Time]) <= c.Preceding; inRange {
				break
			}
			c.Accumulator.Add(s.t, group, accumulated, oldest, -1)
		}
		s.out[i] = c.Accumulator.Results(s.out[i], s.t, group, accumulated)
	}
	state[0] = row.FromInt(from)
}

// removableBefore returns the number before which rows may have left the frame of a row.
func (c *TrailingCall) removableBefore(number int64) int64 {
	switch {
	case c.Preceding < 0:
		return 0
	case c.Range: // their times decide
		return number
	}
	return number - c.Preceding
}
