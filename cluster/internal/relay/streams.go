package relay

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
)

// ofStream is a request to a stream, or for its state rows, forwarded to the leader of the partition.
type ofStream[Q any] struct {
	at      broker.At
	request Q
}

func (q ofStream[Q]) serve(p broker.Inner, respond func(any)) func() {
	serveStream(p, q.at, q.request, respond)
	return nil
}

// serveStream is separate from ofStream, whose methods are compiled once for each request type.
func serveStream(p broker.Inner, at broker.At, request any, respond func(any)) {
	switch r := request.(type) {
	case stream.Publish:
		servePublish(p, at, r, respond)
	case stream.Describe:
		p.DescribeStream(at, r, either[stream.Description](respond))
	case stream.Find:
		p.FindRecords(at, r, either[broker.FoundRecords](respond))
	case stream.Tail:
		p.Tail(at, r, either[stream.Tailed](respond))
	case stream.Purge:
		p.PurgeStream(at, r, either[stream.Removed](respond))
	case stream.Remove:
		p.RemoveRecord(at, r, either[stream.Removed](respond))
	case stream.PutQueue:
		p.PutQueue(at, r, either[stream.Put](respond))
	case stream.DeleteQueue:
		p.DeleteQueue(at, r, either[stream.Done](respond))
	case stream.PauseQueue:
		p.PauseQueue(at, r, either[queue.Description](respond))
	case stream.ResetQueue:
		p.ResetQueue(at, r, either[queue.Description](respond))
	case stream.DescribeQueues:
		p.DescribeQueues(at, r, either[stream.Queues](respond))
	case stream.Settle:
		p.Settle(at, r, either[stream.Done](respond))
	case broker.OpenShare:
		p.OpenShare(at, r, either[queue.Description](respond))
	case broker.DescribeShare:
		p.DescribeShare(at, r, either[queue.Description](respond))
	case broker.OpenRows:
		p.OpenRows(at, r, either[queuestate.Life](respond))
	case queuestate.Load:
		p.LoadRows(at, r, either[queuestate.Loaded](respond))
	case broker.SaveRows:
		p.SaveRows(at, r, either[stream.Done](respond))
	case queuestate.HasQueues:
		p.HasQueues(at, r, either[queuestate.Has](respond))
	case queuestate.Queues:
		p.PageOfQueues(at, r, either[queuestate.Listed](respond))
	default:
		respond(fault.New(fault.InvalidRequest, "%T is no request to a stream", r))
	}
}

// either returns a callback that responds with the error if there is one, else with the value.
func either[A any](respond func(any)) func(A, error) {
	return func(a A, err error) {
		if err != nil {
			respond(err)
			return
		}
		respond(a)
	}
}

// leadStream finds the node that serves a stream. While any node runs a build without streams, that is this node, which returns
// the error.
func (r *Relay) leadStream(at broker.At) route {
	to := r.lead(target{broker.TopicRef{Name: at.Topic, ID: at.TopicID}, at.Partition})
	if to.member != r.o.Self && broker.CheckStreams(r.Table()) != nil {
		return route{member: r.o.Self}
	}
	return to
}

// Whether a request may be retried after it was lost, when its outcome is unknown.
const (
	notIdempotent = false // a retry would return a different result, or affect newer records
	idempotent    = true
)

// askLeader sends a request to the leader, and retries with backoff after a retriable error.
func askLeader[A any](r *Relay, lead func() route, deadline time.Time, q brokerRequest, mayRetry bool, attempt int, done func(A, error)) {
	to := lead()
	ask(r, to, 0, deadline, q, func(a A, err error) {
		err = r.remoteError(to.member, err)
		delay := leaderBackoff.Delay(attempt)
		if !safeToRetry(err, mayRetry) || !r.canRetry(delay, deadline) {
			done(a, err)
			return
		}
		time.AfterFunc(delay, func() { askLeader(r, lead, deadline, q, mayRetry, attempt+1, done) })
	})
}

func askStream[Q, A any](r *Relay, at broker.At, request Q, mayRetry bool, done func(A, error)) {
	at.Deadline = r.by(at.Deadline)
	askLeader(r, func() route { return r.leadStream(at) }, at.Deadline, ofStream[Q]{at, request}, mayRetry, 0, done)
}

// DescribeStream implements broker.Streams.
func (r *Relay) DescribeStream(at broker.At, q stream.Describe, done func(stream.Description, error)) {
	askStream(r, at, q, idempotent, done)
}

// FindRecords implements broker.Streams.
func (r *Relay) FindRecords(at broker.At, q stream.Find, done func(broker.FoundRecords, error)) {
	askStream(r, at, q, idempotent, done)
}

// PurgeStream implements broker.Streams.
func (r *Relay) PurgeStream(at broker.At, p stream.Purge, done func(stream.Removed, error)) {
	askStream(r, at, p, notIdempotent, done)
}

// RemoveRecord implements broker.Streams.
func (r *Relay) RemoveRecord(at broker.At, m stream.Remove, done func(stream.Removed, error)) {
	if err := meta.KnowErasure(r.Table()); m.Erase && err != nil { // a leader of an earlier build would remove the record without erasing it
		done(stream.Removed{}, err)
		return
	}
	askStream(r, at, m, notIdempotent, done)
}

// PutQueue implements broker.Streams.
func (r *Relay) PutQueue(at broker.At, p stream.PutQueue, done func(stream.Put, error)) {
	askStream(r, at, p, idempotent, done)
}

// DeleteQueue implements broker.Streams.
func (r *Relay) DeleteQueue(at broker.At, d stream.DeleteQueue, done func(stream.Done, error)) {
	askStream(r, at, d, notIdempotent, done)
}

// PauseQueue implements broker.Streams.
func (r *Relay) PauseQueue(at broker.At, p stream.PauseQueue, done func(queue.Description, error)) {
	askStream(r, at, p, idempotent, done)
}

// ResetQueue implements broker.Streams.
func (r *Relay) ResetQueue(at broker.At, m stream.ResetQueue, done func(queue.Description, error)) {
	askStream(r, at, m, notIdempotent, done)
}

// DescribeQueues implements broker.Streams.
func (r *Relay) DescribeQueues(at broker.At, q stream.DescribeQueues, done func(stream.Queues, error)) {
	askStream(r, at, q, idempotent, done)
}

// Settle implements broker.Streams. It uses the same lane as takes and other small requests, so that none of them overtakes it.
func (r *Relay) Settle(at broker.At, s stream.Settle, done func(stream.Done, error)) {
	askStream(r, at, s, idempotent, done)
}
