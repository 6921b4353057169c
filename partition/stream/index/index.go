package index

import (
	"cmp"
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Options configure an index.
type Options struct {
	Topic  record.TopicID
	Prefix string // the part of subjects that keys omit
	Limits Limits // as the topic has them now

	// Start and End are the log start and the last stable offset, from a leader that has applied all committed entries. Anything
	// in the rows or the cache beyond End is assumed to describe records that the log has lost, and is forgotten.
	Start, End record.Offset

	// Open opens the cache of this partition; with wipe an empty one in its place. It is called when the stream is large
	// enough, and never while a cache is open. Nil: all stays in memory.
	Open func(wipe bool) (Cache, error)

	StoresGaps    bool // every node reads the rows of gaps, which 0.3.0 does not
	StoresRollups bool // likewise the row of rollups

	// LateRollups says that Limits.AllowRollup is younger than the log. Without a checkpoint, it then holds only from SetLimits on.
	LateRollups bool

	MemoryBytes int // of blocks that the cache has too; 0: 8 MiB
	MaxSubjects int // 0: 10 million
	MaxIDs      int // beyond so many message ids the oldest are forgotten early; 0: 16 million
}

// Entry is what the index knows of a record.
type Entry struct {
	Offset    record.Offset
	Subject   string // beyond MaxSubjectBytes its end is a digest
	Bytes     int    // of subject, headers and value
	Stored    int64  // as StoredBytes counts it
	Time      time.Time
	NotBefore time.Time // zero without record.HeaderDelay
}

// Observer is notified of each record that is added or removed, after the index has changed. It may read the index, but not
// change it. A record is added before the records that it displaces are removed.
type Observer interface {
	Added(offset record.Offset, subject string)
	Removed(offset record.Offset, subject string)
}

// Index is the index of one stream. Any method may read or write the cache, and so block on the disk.
type Index struct {
	options  Options
	limits   Limits
	observer Observer
	err      error

	blocks     []*block // ascending
	open       *block   // the last of them, if End is within it
	first, end record.Offset
	records    int64
	bytes      int64
	lastMs     int64
	lastID     string

	aged  record.Offset // records before it are spared by MaxAge, lapsed, or gone
	dueMs int64         // no time to live ends earlier

	expired    int64 // for TakeExpired
	expiredEnd record.Offset

	evictions  evictions
	lapses     lapses
	rollups    rollups
	subjects   subjects
	ids        ids
	saved      checkpoint
	blockCache blockCache
	name       []byte // of the record at hand
}

// never is later than any time, in milliseconds, and nowhere is above any offset.
const (
	never   = math.MaxInt64
	nowhere = record.Offset(math.MaxInt64)
)

// New makes an index that has seen nothing of the log: End says where to begin. rows are what Changes has left, in any order;
// it keeps their bytes. Until SetLimits, each limit is the looser of the checkpoint's and that of Options.
// Errors: fault.CorruptRecord, fault.UnsupportedFormat.
func New(o Options, rows []state.StateRow) (*Index, error) {
	o.MemoryBytes = cmp.Or(o.MemoryBytes, 8<<20)
	o.MaxSubjects = cmp.Or(o.MaxSubjects, 10_000_000)
	o.MaxIDs = cmp.Or(o.MaxIDs, 16_000_000)
	x := &Index{options: o, limits: o.Limits, first: o.Start, end: o.Start, dueMs: never}
	x.limits.AllowRollup = x.limits.AllowRollup && !o.LateRollups
	x.subjects.named = map[string]*subject{}
	if err := x.restore(rows); err != nil {
		return nil, err
	}
	return x, nil
}

// Observe sets the observer of later changes; nil for none.
func (x *Index) Observe(o Observer) { x.observer, x.evictions.chunks = o, nil }

// Err is not nil once the index has lost facts to a damaged cache (which it has wiped then), or has no room for more. Its results
// since the last nil may be wrong, and it gives no more Changes. Close it and make a new one.
func (x *Index) Err() error { return x.err }

// End is the offset after everything that the index has seen.
func (x *Index) End() record.Offset { return x.end }

// First is the offset of the oldest record, End where there is none.
func (x *Index) First() record.Offset { return x.first }

// Records is how many records the stream has.
func (x *Index) Records() int64 { return x.records }

// Bytes is the sum of their StoredBytes.
func (x *Index) Bytes() int64 { return x.bytes }

// Totals is a stream at one moment. An empty one has First == End.
type Totals struct {
	Records, Bytes      int64
	First, End          record.Offset
	FirstTime, LastTime time.Time // zero for none; LastTime is of the newest record, removed or not
	Subjects            int       // Options.MaxSubjects where there are more
}

// Totals describes the stream.
func (x *Index) Totals() Totals {
	t := Totals{Records: x.records, Bytes: x.bytes, First: x.first, End: x.end, Subjects: x.subjects.live}
	if x.subjects.blind {
		t.Subjects = x.options.MaxSubjects
	}
	if e, ok := x.Get(x.first); ok {
		t.FirstTime = e.Time
	}
	if x.lastMs > 0 {
		t.LastTime = time.UnixMilli(x.lastMs)
	}
	return t
}

// Add takes the next stable record of the log, and applies the limits. Offsets before it are passed as by Advance; a record
// before End is ignored. It keeps nothing of r.
func (x *Index) Add(now time.Time, r *record.Record) {
	if r.Offset < x.end || x.err != nil {
		return
	}
	f, more, id := x.read(r)
	x.admit(now.UnixMilli(), r.Offset, x.name, f, &more)
	if x.open.lastID != string(id) {
		x.open.lastID = string(id)
	}
	if r.Offset >= x.saved.through {
		x.lastID = x.open.lastID
	}
}

// Advance says that the log has no more records before an offset: there are markers, aborted records, or what compaction has left.
func (x *Index) Advance(to record.Offset) {
	if to <= x.end {
		return
	}
	if x.records > 0 {
		x.saved.passed(x.end, to, x.options.StoresGaps)
	} else {
		x.first = to
	}
	x.end = to
	x.sealBefore(to)
	x.resume()
}

// Trim says that the log start has moved to an offset: the records before it are removed.
func (x *Index) Trim(start record.Offset) {
	x.evict(func() { x.removeBefore(start) })
	if x.observer == nil || start > x.end { // else it knows why each of those records has gone
		x.evictions.end = max(x.evictions.end, start)
	}
	x.Advance(start)
	if len(x.blockCache.dead) > 0 && x.blockCache.cache != nil {
		_ = x.write() // only to free space: the next block retries, and handles the error
	}
}

// Keep is the offset up to which the log start may be moved: no record before it is in the stream, or has a message id that
// was in the duplicate window at the last Add or Expire.
func (x *Index) Keep() record.Offset { return min(x.first, x.ids.oldest()) }

// admit is the step of the fold, for a record from the log or from the cache.
func (x *Index) admit(nowMs int64, o record.Offset, name []byte, f fact, more *extra) {
	x.Advance(o)
	x.sealBefore(o)
	ruled := o >= x.saved.through
	if ruled {
		// By the record's own time, so that a rebuild finds the same records there when it applies the limits.
		x.expireByTTL(min(nowMs, f.ms))
		x.lastMs = f.ms
	}
	b := x.openAt(o)
	s := x.subjectFor(name)
	f.at = uint16(o - b.base)
	b.append(f, more, s)
	x.end = o + 1
	if f.flags&hasID != 0 {
		x.remember(nowMs, more.id, o, f.ms)
	}
	if !ruled && x.saved.removed(o) {
		if x.records == 0 {
			x.first = x.end
		}
	} else {
		lapsed, last := s.lapsed, s.last
		x.enter(b, o, s, f, more)
		if lapsed {
			x.Remove(last)
		}
		if ruled {
			x.enforce(o, s, f.flags)
		}
	}
	x.resume()
}

// enter adds a record of the open block to the stream.
func (x *Index) enter(b *block, o record.Offset, s *subject, f fact, more *extra) {
	stored := f.stored(s.name)
	b.live.set(int(f.at))
	b.count++
	x.records++
	x.bytes += stored
	x.subjects.enter(s, held{o, stored}, x.limits.MaxPerSubject > 0)
	if f.flags&hasTTL != 0 {
		b.timed = true
		b.dueMs = min(b.dueMs, x.expiryMs(f.ms, more))
		x.dueMs = min(x.dueMs, b.dueMs)
	}
	if x.observer != nil {
		x.observer.Added(o, s.name)
	}
}
