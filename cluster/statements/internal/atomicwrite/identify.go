package atomicwrite

// Only the transactions of statements need a reader's or a writer's attention, not those of strangers such as Flink. A partition tells
// its producers' ids, epochs and open transactions, without reading a record. Whether an id is a Writer's only its coordinator knows.
// That never changes, so a node lists the transactional ids once for each producer that it has not met before.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	state "github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// listingWait is how long after its start callers wait for a listing.
	listingWait = 250 * time.Millisecond
	// listingPause is how long after a failed listing callers get its error at once.
	listingPause = 5 * time.Second
	// maxIdentified bounds the producer ids that a Writer remembers.
	maxIdentified = 1 << 17
)

var errNoCoordinator = errors.New("a transaction coordinator has not responded")

// listing is one request for all transactional ids, which concurrent callers share.
type listing struct {
	began time.Time
	done  chan struct{} // closed when the rest is set
	ended time.Time
	err   error

	starts  map[record.ProducerID]time.Time // of the open transactions
	ongoing map[record.ProducerID]bool      // those whose transaction had no outcome yet
}

func (l *listing) hasEnded() bool { return isClosed(l.done) }

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

func (l *listing) wait(ctx context.Context) error {
	limited, cancel := context.WithDeadline(ctx, l.began.Add(listingWait))
	defer cancel()
	select {
	case <-l.done:
	case <-limited.Done():
	}
	if l.hasEnded() {
		return l.err
	}
	return cmp.Or(context.Cause(ctx), errNoCoordinator)
}

// identify finds out which producers are Writers. After an error some remain unknown.
func (w *Writer) identify(ctx context.Context, ids []record.ProducerID) error {
	isKnown := func(id record.ProducerID) bool { _, known := w.isWriter.Load(id); return known }
	for {
		if ids = slices.DeleteFunc(ids, isKnown); len(ids) == 0 {
			return nil
		}
		if err := w.sharedListing(ids).wait(ctx); err != nil {
			return fmt.Errorf("find the transactional id of producer %d: %w", ids[0], err)
		}
	}
}

// newListing waits for a listing that begins after the call.
func (w *Writer) newListing(ctx context.Context) (*listing, error) {
	for earlier := w.listing.Load(); ; {
		l := w.sharedListing(nil)
		if err := l.wait(ctx); err != nil || l != earlier {
			return l, err
		}
	}
}

// sharedListing returns the last listing if it is running, or has just failed. Otherwise it begins one for some producers.
func (w *Writer) sharedListing(ids []record.ProducerID) *listing {
	for {
		l := w.listing.Load()
		if l != nil && (!l.hasEnded() || l.err != nil && time.Since(l.ended) <= listingPause) {
			return l
		}
		if next := (&listing{began: time.Now(), done: make(chan struct{})}); w.listing.CompareAndSwap(l, next) {
			w.list(next, slices.Clone(ids))
			return next
		}
	}
}

// list does not block. A producer that has written before the listing, and is not in it, is a stranger only for a while:
// a listing can lack the ids of a coordinator that is moving.
func (w *Writer) list(l *listing, ids []record.ProducerID) {
	w.port.ListTransactions(w.who, l.began.Add(attemptTimeout), func(all []broker.DescribedTransaction, err error) {
		defer close(l.done)
		if l.ended, l.err = time.Now(), err; err != nil {
			return
		}
		if w.identified.Add(int64(len(ids))) > maxIdentified {
			w.identified.Store(int64(len(ids)))
			w.isWriter.Clear()
		}
		listed := map[record.ProducerID]bool{}
		l.starts, l.ongoing = map[record.ProducerID]time.Time{}, map[record.ProducerID]bool{}
		for _, d := range all {
			if d.State == "Ongoing" {
				l.ongoing[d.Producer] = true
			}
			if d.State == "Ongoing" || strings.HasPrefix(d.State, "Prepare") {
				l.starts[d.Producer] = time.UnixMilli(d.StartMs)
			}
			if listed[d.Producer] = true; strings.HasPrefix(d.ID, idPrefix) {
				w.isWriter.Store(d.Producer, true)
			}
		}
		for _, id := range ids {
			if _, known := w.isWriter.LoadOrStore(id, false); !known && !listed[id] {
				time.AfterFunc(listingPause, func() { w.isWriter.CompareAndDelete(id, false) })
			}
		}
	})
}

// isStranger is false for a producer that is not identified.
func (w *Writer) isStranger(id record.ProducerID) bool {
	is, known := w.isWriter.Load(id)
	return known && !is.(bool)
}

// producersOf returns the producers of some partitions. It asks all at once, since each leader consults its followers.
func (w *Writer) producersOf(ctx context.Context, topic broker.Topic, partitions ...record.Partition) (all [][]state.Active, err error) {
	all = make([][]state.Active, len(partitions))
	err = retry(ctx, func(deadline time.Time) (err error) {
		responses := make([]chan broker.DescribedProducers, len(partitions))
		for i, p := range partitions {
			response := make(chan broker.DescribedProducers, 1)
			responses[i] = response
			w.port.DescribeProducers(w.who, []broker.PartitionName{{Topic: topic.Name, Partition: p}}, deadline,
				func(d []broker.DescribedProducers) { response <- d[0] })
		}
		for i, response := range responses {
			select {
			case d := <-response:
				all[i], err = d.Active, cmp.Or(err, d.Err)
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
		return err
	})
	return all, err
}

// withoutStrangers filters producers in place. Those that it cannot identify remain, and doubt says why.
func (w *Writer) withoutStrangers(ctx context.Context, lists ...[]state.Active) (_ [][]state.Active, doubt error) {
	var ids []record.ProducerID
	for _, a := range slices.Concat(lists...) {
		ids = append(ids, a.ID)
	}
	doubt = w.identify(ctx, ids)
	for i := range lists {
		lists[i] = slices.DeleteFunc(lists[i], func(a state.Active) bool { return w.isStranger(a.ID) })
	}
	return lists, doubt
}

// openBefore returns the producers whose open transaction in a partition begins before an offset.
func (w *Writer) openBefore(ctx context.Context, topic broker.Topic, p record.Partition, end record.Offset) ([]state.Active, error) {
	all, err := w.producersOf(ctx, topic, p)
	return slices.DeleteFunc(all[0], func(a state.Active) bool { return a.Open < 0 || a.Open >= end }), err
}

// statementsBefore is openBefore without strangers. A producer that cannot be identified counts as a Writer.
func (w *Writer) statementsBefore(ctx context.Context, topic broker.Topic, p record.Partition, end record.Offset) ([]state.Active, error) {
	stable, err := w.listOffsets(ctx, offsetQuery(topic, int(p), true))
	if err != nil || stable[0] >= end {
		return nil, err
	}
	open, err := w.openBefore(ctx, topic, p, end)
	if err != nil {
		return nil, err
	}
	writers, _ := w.withoutStrangers(ctx, open)
	return writers[0], nil
}

// AwaitStatements waits until no statement's transaction hides the records before some offsets. Those of strangers, and of producers
// that cannot be identified, may still do so. Error after the timeout: ErrLocked.
func (w *Writer) AwaitStatements(ctx context.Context, topic broker.Topic, ends Ends, timeout time.Duration) error {
	return w.awaitStable(ctx, topic, ends, timeout, func(p record.Partition, _ record.Offset) (bool, error) {
		open, err := w.openBefore(ctx, topic, p, ends[p])
		if err != nil || len(open) == 0 { // it has just ended
			return true, err
		}
		writers, _ := w.withoutStrangers(ctx, open)
		return slices.ContainsFunc(writers[0], func(a state.Active) bool { is, _ := w.isWriter.Load(a.ID); return is == true }), nil
	})
}
