package engine

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/engine/dirlock"
	"github.com/millstream-io/millstream/state/interrupt"
)

// oneTimestamp is the version of every row. A constant keeps overwritten rows cheap: Badger replaces them
// in place and never has versions to step over.
const oneTimestamp = 1

// Room that Badger wants in a transaction beside what it counts by row.
const (
	txnSlackRows  = 16
	txnSlackBytes = 4 << 10
	rowOverhead   = 32 // at most, beside key and value
)

// What the mark of a stored row says of its value.
const (
	inlineValue  = 0
	pointerValue = 1 // place(8) | size(4) of a value in the frame file
)

const pointerBytes = 12

// rowStore is the index of a bucket: its rows by key, in a Badger of its own. It has nothing that the frame
// file does not have, so it is never synced while it is written to, and made again where it cannot be trusted.
type rowStore struct {
	// mu is held for reading by who is inside db, who may come in again: so it is only tried for writing, but by close.
	mu         sync.RWMutex
	db         *badger.DB
	closed     error // why db cannot be used any more
	compactors compactors
	log        rowLog

	options   badger.Options
	batchRows int64 // one transaction takes
	batchSize int64
}

// rowOptions are the settings of the index. No value goes to Badger's value log; there are no caches because
// the tables are small and read from their mappings; the database is told nothing about time.
func rowOptions(dir string, log badger.Logger) badger.Options {
	return badger.DefaultOptions(dir).
		WithLogger(log).
		WithSyncWrites(false).
		WithBypassLockGuard(dirlock.Locks). // the directory above is locked
		WithValueThreshold(2 * inlineBelow).
		WithValueLogFileSize(1 << 20).
		WithCompression(options.None).
		WithMemTableSize(memTableBytes).
		WithNumMemtables(memTables).
		WithBlockCacheSize(0).
		WithIndexCacheSize(0).
		WithNumCompactors(2).
		WithDetectConflicts(false).
		WithMetricsEnabled(false)
}

func openRows(dir string, writable bool, o bucketOptions) (*rowStore, error) {
	s := &rowStore{options: rowOptions(dir, o.log).WithReadOnly(!writable)}
	s.compactors.may = o.sound
	if err := s.open(false); err != nil {
		return nil, fmt.Errorf("open rows %s: %w", dir, err)
	}
	s.batchRows, s.batchSize = s.db.MaxBatchCount()-txnSlackRows, s.db.MaxBatchSize()-txnSlackBytes
	if writable && s.needsCompaction() && s.compactors.mayChange() { // each earlier life has left a table
		if err := s.startCompactors(); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// open opens Badger, with or without its compactors.
func (s *rowStore) open(compact bool) error {
	o := s.options
	if !compact {
		o = o.WithNumCompactors(0).WithNumLevelZeroTablesStall(math.MaxInt32) // nobody would end a stall
	}
	s.compactors.running = compact
	return interrupt.Repeat(func() (err error) {
		s.db, err = badger.OpenManaged(o)
		return err
	})
}

// enter keeps Badger open until leave, unless it returns an error.
func (s *rowStore) enter() error {
	s.mu.RLock()
	err := s.closed
	if err != nil {
		s.mu.RUnlock()
	}
	return err
}

func (s *rowStore) leave() { s.mu.RUnlock() }

// rowBatch puts rows, in as many transactions as that takes. Each is inside the index until it is waited for.
type rowBatch struct {
	s     *rowStore
	txn   *badger.Txn // nil: none is begun
	rows  int64       // in it
	bytes int64
	sent  int // transactions that nobody has waited for
	done  chan error
}

func (s *rowStore) batch() *rowBatch { return &rowBatch{s: s, done: make(chan error, batchesSent)} }

// batchesSent bounds the transactions that are on their way.
const batchesSent = 4

// put adds a row. Its slices must stay as they are until wait returns.
func (b *rowBatch) put(r frameRow) error {
	e := &badger.Entry{Key: r.key, Value: r.small}
	if isLarge(r.size) {
		v := binary.BigEndian.AppendUint64(make([]byte, 0, pointerBytes), uint64(r.at))
		e.Value = binary.BigEndian.AppendUint32(v, uint32(r.size))
		e.WithMeta(pointerValue)
	}
	bytes := int64(len(e.Key)+len(e.Value)) + rowOverhead
	if b.txn != nil && (b.rows+1 > b.s.batchRows || b.bytes+bytes > b.s.batchSize) {
		if err := b.send(); err != nil {
			return err
		}
	}
	if b.txn == nil {
		if err := b.begin(); err != nil {
			return err
		}
	}
	b.rows++
	b.bytes += bytes
	if err := b.txn.SetEntry(e); err != nil {
		return fmt.Errorf("add row %x: %w", r.key, err)
	}
	return nil
}

// begin begins a transaction. Where the compactors are to be started, the batch leaves the index first.
func (b *rowBatch) begin() error {
	if b.s.lacksCompactors() {
		if err := errors.Join(b.wait(), b.s.startCompactors()); err != nil {
			return err
		}
	}
	if err := b.s.enter(); err != nil {
		return err
	}
	b.txn, b.rows, b.bytes = b.s.db.NewTransactionAt(oneTimestamp, true), 0, 0
	return nil
}

// send lets Badger's own goroutine take the rows.
func (b *rowBatch) send() error {
	if b.txn == nil {
		return nil
	}
	var err error
	if b.sent == batchesSent {
		err = b.waitOne()
	}
	if err == nil {
		err = b.txn.CommitAt(oneTimestamp, func(err error) { b.done <- err })
	}
	b.txn.Discard()
	b.txn = nil
	if err != nil {
		b.s.leave()
		return fmt.Errorf("put %d rows: %w", b.rows, err)
	}
	b.s.compactors.put.Add(b.bytes)
	b.s.log.sent.Add(b.bytes + 2*rowOverhead) // a transaction ends with a row of Badger's own
	b.sent++
	return nil
}

func (b *rowBatch) waitOne() error {
	defer b.s.leave()
	b.sent--
	err := <-b.done
	b.s.log.grown.Store(true)
	if err != nil {
		return fmt.Errorf("put rows: %w", err)
	}
	return nil
}

// wait returns when everything that was sent can be read.
func (b *rowBatch) wait() error {
	var first error
	for b.sent > 0 {
		if err := b.waitOne(); err != nil && first == nil {
			first = err
		}
	}
	return first
}

// stored is a row as the index has it. Slices are valid until the iterator moves or the transaction ends.
type stored struct {
	key   []byte
	small []byte // the value itself, where it is not large
	large bool
	at    int64 // of a large value
	size  int
}

// readItem says what an item of Badger is. Error: fault.CorruptRecord for a pointer that is none.
func readItem(item *badger.Item, fn func(stored) error) error {
	return item.Value(func(v []byte) error {
		r := stored{key: item.Key(), small: v, size: len(v)}
		if item.UserMeta() == pointerValue {
			if len(v) != pointerBytes {
				return fault.New(fault.CorruptRecord, "row %x points with %d bytes", item.Key(), len(v))
			}
			r = stored{
				key: r.key, large: true, at: int64(binary.BigEndian.Uint64(v)), size: int(binary.BigEndian.Uint32(v[8:])),
			}
		}
		return fn(r)
	})
}

// get calls fn with the row under key, or returns errNoRow.
func (s *rowStore) get(key []byte, fn func(stored) error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	txn := s.db.NewTransactionAt(oneTimestamp, false)
	defer txn.Discard()
	item, err := txn.Get(key)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return errNoRow
	}
	if err != nil {
		return fmt.Errorf("read row %x: %w", key, err)
	}
	return readItem(item, fn)
}

// scan calls fn with each row from key on that begins with prefix, in order, until fn says stop.
func (s *rowStore) scan(prefix, from []byte, fn func(stored) (more bool, err error)) error {
	return s.iterate(prefix, false, func(it *badger.Iterator) error {
		for it.Seek(from); it.Valid(); it.Next() {
			more := false
			err := readItem(it.Item(), func(r stored) (err error) {
				more, err = fn(r)
				return err
			})
			if err != nil || !more {
				return err
			}
		}
		return nil
	})
}

// floor calls fn with the row of the greatest key ≤ key that begins with prefix, if there is one.
func (s *rowStore) floor(prefix, key []byte, fn func(stored) error) error {
	return s.iterate(prefix, true, func(it *badger.Iterator) error {
		it.Seek(key)
		if !it.Valid() {
			return nil
		}
		return readItem(it.Item(), fn)
	})
}

// replicas calls fn with every replica's row of a kind under index 0. It jumps from row to row, so that its
// cost is that of the replicas and not of the entries.
func (s *rowStore) replicas(kd kind, fn func(stored) error) error {
	return s.iterate(nil, false, func(it *badger.Iterator) error {
		for it.Rewind(); it.Valid(); {
			r := keyReplica(it.Item().Key())
			if r == classRows {
				return nil
			}
			key := makeKey(r, kd, 0)
			if !bytes.Equal(it.Item().Key(), key) {
				it.Seek(key)
			}
			if it.Valid() && bytes.Equal(it.Item().Key(), key) {
				if err := readItem(it.Item(), fn); err != nil {
					return err
				}
			}
			it.Seek(makeKey(r+1, 0, 0))
		}
		return nil
	})
}

func (s *rowStore) iterate(prefix []byte, reverse bool, fn func(*badger.Iterator) error) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	txn := s.db.NewTransactionAt(oneTimestamp, false)
	defer txn.Discard()
	it := txn.NewIterator(badger.IteratorOptions{Prefix: prefix, Reverse: reverse})
	defer it.Close()
	return fn(it)
}

// close closes the index. Nobody is inside.
func (s *rowStore) close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed != nil {
		return s.closed
	}
	s.closed = errClosing()
	if s.compactors.linger != nil {
		s.compactors.linger.Stop()
	}
	if err := s.db.Close(); err != nil {
		return fmt.Errorf("close rows: %w", err)
	}
	return nil
}
