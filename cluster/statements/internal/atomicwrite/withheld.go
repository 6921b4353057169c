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
	// backlogBytes is how much one call of Withholds reads. The next goes on from there.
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
		t := tail{Writer: w, topic: topic, partition: p, next: ends[p]}
		if due, err := t.readBacklog(ctx, highWatermarks[p], backlogBytes/len(behind)); due || err != nil {
			return due, err
		}
	}
	return false, nil
}

// readBacklog is step 4.
func (t *tail) readBacklog(ctx context.Context, end record.Offset, maxBytes int) (due bool, _ error) {
	name := broker.PartitionName{Topic: t.topic.Name, Partition: t.partition}
	l := backlog{topic: t.topic.ID, from: t.next, read: t.next, open: map[record.ProducerID]bool{}, dueMs: math.MaxInt64}
	stored, _ := t.backlogs.Load(name)
	if known, has := stored.(backlog); has && known.topic == l.topic && known.from == l.from {
		l, l.open = known, maps.Clone(known.open)
	}
	if l.isDue() {
		return true, nil
	}
	t.next = l.read
	err := t.readTo(ctx, end, func(b record.Batch) error {
		if l.isDue() || maxBytes < 0 {
			return errEnoughRead
		}
		isWriter, _ := t.isWriter.Load(b.ProducerID())
		l.add(b, isWriter == true)
		maxBytes -= len(b)
		return nil
	})
	l.read = t.next
	t.backlogs.Store(name, l)
	if l.isDue() || errors.Is(err, errEnoughRead) {
		return l.isDue(), nil
	}
	return false, err
}
