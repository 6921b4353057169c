package record

// A batch of 100 KB may decompress to 100 MB, and a node may have hundreds of readers that each keep one open. So a reader can be told
// how much it may hold. Of a larger batch it keeps a window of whole records, and decompresses the batch again for the next window.
//
// Example: a batch has 30 MB of records, and the reader may hold 8 MB. It decompresses the batch up to four times.

import (
	"bytes"
	"sync"

	"github.com/millstream-io/millstream/proto/fault"
)

const (
	// usualBatchBytes is above what producers put into a batch by default. Such a batch is always held whole.
	usualBatchBytes  = 1100 << 10
	leastWindowBytes = 512 << 10
	mostWindows      = 64 // bounds the time for one batch
)

// oversized lets one batch at a time be decompressed for a window, so that all readers together need one large buffer.
var oversized struct {
	sync.Mutex
	buffers sync.Pool // of *decompressed
}

// decompressed is all records of a batch. They serve its next window too, unless another reader has come between.
type decompressed struct {
	of      *window
	records []byte
}

// window is a reader's place in a batch that it cannot hold whole.
type window struct {
	batch      Batch
	bytes      int
	next, size int // where the next window begins, and where the last ends, in the decompressed records
}

// OpenWithin is Open without a limit of its own, for a reader that should hold about most bytes of decompressed records at a time. b
// must not change while it is read. Errors: those of Open.
//
// Unstable: it serves the memory budget of a node.
func (r *Reader) OpenWithin(b Batch, most int) error {
	err := r.Open(b, max(most, usualBatchBytes))
	if fault.CodeOf(err) == fault.RecordTooLarge {
		r.err, r.window = nil, &window{batch: b, bytes: max(most, leastWindowBytes)}
		if err = r.nextWindow(); err == nil {
			err = r.begin(b, r.window.size)
		}
	}
	r.headerRoom = MaxDecompressedBytes
	return err
}

// Held is the size of the decompressed records that the reader holds, in bytes.
//
// Unstable: see OpenWithin.
func (r *Reader) Held() int { return r.held }

// left is how many bytes follow the present window. It is 0 for nil.
func (w *window) left() int {
	if w == nil {
		return 0
	}
	return w.size - w.next
}

func (r *Reader) nextWindow() error {
	oversized.Lock()
	defer oversized.Unlock()
	whole, _ := oversized.buffers.Get().(*decompressed)
	if whole == nil {
		whole = new(decompressed)
	}
	w := r.window
	if whole.of != w {
		if whole.records, r.err = decompress(w.batch.Codec(), whole.records, w.batch[HeaderSize:], MaxDecompressedBytes); r.err != nil {
			return r.err
		}
		whole.of = w
	}
	r.rest = bytes.Clone(firstRecords(whole.records[w.next:], max(w.bytes, len(whole.records)/mostWindows)))
	r.held, w.next, w.size = len(r.rest), w.next+len(r.rest), len(whole.records)
	oversized.buffers.Put(whole)
	return nil
}

// firstRecords returns the records that begin in the first n bytes. After a malformed one it returns all, so that Next reports it.
func firstRecords(records []byte, n int) []byte {
	end := 0
	for end < min(n, len(records)) {
		size, rest, ok := varint(records[end:])
		if !ok || size < 0 || size > int64(len(rest)) {
			return records
		}
		end = len(records) - len(rest) + int(size)
	}
	return records[:end]
}
