package copier

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
)

const (
	// pollTime is how long a fetch waits for records. A partition that joins meanwhile waits with it.
	pollTime = 500 * time.Millisecond
	// patience is how long a broker's next fetch waits for the partitions whose last frame is still queued. It then goes without them.
	patience = 100 * time.Millisecond
	// unwatchedTime is how long a partition may be left out of fetches by name. Its topic could be recreated unnoticed meanwhile.
	unwatchedTime = 5 * time.Second
	// maxFetchGap is that time for all partitions of a broker, which a byte rate or a frozen process may keep from being fetched.
	maxFetchGap = 30 * time.Second
	// maxFruitless is how many responses without progress may follow each other at full speed.
	maxFruitless = 3

	// The size of responses doubles while they are quick, and halves when one is slow, so that it comes within the timeout.
	minResponseBytes, firstResponseBytes, maxResponseBytes = 64 << 10, 1 << 20, 8 << 20
	quickResponse, slowResponse                            = time.Second, 3 * time.Second
)

// broker is the fetch loop of one broker of the other cluster.
type broker struct {
	id      int32
	session session
	members map[*partition]bool
	blocked map[*partition]bool // members in the session that have a queued frame

	fetching           bool
	sentAt, answeredAt time.Time
	confirmed          time.Time // the last response that told all that has changed
	fullAt             time.Time // the last response that may have lacked room
	responseBytes      int
	fruitless          int
	byName             bool

	examining      bool
	examiningSince time.Time
	inRoutine      bool
}

func (c *copier) broker(id int32) *broker {
	if c.brokers[id] == nil {
		c.brokers[id] = &broker{
			id: id, session: newSession(), members: map[*partition]bool{}, blocked: map[*partition]bool{}, responseBytes: firstResponseBytes,
		}
	}
	return c.brokers[id]
}

func (b *broker) join(p *partition) { b.members[p], p.broker, p.leftOutAt = true, b, time.Time{} }

func (b *broker) leave(p *partition) {
	b.leaveOut(time.Time{}, p)
	delete(b.members, p)
	p.broker = nil
}

func (b *broker) leaveOut(now time.Time, p *partition) {
	if delete(b.blocked, p); p.slot != nil {
		b.session.remove(p.slot)
		p.slot, p.leftOutAt = nil, now
	}
}

// dismiss has a partition examined again, after new metadata, which may have another topic ID.
func (b *broker) dismiss(p *partition) {
	p.recheck()
	p.leader = noLeader
	b.leave(p)
}

// dismissUnwatched spares the partitions that have not been fetched since their examination, or a low rate would let none ever be.
func (b *broker) dismissUnwatched(now time.Time) {
	if !b.byName || now.Sub(b.sentAt) <= maxFetchGap {
		return
	}
	for p := range b.members {
		if p.slot != nil && p.slot.answered {
			b.dismiss(p)
		}
	}
}

// update has the next fetch ask for a member's next offset, unless it has a queued frame or waits for its groups.
func (b *broker) update(now time.Time, p *partition) {
	switch {
	case p.queued != nil:
		if p.slot != nil {
			b.blocked[p] = true
		}
	case p.slot != nil:
		if delete(b.blocked, p); p.slot.from != p.next {
			b.session.move(p.slot, p.next)
		}
	case p.awaitsGroups(now):
	case b.byName && !p.leftOutAt.IsZero() && now.Sub(p.leftOutAt) > unwatchedTime:
		b.dismiss(p)
	default:
		p.slot = &slot{owner: p, source: p.Partition, epoch: p.leader.Epoch, from: p.next}
		p.slot.source.ID = p.topic.sourceID
		b.session.add(p.slot)
	}
}

func (c *copier) startFetch(ctx context.Context, now time.Time, b *broker) {
	switch {
	case b.fetching || len(b.session.slots) == 0:
		return
	case len(b.blocked) > 0 && now.Sub(b.answeredAt) < patience:
		return
	case b.fruitless >= maxFruitless && now.Sub(b.sentAt) < tick:
		return
	case len(b.blocked) == len(b.session.slots) && (!b.byName || now.Sub(b.answeredAt) < unwatchedTime/2):
		return // leaving all out would only cost the session
	}
	for p := range b.blocked {
		b.leaveOut(now, p)
	}
	if hasRoom := c.heldBytes == 0 || c.heldBytes < c.mostBytes; !hasRoom || !c.rate.allows(now) {
		return
	}
	if b.dismissUnwatched(now); len(b.session.slots) == 0 {
		return
	}
	wait := pollTime
	if len(b.session.slots) < len(b.members) {
		wait = patience // the others come back soon
	}
	// For each broker, one response is being appended, one is queued, and one arrives.
	maxBytes := min(b.responseBytes, max(c.mostBytes/3/len(c.brokers), minResponseBytes), max(c.rate.burst()/len(c.brokers), 1))
	req, byID := b.session.request(now, maxBytes, wait)
	b.fetching, b.sentAt = true, now
	c.start(ctx, func() result {
		resp, err := site.Fetch(ctx, c.source.Broker(int(b.id)), req, byID)
		return func(now time.Time) {
			b.fetching, b.answeredAt, b.fruitless = false, now, b.fruitless+1
			if err == nil {
				err = c.fetched(now, b, resp, maxBytes)
			}
			if err != nil {
				c.fetchFailed(now, b, err)
			}
		}
	})
}

func (c *copier) fetched(now time.Time, b *broker, resp *kmsg.FetchResponse, maxBytes int) error {
	size := 0
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			size += len(t.Partitions[i].RecordBatches)
		}
	}
	c.rate.charge(now, size)
	err := b.session.settle(now, resp, func(one *slot, r *fetchedPartition) {
		// A response that names a partition twice must not replace its frame.
		if p := one.owner; p.queued == nil {
			if p.fetched(now, r); p.queued != nil {
				b.fruitless = 0
			}
			c.relink(now, p)
		}
	})
	if err != nil {
		return err
	}
	// A broker that enforces a quota responds with no partition, whatever has changed (KIP-219).
	if throttled := resp.ThrottleMillis > 0 && len(resp.Topics) == 0; !throttled {
		b.confirmed = now
	}
	b.byName = resp.Version < site.FetchByID
	full, took := size >= min(maxBytes, partitionBytes)/2, now.Sub(b.sentAt)
	if full && b.fruitless == 0 {
		b.fullAt = now
	}
	if took > slowResponse {
		b.responseBytes = max(b.responseBytes/2, minResponseBytes)
	} else if full && took < quickResponse {
		b.responseBytes = min(2*b.responseBytes, maxResponseBytes)
	}
	return nil
}

// fetchFailed has all partitions examined again, also after a lost session: the broker may have restarted without the end of its logs.
func (c *copier) fetchFailed(now time.Time, b *broker, err error) {
	if b.session.broken(); now.Sub(b.sentAt) > slowResponse && !errors.Is(err, context.Canceled) {
		b.responseBytes = max(b.responseBytes/2, minResponseBytes)
	}
	for _, p := range slices.Collect(maps.Keys(b.members)) {
		if isSessionError(err) {
			p.recheck()
			p.leader, c.sweepDue = noLeader, true
		} else {
			p.sourceFailed(now, err)
		}
		c.relink(now, p)
	}
}
