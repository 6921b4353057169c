package broker

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// countingLog is a log on a disk that counts what is read of it. Each batch is an entry.
type countingLog struct {
	state.LogStore
	entries      []state.Entry
	has          map[record.Offset]bool
	damaged      uint64 // the index of an entry, or 0
	reads, bytes int
}

// add appends a batch of n records whose values begin with their offsets. Compaction has taken those that keep rejects.
func (s *countingLog) add(t *testing.T, n, size int, codec record.Codec, keep func(record.Offset) bool) {
	var b record.Builder
	base := s.view(0).HighWatermark
	for o := base; o < base+record.Offset(n); o++ {
		if err := b.Append(&record.Record{Value: fmt.Appendf(nil, "%d %s", o, strings.Repeat(".", size))}); err != nil {
			t.Fatal(err)
		}
		s.has[o] = keep == nil || keep(o)
	}
	frame, err := b.Build(state.FrameRoom, codec)
	if err != nil {
		t.Fatal(err)
	}
	batch := record.Batch(frame[state.FrameRoom:])
	batch.SetBaseOffset(base)
	stays := func(r record.Record) bool { return s.has[r.Offset] }
	left, kept, err := new(record.Filter).Append(make([]byte, state.FrameRoom), batch, 0, stays)
	if err != nil {
		t.Fatal(err)
	}
	if kept == 0 {
		frame = batch.AppendEmptied(left)
	} else if int(kept) < n {
		frame = left
	}
	e := state.Entry{Index: uint64(len(s.entries) + 1), Type: state.EntryRecords, Base: base, Last: batch.LastOffset(), Frame: frame}
	s.entries = append(s.entries, e)
}

func (s *countingLog) view(start record.Offset) *segment.View {
	v := segment.View{Replica: 1, Leader: true, LogStart: start}
	if n := len(s.entries); n > 0 {
		v.HighWatermark, v.LogEnd = s.entries[n-1].Last+1, s.entries[n-1].Last+1
	}
	return segment.New(v, uint64(len(s.entries)), nil)
}

func (s *countingLog) Seek(_ record.ReplicaID, o record.Offset) (uint64, error) {
	s.reads++
	return uint64(slices.IndexFunc(s.entries, func(e state.Entry) bool { return e.Last >= o }) + 1), nil
}

func (s *countingLog) Entries(_ record.ReplicaID, lo, hi uint64, maxBytes int, dst []state.Entry) ([]state.Entry, error) {
	for _, e := range s.entries[lo-1 : hi-1] {
		if e.Index == s.damaged {
			return dst, fault.New(fault.CorruptRecord, "entry %d is damaged", e.Index)
		}
		if maxBytes -= len(e.Payload()); maxBytes < 0 && len(dst) > 0 {
			break
		}
		dst, s.bytes = append(dst, e), s.bytes+len(e.Payload())
	}
	return dst, nil
}

func (s *countingLog) pick(recent *recentBatches, start record.Offset, most int, want ...record.Offset) (*picker, error) {
	p := &picker{view: s.view(start), store: s, recent: recent, want: want, most: most}
	p.log.Latest = new(atomic.Pointer[segment.View])
	return p, p.run()
}

func newShelf() *countingLog { return &countingLog{has: map[record.Offset]bool{}} }

// Goal: each wanted offset is read, known as gone, or left because of the limit, whatever the batches look like. Method: random
// logs with compression, gaps and a log start, and random offsets, against what was written.
func TestPickRecords(t *testing.T) {
	for seed := range uint64(30) {
		rng, s, recent := rand.New(rand.NewPCG(seed, 0)), newShelf(), new(recentBatches)
		for range 12 {
			lost := rng.IntN(4)
			s.add(t, 1+rng.IntN(2)*rng.IntN(60), rng.IntN(200), record.Codec(2*rng.IntN(2)), func(record.Offset) bool { return rng.IntN(3) >= lost })
		}
		start := record.Offset(rng.IntN(10))
		for range 10 {
			var want []record.Offset
			for o, step := record.Offset(rng.IntN(9)), 1+rng.IntN(2)*rng.IntN(40); int(o) < len(s.has); o += record.Offset(1 + rng.IntN(step)) {
				want = append(want, o)
			}
			most := 1 + rng.IntN(20_000)
			p, err := s.pick(recent, start, most, want...)
			if err != nil || len(p.want) > 0 && p.bytes < most {
				t.Fatalf("seed %d: %d are left after %d of %d bytes: %v", seed, len(p.want), p.bytes, most, err)
			}
			for _, o := range want[:len(want)-len(p.want)] {
				if !s.has[o] || o < start {
					if len(p.gone) == 0 || p.gone[0] != o {
						t.Fatalf("seed %d: offset %d is not among the gone, %v", seed, o, p.gone)
					}
					p.gone = p.gone[1:]
				} else if len(p.records) == 0 || p.records[0].Offset != o || !strings.HasPrefix(string(p.records[0].Value), fmt.Sprint(o, " ")) {
					t.Fatalf("seed %d: offset %d is not the next of %v", seed, o, p.records)
				} else {
					p.records = p.records[1:]
				}
			}
		}
	}
}

// Goal: dense offsets cost one read, sparse ones not what lies between them, a large batch is read once for all its single
// records and is not kept, and damage names the offset. Method: what the disk has counted.
func TestPickCosts(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	s, recent := newShelf(), new(recentBatches)
	var all []record.Offset
	for o := range record.Offset(500) {
		s.add(t, 1, 800, record.CodecNone, nil)
		all = append(all, o)
	}
	s.add(t, 200, 800, record.CodecSnappy, nil)
	costs := func(what string, reads, bytes int, wishes ...[]record.Offset) {
		s.reads, s.bytes = 0, 0
		for _, want := range wishes {
			if p, err := s.pick(recent, 0, MaxAnswerBytes, want...); err != nil || len(p.records) != len(want) {
				t.Fatalf("%s: %d records, %v", what, len(p.records), err)
			}
		}
		if s.reads != reads || s.bytes > bytes {
			t.Errorf("%s: %d reads of %d bytes, want %d of at most %d", what, s.reads, s.bytes, reads, bytes)
		}
	}
	costs("dense", 1, 420_000, all[:400])
	costs("sparse", 3, 3000, []record.Offset{0, 200, 400})
	costs("one by one", 1, 20_000, []record.Offset{500}, []record.Offset{501}, []record.Offset{699})
	runtime.GC()
	costs("after a collection", 1, 20_000, []record.Offset{502})

	s.damaged = 8
	p, err := s.pick(recent, 0, MaxAnswerBytes, all[5:10]...)
	if fault.CodeOf(err) != fault.CorruptRecord || !strings.Contains(err.Error(), "offset 7") || len(p.records) != 2 || len(p.gone) > 0 {
		t.Errorf("%d records before the damage, %d gone: %v", len(p.records), len(p.gone), err)
	}
}
