package atomicwrite

// An open transaction holds back the last stable offset, and so withholds all later records from readers. That matters only if some of
// them are committed, and if it lasts: exactly-once pipelines hide each other's records all the time, for milliseconds. Withholds asks the
// cheapest question first:
//
//  1. Is a high watermark beyond the reader's end?
//  2. Has any transaction been open for a moment? One listing answers that for all readers of a node, for another moment.
//  3. Is it such a transaction that begins at the reader's end?
//  4. Does a record follow that is in no transaction, in a committed statement, or in another transaction that committed a moment ago?
//     A node reads each batch once.
//
// Example: T is open from offset 5. Offsets 6 to 8 have another record of T, a record of U, and the marker that aborts U. Nothing is
// withheld until a plain INSERT gets offset 9.
//
// A write must not miss a committed record, however briefly it is hidden. So AwaitCommitted takes only step 4, without the moment.

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	state "github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// moment is how long records may be withheld without a warning.
	moment = time.Second
	// backlogBytes is how much one check reads. The next goes on from there.
	backlogBytes = 32 << 20
)

var errEnoughRead = errors.New("enough of the backlog is read")

// backlog is what is known of the batches [from, read) of a partition, which follow its last stable offset.
type backlog struct {
	topic      record.TopicID
	from, read record.Offset
	open       map[record.ProducerID]bool // those with records, and no marker after them
	dueMs      int64                      // from when one of its records counts as withheld
}

// add takes the next batch. isStatement is about its producer.
func (l *backlog) add(b record.Batch, isStatement bool) {
	switch id := b.ProducerID(); {
	case b.Control():
		marker, err := b.Marker()
		if err != nil { // a control record of another type
			return
		}
		if committed := marker.Commit && l.open[id]; committed && isStatement {
			l.dueMs = 0
		} else if committed {
			l.dueMs = min(l.dueMs, b.MaxTimestampMs()+moment.Milliseconds())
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

// Withholds reports whether a lasting transaction hides committed records between some last stable offsets and the high watermarks. It
// waits for no transaction.
func (w *Writer) Withholds(ctx context.Context, topic broker.Topic, ends, highWatermarks Ends) (bool, error) {
	var behind []record.Partition
	for p := range min(len(ends), len(highWatermarks)) {
		if ends[p] < highWatermarks[p] {
			behind = append(behind, record.Partition(p))
		}
	}
	if len(behind) == 0 {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, cutTimeout)
	defer cancel()
	listed := w.recentListing(moment, nil)
	unlisted := listed.wait(ctx) != nil // then any transaction may be lasting
	if !unlisted && len(listed.lasting) == 0 {
		return false, nil
	}
	producers, err := w.producersOf(ctx, topic, behind...)
	if err != nil {
		return false, err
	}
	for i, p := range behind {
		holdsBack := func(a state.Active) bool {
			return a.Open >= 0 && a.Open <= ends[p] && (unlisted || listed.lasting[a.ID])
		}
		if !slices.ContainsFunc(producers[i], holdsBack) {
			continue
		}
		if l, err := w.readBacklog(ctx, topic, p, ends[p], highWatermarks[p], backlogBytes/len(behind)); err != nil {
			return false, err
		} else if l.isDue() {
			return true, nil
		}
	}
	return false, nil
}

// WithholdsNow is Withholds at the current ends. It takes step 2 first, and so usually makes no request. It is false for a topic that does
// not tell its ends promptly, which is no sign of a transaction.
func (w *Writer) WithholdsNow(ctx context.Context, topic broker.Topic) (bool, error) {
	if listed := w.recentListing(moment, nil); listed.wait(ctx) == nil && len(listed.lasting) == 0 {
		return false, nil
	}
	var queries []broker.OffsetQuery
	for _, stable := range []bool{true, false} {
		for p := range topic.Partitions {
			queries = append(queries, offsetQuery(topic, p, stable))
		}
	}
	limited, cancel := context.WithTimeout(ctx, listingWait)
	defer cancel()
	all, err := w.listOffsets(limited, queries...)
	if err != nil {
		return false, nil
	}
	return w.Withholds(ctx, topic, all[:len(all)/2], all[len(all)/2:])
}

// AwaitCommitted is Settle, but does not wait for a transaction that is known to hide no committed record. Error: ErrLocked.
func (w *Writer) AwaitCommitted(ctx context.Context, topic broker.Topic) error {
	began := time.Now()
	ends, err := w.ends(ctx, topic, false)
	if err != nil {
		return err
	}
	return w.awaitStable(ctx, topic, ends, lockTimeout, func(p record.Partition, stable record.Offset) (bool, error) {
		return !w.hidesNothing(ctx, topic, p, stable, ends[p], began), nil
	})
}

// hidesNothing reports whether no record in [stable, end) was committed by some time. It is false in case of doubt.
//
// A coordinator acknowledges a commit before it writes the markers. So it must confirm that the transactions without a marker are
// ongoing. It may mean a producer's next transaction, but then the marker of the earlier one is in the partition by now.
func (w *Writer) hidesNothing(ctx context.Context, topic broker.Topic, p record.Partition, stable, end record.Offset, by time.Time) bool {
	l, err := w.readBacklog(ctx, topic, p, stable, end, backlogBytes)
	if err != nil || l.mayHaveCommitted(end) {
		return false
	}
	listed := w.recentListing(0, nil)
	if listed.wait(ctx) != nil || listed.began.Before(by) {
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

// readBacklog is step 4. The callers for a partition take turns, and each goes on from what the last has read.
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
		l = backlog{topic: topic.ID, from: from, read: from, open: map[record.ProducerID]bool{}, dueMs: math.MaxInt64}
	}
	if l.isDue() {
		return l, nil
	}
	l.open = maps.Clone(l.open) // earlier callers still have it
	t := tail{Writer: w, topic: topic, partition: p, next: l.read}
	err := t.readTo(ctx, end, func(b record.Batch) error {
		if l.isDue() || maxBytes < 0 {
			return errEnoughRead
		}
		isWriter, _ := w.isWriter.Load(b.ProducerID())
		l.add(b, isWriter == true)
		maxBytes -= len(b)
		return nil
	})
	if l.read = t.next; l.isDue() || errors.Is(err, errEnoughRead) {
		return l, nil
	}
	return l, err
}
