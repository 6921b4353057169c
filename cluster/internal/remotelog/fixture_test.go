package remotelog

import (
	"bytes"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/state/objectstore/segmentfile"
)

const testChunkBytes = 8 << 10

// fixture is a Reader of one remote log, and what that log holds. It needs fake time.
type fixture struct {
	*Reader
	t        *testing.T
	rng      *rand.Rand
	store    objectstoretest.Memory
	latest   atomic.Pointer[segment.View]
	segments []tiered.Segment
	batches  []record.Batch
	records  []Match
	end      record.Offset
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newFixture uploads segments with the given numbers of batches, of which about four make a chunk.
func newFixture(t *testing.T, seed uint64, c Config, batchCounts ...int) *fixture {
	f := &fixture{t: t, rng: rand.New(rand.NewPCG(seed, 0))}
	for _, n := range batchCounts {
		f.upload(n)
	}
	f.publish(0, f.end, f.segments)
	c.Store, c.Logger = &f.store, slog.New(slog.DiscardHandler)
	if c.CacheDir == "" {
		c.CacheDir = filepath.Join(t.TempDir(), "cache")
	}
	f.Reader = New(c)
	t.Cleanup(f.Close)
	return f
}

// upload adds a segment with unordered timestamps, and with gaps as compaction leaves them.
func (f *fixture) upload(batches int) {
	name := tiered.Name{Dir: "log/", Base: f.end, ID: segmentfile.NewID()}
	footer, err := segmentfile.Put(f.t.Context(), &f.store, name.Key(), func(w *segmentfile.Writer) (segmentfile.Description, error) {
		w.ChunkBytes = testChunkBytes
		for range batches {
			var b record.Builder
			base := f.end + record.Offset(f.rng.IntN(4)/3)
			for f.end = base; f.end < base+3; f.end++ {
				m := Match{f.end, int64(f.end)/4 + f.rng.Int64N(300)}
				f.records = append(f.records, m)
				check(f.t, b.Append(&record.Record{TimestampMs: m.TimestampMs, Value: bytes.Repeat([]byte{byte(f.end)}, 600)}))
			}
			batch, err := b.Build(0, record.CodecNone)
			check(f.t, err)
			record.Batch(batch).SetBaseOffset(base)
			f.batches = append(f.batches, batch)
			check(f.t, w.Append(batch))
		}
		f.end = max(f.end, name.Base+1) + record.Offset(f.rng.IntN(2))
		return segmentfile.Description{ID: name.ID, From: name.Base, To: f.end}, nil
	})
	check(f.t, err)
	ref := footer.Ref(name.Key())
	f.segments = append(f.segments,
		tiered.Segment{Name: name, End: f.end, Size: ref.Size, FooterSize: ref.FooterSize, MaxTimestampMs: footer.MaxTimestampMs()})
}

// fold replaces each three entries by a page.
func (f *fixture) fold(entries []tiered.Segment) (pages []tiered.Segment) {
	for run := range slices.Chunk(entries, 3) {
		page, object := tiered.NewPage(tiered.Name{Dir: "log/", ID: segmentfile.NewID()}, run)
		check(f.t, objectstore.PutBytes(f.t.Context(), &f.store, page.Key(), object))
		pages = append(pages, page)
	}
	return pages
}

func (f *fixture) publish(earliest, local record.Offset, entries []tiered.Segment) {
	list := &tiered.List{Start: earliest, Local: local, Segments: tiered.After(entries, earliest)}
	f.latest.Store(&segment.View{LogStart: local, Remote: list})
}

func (f *fixture) log() Log { return Log{Topic: "t", View: f.latest.Load(), Latest: &f.latest} }

// settle repeats a call until it has a result, or a load has failed.
func settle(call func() Status) error {
	s := call()
	for first := true; s.Pending && (first || s.Err == nil); first = false {
		<-s.Load.ended.Done()
		s = call()
	}
	return s.Err
}

func (f *fixture) read(from record.Offset, maxBytes int) (batches []byte, err error) {
	err = settle(func() Status {
		got := f.Read(f.log(), Request{From: from, MaxBytes: maxBytes})
		batches = slices.Concat(got.Batches...)
		return got.Status
	})
	return batches, err
}

// scan reads up to the local start or the first error, and fails the test at a batch that is wrong or left out.
func (f *fixture) scan(from record.Offset, maxBytes int) error {
	f.t.Helper()
	local := f.latest.Load().LogStart
	want := slices.DeleteFunc(slices.Clone(f.batches), func(b record.Batch) bool { return b.LastOffset() < from || b.BaseOffset() >= local })
	for from < local {
		got, err := f.read(from, maxBytes)
		if err != nil || len(got) == 0 && len(want) == 0 {
			return err
		}
		if len(got) == 0 || len(want) == 0 || len(got) > max(maxBytes, len(want[0])) {
			f.t.Fatalf("offset %d: %d bytes for a limit of %d, with %d batches left", from, len(got), maxBytes, len(want))
		}
		for ; len(got) > 0; want = want[1:] {
			if len(want) == 0 || !bytes.HasPrefix(got, want[0]) {
				f.t.Fatalf("offset %d: wrong batch", from)
			}
			got, from = got[len(want[0]):], want[0].LastOffset()+1
		}
	}
	return nil
}

// pass lets fake time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}
