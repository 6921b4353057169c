package streamarchive

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	signature      = "MILLSTREAM-STREAM"
	archiveVersion = 1

	blockBytes = 256 << 10
	// maxEntryBytes lets the batches of an entry be one append.
	maxEntryBytes = mirror.MaxBatchBytes
	// maxConsumerBytes is more than a request for a consumer has, with twice MaxUnfinished offsets.
	maxConsumerBytes = 2 << 20
)

// The kinds of entries, in their order.
const (
	kindHeader   = 'H'
	kindRecords  = 'R'
	kindDue      = 'S'
	kindConsumer = 'C'
	kindEnd      = 'E'
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Why a Reader rejects an archive.
var (
	ErrForeign = errors.New("the archive was not written by Millstream")
	ErrNewer   = errors.New("the archive was written by a later release of Millstream")
	ErrCut     = errors.New("the archive ends too early")
	ErrDamaged = errors.New("the archive is damaged")
)

// Header is what a stream has beside the settings that its clients see.
type Header struct {
	Name     string            `json:"name"`
	Prefix   string            `json:"prefix"` // of the subjects, which the keys omit
	Created  time.Time         `json:"created"`
	OwnTopic bool              `json:"own_topic"`       // the topic was created for the stream
	Topic    map[string]string `json:"topic,omitempty"` // its other settings

	NoSubjects bool `json:"no_subjects,omitempty"`
	NoWindow   bool `json:"no_duplicate_window,omitempty"`
}

// Consumer is a consumer with its progress.
type Consumer struct {
	Config     jsapi.ConsumerConfig `json:"config"`
	Next       record.Offset        `json:"next"`
	Unfinished []record.Offset      `json:"unfinished,omitempty"`
	Exhausted  []record.Offset      `json:"exhausted,omitempty"`
}

// Progress returns how far the consumer has come.
func (c *Consumer) Progress() *stream.Progress {
	return &stream.Progress{Next: c.Next, Unfinished: c.Unfinished, Exhausted: c.Exhausted}
}

// Writer writes an archive. After an error it writes nothing more, and each method returns that error.
type Writer struct {
	compressed *s2.Writer
	sum        hash.Hash32
	end        record.Offset
	err        error
}

// NewWriter begins an archive. It starts no goroutine.
func NewWriter(to io.Writer, h Header) *Writer {
	w := &Writer{compressed: s2.NewWriter(to, s2.WriterConcurrency(1), s2.WriterBlockSize(blockBytes)), sum: crc32.New(castagnoli)}
	w.write(append([]byte(signature), archiveVersion))
	_ = w.object(kindHeader, h) // the next call returns it
	return w
}

func (w *Writer) write(b []byte) {
	if w.err == nil {
		_, _ = w.sum.Write(b) // a hash never fails
		_, w.err = w.compressed.Write(b)
	}
}

func (w *Writer) entry(kind byte, body []byte) error {
	if len(body) > maxEntryBytes && w.err == nil {
		w.err = fmt.Errorf("a message or a consumer takes %d bytes, and an archive holds at most %d", len(body), maxEntryBytes)
	}
	w.write(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(body))))
	w.write(body)
	return w.err
}

func (w *Writer) object(kind byte, v any) error {
	body, err := json.Marshal(v)
	if err != nil && w.err == nil {
		w.err = err
	}
	return w.entry(kind, body)
}

// Records adds records whose offsets ascend, and says that the stream has no others before end.
func (w *Writer) Records(records []record.Record, end record.Offset) error {
	const pieceBytes = 1 << 20
	for w.end < end && w.err == nil {
		n, to := 0, end
		for size := 0; n < len(records); n++ {
			if size += record.HeaderSize + record.RecordSize(&records[n]); size > pieceBytes && n > 0 {
				break
			}
		}
		if n < len(records) {
			to = records[n-1].Offset + 1
		}
		var frame []byte
		if frame, w.err = mirror.Pack(records[:n], to); w.err == nil {
			_ = w.entry(kindRecords, frame[mirror.FrameRoom:])
		}
		records, w.end = records[n:], to
	}
	return w.err
}

// Due adds at most stream.MaxDue schedules, after all records.
func (w *Writer) Due(due []stream.Due) error { return w.object(kindDue, due) }

// Consumer adds a consumer, after all records.
func (w *Writer) Consumer(c Consumer) error { return w.object(kindConsumer, c) }

// Close ends the archive. One that is not closed is rejected as cut.
func (w *Writer) Close() error {
	if err := w.entry(kindEnd, w.sum.Sum(nil)); err != nil {
		return err
	}
	return w.compressed.Close()
}

// Entry has either records, schedules or a consumer. The caller owns it.
type Entry struct {
	Frame    []byte        // a mirror.Copy.Frame
	From, To record.Offset // the stream's end before and after the Frame
	Due      []stream.Due
	Consumer *Consumer
}

// Reader reads an archive. Its errors have ErrForeign, ErrNewer, ErrCut or ErrDamaged in their chain, or are those of its input.
type Reader struct {
	Header Header

	in       *errorReader
	plain    io.Reader
	sum      hash.Hash32
	end      record.Offset
	complete bool // the records are over

	stretches, messages int64 // so far
}

const (
	// stretchOffsets is how many offsets share a summary in a stream's index, however few of them have records.
	stretchOffsets = 4096
	// denseMessages in each stretch is what the index of any stream may cost.
	denseMessages = 1024
	// maxEnd leaves room for what is written after a restore.
	maxEnd = 1 << 62
)

// Scatter returns how many more stretches of 4096 offsets the batches so far lie in than so many records usually do.
func (r *Reader) Scatter() int64 { return r.stretches - r.messages/denseMessages }

// errorReader remembers its error, since S2 reports the end of its input as damage.
type errorReader struct {
	io.Reader
	err error
}

// Read implements io.Reader.
func (r *errorReader) Read(b []byte) (n int, err error) {
	n, r.err = r.Reader.Read(b)
	return n, r.err
}

// NewReader reads up to the header.
func NewReader(from io.Reader) (*Reader, error) {
	r := &Reader{in: &errorReader{Reader: from}, sum: crc32.New(castagnoli)}
	r.plain = s2.NewReader(r.in, s2.ReaderAllocBlock(blockBytes))
	head := make([]byte, len(signature)+1)
	if err := r.read(head); errors.Is(err, ErrDamaged) {
		return nil, fmt.Errorf("%w, or is no backup of a stream", err)
	} else if err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(head, []byte(signature)) {
		return nil, ErrForeign
	}
	if version := head[len(signature)]; version != archiveVersion {
		return nil, fmt.Errorf("%w: it has version %d, and this node reads %d", ErrNewer, version, archiveVersion)
	}
	kind, body, err := r.entry()
	if err == nil && (kind != kindHeader || json.Unmarshal(body[mirror.FrameRoom:], &r.Header) != nil) {
		err = damaged("it has no header")
	}
	return r, err
}

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

func (r *Reader) read(b []byte) error {
	_, err := io.ReadFull(r.plain, b)
	_, _ = r.sum.Write(b) // a hash never fails
	switch {
	case err == nil:
		return nil
	case errors.Is(r.in.err, io.EOF):
		return ErrCut
	case r.in.err != nil:
		return r.in.err
	}
	return damaged("%v", err)
}

// entry returns a body behind mirror.FrameRoom free bytes.
func (r *Reader) entry() (kind byte, body []byte, _ error) {
	var head [5]byte
	if err := r.read(head[:]); err != nil {
		return 0, nil, err
	}
	size := binary.BigEndian.Uint32(head[1:])
	if size > maxEntryBytes {
		return 0, nil, damaged("an entry has %d bytes", size)
	}
	body = make([]byte, mirror.FrameRoom+size)
	return head[0], body, r.read(body[mirror.FrameRoom:])
}

// Next returns the next entry, and io.EOF after the last of an intact archive.
func (r *Reader) Next() (Entry, error) {
	sum := r.sum.Sum(nil)
	kind, frame, err := r.entry()
	if err != nil {
		return Entry{}, err
	}
	switch body := frame[mirror.FrameRoom:]; {
	case kind == kindRecords && !r.complete:
		return r.records(frame)
	case kind == kindDue:
		var due []stream.Due
		if r.complete = true; bytes.Count(body, []byte(",")) > 2*stream.MaxDue || json.Unmarshal(body, &due) != nil {
			return Entry{}, damaged("its schedules cannot be read")
		}
		return Entry{Due: due}, nil
	case kind == kindConsumer:
		c := new(Consumer)
		r.complete = true
		if len(body) > maxConsumerBytes || json.Unmarshal(body, c) != nil || max(len(c.Unfinished), len(c.Exhausted)) > MaxUnfinished {
			return Entry{}, damaged("a consumer cannot be read")
		}
		return Entry{Consumer: c}, nil
	case kind != kindEnd:
		return Entry{}, damaged("it has an unexpected entry of the kind %q", kind)
	case !bytes.Equal(body, sum):
		return Entry{}, damaged("its checksum is wrong, so a part is missing or has changed")
	}
	switch _, err := io.ReadFull(r.plain, make([]byte, 1)); {
	case r.in.err != nil && !errors.Is(r.in.err, io.EOF):
		return Entry{}, r.in.err
	case !errors.Is(err, io.EOF):
		return Entry{}, damaged("something follows its end")
	}
	return Entry{}, io.EOF
}

// MaxUnfinished bounds Consumer.Unfinished, and Consumer.Exhausted.
const MaxUnfinished = 10_000

func (r *Reader) records(frame []byte) (Entry, error) {
	e := Entry{Frame: frame, From: r.end}
	for rest := frame[mirror.FrameRoom:]; len(rest) > 0 || r.end == e.From; {
		b, after, err := record.Next(rest)
		if err == nil {
			err = b.Check()
		}
		if err != nil {
			return Entry{}, damaged("after sequence %d: %v", r.end, err)
		}
		if b.BaseOffset() < r.end || b.BaseOffset() >= maxEnd {
			return Entry{}, damaged("its sequences do not ascend after %d, or are too high", r.end)
		}
		// Either would make a batch cost more than its bytes say, and a Writer makes neither.
		if b.Codec() != 0 || b.LastOffsetDelta() != max(b.Count(), 1)-1 {
			return Entry{}, damaged("the batch after sequence %d is compressed or has gaps", r.end)
		}
		r.stretches += int64(b.LastOffset()/stretchOffsets - max(b.BaseOffset()/stretchOffsets-1, (r.end-1)/stretchOffsets))
		r.messages += int64(b.Count())
		r.end, rest = b.LastOffset()+1, after
	}
	e.To = r.end
	return e, nil
}
