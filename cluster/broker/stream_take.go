package broker

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Take implements Streams. If the log no longer has any of the delivered records, it informs the queue and retries.
func (b *Broker) Take(at At, t stream.Take, done func(Taken, error)) (cancel func()) {
	now := b.c.Now()
	if at.Deadline.IsZero() {
		at.Deadline = b.by(at.Deadline).Add(t.Wait)
	}
	k := &takeCall{b: b, who: at.Who, take: t, until: now.Add(t.Wait), ticket: b.watches.Add(1), done: done}
	b.awake(at, k.found)
	return k.abandon
}

// takeCall is one Take in progress. One goroutine works on it at a time, and any goroutine may abandon it.
type takeCall struct {
	b      *Broker
	who    Who
	s      streamAt
	take   stream.Take
	until  time.Time // end of the wait
	ticket uint64
	woken  bool // it has already met an actor that stopped for being idle
	done   func(Taken, error)

	at   atomic.Pointer[actors.Ref] // the actor of the latest attempt
	read atomic.Pointer[logJob]     // the read of its records
	gone atomic.Bool
}

func (k *takeCall) found(s streamAt, err error) {
	if err != nil {
		k.done(Taken{}, err)
		return
	}
	k.s = s
	k.ask()
}

func (k *takeCall) ask() {
	k.take.Wait = max(0, k.until.Sub(k.b.c.Now()))
	ref := k.s.ref
	k.at.Store(&ref)
	Ask(ref, k.s.deadline, streamactor.Request{Body: k.take, Deadline: k.s.deadline, Ticket: k.ticket}, k.answered)
	if k.gone.Load() { // the cancellation may have overtaken the request
		ref.Tell(streamactor.GiveUp{Ticket: k.ticket})
	}
}

func (k *takeCall) abandon() {
	k.gone.Store(true)
	if job := k.read.Load(); job != nil {
		job.abandon()
	}
	if ref := k.at.Load(); ref != nil {
		ref.Tell(streamactor.GiveUp{Ticket: k.ticket})
	}
}

func (k *takeCall) answered(a stream.Taken, err error) {
	if fault.CodeOf(err) == fault.NotLeader && !k.woken {
		k.woken = true
		k.b.afterEnd(k.s, err, k.found)
		return
	}
	if err != nil || len(a.Deliveries) == 0 {
		k.done(Taken{Taken: a}, err)
		return
	}
	offsets := make([]record.Offset, len(a.Deliveries))
	for i, d := range a.Deliveries {
		offsets[i] = d.Offset
	}
	ascending := slices.IsSorted(offsets) // true unless there are redeliveries
	if !ascending {
		slices.Sort(offsets)
	}
	job := k.b.pickJob(k.s, offsets, k.maxBytes(), func(p *picker, err error) {
		if ascending && len(p.records) == len(offsets) {
			k.answer(Taken{Taken: a, Records: p.records})
			return
		}
		k.join(a, p, err)
	})
	if k.read.Store(job); k.gone.Load() {
		job.abandon()
	}
	job.submit()
}

// maxBytes limits the read. The queue enforces the size of the take with its own count, which includes only a prefix of a very
// large key. So only such keys reach this limit.
func (k *takeCall) maxBytes() int {
	if k.take.Bytes > 0 {
		return 2 * min(k.take.Bytes, MaxAnswerBytes)
	}
	return 2 * MaxAnswerBytes
}

// join responds with the records that were read, in delivery order. The others go back to the queue: the next take has room for
// them, or gets the error that prevented reading them.
func (k *takeCall) join(a stream.Taken, p *picker, err error) {
	out := Taken{Taken: a, Records: make([]record.Record, 0, len(p.records))}
	out.Deliveries = make([]queue.Delivery, 0, len(p.records))
	var unread []queue.Delivery
	for _, d := range a.Deliveries {
		if i, ok := slices.BinarySearchFunc(p.records, d.Offset, byOffset); ok {
			out.Deliveries, out.Records = append(out.Deliveries, d), append(out.Records, p.records[i])
		} else if _, gone := slices.BinarySearch(p.gone, d.Offset); !gone {
			unread = append(unread, d)
		}
	}
	if len(unread) > 0 {
		out.Ready = true
		if out.Award != nil && len(out.Records) == 0 {
			out.Award.PinID = "" // a new pin ends with its first delivery
		}
		by := k.b.by(time.Time{})
		k.s.ref.Ask(by, streamactor.Request{Body: Unsent(k.take.Name, unread), Deadline: by}, func(any, error) {})
	}
	switch {
	case len(out.Records) > 0:
		k.answer(out)
	case errors.Is(err, errAbandoned):
		k.done(out, nil)
	case err != nil:
		k.done(Taken{}, err)
	case out.Award != nil: // the next claims must have its pin
		k.done(out, nil)
	default:
		k.ask()
	}
}

// Unsent returns the request that gives deliveries back to their queue because no client received them.
func Unsent(name string, deliveries []queue.Delivery) stream.Settle {
	s := stream.Settle{Name: name, Settlements: make([]queue.Settlement, len(deliveries))}
	for i, d := range deliveries {
		s.Settlements[i] = queue.Settlement{Offset: d.Offset, Outcome: queue.Unsent, Count: d.Count}
	}
	return s
}
