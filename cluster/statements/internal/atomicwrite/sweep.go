package atomicwrite

// A statement that deletes all rows cannot start again whenever another producer writes: it would never end, and read_uncommitted
// consumers would obey its aborted tombstones. Instead it counts as later than the writes that have overlapped it, and deletes their
// keys too, in the same transaction:
//
//  1. It appends a tombstone for each record of another producer that it has not read yet.
//  2. Newer records count as later than itself. That is wrong only if step 1 has deleted a part of their statement: they belong to a
//     transaction that it has met, or they precede a tombstone of their key and are not alone. Then it goes to 1.
//  3. It commits when the transactions that it has met had ended before it looked.
//
// Example: it has read the key 1. Another statement writes 1 and 2, and the tombstone of 1 follows. Step 1 deletes 2 as well.

import (
	"context"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	// sweepTimeout is how long steps 2 and 3 may take.
	sweepTimeout = 2 * time.Second
	// keyBuckets is the size of the set of swept keys. Two keys in one bucket only cause another round.
	keyBuckets = 1 << 16
)

var errSplit = errors.New("a part of another statement is deleted")

// Sweep is for records that delete all rows of a table.
type Sweep struct {
	Read func() Ends // up to which the table was read; it is called after the last record
	// Split is called before the commit if a concurrent statement may have lost only some of its rows.
	Split func()
}

type sweeper struct {
	*stream
	next Ends
	met  map[transaction]bool // by step 1
	open map[producerIn]bool  // those of them whose marker is still to come
	keys [keyBuckets]bool     // that the last step 1 has deleted
}

type producerIn struct {
	producer  record.ProducerID
	partition record.Partition
}

func bucketOf(key []byte) uint32 { return crc32.ChecksumIEEE(key) % keyBuckets }

func (s *stream) sweep(ctx context.Context) error {
	s.Keyed = false // a writer that waits for this transaction may hold a partition that it has not written yet
	w := &sweeper{stream: s, next: slices.Clone(s.Sweep.Read()), met: map[transaction]bool{}, open: map[producerIn]bool{}}
	err := w.deleteLate(ctx)
	for round, by := 0, time.Now().Add(sweepTimeout); err == nil && time.Now().Before(by); round++ {
		haveEnded := len(w.open) == 0
		switch err = s.readSince(ctx, s.topic, slices.Clone(w.next), w.check); {
		case errors.Is(err, errSplit):
			err = w.deleteLate(ctx)
		case err == nil && haveEnded:
			return nil
		case err == nil:
			err = stableBackoff.Wait(ctx, round)
		}
	}
	if err == nil {
		s.Sweep.Split()
	}
	return err
}

// deleteLate is step 1.
func (w *sweeper) deleteLate(ctx context.Context) error {
	clear(w.keys[:])
	nowMs := time.Now().UnixMilli()
	err := w.readSince(ctx, w.topic, w.next, func(p record.Partition, b record.Batch) error {
		if !w.isForeignData(p, b) {
			return nil
		}
		if b.Transactional() {
			w.met[transactionOf(b)], w.open[producerIn{b.ProducerID(), p}] = true, true
		}
		for r, err := range b.Records(maxInflatedBytes) {
			if err != nil {
				w.Sweep.Split()
				break
			} else if r.Key == nil || r.Value == nil {
				continue
			}
			w.keys[bucketOf(r.Key)] = true
			if err := w.add(ctx, &Record{Record: record.Record{Key: r.Key, TimestampMs: nowMs}, Partition: p}); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return w.flush(ctx, true)
}

// check is step 2.
func (w *sweeper) check(p record.Partition, b record.Batch) error {
	if !w.isForeignData(p, b) {
		return nil
	}
	if b.Transactional() && w.met[transactionOf(b)] {
		return errSplit
	}
	if b.BaseOffset() >= w.ends[p] || b.Count() == 1 && !b.Transactional() {
		return nil
	}
	for r, err := range b.Records(maxInflatedBytes) {
		if err != nil || w.keys[bucketOf(r.Key)] {
			return errSplit
		}
	}
	return nil
}

// isForeignData also notes the end of a transaction.
func (w *sweeper) isForeignData(p record.Partition, b record.Batch) bool {
	if b.Control() {
		delete(w.open, producerIn{b.ProducerID(), p})
		return false
	}
	return b.Count() > 0 && !w.producer.hasWritten(b)
}
