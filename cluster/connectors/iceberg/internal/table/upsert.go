package table

// A commit of an upserted table writes each changed key's last row, and deletes the position of its former one:
//
//	index before   1 → a:0   2 → a:1
//	changes        put 1, put 3, delete 2, put 1
//	files          b has the rows 1 and 3; the delete file has a:0 and a:1
//	index after    1 → b:0   3 → b:1
//
// The changes stay buffered until the commit is confirmed. So after another program's compaction, the same steps run again.

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/datafile"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/manifest"
)

// keyedRow is a row with its key, and with its location once that is known.
type keyedRow struct {
	key string
	row []byte
	location
}

// upsert is one try to commit the changes.
type upsert struct {
	added, removed []keyedRow // by key
	deletions      deletions
	partials       map[*file]map[int64]keyedRow // instead of in added: by the position of the former row, whose values they need
}

// prepareUpsert writes the files for the buffered changes.
func (t *Table) prepareUpsert(ctx context.Context, e *edit) (u *upsert, err error) {
	if !t.truncated {
		if err := t.ensureIndex(ctx); err != nil {
			return nil, err
		}
	}
	if u, err = t.findFormerRows(ctx); err != nil {
		return nil, err
	}
	written, err := t.completeRows(ctx, u, e)
	if err != nil {
		return nil, err
	}
	if err := t.writeRows(ctx, u.added, e); err != nil {
		return nil, err
	}
	u.added = append(u.added, written...)
	return u, t.writeDeletes(ctx, u.deletions, e)
}

// findFormerRows looks the keys up in their order, which is faster than at random.
func (t *Table) findFormerRows(ctx context.Context) (_ *upsert, err error) {
	u := &upsert{added: make([]keyedRow, 0, len(t.changes)), deletions: deletions{}, partials: map[*file]map[int64]keyedRow{}}
	x, repeats := t.index(), t.Ledger.Key.Repeats
	var former []location
	for _, c := range sortChanges(t.changes) {
		key := c.key
		if former = former[:0]; !t.truncated && len(t.files) > 0 {
			if former, err = x.find(former, key, c.removes); cmp.Or(err, ctx.Err()) != nil {
				return nil, cmp.Or(err, ctx.Err())
			}
		}
		for _, l := range former {
			f := t.files[l.file]
			if f == nil || l.position >= f.rows || f.deleted.has(l.position) {
				x.damaged = true
				return nil, errStaleIndex
			}
			if u.deletions.add(f, l.position); repeats || len(c.rows) == 0 {
				u.removed = append(u.removed, keyedRow{key: key, location: l})
			}
		}
		switch {
		case repeats && len(former) < c.removes:
			t.Ledger.Warn("missed", "has no key, and lacked a row that its source has updated or deleted")
		case c.partial && (repeats || c.fresh || len(former) == 0):
			t.Ledger.Warn("unsent", "has a row without a large (TOAST) value that its source has not sent")
		case c.partial:
			f := t.files[former[0].file]
			if u.partials[f] == nil {
				u.partials[f] = map[int64]keyedRow{}
			}
			u.partials[f][former[0].position] = keyedRow{key: key, row: c.rows[0]}
			continue
		}
		for _, row := range c.rows {
			u.added = append(u.added, keyedRow{key: key, row: row})
		}
	}
	return u, nil
}

// sortedChange has the first bytes of its key, which decide most comparisons without a read of the key.
type sortedChange struct {
	head uint64
	key  string
	*keyChange
}

func sortChanges(changes map[string]*keyChange) []sortedChange {
	sorted := make([]sortedChange, 0, len(changes))
	for key, c := range changes {
		var head [8]byte
		copy(head[:], key)
		sorted = append(sorted, sortedChange{binary.BigEndian.Uint64(head[:]), key, c})
	}
	slices.SortFunc(sorted, func(a, b sortedChange) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		return strings.Compare(a.key, b.key)
	})
	return sorted
}

// completedBytes bounds the completed rows in memory. The values that a source has not sent are the large ones.
const completedBytes = 8 << 20

// completeRows takes those values from the former rows. It writes the rows whenever they are many, and returns those without their bytes.
// The last ones join u.added.
func (t *Table) completeRows(ctx context.Context, u *upsert, e *edit) (written []keyedRow, err error) {
	var rows []keyedRow
	size := 0
	for f, needed := range u.partials {
		sorted := slices.Sorted(maps.Keys(needed))
		wanted := func(from, to int64) bool {
			i, _ := slices.BinarySearch(sorted, from)
			return i < len(sorted) && sorted[i] < to
		}
		err := t.readFile(ctx, f, t.fields, wanted, func(at int64, former []byte) error {
			r, ok := needed[at]
			if !ok {
				return nil
			}
			delete(needed, at)
			r.row, _ = completed(r.row, former)
			if rows, size = append(rows, r), size+len(r.row); size < completedBytes {
				return nil
			}
			err := t.writeRows(ctx, rows, e)
			for _, r := range rows {
				written = append(written, keyedRow{key: r.key, location: r.location})
			}
			rows, size = nil, 0
			return err
		})
		if err == nil && len(needed) > 0 {
			err = fmt.Errorf("%s has fewer rows than its manifest says", f.url)
		}
		if err != nil {
			return nil, err
		}
	}
	u.added = append(u.added, rows...)
	return written, nil
}

// writeRows writes a file for each partition, and sets the rows' locations.
func (t *Table) writeRows(ctx context.Context, rows []keyedRow, e *edit) error {
	byPartition := map[string]*[]int32{}
	for i := range rows {
		if len(t.partitioner.Types) > 0 {
			t.row.Decode(rows[i].row)
		}
		t.scratch = t.partitioner.Append(t.scratch[:0], &t.row)
		indexes := byPartition[string(t.scratch)]
		if indexes == nil {
			indexes = new([]int32)
			byPartition[string(t.scratch)] = indexes
		}
		*indexes = append(*indexes, int32(i))
	}
	for values, indexes := range byPartition {
		f, err := t.writeFile(ctx, manifest.Data, partition{t.partitioner.Spec.ID, values}, t.fields, func(w *datafile.Writer, id fileID) error {
			for _, i := range *indexes {
				rows[i].location = location{id, w.Rows()}
				if err := w.Write(rows[i].row); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		e.added = append(e.added, f)
	}
	return nil
}

// writeDeletes writes a delete file for each partition, sorted as the specification demands.
func (t *Table) writeDeletes(ctx context.Context, d deletions, e *edit) error {
	byPartition := map[partition][]*file{}
	for _, f := range slices.SortedFunc(maps.Keys(d), func(a, b *file) int { return cmp.Compare(a.url, b.url) }) {
		byPartition[f.partition] = append(byPartition[f.partition], f)
	}
	for p, targets := range byPartition {
		var row []byte
		f, err := t.writeFile(ctx, manifest.PositionDeletes, p, datafile.DeleteFields, func(w *datafile.Writer, _ fileID) error {
			for _, target := range targets {
				for at := range d[target].all() {
					row = cell.Close(cell.AppendInt(cell.AppendBytes(cell.Open(row[:0]), target.url), at))
					if err := w.Write(row); err != nil {
						return err
					}
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		f.targets = map[fileID]int64{}
		for _, target := range targets {
			f.targets[target.id] = d[target].count
		}
		e.added = append(e.added, f)
	}
	return nil
}

// indexUpsert brings the index to the snapshot that an upsert has committed.
func (t *Table) indexUpsert(ctx context.Context, u *upsert, truncated bool) error {
	x, err := t.beginIndexing()
	if err == nil && truncated {
		err = x.clear(ctx)
	}
	for i := 0; err == nil && i < len(u.removed); i++ {
		err = x.unset([]byte(u.removed[i].key), u.removed[i].location)
	}
	for i := 0; err == nil && i < len(u.added); i++ {
		err = x.set([]byte(u.added[i].key), u.added[i].location)
	}
	if err != nil {
		return err
	}
	return t.endIndexing(x)
}
