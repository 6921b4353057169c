package copier

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

func response(batches ...[]byte) *fetchedPartition {
	return &fetchedPartition{HighWatermark: 1 << 40, LastStableOffset: 1 << 40, RecordBatches: slices.Concat(batches...)}
}

func wordBatch(t testing.TB, base record.Offset, words string) record.Batch {
	return sitetest.NewBatch(t, record.CodecNone, base, sitetest.Words(words)...)
}

// Goal: the frames have exactly the committed records, with their offsets and times, and end where the log does. Method: random logs with
// every codec, transactions and compaction, fetched in random sizes from a random offset.
func TestFramesHaveTheCommittedRecords(t *testing.T) {
	eachSeed(t, 100, func(t *testing.T, seed uint64) {
		m := newModelLog(t, seed)
		for range 30 {
			m.grow()
		}
		if seed%2 == 0 {
			m.compact()
		}
		first := m.start + record.Offset(m.random.Int64N(int64(m.stable()-m.start)/4+1))
		var got []record.Record
		for next := first; next < m.stable(); {
			f, bad := pack(m.fetch(next, m.random.IntN(1500)), next, seed%3 == 0, new(unfinished))
			if f.to == next && seed%2 == 0 { // compaction has removed all up to an open transaction
				break
			}
			if bad != nil || f.to <= next || f.holes && seed%2 == 1 {
				t.Fatalf("from %d: to %d, holes %v, %v", next, f.to, f.holes, bad)
			}
			got, next = append(got, decode(t, unpack(t, f))...), f.to
		}
		wantRecords(t, got, m.committed(first))
	})
}

// Goal: a batch is not encoded anew without need. Method: the bytes of its records, for each codec.
func TestBatchesStayCompressed(t *testing.T) {
	for codec := range record.CodecZstd + 1 {
		b := sitetest.NewBatch(t, codec, 5, sitetest.Words(strings.Repeat("repeated ", 100))...)
		b.StampTransactional(3, 1, 0)
		f, _ := pack(response(b), 5, false, new(unfinished))
		if got := unpack(t, f)[0]; got.Codec() != codec || !bytes.Equal(got[record.HeaderSize:], b[record.HeaderSize:]) {
			t.Errorf("%v has become %v", b, got)
		}
	}
}

// Goal: a batch that cannot be copied is named, and those before it are kept. Method: each kind after a good batch.
func TestBadBatchesAreNamed(t *testing.T) {
	changed := func(change func(record.Batch)) []byte {
		b := wordBatch(t, 2, "c d")
		change(b)
		return b
	}
	restamp := func(b record.Batch) { b.StampProducer(record.NoProducer, -1, record.NoSequence) }
	for why, second := range map[string][]byte{
		"has message format 1":    changed(func(b record.Batch) { b[16] = 1 })[:34],
		"checksum":                changed(func(b record.Batch) { b[len(b)-2]++ }),
		"shorter than its header": changed(func(b record.Batch) { binary.BigEndian.PutUint32(b[8:], 3) }),
		"begins before the end":   changed(func(b record.Batch) { b.SetBaseOffset(1) }),
		"offsets are negative":    changed(func(b record.Batch) { b.SetBaseOffset(-7) }),
		"unknown codec 6":         changed(func(b record.Batch) { b[22] = 6; restamp(b) }),
		"cannot be decoded":       changed(func(b record.Batch) { b[22] = 1; restamp(b) }),
		"takes at most 10485760":  sitetest.NewBatch(t, record.CodecNone, 2, record.Record{Value: make([]byte, mirror.MaxBatchBytes)}),
	} {
		f, bad := pack(response(wordBatch(t, 0, "a b"), second), 0, true, new(unfinished))
		if bad == nil || bad.Offset != 2 || !strings.Contains(bad.Error(), why) || f.to != 2 || len(decode(t, unpack(t, f))) != 2 {
			t.Errorf("%s: a frame to %d, and %v", why, f.to, bad)
		}
	}
}

// Goal: no frame exceeds an append, and all records still arrive. Method: a batch of exactly the limit before a marker, and a larger
// batch that begins below the end.
func TestFramesFitAnAppend(t *testing.T) {
	overhead := len(sitetest.NewBatch(t, record.CodecNone, 0, record.Record{Value: make([]byte, 5<<20)})) - 5<<20
	exact := sitetest.NewBatch(t, record.CodecNone, 0, record.Record{Value: make([]byte, mirror.MaxBatchBytes-overhead)})
	marker := record.Batch(record.Marker{Producer: 1, Commit: true}.Frame(0, 1))
	marker.SetBaseOffset(1)
	if f, bad := pack(response(exact, marker), 0, false, new(unfinished)); bad != nil || f.to != 1 || len(unpack(t, f)) != 1 {
		t.Fatalf("a frame to %d, and %v", f.to, bad)
	}

	large := sitetest.NewBatch(t, record.CodecNone, 0, slices.Repeat([]record.Record{{Value: make([]byte, 1<<20)}}, 12)...)
	var ends []record.Offset
	for next := record.Offset(1); next < 12; next = ends[len(ends)-1] {
		f, bad := pack(response(large), next, false, new(unfinished))
		if bad != nil || len(decode(t, unpack(t, f))) != int(f.to-next) {
			t.Fatalf("from %d to %d: %v", next, f.to, bad)
		}
		ends = append(ends, f.to)
	}
	if !slices.Equal(ends, []record.Offset{10, 12}) {
		t.Fatalf("the frames end at %v", ends)
	}
}

// Goal: a gap counts as only markers if it provably is. Method: random logs; whenever fill says so, the model must agree.
func TestGapsOfOnlyMarkers(t *testing.T) {
	recognized := 0
	eachSeed(t, 100, func(t *testing.T, seed uint64) {
		m := newModelLog(t, seed)
		for range m.random.IntN(12) {
			m.grow()
		}
		m.finishAll()
		var open unfinished
		for next := m.start; next < m.end; {
			f, _ := pack(m.fetch(next, 1), next, false, &open)
			next = f.to
			for start := next + 1; start <= m.end; start++ {
				if !open.fill(next, start) {
					continue
				}
				if recognized++; slices.ContainsFunc(m.batches, func(b *modelBatch) bool {
					return !b.bytes.Control() && next <= b.bytes.BaseOffset() && b.bytes.BaseOffset() < start
				}) {
					t.Fatalf("the offsets %d to %d have records", next, start)
				}
			}
		}
	})
	if recognized == 0 && !t.Failed() {
		t.Error("no gap was recognized")
	}
}

// FuzzPack wants a frame that keeps the contract, or none, from any response. It mends the first checksum, to get past it.
func FuzzPack(f *testing.F) {
	for seed := range uint64(8) {
		m := newModelLog(f, seed)
		for range 6 {
			m.grow()
		}
		m.finishAll()
		f.Add(m.fetch(m.start, 1<<20).RecordBatches, int64(m.start)+rand.New(rand.NewPCG(seed, 2)).Int64N(3), int64(2), seed%2 == 0)
	}
	f.Fuzz(func(t *testing.T, batches []byte, from, abortedProducer int64, careful bool) {
		p := response(batches)
		if b, _, err := record.Next(p.RecordBatches); err == nil {
			b.StampProducer(b.ProducerID(), b.ProducerEpoch(), b.BaseSequence())
		}
		p.AbortedTransactions = []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: abortedProducer}}
		got, bad := pack(p, record.Offset(max(from, 0)), careful, new(unfinished))
		if bad != nil && bad.Offset < got.to {
			t.Fatalf("%v, but the frame ends at %d", bad, got.to)
		}
		if got.bytes != nil && careful {
			decode(t, unpack(t, got))
		} else if got.bytes != nil {
			unpack(t, got)
		}
	})
}

func BenchmarkPack(b *testing.B) {
	var batches [][]byte
	for base := record.Offset(0); base < 64*16; base += 16 {
		one := sitetest.NewBatch(b, record.CodecNone, base, slices.Repeat([]record.Record{{Value: make([]byte, 1000)}}, 16)...)
		batches = append(batches, one)
	}
	p := response(batches...)
	b.SetBytes(int64(len(p.RecordBatches)))
	b.ReportAllocs()
	for b.Loop() {
		if _, bad := pack(p, 0, false, new(unfinished)); bad != nil {
			b.Fatal(bad)
		}
	}
}
