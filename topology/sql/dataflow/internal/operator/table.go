package operator

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// A Table stores the row of each key, so that it can retract that row when a record replaces or deletes it.
//
// A Table that gets the records of several partitions compares their source.Versions, so any interleaving gives the same
// rows. For that it remembers deletions and the latest truncation. The store has:
//
//	TableKey                          → the row                      (its record had no version)
//	TableKey                          → the row, its version
//	TableKey                          → NULLs, a version, the time   (a deletion)
//	truncationKey                     → the version of the latest truncation
//	deletionKey, the time, a TableKey → nothing                      (the queue of deletions to forget)
//
// Example: a key is inserted in partition 0, and deleted in partition 1 after the topic has grown. If the insert arrives
// first, the Table emits the row and then retracts it. If the deletion arrives first, it is stored and emits nothing. The
// insert then finds it, loses, and is dropped. Both orders leave no row.
//
// Special cases:
//   - Within one partition the record that arrives later always wins.
//   - A record without a version wins too, unless the stored row has another Origin. Then timestamps decide, and Doubt
//     reports the guess. Such a deletion is not remembered, since nothing could be compared with it.
//   - A row that was stored without a version loses to a record with one, unless it has another Origin. Then it gets a
//     version made of its Origin and its timestamp.
//   - A record that wins over the stored row but precedes the latest truncation is not stored. The stored row is older
//     still, so it is deleted too.
//   - Where the topic's metadata does not prove an order, the guess is applied and reported.

const (
	truncationKey = hashedKey + 1 + iota
	deletionKey
)

// Table turns the records of a table's topic into changes, by storing the row of each Task.Key. A change without New deletes.
type Table struct {
	Width int
	// Origin is the column with the record's partition, or -1. With the timestamps, it orders records that have no version.
	Origin int
	// Tombstones passes on the deletion of a row that is not stored, as ksqlDB does. Only a sink can take that.
	Tombstones bool
	// Retimed means that Task.TimeMs comes from a column.
	Retimed bool
	// KeysOnly is for a reader with its own store. The last column has the record's original key, and only that is stored. The output
	// is records with that key: a New without the column, or nothing for a deletion.
	KeysOnly bool
	// Placement describes the topic of a table with versions, and Doubt reports that the order of two records was guessed.
	Placement func() source.Placement
	Doubt     func()

	key, buf  []byte
	values    row.Row
	truncated *source.Version // the latest truncation, if loaded
	loaded    bool
	deletions deletions
	placement source.Placement // as of placedMs
	placedMs  int64
	askedMs   int64 // see awaitLatestPlacement
	outdated  bool  // that request has failed
}

// tableEntry is what a Table has stored for a key.
type tableEntry struct {
	row       row.Row // nil for a deletion
	version   source.Version
	versioned bool
	timeMs    int64 // of the row's record, or the clock at the deletion
}

// TableKey builds in buf the store key of a Task.Key.
func TableKey(buf []byte, key string) []byte { return sealKey(append(append(buf[:0], 0), key...), 0) }

// TableRow decodes the value of a TableKey. It is nil for a deletion. Error: row.ErrDamaged.
func TableRow(stored []byte, width int) (row.Row, error) {
	e, err := decodeTableEntry(stored, 0, width)
	return e.row, err
}

func decodeTableEntry(stored []byte, timeMs int64, width int) (e tableEntry, _ error) {
	r, err := row.Unpack(make(row.Row, 0, width+1), string(stored))
	if len(r) > width {
		e.version, e.versioned = source.ParseVersion([]byte(r[width].Text))
	}
	wellFormed := len(r) == width || (e.versioned && len(r) <= width+2)
	switch {
	case err != nil || !wellFormed:
		return tableEntry{}, row.ErrDamaged
	case len(r) == width+2: // a deletion
		e.timeMs = r[width+1].Int()
	default:
		e.row = r[:width:width]
		e.timeMs = timeMs
	}
	return e, nil
}

func (o *Table) get(t *Task, key []byte) (e tableEntry) {
	if stored, ms, ok := t.Get(key); ok && t.Err == nil {
		e, t.Err = decodeTableEntry(stored, ms, o.Width)
	}
	return e
}

// Apply implements Operator.
func (o *Table) Apply(t *Task, c Change) {
	if t.Truncates {
		o.truncate(t)
		return
	}
	o.key = TableKey(o.key, t.Key)
	old := o.get(t, o.key)
	switch {
	case !o.wins(t, c, &old):
		return
	case t.Version != nil && o.isTruncated(t):
		c = Change{}
		t.Delete(o.key)
	case c.New != nil || t.Version != nil: // a row, or a deletion that must be remembered
		o.put(t, c.New)
	case old.row != nil:
		t.Delete(o.key)
	}
	// The Old of an incoming deletion is only a placeholder, in which Tombstones has the columns of the key.
	if passesTombstone := o.Tombstones && old.row == nil; !passesTombstone {
		c.Old = old.row
	}
	o.emit(t, c)
}

// wins reports whether the current record replaces an entry, and leaves the version to store in t. A row with neither a
// version nor an origin was stored before the topic gained partitions, so it always loses.
func (o *Table) wins(t *Task, c Change, old *tableEntry) (wins bool) {
	moved := o.Origin >= 0 && old.row != nil && old.row[o.Origin] != c.Row()[o.Origin]
	if t.Version == nil {
		if !moved {
			return true
		}
		o.Doubt()
		return t.TimeMs >= old.timeMs
	}
	if samePartition := old.versioned && old.version.Partition == t.Version.Partition; samePartition {
		*t.Version, wins = t.Version.Replace(old.version)
		return wins
	}
	current := *t.Version
	if !old.versioned {
		if !moved {
			return true
		}
		// The stored time is a Task.TimeMs, which may come from a column. The offset -1 is before all recorded ends.
		current.TimeMs = t.TimeMs
		old.version = source.Version{Partition: int32(old.row[o.Origin].Int()), Offset: -1, TimeMs: old.timeMs}
	}
	placementSuffices := !o.placementWith(t, current).NeedsAllCounts(current, old.version) || o.awaitLatestPlacement(t)
	wins, known := o.placement.Later(t.KeyHash, current, old.version)
	// Also of two deletions: the one that is dropped may be later than a row that is still to arrive.
	if proven := known && placementSuffices; !proven {
		o.guessed(current, old.version)
	}
	return wins
}

// placementWith returns a recent description of the topic, which has the partition of v if the node knows that.
func (o *Table) placementWith(t *Task, v source.Version) *source.Placement {
	if isCurrent := o.placedMs == t.NowMs && int(v.Partition) < o.placement.Partitions; !isCurrent {
		o.placement = o.Placement()
		o.placedMs = t.NowMs
	}
	return &o.placement
}

// awaitLatestPlacement reports whether the placement has all growths that precede the current record. It asks once in a step, since the
// step's records were fetched before that. It follows placementWith.
func (o *Table) awaitLatestPlacement(t *Task) bool {
	if o.placement.Latest != nil && o.askedMs != t.NowMs {
		latest, err := o.placement.Latest()
		o.placement = latest
		o.askedMs = t.NowMs
		o.outdated = err != nil
	}
	return !o.outdated
}

// guessed reports the unknown order of two records. It follows placementWith.
func (o *Table) guessed(v, w source.Version) {
	o.placement.RecordEndsAfter(v)
	o.placement.RecordEndsAfter(w)
	o.Doubt()
}

// put stores a row under the current key, or a deletion if r is nil.
func (o *Table) put(t *Task, r row.Row) {
	values := slices.Grow(o.values[:0], o.Width+2)[:o.Width]
	copy(values, r)
	if o.KeysOnly {
		clear(values[:o.Width-1])
	}
	if t.Version != nil {
		o.buf = t.Version.Append(o.buf[:0])
		values = append(values, row.FromText(string(o.buf)))
	}
	if r == nil {
		values = append(values, row.FromInt(t.NowMs))
		o.deletions.add(t, o.key)
	}
	t.PutRow(o.key, values)
	clear(values) // the next deletion relies on these NULLs
	o.values = values
}

func (o *Table) emit(t *Task, c Change) {
	if !o.KeysOnly {
		t.Emit(c)
		return
	}
	if t.Err == nil && c.Row() != nil {
		last := o.Width - 1
		t.Key = c.Row()[last].Text
		t.Forward(Change{New: c.New[:min(len(c.New), last)]}) // Emit would drop a deletion, which has no row here
	}
}
