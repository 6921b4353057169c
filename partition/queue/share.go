package queue

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// maxGroupBytes is the longest group id of the Kafka protocol.
const maxGroupBytes = 1<<15 - 1

// hashedPrefix begins the queue name of a group whose id cannot be a name.
const hashedPrefix = "/sha256/"

// Share is the part of Config that makes a queue a partition of a share group (KIP-932). It is zero for other queues.
type Share struct {
	Group    string
	Settings ShareSettings // as last applied to the queue

	// Unindexed means that the Source counts every offset of the log as a record, so it needs no index. Only Acquire delivers from
	// such a queue, because only a read of the log shows which offsets have records.
	Unindexed bool
}

// ShareSettings are the settings of a share group that concern its queues.
type ShareSettings struct {
	LockDuration  time.Duration
	DeliveryLimit int
	MaxLocks      int
	ReadCommitted bool
	DeadLetters   string
	CopyRecords   bool // dead letters have the record's key and value
}

// ShareName returns the name of a share group's queues. That is the group id, so that ACLs and tools treat both as one, unless the
// id is too long or unprintable.
func ShareName(group string) string {
	printable := utf8.ValidString(group) && !strings.ContainsFunc(group, unicode.IsControl)
	if printable && len(group) <= MaxNameBytes && !strings.HasPrefix(group, hashedPrefix) {
		return group
	}
	return fmt.Sprintf("%s%x", hashedPrefix, sha256.Sum256([]byte(group)))
}

// WithShareSettings applies the group settings that differ from those applied before. The others keep what a gRPC or NATS client
// may have set.
func (c Config) WithShareSettings(to ShareSettings) Config {
	from := c.Share.Settings
	if to.LockDuration != from.LockDuration {
		c.AckWait, c.Backoff = to.LockDuration, nil
	}
	if to.DeliveryLimit != from.DeliveryLimit {
		c.MaxDeliveries, c.Backoff = to.DeliveryLimit, c.Backoff[:min(len(c.Backoff), to.DeliveryLimit)]
	}
	if to.MaxLocks != from.MaxLocks {
		c.MaxOut = to.MaxLocks
	}
	if to.DeadLetters != from.DeadLetters {
		c.DeadLetters = to.DeadLetters
	}
	c.Share.Settings = to
	return c
}

// CheckShare rejects a queue that cannot keep the promises of a share group. Error: fault.InvalidConfig.
func (c Config) CheckShare(name string) error {
	if c.Acks != AckEach || c.Transient {
		return fault.New(fault.InvalidConfig, "a share group cannot use queue %q: it is not durable with explicit acknowledgements", name).
			WithHint("set another group.id, or delete the NATS consumer of that name")
	}
	return nil
}

// Shared reports whether a share group uses the queue.
func (q *Queue) Shared() bool { return q.cfg.Share.Group != "" }

// Unindexed is Share.Unindexed.
func (q *Queue) Unindexed() bool { return q.cfg.Share.Unindexed }

// ReadsCommitted reports whether the queue omits the records of open and aborted transactions.
func (q *Queue) ReadsCommitted() bool { return !q.Unindexed() || q.cfg.Share.Settings.ReadCommitted }

// Losses counts the records of a share group that were neither acknowledged, rejected nor dead-lettered. Another queue counts only its
// Missed records, as Removed.
type Losses struct {
	Dropped int64 `json:",omitempty"` // at the delivery limit, without a dead-letter topic
	Removed int64 `json:",omitempty"` // from the partition before they were done; without the index, offsets count as records
}

// Losses returns the counts since a share group first used the queue.
func (q *Queue) Losses() Losses { return q.losses }

// NewLosses returns what this incarnation has added to Losses since the last call.
func (q *Queue) NewLosses() Losses {
	before := q.reported
	q.reported = q.losses
	return Losses{Dropped: q.losses.Dropped - before.Dropped, Removed: q.losses.Removed - before.Removed}
}

// NewlyDropped returns the offsets of the records that Losses has counted as Dropped since the last call. The caller owns them.
func (q *Queue) NewlyDropped() []record.Offset {
	dropped := q.dropped
	q.dropped = nil
	return dropped
}

// Trim tells a shared queue that its Source now starts at an offset, in place of calls of Removed. For an unindexed queue it also
// replaces Added.
func (q *Queue) Trim(now time.Time, start record.Offset) {
	for n := q.plain.first(); n != nil && n.offset < start; n = q.plain.first() {
		q.lose(now, n)
	}
	if start > q.cursor && len(q.cfg.Filters) == 0 { // with filters, it is unknown how many of the records were the queue's
		q.losses.Removed += int64(start - q.cursor)
	}
	if q.Unindexed() {
		q.MissUnseen(now, 0, start)
	}
	q.SkipTo(now, start)
}

// SkipTo moves the cursor up to an offset before which it would find no record.
func (q *Queue) SkipTo(now time.Time, offset record.Offset) {
	if offset > q.cursor {
		q.cursor, q.delivered.Next = offset, offset
		q.raiseFloor(now, 0)
	}
	if q.Unindexed() {
		q.recount()
	}
}

// lose forgets a record that has left the Source. A share group still gets its dead letter, which names the offset.
func (q *Queue) lose(now time.Time, n *note) {
	if q.Shared() && n.state == dying {
		return
	}
	if q.Shared() && n.state != kept {
		q.losses.Removed++
	}
	if q.Unindexed() && n.state != kept && n.offset >= q.purged {
		q.Miss(now, 1, false)
	}
	q.forget(now, n)
}

// unlockAll makes the held records of a restored queue available, since Kafka clients discard theirs when the leader changes. The
// change is not the fault of a record, so it does not use up the last delivery.
func (q *Queue) unlockAll(now time.Time) {
	for _, n := range q.plain.notes() {
		if n.state != held {
			continue
		}
		if q.exhausted(n) {
			q.setCount(n, int32(q.cfg.MaxDeliveries-1))
		}
		q.schedule(n, ready, nanos(now))
	}
}
