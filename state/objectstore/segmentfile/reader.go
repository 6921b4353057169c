package segmentfile

import (
	"context"
	"fmt"
	"hash/crc32"
	"iter"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/uncleared"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	guessedFooterSize = 16 << 10
	scanBytes         = 8 << 20 // of one request of All
)

// Reader reads one segment. It is immutable, safe for concurrent use, and needs no closing. Its errors name the object; those for
// wrong content wrap objectstore.ErrDamaged.
type Reader struct {
	*Footer
	store objectstore.Store
	key   string
}

// Open reads and verifies the footer of a segment. It blocks. Errors: those of the store, and fault.StorageError for a damaged
// footer, another segment than ref names, or a newer format.
func Open(ctx context.Context, store objectstore.Store, ref Ref) (*Reader, error) {
	r := &Reader{store: store, key: ref.Key}
	size := int64(ref.FooterSize)
	if size < trailerSize || size > maxFooterSize {
		size = guessedFooterSize
	}
	tail := make([]byte, max(0, min(size, ref.Size)))
	if err := store.Get(ctx, ref.Key, max(0, ref.Size-size), tail); err != nil {
		return nil, err
	}
	t, ok := decodeTrailer(tail)
	switch {
	case !ok:
		return nil, r.damaged("no segment ends at byte %d", ref.Size)
	case t.version > Version:
		return nil, fault.New(fault.StorageError, "object %s has segment format %d, and this build reads up to %d",
			store.URL(ref.Key), t.version, Version).WithHint("use the build that wrote it, or a newer one")
	case t.footerSize < trailerSize || t.footerSize > min(ref.Size, maxFooterSize):
		return nil, r.damaged("its footer claims %d of %d bytes", t.footerSize, ref.Size)
	case t.footerSize > int64(len(tail)):
		tail = make([]byte, t.footerSize)
		if err := store.Get(ctx, ref.Key, ref.Size-t.footerSize, tail); err != nil {
			return nil, err
		}
	}
	f, err := decodeFooter(tail[len(tail)-int(t.footerSize):len(tail)-trailerSize], t.crc)
	switch {
	case err != nil:
		return nil, r.damaged("%v", err)
	case f.ID != ref.ID:
		return nil, r.damaged("it holds segment %s with offsets [%d, %d) of %s, not segment %s", f.ID, f.From, f.To, f.Partition, ref.ID)
	case f.DataSize()+t.footerSize != ref.Size:
		return nil, r.damaged("its chunks and footer have %d bytes, not %d", f.DataSize()+t.footerSize, ref.Size)
	}
	r.Footer = f
	return r, nil
}

// ReadChunks returns the verified batches of the chunks with the indexes [from, to), with one request. It blocks. The result uses
// buffer if that has the capacity.
func (r *Reader) ReadChunks(ctx context.Context, from, to int, buffer []byte) ([]byte, error) {
	if from >= to {
		return nil, nil
	}
	start, last := r.Chunks[from].Position, r.Chunks[to-1]
	size := int(last.Position-start) + last.Size
	if cap(buffer) < size {
		buffer = uncleared.Bytes(size)
	}
	buffer = buffer[:size]
	if err := r.store.Get(ctx, r.key, start, buffer); err != nil {
		return nil, err
	}
	for i := from; i < to; i++ {
		if err := r.VerifyChunk(i, buffer[r.Chunks[i].Position-start:][:r.Chunks[i].Size]); err != nil {
			return nil, err
		}
	}
	return buffer, nil
}

// VerifyChunk checks that data is the chunk with an index, for callers that have cached it.
func (r *Reader) VerifyChunk(index int, data []byte) error {
	if c := r.Chunks[index]; len(data) != c.Size || crc32.Checksum(data, castagnoli) != c.CRC {
		return r.damaged("offsets %d to %d, at byte %d, fail their checksum", c.From, c.To-1, c.Position)
	}
	return nil
}

// All yields all batches in order and verified, several MiB at a time, and ends after an error. The caller owns the slices.
func (r *Reader) All(ctx context.Context) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		for from, to := 0, 0; from < len(r.Chunks); from = to {
			for to < len(r.Chunks) && r.Chunks[to].Position-r.Chunks[from].Position < scanBytes {
				to++
			}
			batches, err := r.ReadChunks(ctx, from, to, nil)
			if !yield(batches, err) || err != nil {
				return
			}
		}
	}
}

func (r *Reader) damaged(format string, args ...any) error {
	return objectstore.Damaged(r.store.URL(r.key), fmt.Sprintf(format, args...))
}
