package nats

// A work queue or an interest stream removes what is acknowledged, so a copy of it has gaps as a matter of course. The source does not say
// why a message has left. Ack floors do not tell either: it moves them over what a limit, a purge or a delete has dropped. So an audit
// takes two samples of the stream, and doubts the messages that have left between them without being copied, for one of two reasons:
//
//   - A limit was within reach. That is checked between any two descriptions, so a stream that a running mirror finds short is not doubted,
//     however much passes through it.
//   - A witness, which is a consumer of all subjects, has got fewer deliveries than messages have left. That also shows purges and deletes,
//     unless redeliveries make up for them.
//
// A description does not say where the gaps are, and those of a busy stream mostly lie behind the copy. So a doubt is reported only for
// the gaps that the copy passes, and the sample carries the rest until the copy is beyond the end that the stream had.
//
// The last sample is stored together with the doubts, so the next audit covers any break, and a promotion covers the rest.
//
// In other streams countMissed counts what leaves at the start. They are audited only for the limits that remove from the middle.

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// sampleMark begins the source partition sample/STREAM, whose Note is a sample.
	sampleMark = "sample/"
	// maxWitnesses bounds that note.
	maxWitnesses = 16
	// shortestTTL is the least that nats-server accepts in Nats-TTL.
	shortestTTL = time.Second
	// assumedBytes is the size of a message in a stream that was never seen with one.
	assumedBytes = 2 << 10
	// quietTime is how long a stream has had no message when its promotion may be next. It is well below standstillTime.
	quietTime = 250 * time.Millisecond
)

// sample is a stream and its copy at one moment. Its keys are stored.
type sample struct {
	TopicID string        `json:"topic_id"`
	Time    time.Time     `json:"time"` // all times are by the source's clock
	First   record.Offset `json:"first"`
	End     record.Offset `json:"end"`
	Msgs    int64         `json:"msgs"`
	Bytes   int64         `json:"bytes"`
	Limits  limits        `json:"limits"`

	// What is still to be copied begins at Uncopied, and is not older than Since.
	Uncopied record.Offset `json:"uncopied"`
	Since    time.Time     `json:"since"`
	// MeanBytes is the size of a message when the stream last had some.
	MeanBytes int64     `json:"mean_bytes,omitempty"`
	Witnesses []witness `json:"witnesses,omitempty"`
	Ahead     doubt     `json:"ahead,omitzero"`
}

// doubt is what may have been dropped between the copy and End.
type doubt struct {
	mirror.Drops
	End record.Offset `json:"end"`
}

// limits has those that remove messages, and not those that reject new ones.
type limits struct {
	Age        time.Duration `json:"age,omitempty"`
	Msgs       int64         `json:"msgs,omitempty"`
	Bytes      int64         `json:"bytes,omitempty"`
	PerSubject int64         `json:"per_subject,omitempty"`
	TTL        bool          `json:"ttl,omitempty"`
}

func limitsOf(c *jsapi.StreamConfig) limits {
	l := limits{Age: c.MaxAge, TTL: c.AllowMsgTTL}
	if c.Discard == jsapi.DiscardOld {
		l.Msgs, l.Bytes = max(c.MaxMsgs, 0), max(c.MaxBytes, 0)
	}
	if c.Discard == jsapi.DiscardOld || !c.DiscardNewPerSubject {
		l.PerSubject = max(c.MaxMsgsPerSubject, 0)
	}
	if c.Retention == jsapi.LimitsPolicy {
		return limits{PerSubject: l.PerSubject, TTL: l.TTL}
	}
	return l
}

// witness is a consumer that is owed every message.
type witness struct {
	Created    int64 `json:"created"`    // identifies it
	Deliveries int64 `json:"deliveries"` // with redeliveries
	Pending    int64 `json:"pending"`    // not delivered yet
}

// witnessesOf returns those that lag most first. There is none where messages leave for other reasons, or a mirror has gaps.
func witnessesOf(o *original, consumers []originalConsumer) (all []witness) {
	if !o.removesAcknowledged() || o.config.AllowRollup || slices.Contains(o.dropped, "mirror") {
		return nil
	}
	for _, c := range consumers {
		skips := c.config.DeliverPolicy == jsapi.DeliverLastPerSubjectPolicy || c.config.OptStartSeq > o.State.LastSeq
		if c.unreadable == nil && !skips && o.isCoveredBy(&c.config) {
			all = append(all, witness{c.Created.UnixNano(), int64(c.Delivered.Consumer), c.Pending})
		}
	}
	slices.SortStableFunc(all, func(a, b witness) int { return cmp.Compare(b.Pending, a.Pending) })
	return all
}

func (o *original) isCoveredBy(c *jsapi.ConsumerConfig) bool {
	filters := slices.DeleteFunc(append([]string{c.FilterSubject}, c.FilterSubjects...), func(f string) bool { return f == "" })
	if len(filters) == 0 || slices.Contains(filters, ">") {
		return true
	}
	hasOthers := o.config.SubjectTransform != nil || slices.Contains(o.dropped, "sources")
	return !hasOthers && !slices.ContainsFunc(o.config.Subjects, func(s string) bool { return !slices.Contains(filters, s) })
}

// next returns the sample of a later description, without witnesses.
func (s sample) next(o *original, copyEnd record.Offset) sample {
	n := sample{
		TopicID: s.TopicID, Time: o.Time, First: o.first(), End: o.end(), Msgs: int64(o.State.Msgs), Bytes: int64(o.State.Bytes),
		Limits: limitsOf(&o.config), Uncopied: max(copyEnd, o.first()), Since: s.Since, MeanBytes: s.MeanBytes,
	}
	if n.Msgs > 0 {
		n.MeanBytes = n.Bytes / n.Msgs
	}
	switch {
	case slices.Contains(o.dropped, "mirror"): // a message arrives with the time of its origin, which may be any
		n.Since = time.Time{}
	case n.Uncopied >= n.End:
		n.Since = n.Time
	case n.Uncopied >= s.End:
		n.Since = later(s.Time, o.State.FirstTime)
	default:
		n.Since = later(s.Since, o.State.FirstTime)
	}
	return n
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// removedUntil counts the messages that have left the stream between two samples.
func (s sample) removedUntil(n sample) int64 { return int64(n.End-s.End) + s.Msgs - n.Msgs }

// reachedUntil names a limit that may have removed an uncopied message between two samples; "" for none.
func (s sample) reachedUntil(n sample) string {
	if s.removedUntil(n) <= 0 || n.End <= s.Uncopied {
		return ""
	}
	// A limit removes the oldest, so only the uncopied messages themselves can have pushed one of them out.
	most := min(int64(n.End-s.Uncopied), s.Msgs+int64(n.End-s.End))
	// The sizes of messages that are gone are unknown. Counting 1 MiB for each would doubt every busy stream, so this doubles the mean.
	mostBytes := 2 * max(float64(most)*float64(cmp.Or(max(s.MeanBytes, n.MeanBytes), assumedBytes)), float64(n.Bytes))
	age, trimmed := n.Time.Sub(s.Since), n.First > s.Uncopied
	for _, l := range []limits{s.Limits, n.Limits} {
		switch {
		case l.Age > 0 && age >= l.Age && (trimmed || l.TTL): // with TTLs, an older message may be exempt
			return "max_age"
		case l.Msgs > 0 && most > l.Msgs && trimmed:
			return "max_msgs"
		case l.Bytes > 0 && mostBytes > float64(l.Bytes) && trimmed:
			return "max_bytes"
		case l.PerSubject > 0 && most > l.PerSubject:
			return "max_msgs_per_subject"
		case l.TTL && age >= shortestTTL:
			return "Nats-TTL"
		}
	}
	return ""
}

// skipsWitness reports whether a message has left before a witness got it. What a witness was owed at the first sample, or later, is
// delivered, still there, or dropped. So that a busy stream errs towards no, s.Witnesses is listed before s, and now after n.
func (s sample) skipsWitness(n sample, now []witness) bool {
	return slices.ContainsFunc(s.Witnesses, func(was witness) bool {
		i := slices.IndexFunc(now, func(w witness) bool { return w.Created == was.Created })
		if i < 0 || now[i].Deliveries < was.Deliveries { // it was deleted or reset
			return false
		}
		return min(was.Pending, s.Msgs)+int64(n.End-s.End) > now[i].Deliveries-was.Deliveries+n.Msgs
	})
}

// audit is what is known of a stream since its stored sample.
type audit struct {
	stored, last sample
	copied       int64  // messages, with those counted as missed; too few after a break, which only doubts more
	reached      string // a limit
}

// storedAudit returns nil if the topic has no sample.
func storedAudit(stored map[string]connect.Position, t mirror.Topic) *audit {
	var s sample
	if json.Unmarshal([]byte(stored[sampleMark+t.Name].Note), &s) != nil || s.TopicID != t.ID.String() {
		return nil
	}
	return &audit{stored: s, last: s}
}

func (a *audit) observe(o *original, copyEnd record.Offset) {
	n := a.last.next(o, copyEnd)
	a.reached, a.last = cmp.Or(a.reached, a.last.reachedUntil(n)), n
}

// noteCopied takes the records of an append.
func (a *audit) noteCopied(records []record.Record, o *original, copyEnd record.Offset) {
	a.copied += int64(len(records))
	if a.observe(o, copyEnd); len(records) > 0 && !a.last.Since.IsZero() {
		a.last.Since = later(a.last.Since, time.UnixMilli(records[len(records)-1].TimestampMs))
	}
}

// divide returns the drops among the gaps that the copy has passed, and those that may lie ahead of it. cause is "" unless the messages
// that have left during this audit are doubted.
func (a *audit) divide(cause string) (passed mirror.Drops, ahead doubt) {
	s, n, d := a.stored, a.last, a.stored.Ahead
	if removed := s.removedUntil(n); cause != "" && removed > 0 {
		d = doubt{mirror.Drops{AtMost: d.AtMost + removed, Cause: cause}, n.End}
	}
	if gaps := min(int64(n.Uncopied-s.Uncopied)-a.copied, d.AtMost); gaps > 0 {
		passed = mirror.Drops{AtMost: gaps, Cause: d.Cause}
	}
	if d.AtMost = min(d.AtMost-passed.AtMost, int64(n.End-n.First)-n.Msgs, int64(d.End-n.Uncopied)); d.AtMost > 0 {
		ahead = d
	}
	return passed, ahead
}

// hasGaps reports whether a message can have left without being copied.
func (a *audit) hasGaps() bool {
	passed, ahead := a.divide("any")
	return a.stored.removedUntil(a.last) > 0 && passed.AtMost+ahead.AtMost > 0
}

// isUrgent reports whether a promotion may follow, and would doubt a limit because it knows none of the descriptions in between.
func (a *audit) isUrgent(o *original) bool {
	return o.Time.Sub(o.State.LastTime) >= quietTime && a.last.Uncopied == a.last.End && a.stored.reachedUntil(a.last) != ""
}

// findDrops ends an audit with the newest description, and leaves what is ahead of the copy in its last sample.
func (c *streamCopy) findDrops(ctx context.Context, a *audit) (passed mirror.Drops, _ error) {
	a.observe(c.original, c.end)
	cause := a.reached
	if cause == "" && len(a.stored.Witnesses) > 0 && a.hasGaps() {
		consumers, err := c.source.consumers(ctx, c.topic.Name)
		if err != nil {
			return mirror.Drops{}, err
		}
		if a.stored.skipsWitness(a.last, witnessesOf(c.original, consumers)) {
			cause = "a purge, a delete or a limit"
		}
	}
	passed, a.last.Ahead = a.divide(cause)
	return passed, nil
}

func (o *original) removesAcknowledged() bool { return o.config.Retention != jsapi.LimitsPolicy }

func (o *original) isAudited() bool {
	return o.removesAcknowledged() || !o.replaces() && limitsOf(&o.config) != limits{}
}

// auditDrops stores the doubts of the current audit, and begins the next.
func (f *follower) auditDrops(ctx context.Context) error {
	c := f.copy
	if !c.original.isAudited() {
		f.audit = nil
		return nil
	}
	consumers, err := c.source.consumers(ctx, f.name)
	if err != nil && f.audit != nil { // the first sample does without witnesses, since the copy waits for it
		return err
	}
	if err := c.look(ctx, false); err != nil {
		return err
	}
	a, next := f.audit, f.checkpoint
	if a == nil {
		a = &audit{last: sample{TopicID: c.topic.ID.String()}.next(c.original, c.end)}
	} else if found, err := c.findDrops(ctx, a); err != nil {
		return err
	} else if found.AtMost > 0 {
		f.task.Logger.Warn("messages may have left the stream unacknowledged and uncopied", "stream", f.name, "records", found.AtMost)
		next.Drops = mirror.Drops{AtMost: next.Drops.AtMost + found.AtMost, Cause: found.Cause}
	}
	s, was := a.last, a.stored
	s.Witnesses = witnessesOf(c.original, consumers)
	s.Witnesses = s.Witnesses[:min(len(s.Witnesses), maxWitnesses)]
	same := s.End == was.End && s.Msgs == was.Msgs && s.Uncopied == was.Uncopied && s.Limits == was.Limits
	if f.audit != nil && same && slices.Equal(s.Witnesses, was.Witnesses) && s.Time.Sub(was.Time) < time.Minute {
		return nil
	}
	note, _ := json.Marshal(s) // numbers, and times that came as JSON
	if err := f.save(ctx, next, connect.Position{Where: sampleMark + f.name, Note: string(note)}); err != nil {
		return err
	}
	f.audit = &audit{stored: s, last: s}
	return nil
}

// warnOfDrops audits what no task has.
func (c *candidate) warnOfDrops(ctx context.Context) error {
	a := storedAudit(c.stored, c.topic)
	if a == nil || !c.original.isAudited() {
		return nil
	}
	found, err := c.findDrops(ctx, a)
	if ahead := a.last.Ahead; ahead.AtMost > 0 { // the copy ends here
		found = mirror.Drops{AtMost: found.AtMost + ahead.AtMost, Cause: ahead.Cause}
	}
	if found.AtMost > 0 {
		c.warnings = append(c.warnings, mirrorstatus.DropWarning(c.topic.Name, found))
	}
	return err
}
