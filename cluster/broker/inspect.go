package broker

import (
	"errors"
	"fmt"
	"sync"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// easilyOpened is what a batch may decompress to, in bytes, to be looked at beside others. Larger ones
	// take turns, so that a few small requests cannot take much memory.
	easilyOpened = 4 << 20
	// mostBadRecords bounds how many records of a batch are named in its refusal.
	mostBadRecords = 100
)

// inspector looks at the records of batches.
type inspector struct {
	checkers sync.Pool  // of *record.Checker, with buffers of up to easilyOpened
	large    sync.Mutex // of who needs more; held while it decompresses and reads
}

// contents walks all records of a batch.
func (in *inspector) contents(batch record.Batch) (record.Contents, error) {
	c, _ := in.checkers.Get().(*record.Checker)
	if c == nil {
		c = new(record.Checker)
	}
	out, err := c.Check(batch, easilyOpened)
	in.checkers.Put(c)
	if fault.CodeOf(err) != fault.RecordTooLarge {
		return out, err
	}
	in.large.Lock()
	defer in.large.Unlock()
	return new(record.Checker).Check(batch, 0)
}

// admitRecords walks the records of a batch, so that one broken producer does not stop every reader of the
// partition, and holds them to the topic's rules: each needs a key in a topic that is compacted, and a
// timestamp within the bounds. Only a batch that breaks one is opened, to name its records.
//
// What the header says of timestamps is put right, as Kafka does: searches by time go by it, and some
// producers leave it out.
func (b *Broker) admitRecords(t *placement.Topic, batch record.Batch) error {
	c := &t.Config
	has, err := b.inspector.contents(batch)
	if err != nil {
		return unreadable(t, err)
	}
	own, middle := b.clocksMs()
	in := inspection{topic: t, earlyMs: min(own, middle), lateMs: max(own, middle), stamps: !c.LogAppendTime}
	if c.Compact && has.Keyless || in.stamps && (in.tooLate(has.NewestMs) || in.tooEarly(has.OldestMs)) {
		return b.inspector.refuse(&in, batch)
	}
	if in.stamps && (batch.MaxTimestampMs() != has.NewestMs || batch.LogAppendTime()) {
		batch.StampCreateTime(has.NewestMs)
	}
	return nil
}

// refuse names the records of a batch that break a rule.
func (in *inspector) refuse(found *inspection, batch record.Batch) error {
	in.large.Lock()
	defer in.large.Unlock()
	var r record.Reader
	if err := r.OpenBare(batch, 0); err != nil {
		return unreadable(found.topic, err)
	}
	index := int32(0)
	for rec := (record.Record{}); r.Next(&rec); index++ {
		found.look(index, &rec)
	}
	if err := r.Err(); err != nil {
		return unreadable(found.topic, err)
	}
	return found.refusal()
}

// unreadable refuses a batch whose records cannot be read. Its checksum is right, so to send it again would
// not help.
func unreadable(t *placement.Topic, err error) error {
	switch code := fault.CodeOf(err); code {
	case fault.RecordTooLarge, fault.UnsupportedCompression:
		return fault.New(code, "the records of a batch for %q cannot be looked at: %w", t.Name, err)
	}
	return fault.New(fault.InvalidRecord, "the records of a batch for %q cannot be read: %w", t.Name, err).
		WithHint("the producer encodes or compresses them wrongly: try another release of its client")
}

// inspection collects what is wrong with the records of a batch.
type inspection struct {
	topic  *placement.Topic
	stamps bool // timestamps are the producer's

	// The time by this member's clock and by the middle one. Either will do: a producer may be in this process or elsewhere.
	earlyMs, lateMs int64

	count int // bad records
	code  fault.Code
	bad   []BadRecord // the first of them
}

func (in *inspection) look(index int32, r *record.Record) {
	c := &in.topic.Config
	switch {
	case c.Compact && r.Key == nil:
		in.found(fault.InvalidRecord, index, "it has no key, and cleanup.policy=compact keeps records by key")
	case in.stamps && in.tooLate(r.TimestampMs):
		in.found(fault.InvalidTimestamp, index, fmt.Sprintf("its timestamp %d is more than %s=%d ahead of the clock, %d",
			r.TimestampMs, config.KeyTimestampAfter, c.TimestampAfterMs, in.lateMs))
	case in.stamps && in.tooEarly(r.TimestampMs):
		in.found(fault.InvalidTimestamp, index, fmt.Sprintf("its timestamp %d is more than %s=%d behind the clock, %d",
			r.TimestampMs, config.KeyTimestampBefore, c.TimestampBeforeMs, in.earlyMs))
	}
}

func (in *inspection) found(code fault.Code, index int32, why string) {
	in.count++
	if in.count <= mostBadRecords {
		in.bad = append(in.bad, BadRecord{Index: index, Message: why})
	}
	if in.count == 1 || code == fault.InvalidTimestamp { // as with Kafka, a bad timestamp names the whole batch
		in.code = code
	}
}

func (in *inspection) tooLate(ms int64) bool {
	return ms > in.lateMs && ms-in.lateMs > in.topic.Config.TimestampAfterMs
}

func (in *inspection) tooEarly(ms int64) bool {
	bound := in.topic.Config.TimestampBeforeMs
	return bound != config.Unbounded && ms != record.NoTimestamp && ms < in.earlyMs &&
		uint64(in.earlyMs)-uint64(ms) > uint64(bound)
}

// refusal is nil where no record is bad.
func (in *inspection) refusal() error {
	if in.count == 0 {
		return nil
	}
	more := ""
	if in.count > 1 {
		more = fmt.Sprintf(" (and %d more)", in.count-1)
	}
	hint := "give every record a key, or take compact out of cleanup.policy of the topic"
	if in.code == fault.InvalidTimestamp {
		hint = "mend the producer's clock, change the bound, or set message.timestamp.type=LogAppendTime"
	}
	f := fault.New(in.code, "record %d of a batch for %q is refused%s: %s", in.bad[0].Index, in.topic.Name, more,
		in.bad[0].Message).WithHint("%s", hint)
	return &recordsRefused{f, in.bad}
}

// recordsRefused is a refusal that names records.
type recordsRefused struct {
	fault *fault.Error
	bad   []BadRecord
}

func (r *recordsRefused) Error() string { return r.fault.Error() }
func (r *recordsRefused) Unwrap() error { return r.fault }

// badRecords are those that a refusal names, nil for none.
func badRecords(err error) []BadRecord {
	var r *recordsRefused
	if errors.As(err, &r) {
		return r.bad
	}
	return nil
}
