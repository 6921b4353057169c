package table

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/bits"

	"github.com/cespare/xxhash/v2"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/datafile"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/manifest"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// contents is the current snapshot, without the statistics of its files.
type contents struct {
	manifests []manifest.Info
	files     map[fileID]*file
}

// fileID is a hash of a file's URL. The index stores it.
type fileID uint64

func idOf(url string) fileID { return fileID(xxhash.Sum64String(url)) }

// partition identifies the files that a delete file may refer to, and that may be merged.
type partition struct {
	spec   int
	values string
}

// file is a data file or a position delete file.
type file struct {
	id          fileID
	url         string
	isData      bool
	unreadable  bool
	partition   partition
	rows, bytes int64
	sequence    int64
	manifest    string // its URL

	deleted positions        // of a data file
	targets map[fileID]int64 // of a delete file: how many positions it has of each data file
}

func newFile(f *manifest.File, spec int) *file {
	return &file{
		id: idOf(f.URL), url: f.URL, isData: f.Content == manifest.Data, unreadable: f.Format != manifest.Parquet && f.Format != "parquet",
		partition: partition{spec, f.Partition}, rows: f.Rows, bytes: f.Bytes,
	}
}

// positions is a set of rows of one file.
type positions struct {
	words []uint64
	count int64
}

func (p *positions) has(at int64) bool {
	return at>>6 < int64(len(p.words)) && p.words[at>>6]&(1<<(at&63)) != 0
}

func (p *positions) add(at int64) {
	if missing := int(at>>6) + 1 - len(p.words); missing > 0 {
		p.words = append(p.words, make([]uint64, missing)...)
	}
	if !p.has(at) {
		p.words[at>>6] |= 1 << (at & 63)
		p.count++
	}
}

// all yields the positions in ascending order.
func (p *positions) all() iter.Seq[int64] {
	return func(yield func(int64) bool) {
		for i, word := range p.words {
			for ; word != 0; word &= word - 1 {
				if !yield(int64(i)<<6 + int64(bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}

// deletions has positions by data file.
type deletions map[*file]*positions

func (d deletions) add(f *file, at int64) {
	if d[f] == nil {
		d[f] = &positions{}
	}
	d[f].add(at)
}

// maxFileRows keeps a wrong manifest from making a set of positions huge.
const maxFileRows = 1 << 32

// load reads the contents of a table's current snapshot. After an error, the contents are as before.
func (t *Table) load(ctx context.Context, base *iceberg.Table) (err error) {
	defer func(was contents) {
		if err != nil {
			t.contents = was
		}
	}(t.contents)
	if stored, _ := ledgerOf(base.Metadata); isRolledBack(base.Metadata, stored) {
		t.RolledBackTo = base.CurrentSnapshotID
		return ErrRolledBack
	}
	if !t.truncated { // otherwise the edited rows go with the next commit
		t.Ledger.warnOfOthers(base.Metadata)
	}
	t.contents, t.indexed = contents{files: map[fileID]*file{}}, false
	snapshot, exists := base.Snapshot(base.CurrentSnapshotID)
	if !exists {
		return nil
	}
	if t.manifests, err = t.readList(ctx, snapshot); err != nil {
		return err
	}
	for _, m := range t.manifests {
		p, err := partitionerOf(base.Metadata, m.SpecID, base.Schema().Fields)
		if err != nil {
			return err
		}
		if err = t.readManifest(ctx, m, p, func(e *manifest.Entry) error { return t.addEntry(e, m) }); err != nil {
			return err
		}
	}
	for _, f := range t.files {
		if f.isData {
			continue
		}
		f.targets = map[fileID]int64{}
		err := t.readDeletes(ctx, f, func(target *file, at int64) {
			target.deleted.add(at)
			f.targets[target.id]++
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *contents) addEntry(e *manifest.Entry, m manifest.Info) error {
	f := newFile(&e.File, m.SpecID)
	switch {
	case e.File.Content == manifest.EqualityDeletes:
		return &Unusable{"another program has added equality deletes, which the sink cannot apply"}
	case c.files[f.id] != nil:
		return &Unusable{"it has a file twice"}
	case f.rows > maxFileRows:
		return &Unusable{"it has a file with more than four billion rows"}
	}
	f.sequence, f.manifest, c.files[f.id] = *e.Sequence, m.URL, f
	return nil
}

func partitionerOf(m *iceberg.Metadata, specID int, fields []iceberg.Field) (*cell.Partitioner, error) {
	spec, ok := m.Spec(specID)
	if !ok {
		return nil, fmt.Errorf("a manifest has the unknown partition spec %d", specID)
	}
	return cell.NewPartitioner(spec, fields, m.Schemas)
}

// readDeletes calls see with each position of a delete file whose data file is still in the table.
func (t *Table) readDeletes(ctx context.Context, f *file, see func(target *file, at int64)) error {
	var row cell.Value
	var url string
	var target *file
	return t.readFile(ctx, f, datafile.DeleteFields, nil, func(_ int64, encoded []byte) error {
		if row.Decode(encoded); string(row.Parts[0].Bytes) != url {
			url = string(row.Parts[0].Bytes)
			target = t.files[idOf(url)]
		}
		if at := row.Parts[1].Int; target != nil && target.isData && at >= 0 && at < target.rows {
			see(target, at)
		}
		return nil
	})
}

// HasValues reports whether a committed row, which may be deleted, has a value in a column. It reads the files up to the first.
func (t *Table) HasValues(ctx context.Context, column iceberg.Field) (bool, error) {
	var row cell.Value
	errFound := errors.New("found")
	for _, f := range t.files {
		if !f.isData {
			continue
		}
		err := t.readFile(ctx, f, []iceberg.Field{column}, nil, func(_ int64, encoded []byte) error {
			if row.Decode(encoded); row.Parts[0].Set {
				return errFound
			}
			return nil
		})
		if errors.Is(err, errFound) || errors.Is(err, datafile.ErrUnreadable) {
			return true, nil
		} else if err != nil {
			return false, err
		}
	}
	return false, nil
}

// Footprint returns about how much memory the table takes without its buffer.
func (t *Table) Footprint() (bytes int64) {
	const perFile, perTarget, perSnapshot = 400, 32, 1200
	for _, f := range t.files {
		bytes += perFile + 8*int64(len(f.deleted.words)) + perTarget*int64(len(f.targets))
	}
	if t.base != nil {
		bytes += max(perSnapshot*int64(len(t.base.Snapshots)), 2*t.base.Bytes)
	}
	return bytes
}
