package relay

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// ofStream is a request to a stream, or for the rows of one, on its way to the broker of the partition's leader.
type ofStream[Q any] struct {
	at      broker.At
	request Q
}

func (q ofStream[Q]) put(p broker.Inner, answer func(any)) func() {
	putToStream(p, q.at, q.request, answer)
	return nil
}

// putToStream stands apart from ofStream, whose methods are compiled once for each kind of request.
func putToStream(p broker.Inner, at broker.At, request any, answer func(any)) {
	switch r := request.(type) {
	case stream.Publish:
		p.Publish(at, r, either[stream.Published](answer))
	case stream.Describe:
		p.DescribeStream(at, r, either[stream.Description](answer))
	case stream.Find:
		p.FindRecords(at, r, either[broker.FoundRecords](answer))
	case stream.Purge:
		p.PurgeStream(at, r, either[stream.Removed](answer))
	case stream.Remove:
		p.RemoveRecord(at, r, either[stream.Removed](answer))
	case stream.PutQueue:
		p.PutQueue(at, r, either[stream.Put](answer))
	case stream.DeleteQueue:
		p.DeleteQueue(at, r, either[stream.Done](answer))
	case stream.PauseQueue:
		p.PauseQueue(at, r, either[queue.Description](answer))
	case stream.ResetQueue:
		p.ResetQueue(at, r, either[queue.Description](answer))
	case stream.DescribeQueues:
		p.DescribeQueues(at, r, either[stream.Queues](answer))
	case stream.Settle:
		p.Settle(at, r, either[stream.Done](answer))
	case broker.OpenRows:
		p.OpenRows(at, r, either[queuestate.Life](answer))
	case queuestate.Load:
		p.LoadRows(at, r, either[queuestate.Loaded](answer))
	case broker.SaveRows:
		p.SaveRows(at, r, either[stream.Done](answer))
	case queuestate.HasQueues:
		p.HasQueues(at, r, either[queuestate.Has](answer))
	case queuestate.Queues:
		p.PageOfQueues(at, r, either[queuestate.Listed](answer))
	default:
		answer(fault.New(fault.InvalidRequest, "%T is no request to a stream", r))
	}
}

// either answers with the error, where there is one.
func either[A any](answer func(any)) func(A, error) {
	return func(a A, err error) {
		if err != nil {
			answer(err)
			return
		}
		answer(a)
	}
}

// leadStream finds who answers for a stream. While a member's build does not know the question, that is this one: it refuses.
func (r *Relay) leadStream(at broker.At) route {
	to := r.lead(place{broker.TopicRef{Name: at.Topic, ID: at.TopicID}, at.Partition})
	if to.member != r.o.Self && broker.CheckStreams(r.Table()) != nil {
		return route{member: r.o.Self}
	}
	return to
}

// Whether a request may be asked again where it got lost on the way, so that nobody knows whether it was done.
const (
	once  = false // a second one would tell something else, or take what has come since
	twice = true
)

// askLeader asks whoever leads, and again after a pause where somebody else may answer better.
func askLeader[A any](r *Relay, lead func() route, deadline time.Time, q question, repeats bool, attempt int, done func(A, error)) {
	to := lead()
	ask(r, to, 0, deadline, q, func(a A, err error) {
		err = r.heard(to.member, err)
		delay := leaderBackoff.Delay(attempt)
		if !movable(err) || !repeats && fault.CodeOf(err) == fault.Unreachable || !r.canRetry(delay, deadline) {
			done(a, err)
			return
		}
		time.AfterFunc(delay, func() { askLeader(r, lead, deadline, q, repeats, attempt+1, done) })
	})
}

func askStream[Q, A any](r *Relay, at broker.At, request Q, repeats bool, done func(A, error)) {
	at.Deadline = r.by(at.Deadline)
	askLeader(r, func() route { return r.leadStream(at) }, at.Deadline, ofStream[Q]{at, request}, repeats, 0, done)
}

// Publish implements broker.Streams. It travels by the lane of Produce, and keeps its order with that too.
func (r *Relay) Publish(at broker.At, p stream.Publish, done func(stream.Published, error)) {
	to := r.leadStream(at)
	if to.member == r.o.Self {
		r.Inner.Publish(at, p, done)
		return
	}
	at.Deadline = r.by(at.Deadline)
	ask(r, to, proposedBytes(p), at.Deadline, ofStream[stream.Publish]{at, p}, func(a stream.Published, err error) {
		if err != nil || len(a.Receipts) != len(p.Records) {
			a, err = stream.Published{}, r.heard(to.member, orShort(err))
		}
		done(a, err)
	})
}

func proposedBytes(p stream.Publish) (n int) {
	for i := range p.Records {
		n += record.RecordSize(&p.Records[i].Record) + len(p.Records[i].Subject) + len(p.Records[i].LastID)
	}
	return n
}

// DescribeStream implements broker.Streams.
func (r *Relay) DescribeStream(at broker.At, q stream.Describe, done func(stream.Description, error)) {
	askStream(r, at, q, twice, done)
}

// FindRecords implements broker.Streams.
func (r *Relay) FindRecords(at broker.At, q stream.Find, done func(broker.FoundRecords, error)) {
	askStream(r, at, q, twice, done)
}

// PurgeStream implements broker.Streams.
func (r *Relay) PurgeStream(at broker.At, p stream.Purge, done func(stream.Removed, error)) {
	askStream(r, at, p, once, done)
}

// RemoveRecord implements broker.Streams.
func (r *Relay) RemoveRecord(at broker.At, m stream.Remove, done func(stream.Removed, error)) {
	if err := meta.KnowErasure(r.Table()); m.Erase && err != nil { // a leader of an earlier build would only remove it
		done(stream.Removed{}, err)
		return
	}
	askStream(r, at, m, once, done)
}

// PutQueue implements broker.Streams.
func (r *Relay) PutQueue(at broker.At, p stream.PutQueue, done func(stream.Put, error)) {
	askStream(r, at, p, twice, done)
}

// DeleteQueue implements broker.Streams.
func (r *Relay) DeleteQueue(at broker.At, d stream.DeleteQueue, done func(stream.Done, error)) {
	askStream(r, at, d, once, done)
}

// PauseQueue implements broker.Streams.
func (r *Relay) PauseQueue(at broker.At, p stream.PauseQueue, done func(queue.Description, error)) {
	askStream(r, at, p, twice, done)
}

// ResetQueue implements broker.Streams.
func (r *Relay) ResetQueue(at broker.At, m stream.ResetQueue, done func(queue.Description, error)) {
	askStream(r, at, m, once, done)
}

// DescribeQueues implements broker.Streams.
func (r *Relay) DescribeQueues(at broker.At, q stream.DescribeQueues, done func(stream.Queues, error)) {
	askStream(r, at, q, twice, done)
}

// Settle implements broker.Streams. It travels by the lane of takes and questions, so that none of them overtakes it.
func (r *Relay) Settle(at broker.At, s stream.Settle, done func(stream.Done, error)) {
	askStream(r, at, s, twice, done)
}
