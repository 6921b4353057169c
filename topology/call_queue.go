package topology

import (
	"container/heap"
	"container/list"
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// typedCalls is the typed part of an Async.
type typedCalls interface {
	run(ctx context.Context, row *callRow) (any, error) // on any goroutine
	forward(row *callRow, result any) error
}

// callQueue holds the unfinished records of one Async in one task. Each goes through these states:
//
//	fresh → queued for its key → ready → running → done → passed on
//	                                 ↑ resting ← ┘ └ → failed → its policy → dropped, or resting
//
// Invariant: only one record per key is ready, running, resting (in backoff) or failed, and it is the oldest that is not done.
type callQueue struct {
	callOptions
	all       *callSet
	rt        plan.CallRuntime
	node      *plan.Node
	store     *plan.Store
	rows      plan.Rows
	partition record.Partition
	typed     typedCalls
	holds     bool // its records hold stream time back

	rankedFrom time.Time // the ranks of backingOff are durations from here, which no step of the wall clock changes

	fresh      []*pendingCall // added by processing that is not settled yet
	freshBytes int

	order      list.List               // of *pendingCall, by arrival; those that are in the store come first
	last       map[string]*pendingCall // by key, the newest that is not done
	ready      callHeap                // by number
	backingOff callHeap                // by the time of the next attempt
	done       callHeap                // by number
	failed     []*pendingCall
	running    int
	bytes      int
	number     uint64    // of the newest
	again      time.Time // nothing is finished before this time, because a downstream policy retries a result
	scratch    []byte
}

// pendingCall is one unfinished record.
type pendingCall struct {
	row      callRow
	queue    *callQueue
	number   uint64
	element  *list.Element
	next     *pendingCall // the next record with the same key
	stored   bool
	skipped  bool // on request
	attempts int
	result   any
	err      error
	turn     heapPlace // in ready, resting or done
	hold     heapPlace
}

// take adds a record, which takes effect once it is settled.
func (q *callQueue) take(m *Meta, key, value []byte) error {
	from := q.rt.Origin()
	if from.Topic != m.Topic || from.Offset != m.Offset {
		from.Record = nil // the input only triggered something that waited in a window or a processor
	}
	holdMs := q.all.holdFor(m.Time, from.Record != nil)
	if q.freshBytes >= maxBacklogBytes { // one input has become many records, each with a copy of it
		from.Record = nil
	}
	q.scratch = appendCallRow(q.scratch[:0], m, holdMs, key, value, from.Record)
	if len(q.scratch) > maxRowWithInput {
		q.scratch = appendCallRow(q.scratch[:0], m, holdMs, key, value, nil)
	}
	q.freshBytes += len(q.scratch)
	row, err := decodeCallRow(q.scratch)
	if err != nil {
		return err
	}
	p := &pendingCall{row: row, queue: q}
	q.fresh = append(q.fresh, p)
	q.all.hold(p)
	return nil
}

func (q *callQueue) settle(done bool) {
	for _, p := range q.fresh {
		if done {
			q.add(p, q.number+1)
		} else {
			q.all.unhold(p)
		}
	}
	clear(q.fresh)
	q.fresh, q.freshBytes = q.fresh[:0], 0
}

// add queues a record after the others with its key.
func (q *callQueue) add(p *pendingCall, number uint64) {
	p.number, q.number, p.element = number, number, q.order.PushBack(p)
	q.bytes += len(p.row.bytes)
	if key := p.row.rec.Key; key != nil {
		before := q.last[string(key)]
		if q.last[string(key)] = p; before != nil {
			before.next = p
			return
		}
	}
	q.offer(p)
}

// offer makes a record eligible to run, and also its successors as long as they need no call.
func (q *callQueue) offer(p *pendingCall) {
	for ; p != nil; p = q.passTurn(p) {
		if p.row.rec.Value != nil && !p.skipped {
			q.ready.push(p, &p.turn, int64(p.number))
			return
		}
		q.done.push(p, &p.turn, int64(p.number))
	}
}

// passTurn returns the next record with p's key, if any.
func (q *callQueue) passTurn(p *pendingCall) *pendingCall {
	if p.next == nil && p.row.rec.Key != nil {
		delete(q.last, string(p.row.rec.Key))
	}
	return p.next
}

// start appends calls for the free slots, oldest records first.
func (q *callQueue) start(now time.Time, calls []plan.Call) []plan.Call {
	for len(q.backingOff) > 0 && q.backingOff[0].rank <= int64(now.Sub(q.rankedFrom)) {
		q.offer(q.backingOff.pop())
	}
	for q.running < q.slots && len(q.ready) > 0 {
		p := q.ready.pop()
		q.running++
		p.attempts++
		attempt, row := p.attempts, &p.row
		calls = append(calls, plan.Call{
			ID: q.all.begin(p), Node: q.node, Attempt: attempt, Timeout: q.timeout, Key: row.rec.Key, Topic: row.topic, Offset: row.offset,
			Run: func(ctx context.Context) (any, error) {
				return q.typed.run(context.WithValue(ctx, attemptKey{}, attempt), row)
			},
		})
	}
	return calls
}

func (q *callQueue) ended(now time.Time, p *pendingCall, result any, err error) {
	q.running--
	_, permanent := stageOf(err)
	switch {
	case err == nil || p.skipped:
		p.result = result
		q.done.push(p, &p.turn, int64(p.number))
		q.offer(q.passTurn(p))
	case permanent || p.attempts >= q.attempts:
		p.err, q.failed = err, append(q.failed, p)
	default:
		q.rt.CountRetried(q.node, err)
		q.rest(p, now, q.backoff(p.attempts))
	}
}

// maxRetryDelay keeps the time of the next attempt representable in Unix nanoseconds.
const maxRetryDelay = 100 * 365 * 24 * time.Hour

func (q *callQueue) rest(p *pendingCall, now time.Time, wait time.Duration) {
	if len(q.backingOff) == 0 {
		q.rankedFrom = now
	}
	q.backingOff.push(p, &p.turn, int64(now.Sub(q.rankedFrom)+min(wait, maxRetryDelay)))
}

// backoff is the delay after the given number of attempts.
func (o callOptions) backoff(attempts int) time.Duration {
	return backoff.Policy{Min: o.first, Max: o.longest}.Delay(attempts - 1)
}

// finishable returns the next record to finish, regardless of the time, or nil.
func (q *callQueue) finishable() *pendingCall {
	switch {
	case len(q.failed) > 0:
		return q.failed[0]
	case len(q.done) == 0 || q.inOrder && q.done[0].call.element != q.order.Front():
		return nil
	}
	return q.done[0].call
}

// finish forwards the result of p, or applies the error policy. After an error, it has changed nothing.
func (q *callQueue) finish(now time.Time, p *pendingCall) error {
	q.rt.Resume(p.row.origin())
	in := q.all.in
	if err := in.begin(time.Time{}, nil, 0); err != nil {
		return err
	}
	q.all.atMs = p.row.holdMs
	var err error
	switch {
	case p.skipped:
		err = q.rt.LetGo(q.node)
	case p.err == nil:
		err = q.typed.forward(&p.row, p.result)
	default:
		stage, _ := stageOf(p.err)
		err = q.rt.Refuse(stage, q.node, p.err)
		if retry, ok := err.(*plan.RetryError); ok {
			p.err, q.failed, in.within = nil, q.failed[1:], false
			q.rest(p, now, retry.After)
			return nil
		}
	}
	if err == nil && p.stored {
		err = storeError(q.store, "delete from", q.rows.Delete(callKey(p.number)))
	}
	if err == nil {
		err = q.all.release(p)
	}
	if err == nil {
		q.remove(p)
	}
	return err
}

func (q *callQueue) remove(p *pendingCall) {
	q.order.Remove(p.element)
	q.bytes -= len(p.row.bytes)
	if p.err == nil {
		q.done.pop()
		return
	}
	q.failed[0], q.failed = nil, q.failed[1:]
	q.offer(q.passTurn(p))
}

// full reports whether the backlog is full, or all slots are busy and as many records again are ready: reading further would only
// add records to store.
func (q *callQueue) full() bool {
	n := q.order.Len()
	return n >= q.backlog || q.bytes >= maxBacklogBytes || n >= 2*q.slots && q.running+len(q.ready) >= q.slots
}

// unkept reports whether any record is not in the store yet.
func (q *callQueue) unkept() bool {
	return q.order.Len() > 0 && !q.order.Back().Value.(*pendingCall).stored
}

// keep stores the records that have arrived since the last call and are still unfinished.
func (q *callQueue) keep() error {
	for e := q.order.Back(); e != nil && !e.Value.(*pendingCall).stored; e = e.Prev() {
		p := e.Value.(*pendingCall)
		if err := q.rows.Put(callKey(p.number), p.row.bytes); err != nil {
			return storeError(q.store, "write", err)
		}
		p.stored = true
	}
	return nil
}

// load reads the records that an earlier task attempt has left.
func (q *callQueue) load() error {
	var damaged error
	err := q.rows.Range(callKey(1), nil, false, func(key, value []byte) bool {
		p := &pendingCall{queue: q, stored: true}
		p.row, damaged = decodeCallRow(value)
		if len(key) != 8 {
			damaged = fault.New(fault.CorruptRecord, "key of %d bytes is no number of a record", len(key))
		}
		if damaged == nil {
			q.add(p, binary.BigEndian.Uint64(key))
			q.all.hold(p)
		}
		return damaged == nil
	})
	return storeError(q.store, "walk", errors.Join(err, damaged))
}

// skip marks records as skipped, and ends the backoff of those that are eligible to run.
func (q *callQueue) skip(skipped func(string, record.Offset) bool) {
	for e := q.order.Front(); e != nil; e = e.Next() {
		p := e.Value.(*pendingCall)
		if p.skipped || !skipped(p.row.topic, p.row.offset) {
			continue
		}
		p.skipped, q.again = true, time.Time{}
		if in := p.turn.heap; in == &q.ready || in == &q.backingOff {
			p.turn.leave()
			q.offer(p)
		}
	}
}

// callHeap has the record with the lowest rank first.
type callHeap []*heapPlace

// heapPlace is the position of a record in a heap.
type heapPlace struct {
	heap  *callHeap // nil: in none
	call  *pendingCall
	rank  int64
	index int
}

func (h *callHeap) push(p *pendingCall, at *heapPlace, rank int64) {
	*at = heapPlace{heap: h, call: p, rank: rank}
	heap.Push(h, at)
}

func (h *callHeap) pop() *pendingCall {
	first := (*h)[0]
	first.leave()
	return first.call
}

func (at *heapPlace) leave() {
	heap.Remove(at.heap, at.index)
	at.heap = nil
}

// Len implements heap.Interface.
func (h *callHeap) Len() int { return len(*h) }

// Less implements heap.Interface.
func (h *callHeap) Less(i, j int) bool { return (*h)[i].rank < (*h)[j].rank }

// Swap implements heap.Interface.
func (h *callHeap) Swap(i, j int) {
	s := *h
	s[i], s[j] = s[j], s[i]
	s[i].index, s[j].index = i, j
}

// Push implements heap.Interface.
func (h *callHeap) Push(x any) {
	at := x.(*heapPlace)
	at.index, *h = len(*h), append(*h, at)
}

// Pop implements heap.Interface.
func (h *callHeap) Pop() any {
	last := len(*h) - 1
	at := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return at
}
