package streamarchive

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/s2"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

func show(r record.Record) string {
	return fmt.Sprintf("%d %d %q %t %q %t %q", r.Offset, r.TimestampMs, r.Key, r.Key == nil, r.Value, r.Value == nil, r.Headers)
}

// randomArchive returns an archive with gaps, and what read must return for it.
func randomArchive(t testing.TB, seed uint64, valueBytes int) (archive []byte, want []string) {
	random := rand.New(rand.NewPCG(seed, 0))
	var out bytes.Buffer
	w, next := NewWriter(&out, Header{Name: "s"}), record.Offset(0)
	for range random.IntN(4) {
		var records []record.Record
		for range random.IntN(9) {
			next += record.Offset([]int{0, 0, 0, 1, 1 << 33}[random.IntN(5)])
			r := record.Record{Offset: next, TimestampMs: random.Int64N(1 << 41), Key: [][]byte{nil, {}, []byte("k")}[random.IntN(3)]}
			if n := random.IntN(valueBytes); n%3 > 0 {
				r.Value, r.Headers = bytes.Repeat([]byte{'v'}, n-1), []record.Header{{Key: "h", Value: []byte{0xff}}}
			}
			records, want, next = append(records, r), append(want, show(r)), next+1
		}
		next += record.Offset(random.IntN(2))
		_ = w.Records(records, next)
	}
	_ = w.Consumer(Consumer{Next: next})
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes(), append(want, fmt.Sprint("a consumer at ", next, " of ", next))
}

func read(archive []byte) (got []string, _ error) {
	r, err := NewReader(bytes.NewReader(archive))
	for end := record.Offset(0); err == nil; {
		var e Entry
		if e, err = r.Next(); e.Consumer != nil {
			got = append(got, fmt.Sprint("a consumer at ", e.Consumer.Next, " of ", end))
		}
		for rest := e.Frame[min(len(e.Frame), mirror.FrameRoom):]; len(rest) > 0; {
			var b record.Batch
			b, rest, _ = record.Next(rest)
			for one, err := range b.Records(0) {
				if err != nil {
					return got, err
				}
				got = append(got, show(one))
			}
			end = e.To
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return got, err
}

func compress(plain []byte) []byte {
	var out bytes.Buffer
	w := s2.NewWriter(&out, s2.WriterConcurrency(1), s2.WriterBlockSize(4<<10))
	_, _ = w.Write(plain)
	_ = w.Close()
	return out.Bytes()
}

func decompress(archive []byte) []byte {
	plain, _ := io.ReadAll(s2.NewReader(bytes.NewReader(archive), s2.ReaderAllocBlock(blockBytes)))
	return plain
}

// Goal: an archive gives back its records, gaps and end. Method: seeded streams, some with entries that must be divided.
func TestRoundTrip(t *testing.T) {
	for seed := range uint64(100) {
		archive, want := randomArchive(t, seed, []int{9, 9, 9, 9, 9, 9, 9, 9, 9, 600 << 10}[seed%10])
		if got, err := read(archive); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("seed %d: %v\n%.500q\n%.500q", seed, err, got, want)
		}
	}
}

// Goal: no change of an archive passes. Method: cut it at each byte, and change or drop each byte below the compression.
func TestFaults(t *testing.T) {
	archive, _ := randomArchive(t, 1, 9)
	plain := decompress(archive)
	for at := range archive {
		if _, err := read(archive[:at]); !errors.Is(err, ErrCut) {
			t.Fatalf("cut at %d: %v", at, err)
		}
	}
	for at := range plain {
		changed := bytes.Clone(plain)
		changed[at]++
		for _, bad := range [][]byte{changed, append(plain[:at:at], plain[at+1:]...)} {
			_, err := read(compress(bad))
			if err == nil || at < len(signature) != errors.Is(err, ErrForeign) || at == len(signature) != errors.Is(err, ErrNewer) {
				t.Fatalf("byte %d: %v", at, err)
			}
		}
	}
	if _, err := read(compress(plain)); err != nil {
		t.Errorf("the control: %v", err)
	}
}

func FuzzReader(f *testing.F) {
	archive, _ := randomArchive(f, 1, 9)
	f.Add(archive)
	f.Add(decompress(archive))
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, archive := range [][]byte{data, compress(data)} {
			_, err := read(archive)
			if err != nil && !errors.Is(err, ErrCut) && !errors.Is(err, ErrDamaged) && !errors.Is(err, ErrForeign) && !errors.Is(err, ErrNewer) {
				t.Fatal(err)
			}
		}
	})
}

// Goal: Scatter tells records that lie far apart from dense ones. Method: as many records at several distances.
func TestScatter(t *testing.T) {
	const count = 4 * denseMessages
	for step, want := range map[record.Offset]int64{1: -4, 64: 63 - 4, stretchOffsets: count - 1 - 4, 1 << 40: count - 1 - 4} {
		var out bytes.Buffer
		w, records := NewWriter(&out, Header{}), make([]record.Record, count)
		for i := range records {
			records[i].Offset = record.Offset(i) * step
		}
		_ = w.Records(records, records[count-1].Offset+1)
		_ = w.Close()
		r, err := NewReader(&out)
		for err == nil {
			_, err = r.Next()
		}
		if !errors.Is(err, io.EOF) || r.Scatter() != want {
			t.Errorf("%d apart: got %d, want %d: %v", step, r.Scatter(), want, err)
		}
	}
}
