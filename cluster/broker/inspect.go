package broker

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"sync"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// maxPooledBytes is the decompressed size up to which batches are validated concurrently. Larger ones take turns, so that a
	// few small requests cannot use much memory.
	maxPooledBytes = 4 << 20
	// maxBadRecords bounds how many records of a batch its error names.
	maxBadRecords = 100
)

// inspector validates the records of batches.
type inspector struct {
	checkers sync.Pool  // of *record.Checker, with buffers of up to maxPooledBytes
	large    sync.Mutex // held while a batch larger than that is decompressed and read

	limit int           // see Config.DecompressedBytes
	turns chan struct{} // one for each compressed batch that is being validated
}

// newInspector bounds the concurrent decompressions: each connection has its own goroutine, and a preempted one keeps its buffer.
func newInspector(limit int) *inspector {
	limit = cmp.Or(limit, record.MaxDecompressedBytes)
	return &inspector{limit: limit, turns: make(chan struct{}, max(1, min(2*runtime.GOMAXPROCS(0), limit/maxPooledBytes)))}
}

// contents walks all records of a batch.
func (in *inspector) contents(batch record.Batch) (record.Contents, error) {
	out, err := in.checkPooled(batch)
	if fault.CodeOf(err) != fault.RecordTooLarge {
		return out, err
	}
	in.large.Lock()
	defer in.large.Unlock()
	return new(record.Checker).Check(batch, in.limit)
}

func (in *inspector) checkPooled(batch record.Batch) (record.Contents, error) {
	if batch.Codec() != record.CodecNone {
		in.turns <- struct{}{}
		defer func() { <-in.turns }()
	}
	c, _ := in.checkers.Get().(*record.Checker)
	if c == nil {
		c = new(record.Checker)
	}
	defer in.checkers.Put(c)
	return c.Check(batch, maxPooledBytes)
}

// admitRecords walks the records of a batch, so that one broken producer cannot stop every consumer of the partition. It enforces
// the topic's settings: a compacted topic needs keys, and timestamps must be within the bounds. Only an invalid batch is fully
// decoded, to name its bad records.
//
// The timestamps in the batch header are corrected, as Kafka does: lookups by time rely on them, and some producers omit them.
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

// refuse returns an error that names the invalid records of a batch.
func (in *inspector) refuse(found *inspection, batch record.Batch) error {
	in.large.Lock()
	defer in.large.Unlock()
	var r record.Reader
	if err := r.OpenBare(batch, in.limit); err != nil {
		return unreadable(found.topic, err)
	}
	index := int32(0)
	for rec := (record.Record{}); r.Next(&rec); index++ {
		found.look(index, &rec)
	}
	if err := r.Err(); err != nil {
		return unreadable(found.topic, err)
	}
	return found.err()
}

// unreadable rejects a batch whose records cannot be decoded. Its checksum is valid, so a retry would not help.
func unreadable(t *placement.Topic, err error) error {
	switch code := fault.CodeOf(err); code {
	case fault.RecordTooLarge, fault.UnsupportedCompression:
		return fault.New(code, "the records of a batch for %q cannot be validated: %w", t.Name, err)
	}
	return fault.New(fault.InvalidRecord, "the records of a batch for %q cannot be read: %w", t.Name, err).
		WithHint("the producer encodes or compresses them wrongly: try another release of its client")
}

// inspection collects the invalid records of a batch.
type inspection struct {
	topic  *placement.Topic
	stamps bool // the producer sets the timestamps (CreateTime)

	// The earlier and the later of this node's clock and the cluster's median clock. A timestamp may match either, because the
	// producer may run in this process or elsewhere.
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
	if in.count <= maxBadRecords {
		in.bad = append(in.bad, BadRecord{Index: index, Message: why})
	}
	if in.count == 1 || code == fault.InvalidTimestamp { // as in Kafka, a bad timestamp determines the error of the whole batch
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

// err returns nil if all records are valid.
func (in *inspection) err() error {
	if in.count == 0 {
		return nil
	}
	more := ""
	if in.count > 1 {
		more = fmt.Sprintf(" (and %d more)", in.count-1)
	}
	hint := "give every record a key, or take compact out of cleanup.policy of the topic"
	if in.code == fault.InvalidTimestamp {
		hint = "correct the producer's clock, change the bound, or set message.timestamp.type=LogAppendTime"
	}
	f := fault.New(in.code, "record %d of a batch for %q is rejected%s: %s", in.bad[0].Index, in.topic.Name, more,
		in.bad[0].Message).WithHint("%s", hint)
	return &badRecordsError{f, in.bad}
}

// badRecordsError is an error that names invalid records (KIP-467).
type badRecordsError struct {
	fault *fault.Error
	bad   []BadRecord
}

func (r *badRecordsError) Error() string { return r.fault.Error() }
func (r *badRecordsError) Unwrap() error { return r.fault }

// badRecords returns the records that an error names, or nil.
func badRecords(err error) []BadRecord {
	var r *badRecordsError
	if errors.As(err, &r) {
		return r.bad
	}
	return nil
}
