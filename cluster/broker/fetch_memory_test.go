package broker_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// fixedMemory is a broker.ResponseMemory that reserves spare bytes, and has room for limit.
type fixedMemory struct {
	spare, limit int
	held         atomic.Int64
}

func (m *fixedMemory) Reserve(most int) int {
	m.held.Store(int64(min(most, m.spare)))
	return min(most, m.spare)
}

func (m *fixedMemory) Keep(n int) bool {
	if n <= m.limit {
		m.held.Store(int64(n))
	}
	return n <= m.limit
}

// Goal: a fetch reads what its memory allows, but at least one batch, and none that does not fit. Method: batches of about 1,000 bytes in
// two partitions, in memory and on the disk.
func TestFetchKeepsToItsMemory(t *testing.T) {
	for _, tail := range []int{0, 1} {
		m := start(t, 2, func(m *member) { m.tail = tail })
		for i := range 8 {
			m.put(record.Partition(i%2), 900)
		}
		for _, c := range []struct{ spare, limit, batches int }{{1 << 20, 1 << 20, 8}, {2500, 1 << 20, 2}, {1, 1 << 20, 1}, {1, 500, 0}} {
			f, memory := fetching(1, time.Hour, 0, 0), &fixedMemory{spare: c.spare, limit: c.limit}
			f.Memory = memory
			answer, _ := m.fetch(f)
			a := <-answer
			batches, bytes := 0, 0
			for _, p := range a.Partitions {
				batches += len(offsets(t, p))
				for _, b := range p.Batches {
					bytes += len(b)
				}
			}
			if batches != c.batches || batches > 0 && int64(bytes) != memory.held.Load() {
				t.Errorf("%+v: %d batches of %d bytes, and %d are held", c, batches, bytes, memory.held.Load())
			}
			a.Release()
		}
	}
}

// Goal: a fetch holds no memory while it waits. Method: one that has found fewer bytes than it waits for.
func TestWaitingFetchHoldsNoMemory(t *testing.T) {
	m := start(t, 1, nil)
	m.put(0, 900)
	f, memory := fetching(1500, time.Hour, 0), &fixedMemory{spare: 1 << 20, limit: 1 << 20}
	f.Memory = memory
	answer, _ := m.fetch(f)
	if held := memory.held.Load(); held != 0 {
		t.Errorf("it waits with %d bytes", held)
	}
	m.put(0, 900)
	a := <-answer
	defer a.Release()
	if !equal(offsets(t, a.Partitions[0]), 0, 1) || memory.held.Load() < 1800 {
		t.Errorf("it has %v, and holds %d bytes", offsets(t, a.Partitions[0]), memory.held.Load())
	}
}

// Goal: a batch that decompresses to more than the node has memory for is refused with that limit. Method: 6 MiB of zeros, under a limit
// above and one below.
func TestDecompressionLimit(t *testing.T) {
	for limit, want := range map[int]fault.Code{8 << 20: fault.None, 5 << 20: fault.RecordTooLarge} {
		m := start(t, 1, func(m *member) { m.decompressed = limit })
		zeros := frameOf(record.CodecGzip, record.Record{TimestampMs: time.Now().UnixMilli(), Value: make([]byte, 6<<20)})
		if a := <-m.send(broker.Produce{Topic: "t", Acks: -1, Frame: zeros, Deadline: soon()}); fault.CodeOf(a.Err) != want {
			t.Errorf("limit %d: %v", limit, a.Err)
		}
	}
}
