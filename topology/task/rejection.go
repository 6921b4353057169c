package task

// A message of an actor fails as a whole if a topic rejects a record that it has emitted. The task learns of that after it has applied
// the message and later ones, but before their transaction commits. So it gives the transaction up and restarts, and hands what it has
// learned to the next attempt, in which the message fails before it has any effect.
//
// One attempt may find several rejections. The first is certain, whatever the handler emits the next time. A later one may be a mere
// consequence of the first, as when each message emits the state that the first has made too large. It counts only for an equal record.
//
// A restart delays the task's other actors. So for a while, a record that is as large as one that was too large fails without a try.

import (
	"fmt"
	"hash/fnv"
	"maps"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	sizeLimitLife = 10 * time.Second
	// maxRejections bounds those that are never used, because their message was skipped or has emitted something else.
	maxRejections = 1 << 14
)

// RejectedError is the cause of a RestartError that is no fault of the task. The next attempt should start at once.
type RejectedError struct {
	Handover *Handover // for Common.Handover
	Err      error
}

// Error says why.
func (e *RejectedError) Error() string { return e.Err.Error() }

// Unwrap returns the error of the first rejected record.
func (e *RejectedError) Unwrap() error { return e.Err }

// Handover is what one task attempt leaves to the next. It belongs to one attempt at a time.
type Handover struct {
	rejections map[record.Offset]*rejection // by the offset of the message
	sizeLimits map[string]sizeLimit         // by topic
	memo       any
}

type rejection struct {
	topic   string
	digest  uint64
	certain bool
	cause   error
	usedIn  uint64 // the round of the outbox in which its message has failed; 0: it has not
}

type sizeLimit struct {
	bytes int // of the smallest record that was rejected
	until time.Time
	cause error
}

// rejections is a task attempt's part in this.
type rejections struct {
	*Handover
	first   *rejection // of this attempt, which then never commits again; nil: none
	firstAt record.Offset
}

func newRejections(h *Handover) rejections {
	if h == nil {
		h = &Handover{}
	}
	for _, r := range h.rejections {
		r.usedIn = 0
	}
	return rejections{Handover: h}
}

func digestOf(r *record.Record) uint64 {
	sum := fnv.New64a()
	_, _ = fmt.Fprintf(sum, "%d %s%s%v", len(r.Key), r.Key, r.Value, r.Headers) // a hash takes every write
	return sum.Sum64()
}

// isEmit reports whether a record was emitted by an actor. Sends and replies have no policy, and so stop the task.
func (c *Core) isEmit(from origin) bool {
	return c.mailbox != nil && from.input != nil && !from.dead && (!from.node.Internal || from.node.OnError != nil)
}

// reject notes that a topic has rejected an emitted record.
func (c *Core) reject(at record.Offset, topic string, rec *record.Record, cause error) {
	r := &c.rejections
	if r.rejections == nil || len(r.rejections) >= maxRejections && r.first == nil {
		r.rejections, r.sizeLimits = map[record.Offset]*rejection{}, map[string]sizeLimit{}
	}
	is := &rejection{topic: topic, digest: digestOf(rec), cause: cause}
	if r.rejections[at] = is; r.first == nil || at <= r.firstAt {
		r.first, r.firstAt = is, at
	}
	code, size, limit := fault.CodeOf(cause), record.RecordSize(rec), r.sizeLimits[topic]
	isSizeExact := c.cfg.Codec == record.CodecNone && (code == fault.RecordTooLarge || code == fault.RecordListTooLarge)
	if isSizeExact && (size < limit.bytes || !c.now.Before(limit.until)) {
		r.sizeLimits[topic] = sizeLimit{size, c.now.Add(sizeLimitLife), cause}
	}
}

// restartAfterRejection returns an error once all records that the transaction has sent are answered.
func (c *Core) restartAfterRejection() error {
	r := &c.rejections
	if r.first == nil || len(c.out.flying) > 0 {
		return nil
	}
	r.first.certain = true
	err := fmt.Errorf("task %s takes back the message at offset %d, whose emit to topic %q was rejected: %w",
		c.cfg.ID, r.firstAt, r.first.topic, r.first.cause)
	return &RestartError{&RejectedError{r.Handover, err}}
}

// committed forgets the rejections whose messages have failed up to a round.
func (r *rejections) committed(round uint64) {
	maps.DeleteFunc(r.rejections, func(_ record.Offset, is *rejection) bool { return is.usedIn > 0 && is.usedIn <= round })
}

// Rejection returns why a topic would reject a record of the message at an offset, or nil if that is not known.
func (r runtimeOf) Rejection(at record.Offset, topic string, rec *record.Record) error {
	h := r.c.rejections.Handover
	if h.rejections == nil {
		return nil
	}
	if is := h.rejections[at]; is != nil && is.usedIn == 0 && is.topic == topic && (is.certain || is.digest == digestOf(rec)) {
		return is.cause
	}
	if limit := h.sizeLimits[topic]; r.c.now.Before(limit.until) && record.RecordSize(rec) >= limit.bytes {
		return limit.cause
	}
	return nil
}

// UseRejection notes that a message has failed with it, so that a retry asks the topic again. The transaction then ends before any other
// message joins it: a steady stream of rejected ones would otherwise keep the task from ever committing.
func (r runtimeOf) UseRejection(at record.Offset) {
	c := r.c
	if is := c.rejections.rejections[at]; is != nil && is.usedIn == 0 {
		is.usedIn, c.commits.endBy, c.commits.overdue = c.out.round, c.now, true
		r.CommitEarly(0)
	}
}

// ForgetSizeLimits is for a retry on request, before which the user may have raised a limit.
func (r runtimeOf) ForgetSizeLimits() { clear(r.c.rejections.sizeLimits) }

// Memo points to a value of the operator that is nil at first, and outlasts the restart after a rejection.
func (r runtimeOf) Memo() *any { return &r.c.rejections.memo }
