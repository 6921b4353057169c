package grpc

import (
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/internal/unsent"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// hear takes what the port says.
func (f *fetchStream) hear(n news) error {
	switch {
	case n.fetched != nil:
		return f.fetched(n.fetched)
	case n.part.gone:
		return nil
	case n.err != nil:
		return f.stop(n.part, n.err)
	}
	return f.found(n.part, n.at)
}

// fetched sends what came for each partition that is still read from where it was asked.
func (f *fetchStream) fetched(r *broker.Fetched) error {
	parts := f.asked
	f.asked, f.cancel = nil, nil
	sent, none := newSending(r.Release), skips(r)
	defer sent.done()
	fed := false
	for i, p := range parts {
		got := &r.Partitions[i]
		if p.gone || p.next != f.askedAt[i] {
			continue
		}
		if got.Err != nil {
			if err := f.refused(p, got.Err); err != nil {
				return err
			}
			continue
		}
		hasRecordsToSkip := none && unsent.Readable(got, f.isolated) > p.next
		if len(got.Batches) == 0 && !hasRecordsToSkip {
			continue
		}
		p.fed, fed = true, true
		if none {
			if err := f.skip(p, got); err != nil {
				return err
			}
			continue
		}
		if err := f.send(p, got, sent); err != nil {
			return err
		}
	}
	f.rotate()
	if now := f.d.o.Now(); !fed && !f.hurried && now.Before(f.due) {
		f.idle = now.Add(fetchPause) // it had no place for one more that waits
	}
	return nil
}

// skip goes on behind what compaction has left nothing of, and says so.
func (f *fetchStream) skip(p *fetchPart, got *broker.FetchedPartition) error {
	p.next = unsent.Readable(got, f.isolated)
	return f.s.SendMsg(&apiv1.FetchResponse{Event: &apiv1.FetchResponse_Batches{
		Batches: &apiv1.FetchedBatches{Data: f.head(p, got)},
	}})
}

func (f *fetchStream) head(p *fetchPart, got *broker.FetchedPartition) *apiv1.Batches {
	return &apiv1.Batches{
		Topic: p.topic, Partition: p.partition, PositionId: p.positionID, HighWatermark: int64(got.HighWatermark),
		LogStart: int64(got.LogStart), NextOffset: int64(p.next),
	}
}

// rotate has the next question begin with the partitions that gave nothing, so that they are not starved by
// one that is always full, nor by several that always leave too little room.
func (f *fetchStream) rotate() {
	var fed []*fetchPart
	hungry := f.order[:0]
	for _, p := range f.order {
		if p.fed {
			p.fed, fed = false, append(fed, p)
		} else {
			hungry = append(hungry, p)
		}
	}
	f.order = append(hungry, fed...)
}

// refused pauses a partition whose refusal passes by itself, and stops any other.
func (f *fetchStream) refused(p *fetchPart, err error) error {
	switch fault.CodeOf(err) {
	case fault.NotLeader, fault.LeaderNotAvailable, fault.FencedLeaderEpoch, fault.UnknownLeaderEpoch,
		fault.OffsetNotAvailable, fault.ThrottlingQuotaExceeded, fault.RequestTimedOut:
		p.retryAt = f.d.o.Now().Add(fetchPause)
		return nil
	}
	return f.stop(p, err)
}

// sending counts the messages that hold buffers of one answer of the port, and gives those back behind the last.
type sending struct {
	left    atomic.Int64 // messages, and one for who makes them
	release func()
}

func newSending(release func()) *sending {
	s := &sending{release: release}
	s.left.Store(1)
	return s
}

func (s *sending) begin() { s.left.Add(1) }

func (s *sending) done() {
	if s.left.Add(-1) == 0 {
		s.release()
	}
}

// send sends the batches of one partition and takes them off the credit.
func (f *fetchStream) send(p *fetchPart, got *broker.FetchedPartition, sent *sending) error {
	head := f.head(p, got)
	n := bytesOf(got.Batches)
	f.d.o.Observer.Fetched(int(n))
	sent.begin()
	if f.form != apiv1.Form_FORM_BATCHES {
		f.pending = append(f.pending, &opening{
			part: p, head: head, rest: got.Batches, opener: newOpener(f.ctx, p.next), sent: sent,
		})
		return nil
	}
	p.next = max(p.next, endOf(got.Batches))
	head.NextOffset = int64(p.next)
	f.credit -= n
	m := &message{of: sent}
	drop := keep(f.ctx, m)
	return f.s.SendMsg(&wire.Fetched{Data: head, Size: uint64(n), Batches: got.Batches, Sent: func() {
		m.settle()
		drop()
	}})
}

// message is one with raw batches, which may be borrowed. gRPC does not tell of those that a broken connection still
// had, so the connection's end settles them.
type message struct {
	of      *sending
	settled atomic.Bool
}

func (m *message) settle() {
	if m.settled.CompareAndSwap(false, true) {
		m.of.done()
	}
}

// opening is what one partition gave for a reader of structured records, on its way.
type opening struct {
	part   *fetchPart
	head   *apiv1.Batches
	rest   [][]byte // that the opener has not seen
	opener opener
	sent   *sending
}

// flush sends structured records as far as the credit goes.
func (f *fetchStream) flush() error {
	for len(f.pending) > 0 && f.credit > 0 {
		w := f.pending[0]
		more, err := f.flushOne(w)
		if err != nil {
			return err
		}
		if !more {
			f.pending[0], f.pending = nil, f.pending[1:]
			w.opener.close()
			w.sent.done()
		}
	}
	switch starving := len(f.pending) > 0; {
	case starving == f.starving: // credit for a part of the records earns no more time
	case starving:
		f.starving = true
		f.starved.Reset(keepWithoutCredit)
	default:
		f.starving = false
		f.starved.Stop()
	}
	return nil
}

// dropPending releases the batches whose records wait for credit. They are fetched again once there is some.
func (f *fetchStream) dropPending() {
	if len(f.pending) > 1 { // or the partitions after the first might be dropped every time
		f.pending[0].part.fed = true
		f.rotate()
	}
	for _, w := range f.pending {
		w.opener.close()
		w.sent.done()
	}
	f.pending = nil
}

// flushOne sends one message of a partition's records; more is false when it has no further ones.
func (f *fetchStream) flushOne(w *opening) (more bool, err error) {
	p, o := w.part, &w.opener
	if p.gone {
		return false, nil
	}
	list, size, wrong := f.d.opened(f.who, o, int(min(int64(f.maxBytes), f.credit, structuredBytes)))
	moved := o.from > p.next // also without records: a client that reads to the end has to hear of a marker there
	p.next = max(p.next, o.from)
	if moved {
		f.credit -= int64(size)
		if err := f.sendList(w.head, list, p.next, size); err != nil {
			return false, err
		}
	}
	switch {
	case wrong != nil:
		return false, f.stop(p, wrong)
	case len(o.rest) > 0 || o.open:
		return true, nil
	case len(w.rest) > 0:
		o.rest, w.rest = w.rest[0], w.rest[1:]
		return true, nil
	}
	return false, nil
}

// sendList sends records. They are copied when the message is encoded.
func (f *fetchStream) sendList(head *apiv1.Batches, list []*apiv1.Record, next record.Offset, size int) error {
	data := &apiv1.Batches{
		Topic: head.Topic, Partition: head.Partition, PositionId: head.PositionId, HighWatermark: head.HighWatermark,
		LogStart: head.LogStart, NextOffset: int64(next), Records: list,
	}
	return f.s.SendMsg(&apiv1.FetchResponse{Event: &apiv1.FetchResponse_Batches{
		Batches: &apiv1.FetchedBatches{Data: data, Size: uint64(size)},
	}})
}
