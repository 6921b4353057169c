package operator

import (
	"bytes"
	"encoding/binary"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// TrailingCall is a window function whose frame ends at the current row.
type TrailingCall struct {
	// Accumulator has the call if it is an aggregate. Otherwise it is LAG with Args, or ROW_NUMBER without.
	Accumulator *Accumulator
	Args        []expr.Compiled
	// Range makes the frame include the current row's peers, and Preceding count milliseconds instead of rows.
	Range     bool
	Preceding int64 // -1: UNBOUNDED
}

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
	o.group, t.TimeMs = append(o.group[:0], group...), dueMs-o.GraceMs-1
	width := 2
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
		if r[o.Time].Int()+o.LagMs > t.TimeMs || peers.rows != nil && !bytes.Equal(o.key, e.key[:e.rowAt]) {
			return false
		}
		o.key = append(o.key[:0], e.key[:e.rowAt]...)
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
	s := overStep{OrderedOver: o, t: t, peers: peers, first: state[0].Int()}
	for _, r := range peers {
		s.out = append(s.out, append(make(row.Row, 0, o.Width+len(o.Calls)), r...))
	}
	count, rest := s.first+int64(len(peers)), state[2:]
	kept := count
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
	for number := state[1].Int(); number < min(kept, s.first); number++ {
		t.Delete(o.rowKey(number))
	}
	for number := max(kept, s.first); number < count; number++ {
		t.PutRow(o.rowKey(number), peers[number-s.first])
	}
	state[0], state[1] = row.FromInt(count), row.FromInt(kept)
	emitDifference(t, nil, s.out)
}

// overStep computes the results of one group of peers.
type overStep struct {
	*OrderedOver
	t          *Task
	peers, out []row.Row
	first      int64 // the number of peers[0] in its partition, from 0
}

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

func (s *overStep) navigate(c *TrailingCall) {
	for i := range s.out {
		var v row.Value
		switch number := s.first + int64(i); {
		case len(c.Args) == 0:
			v = row.FromInt(number + 1)
		case number >= c.Preceding:
			v = c.Args[0].Eval(s.row(number - c.Preceding))
		case len(c.Args) > 2:
			v = c.Args[2].Eval(s.row(number))
		}
		s.out[i] = append(s.out[i], v)
	}
}

// ceilMsBetween returns the distance of two times in milliseconds, rounded up.
func ceilMsBetween(from, to row.Value) int64 {
	return to.Int() - from.Int() + (to.SubMillis()-from.SubMillis()+999)/1000
}

func (s *overStep) aggregate(c *TrailingCall, group []byte, state row.Row) {
	from, to := state[0].Int(), s.first
	for i, current := range s.peers {
		number := s.first + int64(i)
		for ; to <= number || c.Range && to < s.first+int64(len(s.peers)); to++ {
			c.Accumulator.Add(s.t, group, state[1:], s.row(to), 1)
		}
		for ; c.Preceding >= 0 && from < number && (c.Range || from < number-c.Preceding) && s.t.Err == nil; from++ {
			oldest := s.row(from)
			if c.Range && ceilMsBetween(oldest[s.Time], current[s.Time]) <= c.Preceding {
				break
			}
			c.Accumulator.Add(s.t, group, state[1:], oldest, -1)
		}
		s.out[i] = c.Accumulator.Results(s.out[i], s.t, group, state[1:])
	}
	state[0] = row.FromInt(from)
}
