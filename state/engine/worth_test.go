package engine

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: compaction is worth it where a quarter of what it goes over is dirty, for all who ask together; little dirt waits
// longer, and nobody waits for ever. Method: logs that ask every half a minute, about buckets of known sizes; compare
// when each gets its turn.
func TestTurns(t *testing.T) {
	const kib, mib = int64(1 << 10), int64(1 << 20)
	shared, own := &handle{}, &handle{}
	type log struct {
		grows int64 // bytes of dirt in half a minute
		in    map[*handle]int64
		want  time.Duration // after which it is its turn; 0: not within a day
	}
	for name, logs := range map[string][]log{
		"a changelog of 1 MiB":       {{mib, map[*handle]int64{own: mib}, 30 * time.Second}},
		"a trickle":                  {{kib, map[*handle]int64{own: 30 * kib}, 6 * time.Minute}},
		"one in a large bucket":      {{mib, map[*handle]int64{shared: 100 * mib}, 25 * 30 * time.Second}},
		"one that is in another too": {{mib, map[*handle]int64{own: mib, shared: 100 * mib}, 25 * 30 * time.Second}},
		"four that pay together": {
			{mib, map[*handle]int64{shared: 100 * mib}, 7 * 30 * time.Second},
			{mib, map[*handle]int64{shared: 100 * mib}, 7 * 30 * time.Second},
			{mib, map[*handle]int64{shared: 100 * mib}, 7 * 30 * time.Second},
			{mib, map[*handle]int64{shared: 100 * mib}, 7 * 30 * time.Second},
		},
		"one that cannot pay beside one that can": {
			{kib, map[*handle]int64{shared: 100 * mib}, 3 * time.Hour},
			{mib, map[*handle]int64{own: mib}, 30 * time.Second},
		},
	} {
		var turns turns
		begin := time.UnixMilli(1_000_000)
		got := make([]time.Duration, len(logs))
		for at := 30 * time.Second; at <= 24*time.Hour; at += 30 * time.Second {
			for i, l := range logs {
				d := state.Dirt{
					Replica: record.ReplicaID(i + 1), Bytes: l.grows * int64(at/(30*time.Second)), SinceMs: begin.UnixMilli(),
				}
				if got[i] == 0 && turns.ask(begin.Add(at), 3*time.Hour, candidate{Dirt: d, in: l.in}) {
					got[i] = at
					turns.served(d.Replica)
				}
			}
		}
		for i, l := range logs {
			if slack := got[i] - l.want; slack < 0 || slack > 30*time.Second {
				t.Errorf("%s: log %d has its turn after %s, not %s", name, i, got[i], l.want)
			}
		}
	}
	var turns turns
	late := state.Dirt{Replica: 1, Bytes: 1, SinceMs: 1, Overdue: true}
	if !turns.ask(time.UnixMilli(2), time.Hour, candidate{Dirt: late, in: map[*handle]int64{own: mib}}) {
		t.Error("what is overdue waits")
	}
}

// Goal: merging copies much only for much. Method: rows of buckets by what is alive in them, and which of them become
// one.
func TestMergedOnlyWithEquals(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct {
		live []int64
		want int
	}{
		{[]int64{1, 5, 2000}, 3},
		{[]int64{300 * mib, 5}, 1},
		{[]int64{300 * mib, 5, 7}, 2},
		{[]int64{300 * mib, 40 * mib, 40 * mib, 2 * mib}, 3},
		{[]int64{300 * mib, 290 * mib}, 1},
		{[]int64{300 * mib, 290 * mib, 11 * mib}, 3},
		{[]int64{5, 300 * mib, 5}, 1},
	} {
		n := &neighbours{}
		for _, live := range c.live {
			h := &handle{}
			h.weight.live = live
			n.from, n.live = append(n.from, source{h: h}), n.live+live
		}
		if n.trim(); len(n.from) != c.want {
			t.Errorf("%v: %d become one, want %d", c.live, len(n.from), c.want)
		}
	}
}

// Goal: who erases without a pause makes few buckets, and who does so now and then never waits long. Method: a class that is asked
// every second for an hour, then once after a day.
func TestBucketsAreClosedEverLater(t *testing.T) {
	for id, want := range map[state.Class]int{state.ClassLong: 9, state.ClassCompact: 180} {
		now := time.UnixMilli(0)
		c := &class{s: &Store{o: Options{Now: func() time.Time { return now }}}, id: id, active: &handle{}}
		asked := func(after time.Duration) bool {
			now = now.Add(after)
			closed := c.oldEnough()
			if closed {
				c.active.id.createdMs = now.UnixMilli()
			}
			return closed
		}
		closed := 0
		for range 3600 {
			if asked(time.Second) {
				closed++
			}
		}
		if closed != want || !asked(24*time.Hour) || !asked(youngBucket) {
			t.Errorf("class %s: %d buckets in an hour, want %d; then it waits %v", id, closed, want, c.young)
		}
	}
}
