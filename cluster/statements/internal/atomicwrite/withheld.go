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
//	CheckInput      a continuous query     it lags anyway, so only what a lasting transaction hides; it does not wait
//
// A stranger's committed transaction counts for the last two from a moment after its marker.

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// moment is the age from which a transaction counts as lasting.
	moment = time.Second
	// backlogBytes is how much one check reads. The next goes on from there.
	backlogBytes = 32 << 20
)

// ErrWithheld means that a lasting transaction hides committed records.
var ErrWithheld = errors.New("an open transaction hides committed records")

var (
	errLongBacklog = errors.New("too many records follow an open transaction")
	errNoResponse  = errors.New("a partition has not responded in time")
)

// backlog is what is known of the batches [from, read) of a partition, which follow its last stable offset.
type backlog struct {
	topic      record.TopicID
	from, read record.Offset
	open       map[record.ProducerID]bool // those with records, and no marker after them
	committed  map[record.ProducerID]bool // those with records, and a commit marker after them
	dueMs      int64                      // from when one of its records counts as withheld, whoever has written it
}

// add takes the next batch.
func (l *backlog) add(b record.Batch) {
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
func (w *Writer) checkBacklog(ctx context.Context, topic broker.Topic, p record.Partition, stable, end record.Offset, maxBytes int) error {
	l, err := w.readBacklog(ctx, topic, p, stable, end, maxBytes)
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
	maxBytes, goals, found := backlogBytes/len(partitions), make(Ends, len(ends)), make([]error, len(ends))
	for _, p := range partitions {
		if found[p] = w.checkBacklog(ctx, topic, p, ends[p], highWatermarks[p], maxBytes); found[p] != nil {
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
			checked[p], found[p] = stable, w.checkBacklog(ctx, topic, p, stable, goals[p], maxBytes)
		}
		if time.Since(starts.at(p, stable, began)) >= moment {
			return false, found[p]
		}
		return found[p] != nil, nil
	})
}

// inputCheck is what CheckInput has last found out about a topic.
type inputCheck struct {
	holdsUntil time.Time
	timedOut   error // nil: no transaction is lasting before holdsUntil
}

// CheckInput returns ErrWithheld if a lasting transaction hides committed records of a topic now, and another error if it cannot tell. It
// waits for no transaction. While none is lasting, or the topic is unavailable, it makes requests about once in a moment.
func (w *Writer) CheckInput(ctx context.Context, topic broker.Topic) error {
	stored, _ := w.inputs.Load(topic.Name)
	last, _ := stored.(inputCheck)
	began, limit := time.Now(), cutTimeout
	if began.Before(last.holdsUntil) {
		return last.timedOut
	} else if last.timedOut != nil { // readers who are warned need not wait as long for a frozen node again
		limit = listingWait
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	switch oldest, err := w.checkInput(limited, topic, began); {
	case err == nil:
		w.inputs.Store(topic.Name, inputCheck{holdsUntil: oldest.Add(moment)})
		return nil
	case limited.Err() == nil:
		w.inputs.Delete(topic.Name)
		return err
	case ctx.Err() == nil:
		w.inputs.Store(topic.Name, inputCheck{time.Now().Add(moment), errNoResponse})
	}
	return errNoResponse
}

// checkInput also returns when the oldest open transaction began, or now.
func (w *Writer) checkInput(ctx context.Context, topic broker.Topic, now time.Time) (oldest time.Time, _ error) {
	var queries []broker.OffsetQuery
	for _, stable := range []bool{true, false} {
		for p := range topic.Partitions {
			queries = append(queries, offsetQuery(topic, p, stable))
		}
	}
	all, err := w.listOffsets(ctx, queries...)
	ends, highWatermarks := all[:len(all)/2], all[len(all)/2:]
	partitions := behind(ends, highWatermarks)
	if err != nil || len(partitions) == 0 {
		return now, err
	}
	starts, unknown := w.startsOf(ctx, topic, partitions)
	oldest = now
	for _, p := range partitions {
		start := starts.at(p, ends[p], now)
		if start.Before(oldest) {
			oldest = start
		}
		if unknown != nil || now.Sub(start) >= moment {
			if err := w.checkBacklog(ctx, topic, p, ends[p], highWatermarks[p], backlogBytes/len(partitions)); err != nil {
				return oldest, err
			}
		}
	}
	return oldest, nil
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
	l, err := w.readBacklog(ctx, topic, p, stable, end, backlogBytes)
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
	l, err = w.readBacklog(ctx, topic, p, stable, later[0], backlogBytes)
	return err == nil && !l.mayHaveCommitted(later[0])
}

// readBacklog stops at a record that is due. The callers for a partition take turns, and each goes on from what the last has read.
func (w *Writer) readBacklog(ctx context.Context, topic broker.Topic, p record.Partition, from, end record.Offset, maxBytes int,
) (l backlog, _ error) {
	fresh := make(chan backlog, 1)
	fresh <- backlog{from: -1}
	stored, _ := w.backlogs.LoadOrStore(broker.PartitionName{Topic: topic.Name, Partition: p}, fresh)
	turn := stored.(chan backlog)
	select {
	case l = <-turn:
		defer func() { turn <- l }()
	case <-ctx.Done():
		return l, context.Cause(ctx)
	}
	if l.topic != topic.ID || l.from != from {
		l = backlog{topic: topic.ID, from: from, read: from, dueMs: math.MaxInt64}
		l.open, l.committed = map[record.ProducerID]bool{}, map[record.ProducerID]bool{}
	}
	if l.isDue() {
		return l, nil
	}
	l.open, l.committed = maps.Clone(l.open), maps.Clone(l.committed) // earlier callers still have them
	t := tail{Writer: w, topic: topic, partition: p, next: l.read}
	err := t.readTo(ctx, end, func(b record.Batch) error {
		if l.isDue() || maxBytes < 0 {
			return errLongBacklog
		}
		l.add(b)
		maxBytes -= len(b)
		return nil
	})
	if l.read = t.next; l.isDue() || errors.Is(err, errLongBacklog) {
		return l, nil
	}
	return l, err
}
