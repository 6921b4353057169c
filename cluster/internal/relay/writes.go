package relay

// This file carries out what pipeline.go decides. Each client and partition has a partitionWriter while it has open writes. Three kinds
// of goroutine enter it, under the lock of its shard:
//
//	a caller      adds its write, and sends it if no other write waits; so the usual write needs no other goroutine
//	a response    records the outcome, and sets the timer if writes wait; it sends nothing, since it runs in an actor or a link
//	the timer     sends or fails waiting writes until the pipeline has no more, and sets itself again if some are left
//
// The lock is released during a send, because the response may come on the same goroutine. The flag sending keeps the order meanwhile.
// If write B arrives while A is being sent, B's caller only adds it; A's goroutine sets the timer after its send, and the timer sends B.

import (
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

const writeShards = 64

// writeRequest is a produce or a publish. One goroutine at a time uses it.
type writeRequest interface {
	// send makes one attempt with the records that are left. responded runs once, on any goroutine, with the error of the records that are
	// unapplied, if any; stored is as in writeOutcome.
	send(r *Relay, to route, responded func(stored bool, rejection error))
	// refuse sets the response of a request that was never sent.
	refuse(err error)
	// finish passes the last response to the caller.
	finish()
}

// writerKey names the writes that keep their order: those of one client to one partition.
type writerKey struct {
	client, remote string
	partition      record.TopicPartition
}

// writeShard has the writers of some partitions, while they have writes without a final response.
type writeShard struct {
	mu      sync.Mutex // also of its writers
	writers map[writerKey]*partitionWriter
}

// partitionWriter carries out what a pipeline decides.
type partitionWriter struct {
	pipeline
	r     *Relay
	shard *writeShard
	key   writerKey
	at    target

	sending bool // a goroutine is passing a write on; no other may overtake it
	timer   *time.Timer
}

// write sends a request to the leader of a partition: on the caller's goroutine, unless it has to wait.
func (r *Relay) write(who broker.Who, at target, deadline time.Time, q writeRequest) {
	t, err := r.Topic(broker.Who{}, at.topic)
	if err != nil { // the local broker has the error
		q.send(r, route{member: r.o.Self}, func(bool, error) { q.finish() })
		return
	}
	key := writerKey{who.ClientID, who.Remote, record.TopicPartition{Topic: t.ID, Partition: at.partition}}
	s := &r.writes[(uint(t.ID[len(t.ID)-1])+uint(at.partition))%writeShards]
	now := r.o.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.writers[key]
	if p == nil {
		if s.writers == nil {
			s.writers = map[writerKey]*partitionWriter{}
		}
		p = &partitionWriter{r: r, shard: s, key: key, at: at}
		s.writers[key] = p
	}
	w := &write{request: q, deadline: r.by(deadline)}
	p.add(now, w)
	if len(p.waiting) == 1 { // else the timer is set, or will be
		p.step(now, false)
		p.schedule(0)
	} else if w.expires.Sub(now) < writeBackoff.Max { // the timer may be set too late for it
		p.schedule(0)
	}
}

// hold returns how long a write may wait for a leader.
func (r *Relay) hold() time.Duration {
	switch {
	case r.closed.Load():
		return 0
	case r.draining.Load():
		return drainHold
	}
	return maxHold
}

// step sends or finishes the next write, and reports whether it did. The caller holds the lock, which is released meanwhile.
func (p *partitionWriter) step(now time.Time, held bool) bool {
	if p.sending {
		return false
	}
	l := p.r.Leader(broker.Who{}, p.at.topic, p.at.partition)
	to := p.r.routeTo(l, p.at)
	w, send := p.next(now, destination{to.member, l.Epoch, to.member == p.r.o.Self, l.Ready}, p.r.hold())
	if w == nil {
		return false
	}
	p.sending = true
	p.shard.mu.Unlock()
	defer func() {
		p.shard.mu.Lock()
		p.sending = false
	}()
	if !send {
		if !w.rejected {
			w.request.refuse(unapplied.Mark(fault.New(fault.LeaderNotAvailable,
				"partition %d had no ready leader in time: nothing was written", p.at.partition).WithHint("retry in a moment")))
		}
		w.request.finish()
		return true
	}
	w.request.send(p.r, to, func(stored bool, rejection error) {
		// Writes that were held leave in a burst, which may exceed the limits of forwarding.
		burst := held && fault.CodeOf(rejection) == fault.ThrottlingQuotaExceeded
		p.onResponse(w, writeOutcome{stored, burst || leaderMoved(rejection)})
	})
	return true
}

// onResponse runs on the goroutine of an actor or a link, so it leaves the waiting writes to the timer.
func (p *partitionWriter) onResponse(w *write, o writeOutcome) {
	now := p.r.o.Now()
	p.shard.mu.Lock()
	final := p.responded(now, w, o)
	p.schedule(0)
	p.shard.mu.Unlock()
	if final {
		w.request.finish()
	}
}

func (p *partitionWriter) onTimer() {
	p.shard.mu.Lock()
	defer p.shard.mu.Unlock()
	for more := true; more; {
		more = p.step(p.r.o.Now(), true)
	}
	if len(p.waiting) == 0 {
		p.schedule(0)
		return
	}
	// A transfer takes milliseconds. In an outage thousands of writers may wait, so they look for a leader less and less often.
	now := p.r.o.Now()
	p.schedule(2*time.Millisecond + min(now.Sub(p.waiting[0].since)/8, p.soonest.Sub(now), writeBackoff.Max))
}

// schedule sets the timer if writes wait, and removes a writer that has none left. The caller holds the lock.
func (p *partitionWriter) schedule(delay time.Duration) {
	switch {
	case p.sending: // that goroutine comes here next
	case p.open == 0 && p.shard.writers[p.key] == p:
		delete(p.shard.writers, p.key)
	case len(p.waiting) == 0:
	case p.timer == nil:
		p.timer = time.AfterFunc(delay, p.onTimer)
	default:
		p.timer.Reset(delay)
	}
}

// leaderMoved reports whether another leader may take a write that was rejected with err.
func leaderMoved(err error) bool {
	return retriable(err) || fault.CodeOf(err) == fault.FencedLeaderEpoch
}

// senderRetries reports whether the node that has forwarded a write sends it again after err; see remoteError.
func senderRetries(err error) bool {
	if !unapplied.Is(err) {
		return false
	}
	code := fault.CodeOf(err)
	return leaderMoved(err) || code == fault.Closing || code == fault.UnknownTopicID || code == fault.UnknownTopicOrPartition
}

// mayBeStored reports whether a write that ended with err, or with nil, may be in the log.
func mayBeStored(err error) bool {
	if err == nil {
		return true
	}
	code := fault.CodeOf(err)
	outcomeUnknown := code.Retryable() || code == fault.Unknown
	return outcomeUnknown && !unapplied.Is(err)
}
