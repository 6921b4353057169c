package table

// This file has the reads and writes of a table's objects.

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/google/uuid"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/datafile"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/manifest"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	dataFolder     = "/data/"
	metadataFolder = "/metadata/"
	// maxManifestBytes is far above the 8 MiB that writers aim at.
	maxManifestBytes = 64 << 20
	// wholeFileBytes is the size up to which one request is cheaper than one for each column.
	wholeFileBytes = 4 << 20
)

func (t *Table) folder(name string) string { return strings.TrimSuffix(t.base.Location, "/") + name }

// newURL has no text of a record, so a partition's values need no escaping. Some catalogs' buckets take only Iceberg's usual names.
func (t *Table) newURL(folder, suffix string) string {
	return t.folder(folder) + uuid.NewString() + suffix
}

func (t *Table) put(ctx context.Context, url string, content []byte) error {
	store, key, err := t.env.Catalog.Locate(url)
	if err != nil {
		return err
	}
	return objectstore.PutBytes(ctx, store, key, content)
}

func (t *Table) get(ctx context.Context, url string) ([]byte, error) {
	store, key, err := t.env.Catalog.Locate(url)
	if err != nil {
		return nil, err
	}
	return objectstore.GetBytes(ctx, store, key, maxManifestBytes)
}

// remove deletes a file, unless it lies outside the table's location and so may have another owner.
func (t *Table) remove(ctx context.Context, url string) error {
	if !strings.HasPrefix(url, t.folder("/")) {
		return nil
	}
	store, key, err := t.env.Catalog.Locate(url)
	if err != nil {
		return err
	}
	return store.Delete(ctx, key)
}

func (t *Table) readList(ctx context.Context, s iceberg.Snapshot) ([]manifest.Info, error) {
	content, err := t.get(ctx, s.ManifestList)
	if err != nil {
		return nil, err
	}
	manifests, err := manifest.DecodeList(content)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", s.ManifestList, err)
	}
	return manifests, nil
}

// readManifest is manifest.Decode for an object.
func (t *Table) readManifest(ctx context.Context, m manifest.Info, p *cell.Partitioner, see func(*manifest.Entry) error) error {
	content, err := t.get(ctx, m.URL)
	if err != nil {
		return err
	}
	live := 0
	err = manifest.Decode(content, m, p, func(e *manifest.Entry) error {
		live++
		return see(e)
	})
	if err == nil && live < m.LiveFiles() { // Avro does not show that a file was cut between two blocks
		err = fmt.Errorf("it has %d of its %d files", live, m.LiveFiles())
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", m.URL, err)
	}
	return nil
}

// readerAt makes a function an io.ReaderAt.
type readerAt func(into []byte, offset int64) (int, error)

func (r readerAt) ReadAt(into []byte, offset int64) (int, error) { return r(into, offset) }

// readFile is datafile.Read for an object.
func (t *Table) readFile(ctx context.Context, f *file, fields []iceberg.Field, wanted func(from, to int64) bool,
	see func(int64, []byte) error,
) error {
	store, key, err := t.env.Catalog.Locate(f.url)
	if err != nil {
		return err
	}
	if f.unreadable {
		return fmt.Errorf("read %s: %w", f.url, datafile.ErrUnreadable)
	}
	get := func(into []byte, offset int64) error { return store.Get(ctx, key, offset, into) }
	if f.bytes <= wholeFileBytes {
		whole := make([]byte, f.bytes)
		if err := get(whole, 0); err != nil {
			return err
		}
		get = func(into []byte, offset int64) error { copy(into, whole[offset:]); return nil }
	}
	object := readerAt(func(into []byte, offset int64) (int, error) {
		n := int(min(int64(len(into)), f.bytes-offset))
		if offset < 0 || n <= 0 {
			return 0, io.EOF
		}
		if err := get(into[:n], offset); err != nil {
			return 0, err
		} else if n < len(into) {
			return n, io.EOF
		}
		return n, nil
	})
	rows := int64(0)
	err = datafile.Read(object, f.bytes, fields, wanted, func(at int64, row []byte) error {
		if rows++; rows%4096 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		return see(at, row)
	})
	if err == nil && wanted == nil && rows != f.rows {
		err = fmt.Errorf("%w: it has %d rows, and its manifest says %d", datafile.ErrUnreadable, rows, f.rows)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", f.url, err)
	}
	return nil
}

// written is a file that a snapshot may add.
type written struct {
	*file
	entry manifest.File
}

// writeFile stores the rows that fill writes. fill gets the file's ID.
func (t *Table) writeFile(ctx context.Context, content manifest.Content, p partition, fields []iceberg.Field,
	fill func(*datafile.Writer, fileID) error,
) (written, error) {
	entry := manifest.File{Content: content, URL: t.newURL(dataFolder, ".parquet"), Format: manifest.Parquet, Partition: p.values}
	if content != manifest.Data {
		entry.URL = t.newURL(dataFolder, "-deletes.parquet")
	}
	store, key, err := t.env.Catalog.Locate(entry.URL)
	if err != nil {
		return written{}, err
	}
	var stats datafile.Stats
	err = store.Put(ctx, key, func(out io.Writer) (err error) {
		buffered := bufio.NewWriterSize(out, 256<<10)
		w := datafile.NewWriter(buffered, fields, t.env.Codec)
		if err = fill(w, idOf(entry.URL)); err == nil {
			stats, err = w.Close()
		}
		if err != nil {
			return err
		}
		return buffered.Flush()
	})
	describe(&entry, stats)
	return written{newFile(&entry, p.spec), entry}, err
}

// maxDescribedColumns keeps the manifests of a wide table small, as Iceberg's default does.
const maxDescribedColumns = 100

func describe(f *manifest.File, stats datafile.Stats) {
	values, nulls, nans := []manifest.Pair[int64]{}, []manifest.Pair[int64]{}, []manifest.Pair[int64]{}
	lower, upper := []manifest.Pair[[]byte]{}, []manifest.Pair[[]byte]{}
	for _, c := range stats.Columns[:min(len(stats.Columns), maxDescribedColumns)] {
		values = append(values, manifest.Pair[int64]{ID: c.ID, Value: c.Count})
		nulls = append(nulls, manifest.Pair[int64]{ID: c.ID, Value: c.Nulls})
		if c.Kind == iceberg.Float || c.Kind == iceberg.Double {
			nans = append(nans, manifest.Pair[int64]{ID: c.ID, Value: c.NaNs})
		}
		if c.NaNs > 0 || c.Lower == nil || c.Upper == nil { // SQL orders NaN above all numbers, and not every reader looks at its count
			continue
		}
		lower = append(lower, manifest.Pair[[]byte]{ID: c.ID, Value: c.Lower})
		upper = append(upper, manifest.Pair[[]byte]{ID: c.ID, Value: c.Upper})
	}
	f.Rows, f.Bytes, f.Values, f.Nulls, f.NaNs, f.Lower, f.Upper = stats.Rows, stats.Bytes, &values, &nulls, &nans, &lower, &upper
}
