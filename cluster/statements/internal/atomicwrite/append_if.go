package atomicwrite

// AppendIf is optimistic concurrency control with the first writer winning. For each partition, in ascending order:
//
//  1. Append the next batch on the condition that the partition ends where the caller has read to.
//  2. If it does not, read the new records. One with a key of the statement is a conflict. Otherwise move the offset, and go to 1.
//
// Readers stop at the last stable offset, so an open transaction makes step 1 fail, and step 2 waits for its outcome. A transaction
// thereby locks the partitions that it has written.
//
// Example: A and B read x = 5 at the end 10. A appends x = 6 at 10. B fails, finds x at 10, reads again, and appends x = 7 at 11.
//
// Special cases:
//   - Behind its own open transaction a writer sees no outcomes. It then waits for nothing, and counts uncommitted records too.
//   - Beside a busy producer the end never stands still. The batch is then appended in a transaction without a condition, and step 2
//     checks the records before it afterwards. That is the last resort, since read_uncommitted consumers see aborted records.
//   - Equal keys such as 1.0 and 1.00 may have different partitions. A transaction then reads all partitions before it commits. Of two
//     that write and then read, at least one finds the other.

import (
	"cmp"
	"context"
	"errors"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// maxMisses is how often the condition of a batch may fail because of records with other keys.
	maxMisses = 16
	// maxInflatedBytes bounds a compressed batch of another producer. A larger one counts as a conflict.
	maxInflatedBytes = 8 << 20
)

var errBusy = errors.New("the partition's end does not stand still")

// Condition is what the records of a statement depend on.
type Condition struct {
	Read Ends // the last stable offsets up to which the topic was read
	// Conflicts reports whether a record has one of the statement's keys. It must not retain the record.
	Conflicts func(*record.Record) bool
	Anywhere  bool // such a record may be in any partition
	// Current may be nil. Its error, such as ErrConflict after the topic has grown, prevents the append.
	Current func(context.Context) error
}

// AppendIf writes records unless their partitions have got a conflicting one. Error then: ErrConflict.
func (w *Writer) AppendIf(ctx context.Context, topic broker.Topic, records []Record, c Condition) error {
	batches := newBatcher(topic)
	for i := range records {
		if err := batches.add(&records[i]); err != nil {
			return err
		}
	}
	bytes := batches.bytes
	all, err := batches.drain()
	if err != nil || len(all) == 0 {
		return err
	}
	kind := kindFor(all, bytes)
	if c.Anywhere = c.Anywhere && len(topic.Partitions) > 1 || w.isFenced(topic); c.Anywhere {
		kind = max(kind, brief)
	}
	if err = w.appendAll(ctx, topic, kind, all, c); errors.Is(err, errBusy) {
		err = w.appendAll(ctx, topic, brief, all, c)
	}
	if errors.Is(err, ErrAborted) {
		return ErrConflict
	}
	return err
}

func (w *Writer) appendAll(ctx context.Context, topic broker.Topic, kind producerKind, all [][]batch, c Condition) error {
	p, err := w.acquire(ctx, kind, topic)
	if err != nil {
		return err
	}
	for _, batches := range all {
		partition := batches[0].partition
		t := &tail{Writer: w, topic: topic, partition: partition, next: c.Read[partition], committed: true}
		for i := 0; i < len(batches) && err == nil; i++ {
			err = p.appendAfter(ctx, t, batches[i], c)
			t.committed = false
		}
	}
	if c.Anywhere && err == nil {
		err = p.checkSince(ctx, c.Read, c.check)
	}
	return p.finish(ctx, err)
}

// appendAfter appends a batch after records that are all checked, and moves the tail past it.
func (p *producer) appendAfter(ctx context.Context, t *tail, b batch, c Condition) error {
	for range maxMisses {
		if err := checkCurrent(ctx, c.Current); err != nil {
			return err
		}
		_, err := p.send(ctx, b, &t.next)
		if !errors.Is(err, fault.ConditionFailed) || errors.Is(err, ErrOutcomeUnknown) {
			t.next += record.Offset(b.count)
			return err
		}
		if err := t.catchUp(ctx, c.check); err != nil {
			return err
		}
	}
	if p.kind == idempotent {
		return errBusy
	}
	base, err := p.send(ctx, b, nil)
	if t.committed = false; err == nil {
		err = t.readTo(ctx, base, c.check)
	}
	t.next = base + record.Offset(b.count)
	return cmp.Or(err, checkCurrent(ctx, c.Current))
}

func checkCurrent(ctx context.Context, current func(context.Context) error) error {
	if current == nil {
		return nil
	}
	return current(ctx)
}

func (c Condition) check(b record.Batch) error {
	if b.Control() || b.Count() == 0 || c.Conflicts == nil {
		return nil
	}
	for r, err := range b.Records(maxInflatedBytes) {
		if err != nil || c.Conflicts(&r) {
			return ErrConflict
		}
	}
	return nil
}
