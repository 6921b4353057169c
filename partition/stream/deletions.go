package stream

// A purge, a deletion or the end of a time to live leaves no trace that tells it from an acknowledgement or a replaced record. So an
// origin keeps a list of the last ones, with a running count of their records. A Tail brings the count that its reader has seen, and has
// missed the later entries that reach beyond its position and may match its filters:
//
//	entries   up to 4: before offset 9, a.>    up to 6: before offset 30, b.1
//	Tail      has seen 4, from offset 20, filter b.*                             →   up to 2 missed
//
// Each way in which a record leaves the index is counted somewhere, or is no loss:
//
//	a purge, deletion or erasure, a time to live, the end of a schedule    this list
//	MaxAge behind a record that stays                                      this list
//	a MaxPerSubject beyond the history of a bucket, a rollup of all        this list
//	a read misses it in a log without compaction, as after damage          this list
//	a rebuild misses it there                                              the reader, from the recorded losses: holes.go
//	the log loses its end                                                  onDiverged
//	MaxAge otherwise, MaxRecords, MaxBytes, the log start                  skipMissed, or the reader's queue
//	work queue or interest retention                                       tailQueue; all gaps if the reader had no queue, or another
//	compaction of a tombstone                                              missTombstones
//	other MaxPerSubject, rollups or compaction, a marker before a record   no loss: a newer record has replaced it
//
// The list begins with the first Tail, so other streams have no row for it. A Tail's response waits until the row is saved, so no reader
// has a count that the next incarnation lacks.

import (
	"encoding/json"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// keyDeletions is the key of the list. Its value is deletionsVersion, then JSON.
const keyDeletions = 'r'

const deletionsVersion = 1

// Bounds of the list. Beyond them, entries are merged and filters dropped, which only raises the counts.
const (
	maxDeletions           = 16
	maxDeletionFilterBytes = 256
)

// deletion is a purge or a deletion, or several.
type deletion struct {
	Total  int64         `json:"total"`            // its records, and those of all earlier entries
	End    record.Offset `json:"end"`              // after its last record
	Filter string        `json:"filter,omitempty"` // that its records match

	Retained bool `json:"retained,omitempty"` // see noteRetaining
}

// deletions is the list, the oldest entry first. It is nil before the first Tail.
type deletions []deletion

// restore takes the stream's rows.
func (d *deletions) restore(rows []state.StateRow) error {
	i := slices.IndexFunc(rows, func(row state.StateRow) bool { return string(row.Key) == string(keyDeletions) })
	if i < 0 {
		return nil
	}
	value := rows[i].Value
	if len(value) == 0 || value[0] != deletionsVersion {
		return fault.New(fault.UnsupportedVersion, "this build does not know the format of a stream's deletions").
			WithHint("run the newer build that wrote it")
	}
	if err := json.Unmarshal(value[1:], d); err != nil {
		return fault.New(fault.CorruptRecord, "the deletions of a stream cannot be read: %w", err)
	}
	return nil
}

func (d deletions) total() int64 {
	if len(d) == 0 {
		return 0
	}
	return d[len(d)-1].Total
}

// endsWith reports whether a record is the last of an entry.
func (d deletions) endsWith(o record.Offset) bool {
	return slices.ContainsFunc(d, func(e deletion) bool { return e.End == o+1 })
}

// since returns at most how many records from an offset on that match filters were deleted after the total was seen.
func (d deletions) since(seen int64, from record.Offset, filters []string) (records int64) {
	if seen > d.total() { // the stream has lost its rows
		seen = 0
	}
	for _, e := range d {
		overlaps := func(filter string) bool { return filter == "" || nats.Overlap(filter, e.Filter) }
		if e.Total > seen && e.End > from && (e.Filter == "" || len(filters) == 0 || slices.ContainsFunc(filters, overlaps)) {
			records += min(e.Total-seen, int64(e.End-from))
		}
		seen = max(seen, e.Total)
	}
	return records
}

// beginDeletions runs at each Tail.
func (c *Core) beginDeletions() {
	if c.deletions == nil {
		c.index.TakeExpired() // they are older than any reader
		c.deletions, c.unlistedBefore = deletions{}, c.index.First()
		c.saveDeletions()
	}
}

// noteDeletion takes records before an offset that were removed. The row is in the save that has them as removed.
func (c *Core) noteDeletion(records int64, end record.Offset, filter string) {
	if c.deletions == nil || records == 0 {
		return
	}
	if len(filter) > maxDeletionFilterBytes || !nats.ValidFilter(filter) {
		filter = ""
	}
	d := append(c.deletions, deletion{Total: c.deletions.total() + records, End: end, Filter: filter})
	if len(d) > maxDeletions {
		d[1].End, d[1].Filter, d[1].Retained = max(d[0].End, d[1].End), "", d[0].Retained || d[1].Retained
		d = slices.Delete(d, 0, 1)
	}
	c.deletions = d
	c.saveDeletions()
}

// noteRetaining runs before a stream removes what its queues do not need. A reader without a queue is rejected meanwhile, but may return
// when the retention is limits again. It then finds an entry without records that it has not seen, and counts all gaps.
func (c *Core) noteRetaining() {
	if c.deletions == nil {
		return
	}
	if n := len(c.deletions); n > 0 && c.deletions[n-1].End == 0 {
		c.deletions[n-1].Total++
	} else {
		c.noteDeletion(1, 0, "")
	}
	c.deletions[len(c.deletions)-1].Retained = true
	c.saveDeletions()
}

func (d deletions) retainedSince(seen int64) bool {
	return slices.ContainsFunc(d, func(e deletion) bool { return e.Retained && e.Total > seen })
}

// noteExpired runs before the list is read, and before each checkpoint.
func (c *Core) noteExpired() {
	records, end := c.index.TakeExpired()
	c.noteDeletion(records, end, "")
}

func (c *Core) saveDeletions() {
	text, _ := json.Marshal(c.deletions) // cannot fail
	c.saver.rows[string(keyDeletions)] = append([]byte{deletionsVersion}, text...)
}

// deletionsSaved reports whether the stored row is the list.
func (c *Core) deletionsSaved() bool {
	s := &c.saver
	return s.rows[string(keyDeletions)] == nil && (s.inFlight == nil || s.inFlight.rows[string(keyDeletions)] == nil)
}
