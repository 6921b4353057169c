package scan

// Readers keep an index up to date themselves, with their own permissions and memory. A reader lists the topic's ends, and takes turns:
//
//  1. If a record was erased or the log has forked, it discards the index.
//  2. If the index has reached its targets, and they are not before the reader's ends, it takes a snapshot and is done.
//  3. Otherwise it applies a bounded number of records: up to the present targets first, and then up to its own ends.
//
// During a turn it waits neither for its client nor for memory. A canceled reader loses one turn's work at most.
//
// Example: A lists the end 900, applies 0 to 500, and is canceled. B lists 910, applies 500 to 900 and then 900 to 910. C has listed
// 905 meanwhile, and reads the table as of 910.

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/source"
)

const (
	// A turn ends after this many bytes of entries, or this many records.
	turnBytes   = 4 << 20
	turnRecords = 100_000
	// checkInterval is how often a reader that waits for its turn calls Owner.Check.
	checkInterval = 200 * time.Millisecond
)

// catchUp is one reader's work on an index.
type catchUp struct {
	*index
	reader   *Scanner
	bounds   bounds
	setbacks int   // after maxExtensions, the reader replays the topic
	lacking  int64 // bytes that the last turn did not get
}

// Pin fixes the rows that all scans of a table will see, unless that is done. It blocks while the table's index catches up.
func (s *Scanner) Pin(ctx context.Context, src source.Source) error {
	if _, done := s.snapshots[src.Name]; done {
		return nil
	} else if err := s.Locate(ctx, src.Topic); err != nil || s.Indexes == nil {
		return err
	}
	declared := &src
	if at := slices.IndexFunc(s.Inputs, func(in source.Source) bool { return in.Name == src.Name }); at >= 0 {
		declared = &s.Inputs[at]
	}
	s.snapshots[src.Name] = nil
	u := catchUp{index: s.Indexes.find(declared, s.Topics[src.Topic].ID, s.Owner.HasNullKeys(src)), reader: s, bounds: s.located[src.Topic]}
	got, err := u.run(ctx)
	if errors.Is(err, errNoIndex) {
		return nil
	} else if err != nil {
		return err
	}
	ends := make([]record.Offset, len(got.extents))
	for p, e := range got.extents {
		ends[p] = e.end
	}
	first, fixed := s.firstPasses[src.Topic] // by another table over the topic, or by Pins
	if fixed && (!slices.Equal(first.ends, ends) || s.Pins != nil && !slices.Equal(s.extents[src.Topic], got.extents)) {
		got.release()
		return nil
	}
	s.snapshots[src.Name], s.firstPasses[src.Topic] = got, firstPass{ends: ends, records: math.MaxInt64}
	copy(s.extents[src.Topic], got.extents)
	return nil
}

// Close releases what Pin holds, unless Pins have taken it over.
func (s *Scanner) Close() {
	for table, held := range s.snapshots {
		if held != nil && !s.Pins.holds(table, held) {
			held.release()
		}
	}
	clear(s.snapshots)
}

func (u *catchUp) run(ctx context.Context) (*snapshot, error) {
	for u.index != nil && u.setbacks <= maxExtensions {
		if u.awaitTurn(ctx) {
			if got, err := u.takeTurn(ctx); got != nil || err != nil {
				return got, err
			}
		}
		if err := context.Cause(ctx); err != nil {
			return nil, err
		}
		if err := u.reader.Owner.Check(); err != nil {
			return nil, err
		}
		if u.lacking > 0 {
			if err := u.reader.Memory.Take(ctx, u.lacking, "fetched records"); err != nil {
				return nil, err
			}
			u.reader.Memory.Give(u.lacking)
			u.lacking, u.setbacks = 0, u.setbacks+1
		}
	}
	return nil, errNoIndex
}

func (ix *index) awaitTurn(ctx context.Context) bool {
	select {
	case ix.turn <- struct{}{}: // without the cost of a timer
		return true
	default:
	}
	select {
	case ix.turn <- struct{}{}:
		return true
	case <-ctx.Done():
	case <-time.After(checkInterval):
	}
	return false
}

// takeTurn returns neither a snapshot nor an error if another turn is needed.
func (u *catchUp) takeTurn(ctx context.Context) (*snapshot, error) {
	defer func() { <-u.turn }()
	if u.removed || time.Now().Before(u.suspended) || len(u.bounds.ends) < len(u.extents) {
		return nil, errNoIndex
	}
	if err := u.validate(ctx); err != nil {
		return nil, err
	}
	if u.db == nil {
		db, err := u.of.database()
		if err != nil {
			return nil, u.suspend(err)
		}
		u.set(contents{db: db, number: u.of.numbers.Add(1)})
	}
	if u.complete() && !u.covers(u.bounds) {
		u.set(u.aimedAt(u.bounds))
	}
	if !u.complete() {
		if err := u.update(ctx); err != nil {
			return nil, err
		}
	}
	if u.outlivesLog() {
		u.setbacks++
		u.discard()
	}
	if !u.complete() || !u.covers(u.bounds) {
		return nil, nil
	}
	u.built = true
	return u.snapshot(), nil
}

// quiet returns a Scanner for use within a turn.
func (u *catchUp) quiet() *Scanner {
	s := u.reader
	return &Scanner{
		Port: s.Port, Who: s.Who, Topics: s.Topics, Formats: s.Formats, Owner: noOwner{}, Memory: s.Memory, timeout: s.timeout,
		extents: map[string][]extent{u.table.Topic: slices.Clone(u.extents)}, lacking: &u.lacking,
	}
}

// validate is step 1.
func (u *catchUp) validate(ctx context.Context) (err error) {
	if !u.sameLog(u.bounds) { // the reader's bounds may be the older ones
		if u.bounds, err = u.quiet().bounds(ctx, u.table.Topic); err != nil {
			return err
		}
		for p := range u.targets {
			at := partition{u.table.Topic, record.Partition(p)}
			if continues := u.reader.continues(ctx, at, u.targets[p], u.bounds.ends[p], u.extents[p].end); ctx.Err() != nil {
				return context.Cause(ctx)
			} else if !continues {
				u.setbacks++
				u.discard()
				break
			}
		}
		u.set(u.clone())
		copy(u.targets, u.bounds.ends)
	}
	if slices.ContainsFunc(u.bounds.ends, func(end broker.OffsetAnswer) bool { return !end.Removals.Known || end.Removals.Erasing }) {
		return errNoIndex
	}
	return nil
}

// continues reports whether a partition certainly has the records before next, given its ends then and now. A new leader is asked as in
// KIP-320.
func (s *Scanner) continues(ctx context.Context, p partition, was, is broker.OffsetAnswer, next record.Offset) bool {
	switch {
	case is.Removals.LastErasure != was.Removals.LastErasure, is.Epoch < was.Epoch, is.Epoch-was.Epoch >= history.MinGap:
		return false
	case is.Epoch == was.Epoch, next == 0:
		return true
	}
	f, err := awaitFetch(ctx, s.Port, broker.Fetch{
		Who: s.Who, MaxBytes: 1, Deadline: time.Now().Add(fetchWait), ReadCommitted: true,
		Partitions: []broker.FetchPartition{{
			Topic: p.topic, TopicID: s.Topics[p.topic].ID, Partition: p.number, From: next, MaxBytes: 1, Epoch: is.Epoch, LastEpoch: was.Epoch,
		}},
	})
	if f.Release != nil {
		defer f.Release()
	}
	return err == nil && f.Partitions[0].Err == nil && f.Partitions[0].Diverging == nil && is.Offset >= next
}

// update is step 3.
func (u *catchUp) update(ctx context.Context) (err error) {
	if u.records == nil {
		if u.records, err = u.reader.newClassifier(u.table); err != nil {
			return err
		}
	}
	defer u.records.forget()
	w := &writer{contents: u.clone(), before: u.snapshot(), memory: u.reader.Memory.Sibling(), positions: map[string]int{}}
	defer w.before.release()
	defer w.memory.Release()
	began, cursors := time.Now(), u.quiet().cursors(u.table.Topic, fetchBytes)
	defer closeAll(cursors)
	// Partitions advance evenly. A snapshot's keys then come nearly in order, which spares the database most of its merging.
	slices.SortFunc(cursors, func(a, b *cursor) int { return cmp.Compare(u.progress(a.number), u.progress(b.number)) })
	for _, c := range cursors {
		if err := w.read(ctx, c); errors.Is(err, errLacksMemory) {
			break
		} else if err != nil {
			return err
		}
	}
	if sound, err := u.checkGaps(ctx, w, cursors); !sound {
		return err
	}
	if err := u.of.write(u.db, w.finish(), w.bytes-u.bytes); err != nil {
		return u.suspend(err)
	}
	if w.truncation != u.truncation && u.bytes > 0 {
		u.db.garbage.Store(true)
	}
	if u.set(w.contents); !u.built {
		u.work += time.Since(began)
	}
	return nil
}

// checkGaps reports whether a turn's records may be applied although others were removed among them. See compaction.go.
func (u *catchUp) checkGaps(ctx context.Context, w *writer, cursors []*cursor) (sound bool, _ error) {
	if !slices.ContainsFunc(cursors, func(c *cursor) bool { return c.gap }) {
		return true, nil
	}
	now, err := u.quiet().bounds(ctx, u.table.Topic)
	if err != nil {
		return false, err
	}
	mayLackTombstone := func(c *cursor) bool { return c.gap && now.ends[c.number].Removals.Tombstones != u.tombstones[c.number] }
	if slices.ContainsFunc(cursors, mayLackTombstone) {
		u.discard()
	}
	if u.db == nil || !u.sameLog(now) {
		u.bounds, u.setbacks = now, u.setbacks+1
		return false, nil
	}
	if slices.ContainsFunc(cursors, func(c *cursor) bool { return c.mayLackRow(u.targets[c.number], now.ends[c.number]) }) {
		u.setbacks++
		u.reader.warnOfLaterMoment(u.table.Topic)
		w.contents = w.aimedAt(now)
	}
	return true, nil
}
