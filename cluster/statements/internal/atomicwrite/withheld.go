package atomicwrite

// An open transaction holds back the last stable offset, and so withholds all later records from readers. That matters only if some of
// them are committed. The backlog tells: a node reads each batch between a last stable offset and the high watermark once.
//
// Example: T is open from offset 5. Offsets 6 to 8 have another record of T, a record of U, and the marker that aborts U. Nothing is
// withheld until a plain INSERT gets offset 9.
//
// Exactly-once pipelines hide each other's records all the time, for milliseconds. So callers differ in what they must not miss:
//
//	AwaitCommitted  a write                any committed record; it waits as for a lock
//	AwaitWrites     a query that ends      what a statement may have written; it waits until the transaction has lasted a moment
//	Inputs.Check    a continuous query     it lags anyway, so only what a lasting transaction hides; it does not wait
//
// A stranger's committed transaction counts for the last two from a moment after its marker.

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// moment is the age from which a transaction counts as lasting.
	moment = time.Second
	// backlogBytes is how much one check reads of a topic, beyond the first fetch of each partition. The next goes on from there.
	backlogBytes = 32 << 20
	// backlogReaders is how many partitions one check reads at a time.
	backlogReaders = 16
)

// ErrWithheld means that a lasting transaction hides committed records.
var ErrWithheld = errors.New("an open transaction hides committed records")

var errLongBacklog = errors.New("too many records follow an open transaction")

// backlog is what is known of the batches [from, read) of a partition, which follow its last stable offset.
type backlog struct {
	topic      record.TopicID
	from, read record.Offset
	open       map[record.ProducerID]bool // those with records, and no marker after them
	committed  map[record.ProducerID]bool // those with records, and a commit marker after them
	dueMs      int64                      // from when one of its records counts as withheld, whoever has written it
	last       run                        // of the last batch
}

// run is the same for two transactional batches only if their producer has written all offsets between them: its sequence numbers
// count its records, while offsets also count markers and the records of others. It is zero for any other batch.
type run struct {
	transactional bool
	producer      record.ProducerID
	epoch         record.ProducerEpoch
	origin        record.Offset // offset minus sequence number
}

func runOf(b record.Batch) run {
	if !b.Transactional() || b.Control() {
		return run{}
	}
	return run{true, b.ProducerID(), b.ProducerEpoch(), b.BaseOffset() - record.Offset(b.BaseSequence())}
}

// add takes the next batch.
func (l *backlog) add(b record.Batch) {
	l.last = runOf(b)
	switch id := b.ProducerID(); {
	case b.Control():
		marker, err := b.Marker()
		if err != nil { // a control record of another type
			return
		}
		if marker.Commit && l.open[id] {
			l.committed[id], l.dueMs = true, min(l.dueMs, b.MaxTimestampMs()+moment.Milliseconds())
		}
		delete(l.open, id)
	case b.Transactional():
		l.open[id] = true
	default:
		l.dueMs = 0
	}
}

func (l *backlog) isDue() bool { return l.dueMs <= time.Now().UnixMilli() }

// mayHaveCommitted is also true if the batches before an offset are not all read.
func (l *backlog) mayHaveCommitted(end record.Offset) bool {
	return l.dueMs != math.MaxInt64 || l.read < end
}

// checkBacklog returns ErrWithheld if [stable, end) has a record that a reader must not miss, and another error if it cannot tell.
func (w *Writer) checkBacklog(ctx context.Context, topic broker.Topic, p record.Partition, stable, end record.Offset, spent *atomic.Int64,
) error {
	l, err := w.readBacklog(ctx, topic, p, stable, end, spent)
	if err != nil {
		return err
	} else if l.isDue() {
		return ErrWithheld
	}
	committed := slices.Sorted(maps.Keys(l.committed))
	switch err := w.identify(ctx, slices.Clone(committed)); {
	case err != nil:
		return err
	case slices.ContainsFunc(committed, func(id record.ProducerID) bool { return !w.isStranger(id) }):
		return ErrWithheld
	case l.read < end:
		return errLongBacklog
	}
	return nil
}

// checkBacklogs returns the results of checkBacklog by partition. They share backlogBytes.
func (w *Writer) checkBacklogs(ctx context.Context, topic broker.Topic, ends, highWatermarks Ends) []error {
	var spent atomic.Int64
	found := make([]error, len(ends))
	concurrently(behind(ends, highWatermarks), backlogReaders, func(_ int, p record.Partition) {
		found[p] = w.checkBacklog(ctx, topic, p, ends[p], highWatermarks[p], &spent)
	})
	return found
}

// concurrently calls f for each item, at most limit times at once, and waits.
func concurrently[T any](items []T, limit int, f func(i int, item T)) {
	var taken atomic.Int64
	work := func() {
		for i := int(taken.Add(1)) - 1; i < len(items); i = int(taken.Add(1)) - 1 {
			f(i, items[i])
		}
	}
	var helpers sync.WaitGroup
	for range min(len(items), limit) - 1 {
		helpers.Go(work)
	}
	work()
	helpers.Wait()
}

// behind lists the partitions that have records from their last stable offsets on.
func behind(ends, highWatermarks Ends) (partitions []record.Partition) {
	for p := range min(len(ends), len(highWatermarks)) {
		if ends[p] < highWatermarks[p] {
			partitions = append(partitions, record.Partition(p))
		}
	}
	return partitions
}

// AwaitWrites waits while a short transaction hides what a statement may have written between some last stable offsets and the high
// watermarks. With moved, the caller must list the last stable offsets again. Errors: ErrWithheld, and any other if it cannot tell.
func (w *Writer) AwaitWrites(ctx context.Context, topic broker.Topic, ends, highWatermarks Ends) (moved bool, _ error) {
	partitions, began := behind(ends, highWatermarks), time.Now()
	if len(partitions) == 0 {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
	goals, found := make(Ends, len(ends)), w.checkBacklogs(ctx, topic, ends, highWatermarks)
	for _, p := range partitions {
		if found[p] != nil {
			goals[p] = highWatermarks[p]
		}
	}
	if partitions = behind(ends, goals); len(partitions) == 0 {
		return false, nil
	}
	starts, _ := w.startsOf(ctx, topic, partitions) // without them, each transaction gets a whole moment
	checked := slices.Clone(ends)
	return true, w.awaitStable(ctx, topic, goals, cutTimeout, func(p record.Partition, stable record.Offset) (bool, error) {
		if checked[p] != stable {
			checked[p], found[p] = stable, w.checkBacklog(ctx, topic, p, stable, goals[p], new(atomic.Int64))
		}
		if time.Since(starts.at(p, stable, began)) >= moment {
			return false, found[p]
		}
		return found[p] != nil, nil
	})
}

// openTransaction is where and when a transaction begins. The time is zero for a hanging one, which no coordinator will end.
type openTransaction struct {
	partition record.Partition
	offset    record.Offset
	start     time.Time
}

type openTransactions []openTransaction

// at returns when the oldest transaction began that holds a last stable offset back, and at most latest.
func (all openTransactions) at(p record.Partition, stable record.Offset, latest time.Time) time.Time {
	for _, t := range all {
		if t.partition == p && t.offset == stable && t.start.Before(latest) {
			latest = t.start
		}
	}
	return latest
}

// startsOf is right for the transactions that had written before the call. The coordinators are asked first, so one that is still open
// afterwards, and that they do not know as open, is hanging.
func (w *Writer) startsOf(ctx context.Context, topic broker.Topic, partitions []record.Partition) (all openTransactions, _ error) {
	listed, err := w.newListing(ctx)
	if err != nil {
		return nil, err
	}
	producers, err := w.producersOf(ctx, topic, partitions...)
	if err != nil {
		return nil, err
	}
	for i, p := range partitions {
		for _, a := range producers[i] {
			if a.Open >= 0 {
				all = append(all, openTransaction{p, a.Open, listed.starts[a.ID]})
			}
		}
	}
	return all, nil
}

// AwaitCommitted is Settle, but does not wait for a transaction that is known to hide no committed record. Error: ErrLocked.
func (w *Writer) AwaitCommitted(ctx context.Context, topic broker.Topic) error {
	ends, err := w.ends(ctx, topic, false)
	if err != nil {
		return err
	}
	return w.awaitStable(ctx, topic, ends, lockTimeout, func(p record.Partition, stable record.Offset) (bool, error) {
		return !w.hidesNothing(ctx, topic, p, stable, ends[p]), nil
	})
}

// hidesNothing reports whether no record in [stable, end) was committed before the call. It is false in case of doubt.
//
// A coordinator acknowledges a commit before it writes the markers. So it must confirm that the transactions without a marker are
// ongoing. It may mean a producer's next transaction, but then the marker of the earlier one is in the partition by now.
func (w *Writer) hidesNothing(ctx context.Context, topic broker.Topic, p record.Partition, stable, end record.Offset) bool {
	l, err := w.readBacklog(ctx, topic, p, stable, end, new(atomic.Int64))
	if err != nil || l.mayHaveCommitted(end) {
		return false
	}
	listed, err := w.newListing(ctx)
	if err != nil {
		return false
	}
	for id := range l.open {
		if !listed.ongoing[id] {
			return false
		}
	}
	later, err := w.listOffsets(ctx, offsetQuery(topic, int(p), false))
	if err != nil {
		return false
	}
	l, err = w.readBacklog(ctx, topic, p, stable, later[0], new(atomic.Int64))
	return err == nil && !l.mayHaveCommitted(later[0])
}

// readBacklog stops at a record that is due, or when backlogBytes are spent. The callers for a partition take turns, and each goes on from
// what the last has read.
func (w *Writer) readBacklog(ctx context.Context, topic broker.Topic, p record.Partition, from, end record.Offset, spent *atomic.Int64,
) (l backlog, _ error) {
	fresh := make(chan backlog, 1)
	fresh <- backlog{from: -1}
	stored, _ := w.backlogs.LoadOrStore(broker.PartitionName{Topic: topic.Name, Partition: p}, fresh)
	turn := stored.(chan backlog)
	select {
	case l = <-turn:
	case <-ctx.Done():
		return l, context.Cause(ctx)
	}
	if l.topic == topic.ID && l.from > from { // the caller's offset is out of date, and later callers need the newer backlog
		turn <- l
	} else {
		defer func() { turn <- l }()
	}
	if l.topic != topic.ID || l.from != from {
		l = backlog{topic: topic.ID, from: from, read: from, dueMs: math.MaxInt64}
		l.open, l.committed = map[record.ProducerID]bool{}, map[record.ProducerID]bool{}
	}
	if l.isDue() || l.read >= end {
		return l, nil
	}
	l.open, l.committed = maps.Clone(l.open), maps.Clone(l.committed) // earlier callers still have them
	err := l.readOn(ctx, tail{Writer: w, topic: topic, partition: p, next: l.read}, end, spent)
	if l.isDue() {
		err = nil
	}
	return l, err
}

// readOn looks at the last batch if one fetch is not enough, and skips the run which that batch ends.
func (l *backlog) readOn(ctx context.Context, t tail, end record.Offset, spent *atomic.Int64) error {
	var fetched int64
	by := time.Now().Add(lockTimeout)
	fetch := func(time.Time) error {
		if time.Now().After(by) {
			return locked(t.topic, t.partition, t.next)
		}
		return t.fetch(ctx, end, func(b record.Batch) error {
			l.add(b)
			fetched += int64(len(b))
			return nil
		})
	}
	err := retry(ctx, fetch)
	var final run
	if err == nil && t.next < end && !l.isDue() {
		last := t
		last.next = end - 1
		err = last.readTo(ctx, end, func(b record.Batch) error { final = runOf(b); return nil })
	}
	for err == nil && t.next < end && !l.isDue() {
		if final.transactional && l.last == final {
			t.next = end
		} else if spent.Load() < backlogBytes {
			fetched = 0
			err = retry(ctx, fetch)
			spent.Add(fetched)
		} else {
			break
		}
	}
	l.read = t.next
	return asConflict(err)
}
