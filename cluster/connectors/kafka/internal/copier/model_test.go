package copier

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/proto/record"
)

// modelLog is a partition of the other cluster. Beside the bytes it keeps each record's fate, from which tests know what to expect.
type modelLog struct {
	t          testing.TB
	random     *rand.Rand
	start, end record.Offset
	batches    []*modelBatch
	open       map[record.ProducerID]record.Offset
	aborted    []record.Aborted
}

type modelBatch struct {
	bytes   record.Batch
	records []record.Record // none for a marker
	aborted bool
}

func newModelLog(t testing.TB, seed uint64) *modelLog {
	m := &modelLog{t: t, random: rand.New(rand.NewPCG(seed, 1)), open: map[record.ProducerID]record.Offset{}}
	if m.random.IntN(3) == 0 {
		m.start = 1<<31 + record.Offset(m.random.IntN(100))
		m.end = m.start
	}
	return m
}

// grow writes a batch or ends a transaction.
func (m *modelLog) grow() {
	producer := record.ProducerID(m.random.IntN(5)) // 0 has no ID, 1 is idempotent, and the others are transactional
	if _, isOpen := m.open[producer]; isOpen && m.random.IntN(2) == 0 {
		m.finish(producer, m.random.IntN(2) == 0)
		return
	}
	records := make([]record.Record, 1+m.random.IntN(6))
	for i := range records {
		r := record.Record{Offset: m.end + record.Offset(i), TimestampMs: 1000 + m.random.Int64N(1000)}
		r.Key, r.Value = fmt.Append(nil, m.random.IntN(9)), bytes.Repeat(fmt.Append(nil, m.random.Uint64()), 1+m.random.IntN(9))
		if m.random.IntN(4) == 0 {
			r.Value, r.Headers = nil, []record.Header{{Key: "h", Value: fmt.Append(nil, m.random.Uint64())}, {Key: "null"}}
		}
		records[i] = r
	}
	b := sitetest.NewBatch(m.t, record.Codec(m.random.IntN(5)), m.end, records...)
	if m.random.IntN(5) == 0 {
		b.StampAppendTime(7777)
		for i := range records {
			records[i].TimestampMs = 7777
		}
	}
	if m.random.IntN(5) == 0 {
		const atAttributes, deleteHorizon = 21, 0x40
		binary.BigEndian.PutUint16(b[atAttributes:], binary.BigEndian.Uint16(b[atAttributes:])|deleteHorizon)
		b.StampProducer(record.NoProducer, -1, record.NoSequence)
	}
	if producer == 1 {
		b.StampProducer(producer, 0, 0)
	} else if producer > 1 {
		b.StampTransactional(producer, 0, 0)
		if _, isOpen := m.open[producer]; !isOpen {
			m.open[producer] = m.end
		}
	}
	m.add(b, records)
}

func (m *modelLog) add(b record.Batch, records []record.Record) {
	b.SetBaseOffset(m.end)
	b.SetLeaderEpoch(0)
	m.batches, m.end = append(m.batches, &modelBatch{bytes: b, records: records}), b.LastOffset()+1
}

func (m *modelLog) finish(producer record.ProducerID, commit bool) {
	first := m.open[producer]
	if delete(m.open, producer); !commit {
		m.aborted = append(m.aborted, record.Aborted{Producer: producer, First: first, Last: m.end})
		for _, b := range m.batches {
			b.aborted = b.aborted || b.bytes.ProducerID() == producer && b.bytes.BaseOffset() >= first
		}
	}
	m.add(record.Marker{Producer: producer, Commit: commit}.Frame(0, 1), nil)
}

func (m *modelLog) finishAll() {
	for producer := range record.ProducerID(5) {
		if _, isOpen := m.open[producer]; isOpen {
			m.finish(producer, m.random.IntN(2) == 0)
		}
	}
}

func (m *modelLog) stable() record.Offset {
	stable := m.end
	for _, first := range m.open {
		stable = min(stable, first)
	}
	return stable
}

// compact removes records at random, and empties markers. The last batch keeps at least its header.
func (m *modelLog) compact() {
	var f record.Filter
	for _, b := range m.batches {
		b.records = slices.DeleteFunc(slices.Clone(b.records), func(record.Record) bool { return m.random.IntN(3) == 0 })
		if b.bytes.Control() && m.random.IntN(2) == 0 || b.bytes.Count() == 0 {
			continue
		}
		rest, kept, err := f.Append(nil, b.bytes, 0, func(r record.Record) bool {
			return slices.ContainsFunc(b.records, func(kept record.Record) bool { return kept.Offset == r.Offset })
		})
		if sitetest.Must(m.t, err); kept == 0 {
			b.bytes = b.bytes.AppendEmptied(nil)
		} else if kept < b.bytes.Count() {
			b.bytes = rest
		}
	}
	m.batches = slices.DeleteFunc(m.batches, func(b *modelBatch) bool {
		return b.bytes.Count() == 0 && !b.bytes.Transactional() && b.bytes.LastOffset()+1 < m.end && m.random.IntN(2) == 0
	})
}

// fetch responds as Kafka does: the first batch is whole, and the last may be cut off.
func (m *modelLog) fetch(from record.Offset, maxBytes int) *fetchedPartition {
	p := &fetchedPartition{HighWatermark: int64(m.end), LastStableOffset: int64(m.stable()), LogStartOffset: int64(m.start)}
	if from < m.start || from > m.end {
		return &fetchedPartition{ErrorCode: kerr.OffsetOutOfRange.Code}
	}
	for _, b := range m.batches {
		if b.bytes.LastOffset() >= from && b.bytes.BaseOffset() < m.stable() {
			if p.RecordBatches == nil {
				maxBytes = max(maxBytes, len(b.bytes))
			}
			p.RecordBatches = append(p.RecordBatches, b.bytes...)
		}
	}
	p.RecordBatches = p.RecordBatches[:min(maxBytes, len(p.RecordBatches))]
	for _, a := range m.aborted {
		if a.Last >= from {
			one := kmsg.FetchResponseTopicPartitionAbortedTransaction{ProducerID: int64(a.Producer), FirstOffset: int64(a.First)}
			p.AbortedTransactions = append(p.AbortedTransactions, one)
		}
	}
	return p
}

// committed returns what a consumer with read_committed gets from an offset on.
func (m *modelLog) committed(from record.Offset) (all []record.Record) {
	for _, b := range m.batches {
		for _, r := range b.records {
			if !b.aborted && from <= r.Offset && r.Offset < m.stable() {
				all = append(all, r)
			}
		}
	}
	return all
}

// unpack checks a frame against the contract of mirror.Logs, and returns its batches.
func unpack(t testing.TB, f frame) []record.Batch {
	t.Helper()
	batches, err := sitetest.CheckFrame(f.bytes, f.from)
	sitetest.Must(t, err)
	if end := batches[len(batches)-1].LastOffset() + 1; end != f.to {
		t.Fatalf("the frame to offset %d ends at %d", f.to, end)
	}
	return batches
}

func decode(t testing.TB, batches []record.Batch) []record.Record {
	t.Helper()
	records, err := sitetest.Decode(batches)
	sitetest.Must(t, err)
	return records
}

func wantRecords(t testing.TB, got, want []record.Record) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if !reflect.DeepEqual(got[i], want[i]) {
			t.Fatalf("record %d is %.200s, want %.200s", i, fmt.Sprint(got[i]), fmt.Sprint(want[i]))
		}
	}
	if len(got) != len(want) {
		t.Fatalf("there are %d records, want %d", len(got), len(want))
	}
}

func eachSeed(t *testing.T, seeds uint64, run func(*testing.T, uint64)) {
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { run(t, seed) })
	}
}
