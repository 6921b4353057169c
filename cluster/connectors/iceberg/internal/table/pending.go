package table

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/datafile"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/manifest"
)

// pending is what the next commit does.
type pending struct {
	dirty     bool
	truncated bool
	buffered  int64 // bytes

	appended map[string]*rowBuffer // by partition
	staged   []written             // appended rows that had no room in memory
	changes  map[string]*keyChange // by key

	partitions map[string]bool // of the committed files, once they are many

	row     cell.Value
	scratch []byte
}

// rowBuffer holds encoded rows, each after its length. Its chunks grow, so that neither few nor many rows waste memory.
type rowBuffer struct {
	chunks [][]byte
	bytes  int64
}

// keyChange is the sum of the changes to one key.
type keyChange struct {
	rows    [][]byte // to add: one at most, unless the key Repeats
	removes int      // of the stored rows, if the key Repeats
	partial bool     // the row has Unsent values
	fresh   bool     // the stored row was deleted, so it has no values for this one
}

// changeBytes is the memory of a keyChange in its map, and while it is committed, without its key and its rows.
const changeBytes = 200

// IsDirty reports whether there is something to commit.
func (t *Table) IsDirty() bool { return t.dirty }

// Buffered returns the memory of the rows that are not in a file yet.
func (t *Table) Buffered() int64 { return t.buffered }

// Append adds an encoded row to a table that is not upserted. Like Put and Delete, it copies the row. An error concerns only that row.
func (t *Table) Append(row []byte) error {
	if len(t.partitioner.Types) > 0 {
		t.row.Decode(row)
	}
	t.scratch = t.partitioner.Append(t.scratch[:0], &t.row)
	b := t.appended[string(t.scratch)]
	if b == nil {
		if !t.hasRoomFor(string(t.scratch)) {
			return fmt.Errorf("the record would give the table more than %d partitions: check its time, or use coarser ones", maxPartitions)
		}
		if b = (&rowBuffer{}); t.appended == nil {
			t.appended = map[string]*rowBuffer{}
		}
		t.appended[string(t.scratch)] = b
	}
	t.dirty, t.buffered = true, t.buffered+b.add(row)
	return nil
}

// maxPartitions bounds the files that are never merged, as those of records with random times.
const maxPartitions = 200_000

// hasRoomFor reports whether rows of a partition may be appended.
func (t *Table) hasRoomFor(values string) bool {
	if len(t.files)+len(t.staged)+len(t.appended) < maxPartitions {
		return true
	}
	if t.partitions == nil {
		t.partitions = map[string]bool{}
		for _, f := range t.files {
			t.partitions[f.partition.values] = true
		}
	}
	return t.partitions[values] || len(t.partitions)+len(t.staged)+len(t.appended) < maxPartitions
}

// IsEmpty reports whether the table has neither files nor buffered changes.
func (t *Table) IsEmpty() bool { return len(t.files) == 0 && !t.dirty }

// HasNoRows reports whether the table has no files or is truncated, and has got no row since.
func (t *Table) HasNoRows() bool {
	return (len(t.files) == 0 || t.truncated) && t.buffered == 0 && len(t.staged) == 0
}

func (b *rowBuffer) add(row []byte) (grown int64) {
	last, size := len(b.chunks)-1, len(row)+binary.MaxVarintLen32
	if last < 0 || cap(b.chunks[last])-len(b.chunks[last]) < size {
		grown = max(int64(size), min(max(b.bytes/2, 1<<10), 256<<10))
		b.chunks, b.bytes, last = append(b.chunks, make([]byte, 0, grown)), b.bytes+grown, last+1
	}
	b.chunks[last] = append(binary.AppendUvarint(b.chunks[last], uint64(len(row))), row...)
	return grown
}

func (b *rowBuffer) writeTo(w *datafile.Writer, _ fileID) error {
	for _, chunk := range b.chunks {
		for len(chunk) > 0 {
			size, n := binary.Uvarint(chunk)
			if err := w.Write(chunk[n : n+int(size)]); err != nil {
				return err
			}
			chunk = chunk[n+int(size):]
		}
	}
	return nil
}

// maxStaged bounds the files that wait for a commit.
const maxStaged = 1000

// Spill frees memory without a commit: it writes the largest partition of an appended table. It returns false if only a commit helps.
func (t *Table) Spill(ctx context.Context) (bool, error) {
	if len(t.appended) == 0 || len(t.staged) >= maxStaged {
		return false, nil
	}
	largest, most := "", int64(0)
	for values, b := range t.appended {
		if b.bytes > most {
			largest, most = values, b.bytes
		}
	}
	return true, t.stage(ctx, largest)
}

func (t *Table) stageAll(ctx context.Context) error {
	for _, values := range slices.Sorted(maps.Keys(t.appended)) {
		if err := t.stage(ctx, values); err != nil {
			return err
		}
	}
	return nil
}

func (t *Table) stage(ctx context.Context, values string) error {
	b := t.appended[values]
	f, err := t.writeFile(ctx, manifest.Data, partition{t.partitioner.Spec.ID, values}, t.fields, b.writeTo)
	if err == nil {
		t.staged, t.buffered = append(t.staged, f), t.buffered-b.bytes
		delete(t.appended, values)
	}
	return err
}

// keyOf appends the key of an encoded row. Keys usually come first, so it decodes only as far as it has to.
func (t *Table) keyOf(dst, row []byte) []byte {
	from, count := len(dst), 0
	for _, at := range t.keyColumns {
		count = max(count, at+1)
	}
	t.row.DecodeFields(row, count)
	for _, at := range t.keyColumns {
		if at < len(t.row.Parts) {
			dst = cell.AppendKey(dst, &t.fields[at], &t.row.Parts[at])
		}
	}
	return shortKey(dst, from, t.Ledger.Key.Repeats)
}

// SameKey reports whether two encoded rows have the same key.
func (t *Table) SameKey(a, b []byte) bool {
	t.scratch = t.keyOf(t.scratch[:0], a)
	end := len(t.scratch)
	t.scratch = t.keyOf(t.scratch, b)
	return bytes.Equal(t.scratch[:end], t.scratch[end:])
}

// changeOf returns the change to the key of an encoded row.
func (t *Table) changeOf(row []byte) *keyChange {
	t.dirty = true
	t.scratch = t.keyOf(t.scratch[:0], row)
	c := t.changes[string(t.scratch)]
	if c == nil {
		if c = (&keyChange{}); t.changes == nil {
			t.changes = map[string]*keyChange{}
		}
		t.changes[string(t.scratch)], t.buffered = c, t.buffered+changeBytes+int64(len(t.scratch))
	}
	return c
}

// Put replaces the row with the same key, or adds the row if there is none or if the key Repeats. partial means that the row has Unsent
// values.
func (t *Table) Put(row []byte, partial bool) {
	c := t.changeOf(row)
	replaces := len(c.rows) > 0 && !t.Ledger.Key.Repeats
	if partial && replaces {
		row, partial = completed(row, c.rows[0])
	}
	if replaces {
		t.dropLast(c)
	}
	c.rows, c.partial, t.buffered = append(c.rows, bytes.Clone(row)), partial, t.buffered+int64(len(row))
}

func (t *Table) dropLast(c *keyChange) {
	last := len(c.rows) - 1
	t.buffered -= int64(len(c.rows[last]))
	c.rows[last], c.rows = nil, c.rows[:last]
}

// completed returns a row whose Unsent values are those of an earlier row, and whether it still has any.
func completed(row, earlier []byte) (_ []byte, partial bool) {
	var is, was cell.Value
	is.Decode(row)
	was.Decode(earlier)
	for i := range is.Parts {
		if is.Parts[i].Unsent {
			is.Parts[i] = was.Part(i)
			partial = partial || is.Parts[i].Unsent
		}
	}
	return cell.Append(nil, is), partial
}

// Delete removes one row with the key of the given one.
func (t *Table) Delete(row []byte) {
	c := t.changeOf(row)
	if c.partial, c.fresh = false, true; len(c.rows) > 0 {
		t.dropLast(c)
	} else {
		c.removes++
	}
}

// Truncate removes all rows, and the warnings about them.
func (t *Table) Truncate() {
	t.dirty, t.truncated, t.buffered, t.changes = true, true, 0, nil
	t.Ledger.Warnings, t.Ledger.Unstored = map[string]string{}, nil
}
