package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the last batch stays in memory only within the node's limit, and can be read in any case. Method: a small and a large batch.
func TestLastBatchIsDropped(t *testing.T) {
	b := newBench(t, newDrive(nil))
	b.limits.TailBytes = 4096
	b.start()
	for _, records := range []int{1, 1000, 1} {
		from := b.mustAppend(records)
		b.do(Watch{ID: 1, Deadline: time.Now().Add(limit)}) // it is answered after the DropCache
		v := b.view.Load()
		if _, cached := v.Cached(from, 1); cached != (records == 1) {
			t.Errorf("%d records: cached is %t", records, cached)
		}
		if got, err := v.Read(b.drive, from, 1); err != nil || len(got) != 1 || int(record.Batch(got[0]).Count()) != records {
			t.Errorf("%d records: read %d batches, %v", records, len(got), err)
		}
	}
}

// Goal: idle replicas drop their caches too, and only once. Method: one of two replicas passes the limit twice.
func TestIdleCachesAreDropped(t *testing.T) {
	tails, drops := &tailCaches{limit: 100}, make([]int, 2)
	shells := []*shell{{tails: tails}, {tails: tails}}
	for i, s := range shells {
		s.p.Config.ID = record.ReplicaID(i)
		s.post = func(any) {
			drops[i]++
			s.countTail(0)
		}
	}
	shells[0].countTail(60)
	for _, peak := range []int{40, 40, 41, 100, 101} {
		shells[1].countTail(peak)
	}
	if !slices.Equal(drops, []int{1, 2}) {
		t.Errorf("drops %v", drops)
	}
}

// Goal: the shares never add up to more than the budget, in whatever order replicas start. Method: each fills its share and falls idle.
func TestTailSharesAddUp(t *testing.T) {
	tails, held := &tailCaches{limit: 1 << 40, shared: 32 << 20}, make([]int, mostSharers)
	var shells []*shell
	for i := range held {
		s := &shell{tails: tails, post: func(any) { held[i] = tails.share(tails.sharers.Load()) }}
		s.p.Config.ID, shells = record.ReplicaID(i), append(shells, s)
		s.countTail(leastTailShare + 1)
		s.post(nil)
		sum := 0
		for _, n := range held {
			sum += n
		}
		if sum > 32<<20 || sum < min((i+1)*mostTailShare, 24<<20) {
			t.Fatalf("%d replicas hold %d bytes", i+1, sum)
		}
	}
	for _, s := range shells {
		s.countTail(0)
	}
	if n := tails.sharers.Load(); n != 0 {
		t.Errorf("%d sharers are left", n)
	}
}

// Goal: a replica keeps to its share, not to the size that it started with. Method: two batches that exceed the node's budget.
func TestTailKeepsToItsShare(t *testing.T) {
	b := newBench(t, newDrive(nil))
	b.limits.SharedTailBytes = 4096
	b.start()
	from := b.mustAppend(1000)
	b.mustAppend(1000)
	b.do(Watch{ID: 1, Deadline: time.Now().Add(limit)})
	if _, cached := b.view.Load().Cached(from, 1); cached {
		t.Error("the first batch is still cached")
	}
}
