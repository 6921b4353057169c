package segmentfile

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"sort"

	"github.com/millstream-io/millstream/proto/record"
)

// ID identifies the content of one segment. Its copies have the same ID.
type ID [16]byte

// NewID returns a random ID.
func NewID() (id ID) {
	_, _ = rand.Read(id[:]) // never fails
	return id
}

// String returns the ID in hex.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// MarshalText returns the ID in hex.
func (id ID) MarshalText() ([]byte, error) { return []byte(id.String()), nil }

// UnmarshalText parses what MarshalText returns.
func (id *ID) UnmarshalText(text []byte) error {
	if len(text) != hex.EncodedLen(len(id)) {
		return fmt.Errorf("segment id %.40q does not have 32 digits", text)
	}
	_, err := hex.Decode(id[:], text)
	return err
}

// Ref is what the owner of a segment keeps in order to read it.
type Ref struct {
	Key        string
	ID         ID
	Size       int64 // of the object, in bytes
	FooterSize int   // in bytes; with 0, Open may need a second request
}

// Description is the part of a footer that the caller of a Writer provides.
type Description struct {
	ID        ID
	Partition record.TopicPartition // where the segment was written; a restored topic may have another id
	From, To  record.Offset         // the segment has every batch of the log in [From, To); either end may lie in a gap
	Aborted   []record.Aborted      // the transactions with a record or the marker in that range, ascending by First
	Epochs    []EpochStart          // ascending
}

// EpochStart is the offset at which a leader epoch began.
type EpochStart struct {
	Epoch record.Epoch
	Start record.Offset
}

// Footer is the index of a segment. It is immutable.
type Footer struct {
	Description
	Chunks []Chunk // ascending; none if the range has no batch
}

// Chunk is a run of whole batches with a checksum, and the smallest unit that is read.
type Chunk struct {
	Position       int64 // in the object, in bytes
	Size           int   // in bytes
	CRC            uint32
	From, To       record.Offset // the base offset of its first batch, and the offset after its last
	MaxTimestampMs int64         // the largest of its own batches, control batches included
}

// DataSize is the size of all batches in bytes.
func (f *Footer) DataSize() int64 {
	if len(f.Chunks) == 0 {
		return 0
	}
	last := f.Chunks[len(f.Chunks)-1]
	return last.Position + int64(last.Size)
}

// Ref returns the reference to the segment under a key.
func (f *Footer) Ref(key string) Ref {
	size := encodedSize(int64(len(f.Chunks)), int64(len(f.Aborted)), int64(len(f.Epochs)))
	return Ref{Key: key, ID: f.ID, Size: f.DataSize() + size, FooterSize: int(size)}
}

// MaxTimestampMs is the largest timestamp of all batches, or -1.
func (f *Footer) MaxTimestampMs() int64 {
	largest := int64(-1)
	for _, c := range f.Chunks {
		largest = max(largest, c.MaxTimestampMs)
	}
	return largest
}

// ChunkAt returns the index of the first chunk that ends after an offset, or len(f.Chunks).
func (f *Footer) ChunkAt(offset record.Offset) int {
	return sort.Search(len(f.Chunks), func(i int) bool { return f.Chunks[i].To > offset })
}

// ChunkAtTime returns the index of the first chunk, from the index first on, with a timestamp of at least ms, or len(f.Chunks).
func (f *Footer) ChunkAtTime(first int, ms int64) int {
	for i := first; i < len(f.Chunks); i++ {
		if f.Chunks[i].MaxTimestampMs >= ms {
			return i
		}
	}
	return len(f.Chunks)
}

// validate checks what readers rely on. It runs before a footer is written, and after it is read.
func (f *Footer) validate() error {
	next := f.From
	for i, c := range f.Chunks {
		if c.From < next || c.To <= c.From || c.Size < record.HeaderSize {
			return fmt.Errorf("chunk %d has offsets [%d, %d) in %d bytes, after offset %d", i, c.From, c.To, c.Size, next)
		}
		next = c.To
	}
	if f.From < 0 || f.To < next {
		return fmt.Errorf("the range [%d, %d) does not cover batches that end at offset %d", f.From, f.To, next)
	}
	for i := 1; i < len(f.Aborted); i++ {
		if f.Aborted[i].First < f.Aborted[i-1].First {
			return fmt.Errorf("aborted transaction %d is out of order", i)
		}
	}
	return nil
}
