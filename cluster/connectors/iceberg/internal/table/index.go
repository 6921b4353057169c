package table

// The index of a task is one database with these rows:
//
//	0 TABLE                    → the mark: the table's UUID, its snapshot, and its key
//	1 TABLE KEY                → FILE POSITION
//	1 TABLE KEY FILE POSITION  → nothing, where a key Repeats
//
// TABLE is a hash of the table's name. An update takes several writes, so it deletes the mark first and stores it last.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// Index maps the keys of a task's upserted tables to their rows. It opens its database at the first use.
type Index struct {
	Open func(wipe bool) (state.StateDB, error)

	db      state.StateDB
	batch   []state.StateRow
	arena   []byte // of the batch
	damaged bool
}

const (
	markRow = iota
	keyRow

	indexBatch = 8192
	// maxPlainKey is the size above which the index has a key's hash.
	maxPlainKey = 64
)

// shortKey replaces the key at the end of b by its hash if it is long, or if all keys need one length. A first byte tells the two apart.
func shortKey(b []byte, from int, always bool) []byte {
	if len(b)-from <= maxPlainKey && !always {
		return b
	}
	sum := sha256.Sum256(b[from:])
	return append(append(b[:from], 0), sum[:20]...) // no plain key begins with 0
}

// location is a row of a data file.
type location struct {
	file     fileID
	position int64
}

func (l location) append(dst []byte) []byte {
	return binary.AppendUvarint(binary.BigEndian.AppendUint64(dst, uint64(l.file)), uint64(l.position))
}

func parseLocation(b []byte) (l location) {
	if len(b) > 8 {
		position, _ := binary.Uvarint(b[8:])
		l = location{fileID(binary.BigEndian.Uint64(b)), int64(position)}
	}
	return l
}

func (x *Index) open() (err error) {
	if x.db == nil {
		if x.db, err = x.Open(false); fault.CodeOf(err) == fault.CorruptRecord {
			x.db, err = x.Open(true)
		}
	}
	return x.checked(err)
}

func (x *Index) checked(err error) error {
	if err == nil {
		return nil
	}
	x.damaged = x.damaged || fault.CodeOf(err) == fault.CorruptRecord
	return fmt.Errorf("use the index of keys: %w", err)
}

// Close closes the database. A damaged one is emptied, so that the next task attempt builds it again.
func (x *Index) Close() error {
	if x.db == nil {
		return nil
	}
	err := x.db.Close()
	if x.db = nil; x.damaged {
		db, err := x.Open(true)
		if err != nil {
			return err
		}
		return db.Close()
	}
	return err
}

// write adds a row to the batch. Its key is the concatenation of prefix, key and suffix. A nil value deletes it.
func (x *Index) write(prefix, key, suffix, value []byte) error {
	from := len(x.arena)
	x.arena = append(append(append(append(x.arena, prefix...), key...), suffix...), value...)
	row := state.StateRow{Key: x.arena[from : len(x.arena)-len(value)]}
	if value != nil {
		row.Value = x.arena[len(x.arena)-len(value):]
	}
	if x.batch = append(x.batch, row); len(x.batch) < indexBatch {
		return nil
	}
	return x.flush()
}

func (x *Index) flush() error {
	err := x.db.Apply(x.batch, []byte{})
	x.batch, x.arena = x.batch[:0], x.arena[:0]
	return x.checked(err)
}

func (x *Index) scan(prefix []byte, see func(key []byte) bool) error {
	end := append(bytes.Clone(prefix), bytes.Repeat([]byte{0xff}, maxPlainKey+32)...)
	return x.checked(x.db.Range(prefix, end, false, func(key, _ []byte) bool { return see(key) }))
}

// tableIndex is one table's part of the index.
type tableIndex struct {
	*Index
	prefix, markKey []byte
	repeats         bool
	key, value      []byte
}

func (t *Table) index() *tableIndex {
	hash := binary.BigEndian.AppendUint64(nil, xxhash.Sum64String(t.Name.String()))
	return &tableIndex{
		Index: t.env.Index, prefix: append([]byte{keyRow}, hash...), markKey: append([]byte{markRow}, hash...), repeats: t.Ledger.Key.Repeats,
	}
}

func (t *Table) indexMark() []byte {
	return fmt.Appendf(nil, "%s %d %v", t.base.UUID, t.base.CurrentSnapshotID, t.Ledger.Key)
}

// find appends the location of a key's row. If the key repeats, it appends up to most.
func (x *tableIndex) find(found []location, key string, most int) (_ []location, err error) {
	x.key = append(append(x.key[:0], x.prefix...), key...)
	if !x.repeats {
		var ok bool
		if x.value, ok, err = x.db.Get(x.value[:0], x.key); ok {
			found = append(found, parseLocation(x.value))
		}
		return found, x.checked(err)
	}
	if most > 0 {
		err = x.scan(x.key, func(key []byte) bool {
			found, most = append(found, parseLocation(key[len(x.key):])), most-1
			return most > 0
		})
	}
	return found, err
}

func (x *tableIndex) set(key []byte, l location) error {
	if x.value = l.append(x.value[:0]); x.repeats {
		return x.write(x.prefix, key, x.value, []byte{})
	}
	return x.write(x.prefix, key, nil, x.value)
}

func (x *tableIndex) unset(key []byte, l location) error {
	if x.value = x.value[:0]; x.repeats {
		x.value = l.append(x.value)
	}
	return x.write(x.prefix, key, x.value, nil)
}

func (x *tableIndex) move(key []byte, from, to location) error {
	if x.repeats {
		if err := x.unset(key, from); err != nil {
			return err
		}
	}
	return x.set(key, to)
}

// clear deletes all keys of the table.
func (x *tableIndex) clear(ctx context.Context) (err error) {
	failed := x.scan(x.prefix, func(key []byte) bool {
		if err = x.write(key, nil, nil, nil); err == nil {
			err = ctx.Err()
		}
		return err == nil
	})
	if err != nil {
		return err
	}
	return failed
}

// beginIndexing deletes the mark, before the index is changed.
func (t *Table) beginIndexing() (*tableIndex, error) {
	x := t.index()
	if err := x.open(); err != nil {
		return nil, err
	}
	t.indexed = false
	return x, x.write(x.markKey, nil, nil, nil)
}

// endIndexing stores the mark of the current snapshot.
func (t *Table) endIndexing(x *tableIndex) error {
	err := x.write(x.markKey, nil, nil, t.indexMark())
	if err == nil {
		err = x.flush()
	}
	t.indexed = err == nil
	return err
}

// checkIndex sets t.indexed if the mark is right.
func (t *Table) checkIndex() error {
	x := t.index()
	if err := x.open(); err != nil || t.indexed {
		return err
	}
	if err := x.flush(); err != nil { // what a failed update has left begins with the deletion of its mark
		return err
	}
	mark, _, err := x.db.Get(nil, x.markKey)
	t.indexed = bytes.Equal(mark, t.indexMark())
	return x.checked(err)
}

// ensureIndex builds the index from the key columns of all files, unless it is up to date.
func (t *Table) ensureIndex(ctx context.Context) error {
	if err := t.checkIndex(); err != nil || t.indexed {
		return err
	}
	began := t.env.Now()
	x, err := t.beginIndexing()
	if err == nil {
		err = x.clear(ctx)
	}
	var rows, nulls, keys int64
	for _, f := range t.files {
		if err == nil && f.isData {
			rows += f.rows - f.deleted.count
			err = t.indexFile(ctx, x, f, &nulls)
		}
	}
	if err == nil {
		err = x.flush()
	}
	if err == nil {
		err = x.scan(x.prefix, func([]byte) bool { keys++; return ctx.Err() == nil })
	}
	if err != nil || ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	if keys != rows || nulls > 0 && t.isKeyNew {
		t.Ledger.Warn("key", "has rows without a value for its present key, or several with the same one, and changes will miss them")
	}
	if rows > 0 {
		t.env.Logger.Info("index of a table is built", "identity", t.Name.String(), "records", rows, "took", t.env.Now().Sub(began))
	}
	return t.endIndexing(x)
}

// indexFile adds a file's rows, and counts those with a null in the key.
func (t *Table) indexFile(ctx context.Context, x *tableIndex, f *file, nulls *int64) error {
	var fields []iceberg.Field
	for _, at := range t.keyColumns {
		fields = append(fields, t.fields[at])
	}
	var values cell.Value
	var key []byte
	return t.readFile(ctx, f, fields, nil, func(at int64, row []byte) error {
		if f.deleted.has(at) {
			return nil
		}
		values.Decode(row)
		if slices.ContainsFunc(values.Parts, func(v cell.Value) bool { return !v.Set }) {
			*nulls++
		}
		key = key[:0]
		for i := range fields {
			key = cell.AppendKey(key, &fields[i], &values.Parts[i])
		}
		key = shortKey(key, 0, x.repeats)
		return x.set(key, location{f.id, at})
	})
}
