//go:build node || integration

package cli

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: records are as far apart as their timestamps, at any speed; what is old or has no time does not wait; a late record does not
// make the next ones late. Method: a clock that goes on by each wait, and by what a sender loses.
func TestPace(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	for name, tt := range map[string]struct {
		pace   pace
		loses  time.Duration // after each record
		stamps []int64
		waits  []time.Duration
	}{
		"own pace":     {pace{speed: 1}, 0, []int64{5000, 5000, 5250, 8000}, []time.Duration{0, 0, 250 * ms, 2750 * ms}},
		"faster":       {pace{speed: 10}, 0, []int64{0, 1, 10001}, []time.Duration{0, ms / 10, s}},
		"slower":       {pace{speed: 0.5}, 0, []int64{1000, 2000}, []time.Duration{0, 2 * s}},
		"max":          {pace{speed: math.Inf(1)}, 0, []int64{0, math.MaxInt64}, []time.Duration{0, 0}},
		"out of order": {pace{speed: 1}, 0, []int64{1000, 3000, 2000, 4000}, []time.Duration{0, 2 * s, 0, s}},
		"no time":      {pace{speed: 1}, 0, []int64{-1, 9000, -1, 10000}, []time.Duration{0, 0, 0, s}},
		"capped":       {pace{speed: 2, maxGap: s}, 0, []int64{0, 1000, 3600_000, 3601_000}, []time.Duration{0, s / 2, s, s / 2}},
		"made up for":  {pace{speed: 1}, 300 * ms, []int64{0, 100, 200, 2000}, []time.Duration{0, 0, 0, 1100 * ms}},
		"ages":         {pace{speed: 1e-9}, 0, []int64{0, math.MaxInt64}, []time.Duration{0, longestReplay}},
	} {
		now := time.Unix(1_800_000_000, 0)
		var waits []time.Duration
		for _, at := range tt.stamps {
			wait := tt.pace.wait(now, at)
			waits, now = append(waits, wait), now.Add(wait+tt.loses)
		}
		if !slices.Equal(waits, tt.waits) {
			t.Errorf("%s: waits %v, want %v", name, waits, tt.waits)
		}
	}
}

// Goal: speeds are read as people write them. Method: a table; 0 stands for an error.
func TestParseSpeed(t *testing.T) {
	for text, want := range map[string]float64{
		"1x": 1, "10X": 10, "0.5x": 0.5, ".5": 0.5, "2×": 2, "MAX": math.Inf(1), "0x": 0, "-1x": 0, "x": 0, "nan": 0, "0,5x": 0, "fast": 0,
	} {
		if got, err := parseSpeed(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
}

// Goal: a merge gives out exactly the records of its stretches, by time, and holds little however the partitions lie to each other.
// Method: random partitions with holes, some empty and some far ahead in time, fetched in random pieces, against a sort of all.
func TestMerge(t *testing.T) {
	const partitions, share, piece = 5, 4 * 128, 3
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		logs, offsetRanges := make([][]client.Record, partitions), map[record.Partition]span{}
		var want, got []client.Record
		for p := range record.Partition(partitions) {
			s := span{record.Offset(rng.IntN(20)), record.Offset(rng.IntN(100))}
			offsetRanges[p] = s
			for o, at := s.from, rng.Int64N(3)*100; o < 100; o, at = o+1+record.Offset(rng.IntN(3)), at+rng.Int64N(4) {
				if logs[p] = append(logs[p], client.Record{Partition: p, Offset: o, TimestampMs: at}); o < s.until {
					want = append(want, logs[p][len(logs[p])-1])
				}
			}
		}
		slices.SortStableFunc(want, func(a, b client.Record) int { return cmp.Compare(a.TimestampMs, b.TimestampMs) })
		m := newMerge(offsetRanges, partitions, share)
		for m.starved > 0 || m.head() != nil {
			if m.starved == 0 {
				got = append(got, *m.head())
				m.pop()
			} else if p := rng.IntN(partitions); m.tracks[p] != nil && m.wants(m.tracks[p]) {
				n, next := min(rng.IntN(piece+1), len(logs[p])), record.Offset(100)
				for i := range n {
					m.add(&logs[p][i])
				}
				if logs[p] = logs[p][n:]; len(logs[p]) > 0 {
					next = logs[p][0].Offset
				}
				if m.reached(record.Partition(p), next); m.tracks[p].bytes >= share+piece*128 {
					t.Fatalf("seed %d: partition %d holds %d bytes", seed, p, m.tracks[p].bytes)
				}
			}
		}
		if !slices.EqualFunc(got, want, func(a, b client.Record) bool { return a.Partition == b.Partition && a.Offset == b.Offset }) {
			t.Fatalf("seed %d:\n got %v\nwant %v", seed, got, want)
		}
	}
}
