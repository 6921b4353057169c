package segmentfile

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

// DefaultChunkBytes is the size that only a chunk of a single batch exceeds.
const DefaultChunkBytes = 1 << 20

// Writer writes one segment. It passes batches on at once, and keeps only the index. After an error every call fails.
type Writer struct {
	// ChunkBytes may be changed before the first Append.
	ChunkBytes int

	out    io.Writer
	footer Footer
	err    error
}

// NewWriter returns a writer of a segment to out.
func NewWriter(out io.Writer) *Writer { return &Writer{ChunkBytes: DefaultChunkBytes, out: out} }

// Put streams a segment into a store, and blocks until it is durable. fill appends the batches and then describes them. If fill
// fails, nothing is stored.
func Put(ctx context.Context, store objectstore.Store, key string, fill func(*Writer) (Description, error)) (*Footer, error) {
	var footer *Footer
	err := store.Put(ctx, key, func(out io.Writer) error {
		w := NewWriter(out)
		description, err := fill(w)
		if err == nil {
			footer, err = w.Finish(description)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return footer, nil
}

// Append writes whole batches, whose offsets follow those before. It does not keep the slice, and does not check the batches' own
// checksums: the log store verifies what it returns.
func (w *Writer) Append(batches []byte) error {
	for rest := batches; len(rest) > 0 && w.err == nil; {
		var b record.Batch
		if b, rest, w.err = record.Next(rest); w.err == nil {
			w.err = w.index(b)
		}
	}
	if w.err == nil {
		_, w.err = w.out.Write(batches)
	}
	return w.err
}

func (w *Writer) index(b record.Batch) error {
	if b.BaseOffset() < w.End() || b.LastOffset() < b.BaseOffset() {
		return fmt.Errorf("append %s to a segment that ends at offset %d", b, w.End())
	}
	f := &w.footer
	if n := len(f.Chunks); n == 0 || f.Chunks[n-1].Size+len(b) > w.ChunkBytes {
		f.Chunks = append(f.Chunks, Chunk{Position: f.DataSize(), From: b.BaseOffset(), MaxTimestampMs: b.MaxTimestampMs()})
	}
	c := &f.Chunks[len(f.Chunks)-1]
	c.Size += len(b)
	c.CRC = crc32.Update(c.CRC, castagnoli, b)
	c.To = b.LastOffset() + 1
	c.MaxTimestampMs = max(c.MaxTimestampMs, b.MaxTimestampMs())
	return nil
}

// Size is the size in bytes of the batches so far.
func (w *Writer) Size() int64 { return w.footer.DataSize() }

// End is the offset after the last batch so far, or 0.
func (w *Writer) End() record.Offset {
	if n := len(w.footer.Chunks); n > 0 {
		return w.footer.Chunks[n-1].To
	}
	return 0
}

// Finish writes the footer and returns it. The range of d must cover every batch whole. The footer owns the slices of d.
func (w *Writer) Finish(d Description) (*Footer, error) {
	if w.err != nil {
		return nil, w.err
	}
	w.err = errors.New("the segment is finished")
	f := &Footer{Description: d, Chunks: w.footer.Chunks}
	if err := f.validate(); err != nil {
		return nil, fmt.Errorf("finish segment %s: %w", d.ID, err)
	}
	if size := f.Ref("").FooterSize; size > maxFooterSize {
		return nil, fmt.Errorf("finish segment %s: its footer has %d bytes, and the limit is %d", d.ID, size, maxFooterSize)
	}
	if _, err := w.out.Write(f.encode()); err != nil {
		return nil, err
	}
	return f, nil
}
