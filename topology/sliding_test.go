package topology_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

var slides = topology.NewTopic("windowed", topology.WindowedSerdeFor(serde.String, topology.Sliding(10*ms)), serde.Int64)

// Goal: there is a window for each distinct set of records, with both bounds in it, and one for all that is earlier than its
// size. Method: the records of KIP-450, in order and backwards; then early ones.
func TestSliding(t *testing.T) {
	for _, times := range [][]int64{{10, 14, 15, 22}, {22, 15, 14, 10}} {
		r := newRig(t, windowCount(topology.Sliding(10*ms).Grace(20*ms), topology.EmitFinal()), 1)
		sendAt(r, "k", times...)
		tick(r, 100)
		r.want(got(r, slides), "k[0,11)=1@10 k[4,15)=2@14 k[5,16)=3@15 k[11,22)=2@15 k[12,23)=3@22 k[15,26)=2@22 k[16,27)=1@22")
	}
	r := newRig(t, windowCount(topology.Sliding(10*ms)), 1)
	sendAt(r, "k", 2, 5, 15)
	tombstone(r, payments, 15, "k")
	r.want(got(r, slides), "k[0,11)=1@2 k[0,11)=2@5 k[3,14)=1@5 k[5,16)=2@15 k[6,17)=1@15")
}

// Goal: a record whose own window is over is late, and still counts in windows that are open or begin later. Method: no
// grace, and a key whose first record is late.
func TestSlidingAndLateRecords(t *testing.T) {
	r := newRig(t, windowCount(topology.Sliding(10*ms)), 1)
	tick(r, 100)
	sendAt(r, "k", 89, 95, 101, 97)
	r.want(got(r, slides), "k[91,102)=2@101 k[96,107)=1@101 k[91,102)=3@101 k[96,107)=2@101 k[98,109)=1@101")
	r.want(got(r, lateOnes), "k=1@89 k=1@95 k=1@97")
}

// Goal: however late records are, a window holds those that came before it was over; a record that is rejected is in none; one
// that is tried again counts once; and nothing stays behind. Method: random times far beyond the grace, with the least retention
// and restarts. Each record is a bit of the result.
func TestSlidingHoldsWhatCameInTime(t *testing.T) {
	const apart, grace = 10, 3
	for seed := range uint64(200) {
		rng, failures, calls := rand.New(rand.NewPCG(seed, 0)), 0, 0
		add := func(_ context.Context, r topology.Record[string, int64], sum int64) (int64, error) {
			if calls++; r.Value == 0 && calls == 2 {
				return 0, errors.New("refused in its second window")
			}
			return sum + r.Value, nil
		}
		r := newRig(t, func(b *topology.Builder) {
			windows := topology.Sliding(apart * ms).Grace(grace * ms).Retention((2*apart + 2 + grace) * ms)
			sums := topology.TryAggregateWindowed(topology.From(b, payments).GroupByKey(), windows, func() int64 { return 0 }, add, perKey,
				topology.OnError(topology.Skip.Always))
			stubborn(&failures, sums.ToStream()).To(slides)
		}, 1)
		now, open, bits := int64(20), map[int64]bool{}, map[int64]int64{} // by start
		for i := range 40 {
			now += rng.Int64N(8)
			tick(r, now)
			at, first, bit := now-rng.Int64N(18), now-apart-grace, int64(1)<<i
			if failures, calls = rng.IntN(2), 0; i%5 == 4 {
				failures, bit = 0, 0
			}
			if send(r, payments, at, "k", bit); bit == 0 && calls == 2 || at < first {
				continue
			}
			open[at+1], open[at-apart] = true, open[at-apart] || at-apart >= first
			for start := max(at-apart, first); start <= at; start++ {
				bits[start] |= bit | 1<<62
			}
			if i%7 == 0 {
				r.restart(true)
			}
		}
		maps.DeleteFunc(bits, func(start, _ int64) bool { return !open[start] })
		if got := lastSlides(t, r); !maps.Equal(got, bits) {
			t.Fatalf("seed %d:\ngot      %x\nexpected %x", seed, got, bits)
		}
		tick(r, now+100)
		r.want(rowsInHex(r, "per-key"), "")
	}
}

// lastSlides is the last result of each start, with bit 62 set.
func lastSlides(t *testing.T, r *rig) map[int64]int64 {
	last := map[int64]int64{}
	for _, rec := range r.out[slides.Name] {
		w, keyErr := slides.Key.Decode(rec.Key, serde.Info{})
		sum, err := slides.Value.Decode(rec.Value, serde.Info{})
		if err := errors.Join(keyErr, err); err != nil {
			t.Fatal(err)
		}
		last[w.Start.UnixMilli()] = sum | 1<<62
	}
	return last
}

// Goal: an operator that needs the row before a change gets that of the window itself, unchanged by the user's function. Method:
// lists that grow in place, after a filter that they leave.
func TestSlidingTellsTheRowBefore(t *testing.T) {
	lists := topology.WindowKV("lists", serde.String, serde.JSON[map[int64]bool]())
	r := newRig(t, func(b *topology.Builder) {
		seen := topology.AggregateWindowed(topology.From(b, payments).GroupByKey(), topology.Sliding(10*ms).Grace(10*ms),
			func() map[int64]bool { return map[int64]bool{} },
			func(_ string, v int64, so map[int64]bool) map[int64]bool { so[v] = true; return so }, lists)
		single := seen.Filter(func(_ topology.Windowed[string], so map[int64]bool) bool { return len(so) == 1 })
		topology.MapTableValues(single, func(so map[int64]bool) int64 { return slices.Collect(maps.Keys(so))[0] }).ToStream().To(slides)
	}, 1)
	send(r, payments, 20, "k", 1)
	send(r, payments, 15, "k", 2)
	r.want(got(r, slides), "k[10,21)=1@20 k[5,16)=2@15 k[10,21)=null@20 k[16,27)=1@20")
}

// Goal: rows of sliding windows keep their bytes. Method: one record in time and one that is late.
func TestSlidingRows(t *testing.T) {
	r := newRig(t, windowCount(topology.Sliding(10*ms)), 1)
	sendAt(r, "k", 32)
	sendAt(r, "l", 31)
	r.want(rowsInHex(r, "per-key"), fmt.Sprint("00000000000000166b=00000000000000200000000000000001 ",
		"ff6500000000000000206c= ff6500000000000000216b= ff736b=1602000b ff736c=16010a000000000000001f0000000000000001"))
}

// Goal: a record at the end of time, whose windows cannot be counted, is late and leaves no damaged row. Method: two of them.
func TestSlidingAtTheEndOfTime(t *testing.T) {
	r := newRig(t, func(b *topology.Builder) {
		topology.CountWindowed(topology.From(b, payments).GroupByKey(), topology.Sliding(10*ms), perKey).Late().To(lateOnes)
	}, 1)
	sendAt(r, "k", math.MaxInt64, math.MaxInt64)
	r.want(got(r, lateOnes), "k=1@9223372036854775807 k=1@9223372036854775807")
}
