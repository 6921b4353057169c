package actor_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

// A relay passes a number on to the other type, lowered by one, and emits at 0. A negative number goes round for ever.
var (
	relays  = [2]actor.Type[actor.None, int64, actor.None]{newRelay("even"), newRelay("odd")}
	hops    = topology.NewTopic("hops", serde.String, serde.Int64)
	arrived = topology.NewTopic("arrived", serde.String, serde.Int64)
	counts  = topology.NewTopic("counts", serde.String, serde.Int64)

	newRelay = actor.NewType[actor.None, int64, actor.None]
	longAgo  = time.UnixMilli(1_600_000_020_000) // a whole minute
)

// countRelayed counts what the relays emit, by the minute and without grace. They emit to a topic, or to streams.
func countRelayed(b *topology.Builder, viaTopic bool, mode ...actor.Option) {
	var outputs []topology.Stream[string, int64]
	for i, relay := range relays {
		opts := append(mode, actor.SendsTo(relays[1-i]))
		if viaTopic {
			opts = append(opts, actor.Emits(arrived))
		}
		d := actor.Define(b, relay, func(ctx *actor.Context[actor.None, int64, actor.None], n int64) error {
			if n == 0 {
				actor.Emit(ctx, arrived, "k", 1)
			} else {
				actor.Tell(ctx, relays[1-i], fmt.Sprint(ctx.ID()[1:], n&7), n-1)
			}
			return nil
		}, opts...)
		if i == 0 {
			d.Feed(topology.From(b, hops))
		}
		if viaTopic {
			outputs = []topology.Stream[string, int64]{topology.From(b, arrived)}
		} else {
			outputs = append(outputs, actor.Output(d, arrived))
		}
	}
	all, store := outputs[0].Merge(outputs[1:]...).GroupByKey(), topology.WindowKV("minutes", serde.String, serde.Int64)
	final := topology.CountWindowed(all, topology.Tumbling(time.Minute), store, topology.EmitFinal()).ToStream()
	topology.SelectKey(final, serde.String, func(w topology.Windowed[string], _ int64) string { return minuteOf(w.Start) }).To(counts)
}

func minuteOf(t time.Time) string { return t.UTC().Format("2006 15:04") }

func sendHops(d *tt.Driver, i int, n int64) (minute string) {
	at := longAgo.Add(time.Duration(i) * 17 * time.Second)
	tt.SendRecord(d, hops, topology.Record[string, int64]{Key: fmt.Sprintf("%03d", i), Value: n, Meta: topology.Meta{Time: at}})
	return minuteOf(at)
}

func readCounts(d *tt.Driver, into map[string]int64) map[string]int64 {
	for _, r := range tt.Read(d, counts) {
		into[r.Key] += r.Value
	}
	return into
}

// Goal: windows after actors get every record, however long its chain of sends takes, and close although the mailboxes are never
// empty. Method: old inputs with random chains, handler times and crashes, against a plain count.
func TestRandomWindowsAfterActors(t *testing.T) {
	eachSeed(t, func(t *testing.T, seed uint64) {
		random, b := rand.New(rand.NewPCG(seed, 0)), topology.NewBuilder("app")
		countRelayed(b, seed%2 == 0, actor.Concurrent(4))
		d := tt.New(t, built(t, b), tt.Partitions(2), tt.Shuffle(seed), tt.IdleInputsAfter(time.Duration(random.IntN(2))*3*time.Second),
			tt.CallTime(func(tt.Call) time.Duration { return time.Duration(100+random.IntN(900)) * time.Millisecond }))
		if seed%3 > 0 {
			sendHops(d, 0, -1)
		}
		want := map[string]int64{}
		for i := range 40 {
			want[sendHops(d, i, random.Int64N(7))]++
			if d.Advance(time.Duration(random.IntN(600)) * time.Millisecond); random.IntN(15) == 0 {
				d.CrashAfter(1 + random.IntN(50))
			}
		}
		sendHops(d, 100, 0)
		got := map[string]int64{}
		for i := 0; i < 200 && len(readCounts(d, got)) < len(want); i++ {
			d.Advance(time.Second)
		}
		equal(t, "late", d.Passed(), map[string]int{})
		equal(t, "counts", got, want)
	})
}

// Goal: windows close that only clients feed, by later messages and by IdleAfter. Method: no input record at all.
func TestWindowsAfterCalls(t *testing.T) {
	b := topology.NewBuilder("app", topology.IdleAfter(10*time.Minute))
	countRelayed(b, false)
	d := tt.New(t, built(t, b), tt.Partitions(2), tt.StartAt(longAgo))
	tt.SendActor(d, relays[0], "aa", 3)
	tt.SendActor(d, relays[1], "bb", 100)
	d.Advance(time.Minute)
	tt.SendActor(d, relays[0], "cc", 2)
	tt.Expect(d, counts, tt.P(minuteOf(longAgo), int64(2)))
	d.Advance(12 * time.Minute)
	tt.Expect(d, counts, tt.P(minuteOf(longAgo.Add(time.Minute)), int64(1)))
}

// Goal: results of a window can go back to the actors that feed it, without holding that window open. Method: such a loop.
func TestWindowFeedsItsOwnActors(t *testing.T) {
	b := topology.NewBuilder("app")
	a := actor.Define(b, notes, func(ctx *textContext, m string) error {
		if m == "x" {
			actor.Emit(ctx, output, ctx.ID(), m)
		}
		return appendText(ctx, m)
	})
	final := topology.CountWindowed(actor.Output(a, output).GroupByKey(), topology.Tumbling(time.Minute),
		topology.WindowKV("minutes", serde.String, serde.Int64), topology.EmitFinal()).ToStream()
	a.Feed(topology.From(b, input), topology.Map(final, func(w topology.Windowed[string], n int64) (string, string) {
		return w.Key, fmt.Sprint(n)
	}))
	d := tt.New(t, built(t, b), tt.Partitions(2), tt.StartAt(longAgo))
	for range 5 {
		tt.Send(d, input, "a", "x")
		d.Advance(30 * time.Second)
	}
	wantState(t, d, "a", "xxx2xx2")
}

// Goal: a bounded run ends when all chains of sends have, with all windows closed. Method: inline and slow handlers, and a crash.
func TestBoundedRunAwaitsSends(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		b, want := topology.NewBuilder("app", topology.UntilEnd()), map[string]int64{}
		countRelayed(b, false, mode...)
		d := tt.New(t, built(t, b), tt.Partitions(2), takes(70*time.Millisecond))
		for i := range 20 {
			want[sendHops(d, i, int64(i%9))]++
		}
		d.CrashAfter(300)
		d.RunToEnd()
		equal(t, "counts", readCounts(d, map[string]int64{}), want)
	})
}

// Goal: a bounded run does not wait for timers, and later runs fire them and expire states. Method: three runs, hours apart.
func TestBoundedRunLeavesTimers(t *testing.T) {
	b := topology.NewBuilder("app", topology.UntilEnd())
	actor.Define(b, notes, keepTimers, actor.ExpireAfter(time.Hour)).Feed(topology.From(b, input))
	d := tt.New(t, built(t, b), tt.Partitions(2))
	tt.Send(d, input, "a", "x 1h")
	for _, want := range []string{noState, "[x 1h]", noState} {
		d.RunToEnd()
		wantState(t, d, "a", want)
		d.Advance(2 * time.Hour)
	}
}
