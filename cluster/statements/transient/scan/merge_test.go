package scan

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/record"
)

const batchRecords = 20

// batchPort has batches of batchRecords records, by partition.
type batchPort struct {
	Port
	batches [][][]byte
}

func (p batchPort) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	at := f.Partitions[0]
	done(broker.Fetched{Partitions: []broker.FetchedPartition{{Batches: p.batches[at.Partition][at.From/batchRecords:][:1]}}})
	return func() {}
}

// randomBatch has tombstones, records that a parked cursor can and cannot keep, and timestamps that repeat and go back.
func randomBatch(t *testing.T, random *rand.Rand, base int) []byte {
	var b record.Builder
	for i := range batchRecords {
		r := record.Record{Key: fmt.Append(nil, random.Int()), TimestampMs: int64(1 + base + i + random.IntN(5))}
		if size := []int{-1, 0, 10, 100, 1000}[random.IntN(5)]; size >= 0 {
			r.Value = slices.Repeat(r.Key, size)
		}
		if err := b.Append(&r); err != nil {
			t.Fatal(err)
		}
	}
	built, err := b.Build(0, []record.Codec{record.CodecNone, record.CodecSnappy}[random.IntN(2)])
	if err != nil {
		t.Fatal(err)
	}
	record.Batch(built).SetBaseOffset(record.Offset(base))
	return built
}

// Goal: a merge without the memory for a batch of each partition visits the same records in the same order. Method: 64 partitions with
// batches of about 80 KiB, in a pool of 2 MiB and without a limit.
func TestMergeWithLittleMemory(t *testing.T) {
	const partitions, start, end = 64, 3, 2*batchRecords - 3
	random, port := rand.New(rand.NewPCG(1, 2)), batchPort{}
	for range partitions {
		port.batches = append(port.batches, [][]byte{randomBatch(t, random, 0), randomBatch(t, random, batchRecords)})
	}
	read := func(pool *budget.Pool) (all []string) {
		s := &Scanner{Port: port, Owner: noOwner{}, Memory: querymemory.Open(pool, caller.Who{})}
		s.extents = map[string][]extent{"t": slices.Repeat([]extent{{start, end}}, partitions)}
		err := s.merge(t.Context(), s.cursors("t", leastFetchBytes), func(c *cursor) error {
			all = append(all, fmt.Sprint(c.number, c.Offset, c.TimestampMs, string(c.Key), c.Value == nil, crc32.ChecksumIEEE(c.Value)))
			return nil
		})
		if err != nil || len(all) != partitions*(end-start) || s.Memory.Held() != 0 {
			t.Fatalf("%d records, %d bytes held: %v", len(all), s.Memory.Held(), err)
		}
		return all
	}
	if !slices.Equal(read(budget.NewPool(2<<20)), read(nil)) {
		t.Error("the records differ")
	}
}
