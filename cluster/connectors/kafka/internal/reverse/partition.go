package reverse

import (
	"fmt"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// batchBytes is below the default of max.message.bytes. It is halved until the old topic takes a batch.
	batchBytes = 1_000_000
	// tombstoneLife is the default of delete.retention.ms.
	tombstoneLife = 24 * time.Hour
)

var retries = backoff.Policy{Min: 50 * time.Millisecond, Max: 5 * time.Second}

// trouble is why a partition is not being copied back. The zero value is none.
type trouble struct {
	state  mirror.State // StateWaiting or StateStopped
	reason string       // it follows the partition's name, and has the remedy unless it is final
	final  bool         // no change of a setting lets the copy go on
	// ofTopic means that all partitions of the topic have it, so that they share one text.
	ofTopic bool
}

func waiting(format string, args ...any) trouble {
	return trouble{state: mirror.StateWaiting, reason: fmt.Sprintf(format, args...)}
}

func stopped(format string, args ...any) trouble {
	return trouble{state: mirror.StateStopped, reason: fmt.Sprintf(format, args...)}
}

func broken(format string, args ...any) trouble {
	return trouble{state: mirror.StateStopped, reason: fmt.Sprintf(format, args...), final: true}
}

func unreadableHere(err error) trouble { return waiting("cannot be read in this cluster: %v", err) }

func unreachable(err error) trouble { return waiting("waits for the other cluster: %v", err) }

// partition is one partition of a reversed topic. A copy of it is immutable.
type partition struct {
	mirror.Partition
	ledger
	topic   mirror.Topic
	stored  connect.Position // the last one
	storeMs int64            // its CompleteMs
	dirty   bool             // the ledger has changed since
	damage  error            // why the stored ledger cannot be used

	// attached means that the old log is known to end at the last mark. Otherwise it is examined at retryAt.
	attached bool
	retryAt  time.Time
	failures int
	blocked  trouble // what the last examination found
	failed   trouble // why the last read or write failed

	outOfOrder time.Time // since when every write has been rejected for its sequence

	leader   site.Leadership
	sourceID record.TopicID
	limit    int  // for a batch, in bytes
	renew    bool // the broker has forgotten the Producer
	stamped  bool // the old topic replaces timestamps
	mappable bool // the marks describe the old topic that exists now

	end, sourceEnd record.Offset
	checked        time.Time // when end was seen
	goal           record.Offset
	goalSeen       time.Time // when goal was the end; zero once it is copied

	meter
}

// meter measures the copy of a partition in this task attempt.
type meter struct {
	began                      time.Time
	copiedRecords, copiedBytes int64

	offsetsPerSecond, bytesPerSecond float64
	measured                         time.Time
	measuredNext                     record.Offset
	measuredBytes                    int64
}

// newPartition takes a topic with a Promotion. stored may be zero.
func newPartition(t mirror.Topic, n int, stored connect.Position, now time.Time) *partition {
	p := &partition{Partition: t.Partition(n), topic: t, stored: stored, limit: batchBytes, blocked: waiting("has not been examined yet")}
	var found bool
	if p.ledger, found, p.damage = parseLedger(stored.Note, p.Partition); !found {
		var cut record.Offset // of a partition that was added after the promotion
		if n < len(t.Promotion.Cut) {
			cut = t.Promotion.Cut[n]
		}
		p.ledger, p.dirty = newLedger(cut, t.Promotion.Time), p.damage == nil // for HasBegun
	}
	p.storeMs, p.end, p.began = p.CompleteMs, p.Next, now
	return p
}

func (p *partition) lag() int64 { return int64(max(0, p.end-p.Next)) }

// position returns the source offset to store.
func (p *partition) position() connect.Position {
	return nextVersion(ledgerKey(p.Partition), p.stored, ledgerNote{p.ID.String(), p.ledger})
}

// detach has the partition examined again after a backoff.
func (p *partition) detach(now time.Time) {
	p.attached, p.retryAt = false, now.Add(retries.Delay(p.failures))
	p.failures++
}

func (p *partition) fail(now time.Time, t trouble) {
	p.failed = t
	p.detach(now)
}

func (p *partition) stop(cause stopCause) {
	p.Stop, p.dirty, p.attached, p.mappable = cause, true, false, p.mappable && cause == foreignWrite
}

// noteRead takes a read from Next on, which began at a time, before it is planned.
func (p *partition) noteRead(read mirror.Records, began, now time.Time) {
	p.end, p.checked = max(p.end, read.End), began
	if p.goalSeen.IsZero() {
		p.goal, p.goalSeen = p.end, began
	}
	if p.topic.Compacted && !p.Tombstones && now.Sub(time.UnixMilli(p.CompleteMs)) > p.tombstoneLife() && hasGap(read, p.Next) {
		p.Tombstones, p.dirty = true, true
	}
}

// noteProgress is called after each round. Only a compacted topic needs a recent CompleteMs after a restart.
func (p *partition) noteProgress() {
	if p.goalSeen.IsZero() || p.Next < p.goal {
		return
	}
	p.CompleteMs, p.goalSeen = p.goalSeen.UnixMilli(), time.Time{}
	p.dirty = p.dirty || p.topic.Compacted && p.CompleteMs-p.storeMs > p.tombstoneLife().Milliseconds()/4
}

func (p *partition) tombstoneLife() time.Duration {
	ms, err := strconv.ParseInt(p.topic.Settings["delete.retention.ms"], 10, 64)
	if err != nil {
		return tombstoneLife
	}
	const century = 100 * 365 * 24 * time.Hour // keeps the product from overflowing
	return time.Duration(min(ms, century.Milliseconds())) * time.Millisecond
}

// hasGap reports whether some offset that a read covers has no record.
func hasGap(read mirror.Records, from record.Offset) bool {
	for _, b := range read.Batches {
		if b.BaseOffset() > from || b.Count() <= b.LastOffsetDelta() {
			return true
		}
		from = b.LastOffset() + 1
	}
	return from < read.Next
}

func (p *partition) measure(now time.Time) {
	if seconds := now.Sub(p.measured).Seconds(); !p.measured.IsZero() && seconds > 0 {
		p.offsetsPerSecond, p.bytesPerSecond = float64(p.Next-p.measuredNext)/seconds, float64(p.copiedBytes-p.measuredBytes)/seconds
	}
	p.measured, p.measuredNext, p.measuredBytes = now, p.Next, p.copiedBytes
}
