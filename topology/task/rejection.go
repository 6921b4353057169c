package task

// A message of an actor fails as a whole if a topic rejects a record that it has emitted. The task learns of that after it has applied
// the message and later ones, but before their transaction commits. So it gives the transaction up and restarts, and hands what it has
// learned to the next attempt, in which the message fails before it has any effect.
//
// One attempt may find several rejections. An actor's first is certain, whatever the handler emits the next time. Its later ones may be
// mere consequences, as when each message emits the state that the first has made too large. They count only for an equal record.
//
// A restart delays the task's other actors. So for a while, these fail without asking the topic: a retry of such a message, a record that
// is as large as one that was too large, and any record for a topic that was missing.

import (
	"fmt"
	"hash/fnv"
	"maps"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// rejectionTTL is that while. It counts from the last rejection, so that all retries ask again at about the same
	// time.
	rejectionTTL = 10 * time.Second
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
	attempts   int                          // that have found rejections
	rejections map[record.Offset]*rejection // by the offset of the message
	blamed     map[string]*rejection        // by actor: the last one that was used
	limits     map[string]topicLimit        // by topic
	until      time.Time                    // when the limits and the used rejections end
	missing    map[string]time.Time         // see outTopic.missing
	memo       any
}

type rejection struct {
	attempt int
	topic   string
	digest  uint64
	cause   error
	used    bool // its message has failed with it
}

type topicLimit struct {
	bytes int // of the smallest record that was rejected
	cause error
}

// rejections is a task attempt's part in this.
type rejections struct {
	*Handover
	first error // that this attempt has found, which then never commits again
}

func (c *Core) takeHandover(h *Handover) {
	if h == nil {
		h = &Handover{}
	}
	c.rejections = rejections{Handover: h}
	for topic, since := range h.missing {
		c.out.topic(topic).missing = since
	}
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
	if r.first == nil {
		r.first = fmt.Errorf("task %s takes back the message at offset %d, whose emit to topic %q was rejected: %w", c.cfg.ID, at, topic, cause)
		r.begin(c.now)
	}
	r.rejections[at] = &rejection{attempt: r.attempts, topic: topic, digest: digestOf(rec), cause: cause}
	switch limit, isLimited := r.limits[topic]; fault.CodeOf(cause) {
	case fault.UnknownTopicOrPartition:
		r.limits[topic], r.missing[topic] = topicLimit{0, cause}, c.out.topic(topic).missing
	case fault.RecordTooLarge, fault.RecordListTooLarge:
		if size := record.RecordSize(rec); c.cfg.Codec == record.CodecNone && (!isLimited || size < limit.bytes) {
			r.limits[topic] = topicLimit{size, cause}
		}
	}
}

// begin prepares for the rejections of one attempt.
func (h *Handover) begin(now time.Time) {
	if h.rejections == nil || len(h.rejections) >= maxRejections {
		h.rejections, h.blamed, h.limits = map[record.Offset]*rejection{}, map[string]*rejection{}, map[string]topicLimit{}
	}
	h.expire(now)
	h.attempts, h.until, h.missing = h.attempts+1, now.Add(rejectionTTL), map[string]time.Time{}
}

func (h *Handover) expire(now time.Time) {
	if !h.until.IsZero() && !now.Before(h.until) {
		h.forget()
	}
}

// forget keeps the rejections that are not used yet: without them, a slow handler would restart its task for ever.
func (h *Handover) forget() {
	maps.DeleteFunc(h.rejections, func(_ record.Offset, is *rejection) bool { return is.used })
	if clear(h.limits); len(h.rejections) == 0 {
		clear(h.blamed)
	}
	h.until = time.Time{}
}

// restartAfterRejection returns an error once all records that the transaction has sent are answered.
func (c *Core) restartAfterRejection() error {
	if len(c.out.flying) > 0 {
		return nil
	}
	return &RestartError{&RejectedError{c.rejections.Handover, c.rejections.first}}
}

// Rejection returns why a topic would reject a record of an actor's message at an offset, or nil if that is not known.
func (r runtimeOf) Rejection(actor string, at record.Offset, topic string, rec *record.Record) error {
	h := r.c.rejections.Handover
	if h.rejections == nil {
		return nil
	}
	h.expire(r.c.now)
	if is := h.rejections[at]; is != nil && is.topic == topic {
		earlier := h.blamed[actor]
		if mayBeConsequence := earlier != nil && earlier != is && earlier.attempt == is.attempt; !mayBeConsequence || is.digest == digestOf(rec) {
			return is.cause
		}
	}
	if limit, isLimited := h.limits[topic]; isLimited && record.RecordSize(rec) >= limit.bytes {
		return limit.cause
	}
	return nil
}

// UseRejection notes that an actor's message has failed with it. The transaction then ends before any other message joins it: a steady
// stream of rejected ones would otherwise keep the task from ever committing.
func (r runtimeOf) UseRejection(actor string, at record.Offset) {
	c, h := r.c, r.c.rejections.Handover
	if is := h.rejections[at]; is != nil && !is.used {
		is.used, h.blamed[actor], h.until = true, is, c.now.Add(rejectionTTL)
		c.commits.endBy, c.commits.overdue = c.now, true
		r.CommitEarly(0)
	}
}

// ForgetRejections is for a retry on request, before which the user may have changed the topic.
func (r runtimeOf) ForgetRejections() { r.c.rejections.forget() }

// Memo points to a value of the operator that is nil at first, and outlasts the restart after a rejection.
func (r runtimeOf) Memo() *any { return &r.c.rejections.memo }
