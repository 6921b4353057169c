package topology

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

// callSet holds all Asyncs of an instance, and the stream time that their records hold back.
//
// Invariant: if an operator downstream of an Async uses stream time, a result arrives at a stream time no later than with a
// synchronous call.
type callSet struct {
	in      *instance
	queues  []*callQueue // downstream queues first
	running map[uint64]*pendingCall
	id      uint64 // of the last call

	holding callHeap   // by the stream time that they allow
	ahead   heldTime   // the stream time without any holds; relevant only if it is later
	atMs    int64      // the hold of the result being forwarded
	passing bool       // a result is being forwarded
	keeper  *callQueue // the queue whose store has the row for ahead; nil: no operator uses stream time
	kept    time.Time  // in that row; zero: there is none
}

// heldTime is a stream time with the record that caused it.
type heldTime struct {
	time   time.Time
	source *plan.Node
	offset record.Offset
}

// Calls implements plan.Calling.
func (in *instance) Calls() plan.Calls {
	if in.calls == nil {
		return nil
	}
	return in.calls
}

func (in *instance) newCallQueue(store *plan.Store, how callOptions, typed typedCalls) *callQueue {
	if in.calls == nil {
		in.calls = &callSet{in: in, running: map[uint64]*pendingCall{}}
		in.inits = slices.Insert(in.inits, 0, in.calls.load)
	}
	s, n := in.calls, store.Node
	rt, ok := in.rt.(plan.CallRuntime)
	if !ok && in.openErr == nil {
		in.openErr = fmt.Errorf("open %s: what runs the topology makes no calls", n)
	}
	q := &callQueue{
		callOptions: how, all: s, rt: rt, node: n, store: store, rows: in.rows(store), partition: in.rt.Partition(), typed: typed,
		holds: usesStreamTime(n, map[*plan.Node]bool{}), last: map[string]*pendingCall{},
	}
	s.queues = append(s.queues, q)
	slices.SortFunc(s.queues, func(a, b *callQueue) int { return cmp.Compare(b.node.ID, a.node.ID) })
	if q.holds && s.keeper == nil {
		s.keeper = q
	}
	return q
}

func (s *callSet) load() error {
	for _, q := range s.queues {
		if err := q.load(); err != nil {
			return err
		}
	}
	if s.keeper == nil {
		return nil
	}
	row, ok, err := s.keeper.rows.Get(callKey(0))
	if err != nil || !ok {
		return storeError(s.keeper.store, "read", err)
	}
	ms, _, err := splitTime(row)
	s.kept = time.UnixMilli(ms)
	if !s.in.tooFar(s.kept) {
		s.ahead.time = s.kept
	}
	return storeError(s.keeper.store, "decode a row of", err)
}

// Settle implements plan.Calls.
func (s *callSet) Settle(done bool) {
	for _, q := range s.queues {
		q.settle(done)
	}
}

// Start implements plan.Calls.
func (s *callSet) Start(now time.Time, calls []plan.Call) []plan.Call {
	for _, q := range s.queues {
		calls = q.start(now, calls)
	}
	return calls
}

// begin assigns an id to a call.
func (s *callSet) begin(p *pendingCall) uint64 {
	s.id++
	s.running[s.id] = p
	return s.id
}

// Ended implements plan.Calls.
func (s *callSet) Ended(now time.Time, id uint64, result any, err error) {
	p := s.running[id]
	must(p != nil, "call %d of task %s has ended and was not running", id, s.in.rt.Task())
	delete(s.running, id)
	p.queue.ended(now, p, result, err)
}

// next returns the next record to finish, or nil. A full queue blocks the queues upstream of it; the last queue is never blocked.
func (s *callSet) next(now time.Time) *pendingCall {
	for _, q := range s.queues {
		if p := q.finishable(); p != nil && !now.Before(q.again) {
			return p
		}
		if q.full() {
			break
		}
	}
	return nil
}

// Finishable implements plan.Calls.
func (s *callSet) Finishable(now time.Time) bool { return s.next(now) != nil }

// Finish implements plan.Calls.
func (s *callSet) Finish(now time.Time) error {
	p := s.next(now)
	s.passing, p.queue.again = true, time.Time{}
	err := p.queue.finish(now, p)
	s.passing = false
	if retry, ok := err.(*plan.RetryError); ok {
		p.queue.again = now.Add(retry.After)
	}
	return err
}

// Wake implements plan.Calls.
func (s *callSet) Wake(finishing bool) (first time.Time) {
	note := func(at time.Time) {
		if first.IsZero() || at.Before(first) {
			first = at
		}
	}
	for _, q := range s.queues {
		if len(q.backingOff) > 0 {
			note(q.rankedFrom.Add(time.Duration(q.backingOff[0].rank)))
		}
		if finishing && !q.again.IsZero() && q.finishable() != nil {
			note(q.again)
		}
		finishing = finishing && !q.full()
	}
	return first
}

// Unfinished implements plan.Calls.
func (s *callSet) Unfinished() (n int) {
	for _, q := range s.queues {
		n += q.order.Len()
	}
	return n
}

// Running implements plan.Calls.
func (s *callSet) Running() int { return len(s.running) }

// Full implements plan.Calls.
func (s *callSet) Full() bool { return slices.ContainsFunc(s.queues, (*callQueue).full) }

// Unkept implements plan.Calls.
func (s *callSet) Unkept() bool { return slices.ContainsFunc(s.queues, (*callQueue).unkept) }

// Keep implements plan.Calls.
func (s *callSet) Keep() error {
	for _, q := range s.queues {
		if err := q.keep(); err != nil {
			return err
		}
	}
	var ahead time.Time
	if s.ahead.time.After(s.in.streamTime) {
		ahead = s.ahead.time
	}
	if ahead.Equal(s.kept) {
		return nil
	}
	s.kept = ahead
	if ahead.IsZero() {
		return storeError(s.keeper.store, "delete from", s.keeper.rows.Delete(callKey(0)))
	}
	return storeError(s.keeper.store, "write", s.keeper.rows.Put(callKey(0), appendTime(nil, ahead.UnixMilli())))
}

// Oldest implements plan.Calls.
func (s *callSet) Oldest(topic string, next record.Offset) record.Offset {
	for _, q := range s.queues {
		for e := q.order.Front(); e != nil; e = e.Next() {
			if row := &e.Value.(*pendingCall).row; row.topic == topic && row.offset >= 0 {
				next = min(next, row.offset)
			}
		}
	}
	return next
}

// oldestTime is the lowest event time of an unfinished record, or watermark.Never.
func (s *callSet) oldestTime() int64 {
	first := watermark.Never
	for _, q := range s.queues {
		for e := q.order.Front(); e != nil; e = e.Next() {
			first = min(first, e.Value.(*pendingCall).row.rec.TimestampMs)
		}
	}
	return first
}

// Skip implements plan.Calls.
func (s *callSet) Skip(skipped func(topic string, offset record.Offset) bool) {
	for _, q := range s.queues {
		q.skip(skipped)
	}
}

// holdFor returns the latest stream time at which a record's result may arrive. For a record derived directly from the current
// input, that is the unheld stream time; the output of a window is older.
func (s *callSet) holdFor(eventTime time.Time, direct bool) int64 {
	now := s.in.streamMs()
	ahead := max(now, s.ahead.time.UnixMilli())
	switch {
	case !direct:
		return max(now, min(eventTime.UnixMilli(), ahead))
	case s.passing:
		return max(now, s.atMs)
	}
	return ahead
}

func (s *callSet) hold(p *pendingCall) {
	if p.queue.holds {
		s.holding.push(p, &p.hold, p.row.holdMs)
	}
}

func (s *callSet) unhold(p *pendingCall) {
	if p.queue.holds {
		p.hold.leave()
	}
}

// holdsBack reports whether stream time must wait for unfinished records. If so, it advances it towards t as far as they allow.
func (s *callSet) holdsBack(t time.Time, source *plan.Node, offset record.Offset) bool {
	if len(s.holding) == 0 {
		return false
	}
	if t.After(s.ahead.time) {
		s.ahead = heldTime{t, source, offset}
	}
	s.catchUp()
	return true
}

// catchUp moves stream time as far as the unfinished records allow.
func (s *callSet) catchUp() {
	to := s.ahead
	if len(s.holding) > 0 && s.holding[0].rank < to.time.UnixMilli() {
		to = heldTime{time: time.UnixMilli(s.holding[0].rank)}
	}
	if in := s.in; to.time.After(in.streamTime) {
		in.streamTime, in.source, in.offset = to.time, to.source, to.offset
	}
}

// release completes a record: stream time advances, and the timers that become due fire. After an error, the record still holds
// stream time back.
func (s *callSet) release(p *pendingCall) error {
	before := s.in.clock
	s.unhold(p)
	s.catchUp()
	err := s.in.end()
	if err != nil {
		s.in.clock = before
		s.hold(p)
	}
	return err
}

var _ plan.Calling = (*instance)(nil)
