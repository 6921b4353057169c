package operator

// A Table that gets the records of several partitions compares their source.Versions, so any interleaving gives the same rows. For that
// it remembers deletions and the latest truncation. If partition 1 deletes a key before partition 0's older insert arrives, the insert
// finds the deletion, and is dropped. The store has:
//
//	TableKey                          → the row                      (its record had no version)
//	TableKey                          → the row, its version
//	TableKey                          → NULLs, a version, the time   (a deletion)
//	truncationKey                     → the version of the latest truncation
//	deletionKey, the time, a TableKey → nothing                      (the queue of deletions to forget)

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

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
	switch {
	case err != nil, len(r) != width && !e.versioned, len(r) > width+2:
		return tableEntry{}, row.ErrDamaged
	case len(r) == width+2:
		e.timeMs = r[width+1].Int()
	default:
		e.row, e.timeMs = r[:width:width], timeMs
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
	case c.New != nil || t.Version != nil:
		o.put(t, c.New)
	case old.row != nil:
		t.Delete(o.key)
	}
	if old.row != nil || !o.Tombstones {
		c.Old = old.row
	}
	o.emit(t, c)
}

// wins reports whether the current record replaces an entry, and leaves the version to store in t. A row with neither a version nor an
// origin was stored before the topic gained partitions, so it always loses.
func (o *Table) wins(t *Task, c Change, old *tableEntry) (wins bool) {
	moved := o.Origin >= 0 && old.row != nil && old.row[o.Origin] != c.Row()[o.Origin]
	switch {
	case t.Version == nil:
		if moved {
			o.Doubt()
		}
		return !moved || t.TimeMs >= old.timeMs
	case old.versioned && old.version.Partition == t.Version.Partition:
		*t.Version, wins = t.Version.Replace(old.version)
		return wins
	case !old.versioned && !moved:
		return true
	}
	current := *t.Version
	if !old.versioned {
		origin := int32(old.row[o.Origin].Int())
		current.TimeMs, old.version = t.TimeMs, source.Version{Partition: origin, Offset: -1, TimeMs: old.timeMs} // before all recorded ends
	}
	complete := !o.placementWith(t, current).NeedsAllCounts(current, old.version) || o.awaitLatestPlacement(t)
	wins, known := o.placement.Later(t.KeyHash, current, old.version)
	if !known || !complete { // also of two deletions: the one that is dropped may be later than a row that is still to arrive
		o.guessed(current, old.version)
	}
	return wins
}

// placementWith returns a recent description of the topic, which has the partition of v if the node knows that.
func (o *Table) placementWith(t *Task, v source.Version) *source.Placement {
	if o.placedMs != t.NowMs || int(v.Partition) >= o.placement.Partitions {
		o.placement, o.placedMs = o.Placement(), t.NowMs
	}
	return &o.placement
}

// awaitLatestPlacement reports whether the placement has all growths that precede the current record. It asks once in a step, since the
// step's records were fetched before that. It follows placementWith.
func (o *Table) awaitLatestPlacement(t *Task) bool {
	if o.placement.Latest != nil && o.askedMs != t.NowMs {
		latest, err := o.placement.Latest()
		o.placement, o.askedMs, o.outdated = latest, t.NowMs, err != nil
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
	if copy(values, r); o.KeysOnly {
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
	clear(values)
	o.values = values
}

func (o *Table) emit(t *Task, c Change) {
	if !o.KeysOnly {
		t.Emit(c)
	} else if last := o.Width - 1; t.Err == nil && c.Row() != nil {
		t.Key = c.Row()[last].Text
		t.Forward(Change{New: c.New[:min(len(c.New), last)]})
	}
}
