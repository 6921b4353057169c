package group

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/millstream-io/millstream/partition/compaction"
	"github.com/millstream-io/millstream/partition/producer"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// transactedLog makes a log of random offsets, deletions and markers, and the table that a replica has of its producers.
func transactedLog(rng *rand.Rand, n record.Offset) (log []state.Entry, table *producer.State) {
	table = producer.New()
	for at := range n {
		id, p := record.ProducerID(rng.IntN(2)), record.Partition(rng.IntN(4))
		e := []state.Entry{
			deletion(p), records(commit(p, NoGeneration, at)), marker(id, false), marker(id, true), marker(id, true),
			records(commitBy(id, p, NoGeneration, at)), records(commitBy(id, p, NoGeneration, at)),
		}[rng.IntN(7)]
		e.Index, e.Base, e.Last = uint64(at)+1, at, at
		record.Batch(e.Payload()).SetBaseOffset(at)
		table.Apply(e.Payload(), e.Index, 1)
		log = append(log, e)
	}
	return log, table
}

// Goal: a machine that is given a compacted log, from its beginning or from where it had come, ends as one that had all: with the
// same offsets and the same open transactions. Method: random logs, one pass in which some markers may go. The control takes
// aborted transactions for committed.
func TestCompactedLogGivesTheSameMachine(t *testing.T) {
	const n = 40
	differ := map[bool]int{}
	for seed := range uint64(200) {
		rng, control := rand.New(rand.NewPCG(seed, 4)), seed%4 == 0
		log, table := transactedLog(rng, n)
		b := compaction.NewBuilder(0, 1<<10)
		if b.Decided(table.Stable(n), table.Aborts().In); control {
			b.Decided(table.Stable(n), nil)
		}
		for _, e := range log {
			if _, err := b.Add(e); err != nil {
				t.Fatal(err)
			}
		}
		ripe := rng.IntN(n)
		plan := b.Plan(uint64(ripe), n)
		for _, had := range []int{0, ripe + rng.IntN(n-ripe)} {
			m := replay(log[:had])
			for _, e := range log[had:] {
				if kept, some, err := plan.Keep(e); err != nil {
					t.Fatal(err)
				} else if some {
					_ = m.Apply(kept)
				}
			}
			if !bytes.Equal(m.Snapshot(), replay(log).Snapshot()) {
				if differ[control]++; !control {
					t.Errorf("seed %d, behind %d entries: %+v", seed, had, m.Query(Question{Group: "g", Stable: true}))
				}
			}
		}
	}
	if differ[true] == 0 {
		t.Error("the control was not found")
	}
}
