package jetstream

// An ordered consumer, which also serves a bucket's watcher, is a transient queue: it ends with its leader's term. Its client would create
// another, but only after an error or after seconds without heartbeats. Its whole state is its position, so the pump recreates it:
//
//	epoch 4: offsets 10 to 12 are sent as deliveries 1 to 3
//	epoch 5: the queue is unknown; a new one starts at offset 13, and its delivery 1 is sent as number 4
//
// A queue that disappears within an epoch was deleted, and stays so. If the pump's position is stale, because the client has used another
// node meanwhile, the client sees a wrong number and starts again by itself.

import (
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// A busy client may not pull for long. Its pump keeps the position for up to orderedLinger, unless the node has more pumps than
// maxLingering.
const (
	orderedLinger = 5 * time.Minute
	maxLingering  = 1024
)

// isOrdered reports whether a consumer has the settings that client libraries give an ordered consumer.
func isOrdered(q *queue.Config, replicas int, deliverGroup string) bool {
	return q.Transient && q.Acks == queue.AckNone && replicas == 1 && deliverGroup == ""
}

// resumption is what a pump needs to recreate an ordered consumer.
type resumption struct {
	possible bool           // it is ordered, and this pump has sent every delivery since it first saw it
	outdated bool           // it may have been changed or deleted since it last responded
	due      bool           // it has ended with its leader's term
	epoch    record.Epoch   // in which it last responded
	sent     queue.Position // as the client counts
	base     uint64         // the deliveries of its earlier queues

	// snapshotEnd is where a watcher's initial values end. Clients count those, so an older revision among them would displace a key.
	snapshotEnd record.Offset
}

// createdConsumer is an ordered consumer that a client of this node has just created.
type createdConsumer struct {
	st    *streamView
	queue queue.Description
	epoch record.Epoch
}

func (s *Service) leaderEpoch(st *streamView) record.Epoch {
	return s.unguarded.Leader(caller.Local("nats"), broker.TopicRef{Name: st.topic.Name, ID: st.topic.ID}, st.partition).Epoch
}

// remember starts the pump of a new ordered consumer, since the leader may change before its first pull.
func (cs *consumers) remember(c *createdConsumer) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.pumps) >= maxLingering {
		return
	}
	if p := cs.pumpOf(consumerKey{c.st.name, c.queue.Name}); p != nil {
		p.mail.created = c
		p.signal()
	}
}

// track begins with a consumer that the pump has not seen before.
func (p *pump) track(c *consumer, d *queue.Description, epoch record.Epoch) {
	p.consumer, p.position, p.pending, p.pace = c, d.Delivered, d.Pending, pace{replay: c.ReplayOriginal}
	p.resume = resumption{possible: isOrdered(&c.queue, c.Replicas, c.DeliverGroup), epoch: epoch, sent: d.Delivered}
	p.resume.snapshotEnd = d.SnapshotEnd
}

// advance moves the position over the deliveries before the first that was not sent.
func (r *resumption) advance(deliveries []queue.Delivery, unsent []queue.Settlement) {
	for _, d := range deliveries {
		if !r.possible || len(unsent) > 0 && d.Offset == unsent[0].Offset {
			return
		}
		r.possible = r.base+d.Sequence == r.sent.Sequence+1
		r.sent.Next, r.sent.Sequence = d.Offset+1, r.base+d.Sequence
	}
}

// followReset takes over the position of a changed queue without deliveries, since a reset may have moved it.
func (r *resumption) followReset(d *queue.Description) {
	delivered := d.Delivered
	if !r.outdated || delivered.Sequence > 0 {
		return
	}
	if r.sent.Sequence > r.base || r.sent.Next > delivered.Next { // it has gone back, and counts from 1 again
		r.base = 0
	}
	r.sent, r.snapshotEnd = queue.Position{Next: delivered.Next, Sequence: r.base}, d.SnapshotEnd
}

// linger returns how long the pump stays without a client. The caller holds cs.mu.
func (p *pump) linger() time.Duration {
	switch r := &p.resume; {
	case r.possible && !r.outdated && p.consumer.DeliverSubject == "" && len(p.cs.pumps) <= maxLingering:
		return min(p.consumer.queue.Idle, orderedLinger)
	case p.current:
		return pumpLinger
	}
	return 0
}

// mayResume reports whether err means that an ordered consumer has ended with its leader's term, while its client waits.
func (p *pump) mayResume(err error) bool {
	r, waits := &p.resume, len(p.pulls)+len(p.fresh) > 0 || p.listened
	return r.possible && !r.outdated && waits && errors.Is(err, fault.UnknownQueue) && p.cs.s.leaderEpoch(p.consumer.st) != r.epoch
}

// recreate creates the consumer's next queue. The pump then reads the settings, which also shows whether that has worked.
func (p *pump) recreate() {
	c, r := p.consumer, &p.resume
	config := c.queue
	// No offset stands for a start time in the future, or for the last records of all subjects if their leader (0.3.0) gave no end.
	unknownEnd := config.Start == queue.StartLastPerSubject && p.pending > 0 && r.snapshotEnd == 0
	keepsStart := r.sent.Sequence == 0 && (config.Start == queue.StartTime || unknownEnd)
	if !keepsStart {
		config.Start, config.StartOffset, config.StartTime = queue.StartOffset, r.sent.Next, time.Time{}
	}
	put := stream.PutQueue{Name: c.name, Config: config, Mode: stream.Create, Spread: true, SnapshotEnd: r.snapshotEnd}
	epoch := p.cs.s.leaderEpoch(c.st)
	p.cs.s.unguarded.PutQueue(c.st.at(p.who(), p.now.Add(leaderTimeout)), put, begin(p, func(done stream.Put, err error) {
		r.due, p.current = false, false
		switch {
		case err != nil && fault.CodeOf(err).Retryable():
			r.due = true
			p.failed(err)
		case err != nil || done.Objection != stream.NoObjection:
			r.possible = false
		default:
			p.consumer, p.position, r.base, r.epoch = consumerOf(c.st, &done.Queue), done.Queue.Delivered, r.sent.Sequence, epoch
		}
	}))
}
