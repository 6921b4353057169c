package segmentfile

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

const (
	testKey        = "the/segment"
	testChunkBytes = 400
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sample is a random segment with offset gaps, unordered times, markers, emptied batches and batches larger than a chunk.
type sample struct {
	batches []record.Batch
	object  []byte
	footer  *Footer
}

func newSample(t testing.TB, seed uint64, batches int) (s sample) {
	r := rand.New(rand.NewPCG(seed, 1))
	d := Description{ID: ID{byte(seed), 1}, Partition: record.TopicPartition{Topic: record.TopicID{7}, Partition: 3}}
	d.From = record.Offset(r.Int64N(1 << 40))
	d.To = d.From + record.Offset(r.IntN(2))
	var out bytes.Buffer
	w := NewWriter(&out)
	w.ChunkBytes = testChunkBytes
	for i := range batches {
		var builder record.Builder
		for range 1 + r.IntN(3) {
			check(t, builder.Append(&record.Record{TimestampMs: r.Int64N(1000), Value: make([]byte, 1<<r.IntN(10))}))
		}
		frame, err := builder.Build(0, record.CodecNone)
		check(t, err)
		b := record.Batch(frame)
		switch r.IntN(5) {
		case 0:
			b = record.Marker{Producer: record.ProducerID(i)}.Frame(0, r.Int64N(1000))
			d.Aborted = append(d.Aborted, record.Aborted{Producer: record.ProducerID(i), First: d.To - 5, Last: d.To})
		case 1:
			b = b.AppendEmptied(nil)
			d.Epochs = append(d.Epochs, EpochStart{Epoch: record.Epoch(i), Start: d.To})
		}
		b.SetBaseOffset(d.To)
		d.To = b.LastOffset() + 1 + record.Offset(r.IntN(2)*r.IntN(5))
		s.batches = append(s.batches, b)
	}
	for run := range slices.Chunk(s.batches, 1+r.IntN(5)) {
		check(t, w.Append(slices.Concat(run...)))
		if int64(out.Len()) != w.Size() {
			t.Fatalf("the writer holds back %d bytes", w.Size()-int64(out.Len()))
		}
	}
	footer, err := w.Finish(d)
	check(t, err)
	s.footer, s.object = footer, out.Bytes()
	return s
}

// readAll stores an object, and returns the batches up to the first error.
func readAll(t testing.TB, object []byte, ref Ref) (r *Reader, all []byte, err error) {
	store := &objectstoretest.Memory{}
	check(t, objectstore.PutBytes(t.Context(), store, testKey, object))
	if r, err = Open(t.Context(), store, ref); err != nil {
		return nil, nil, err
	}
	for batches, err := range r.All(t.Context()) {
		if err != nil {
			return r, all, err
		}
		all = append(all, batches...)
	}
	return r, all, nil
}

// Goal: a segment returns its batches and footer, and its index finds what a scan finds. Method: random segments.
func TestRoundTrip(t *testing.T) {
	for seed := range uint64(200) {
		s := newSample(t, seed, int(seed%30))
		ref := s.footer.Ref(testKey)
		ref.FooterSize = []int{ref.FooterSize, 0, trailerSize}[seed%3]
		r, all, err := readAll(t, s.object, ref)
		if err != nil || !bytes.Equal(all, slices.Concat(s.batches...)) || !reflect.DeepEqual(r.Footer, s.footer) {
			t.Fatalf("seed %d: the segment differs: %v", seed, err)
		}
		hasFirst := func(chunk int, matches func(record.Batch) bool) bool {
			i := slices.IndexFunc(s.batches, matches)
			if i < 0 {
				return chunk == len(r.Chunks)
			}
			got, err := r.ReadChunks(t.Context(), chunk, chunk+1, nil)
			return err == nil && bytes.Contains(got, s.batches[i]) && len(got) <= max(testChunkBytes, len(s.batches[i]))
		}
		for offset := r.From; offset <= r.To; offset++ {
			if !hasFirst(r.ChunkAt(offset), func(b record.Batch) bool { return b.LastOffset() >= offset }) {
				t.Fatalf("seed %d: wrong chunk for offset %d", seed, offset)
			}
		}
		for _, of := range s.batches {
			for _, ms := range []int64{of.MaxTimestampMs(), of.MaxTimestampMs() + 1} {
				if !hasFirst(r.ChunkAtTime(0, ms), func(b record.Batch) bool { return b.MaxTimestampMs() >= ms }) {
					t.Fatalf("seed %d: wrong chunk for time %d", seed, ms)
				}
			}
		}
	}
}

// Goal: all damage is an error that names the object, and spares the other chunks. Method: flip a bit in each byte, and cut there.
func TestEveryByteIsVerified(t *testing.T) {
	s := newSample(t, 1, 12)
	for at := range s.object {
		flipped := bytes.Clone(s.object)
		flipped[at] ^= 1 << (at % 8)
		for _, object := range [][]byte{flipped, s.object[:at]} {
			r, _, err := readAll(t, object, s.footer.Ref(testKey))
			if err == nil || !strings.Contains(err.Error(), testKey) {
				t.Fatalf("byte %d of %d: %v", at, len(object), err)
			}
			for i := 0; r != nil && i < len(r.Chunks); i++ {
				within := at - int(r.Chunks[i].Position)
				_, err := r.ReadChunks(t.Context(), i, i+1, nil)
				if errors.Is(err, objectstore.ErrDamaged) != (0 <= within && within < r.Chunks[i].Size) {
					t.Fatalf("byte %d, chunk %d: %v", at, i, err)
				}
			}
		}
	}
}

// Goal: an intact object is rejected if it is another segment, or of a newer format. Method: change the id, then the version.
func TestForeignSegments(t *testing.T) {
	s := newSample(t, 2, 3)
	other := s.footer.Ref(testKey)
	other.ID = NewID()
	if _, _, err := readAll(t, s.object, other); !errors.Is(err, objectstore.ErrDamaged) {
		t.Errorf("swapped: %v", err)
	}
	s.object[len(s.object)-len(magic)-1]++
	if _, _, err := readAll(t, s.object, s.footer.Ref(testKey)); err == nil || !strings.Contains(err.Error(), "format 2") {
		t.Errorf("newer: %v", err)
	}
}

// Goal: no invalid segment is finished, even if the caller ignores an error. Method: a table.
func TestWriterRejects(t *testing.T) {
	b := newSample(t, 3, 1).batches[0]
	from, to := b.BaseOffset(), b.LastOffset()+1
	for name, c := range map[string]struct {
		batches  []byte
		from, to record.Offset
	}{
		"repeated": {slices.Concat(b, b), from, to}, "cut": {b[:len(b)-1], from, to}, "late start": {b, from + 1, to},
		"early end": {b, from, to - 1},
	} {
		w := NewWriter(io.Discard)
		_ = w.Append(c.batches)
		if _, err := w.Finish(Description{From: c.from, To: c.to}); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// Goal: no object makes a reader panic, and an accepted one is what a writer would write. Method: fuzz, with a trailer that fits.
func FuzzSegment(f *testing.F) {
	for batches := range 5 {
		s := newSample(f, 0, batches)
		f.Add(s.object[:s.footer.DataSize()], s.object[s.footer.DataSize():len(s.object)-trailerSize])
	}
	f.Fuzz(func(t *testing.T, data, footer []byte) {
		raw := slices.Concat(data, footer)
		sealed := append(append32(slices.Clone(raw), crc32.Checksum(footer, castagnoli), uint32(len(footer)+trailerSize), Version), magic...)
		for _, object := range [][]byte{raw, sealed} {
			r, all, err := readAll(t, object, Ref{Key: testKey, ID: ID{0, 1}, Size: int64(len(object))})
			if err == nil && !bytes.Equal(append(all, r.encode()...), object) {
				t.Fatal("it encodes differently")
			}
		}
	})
}
