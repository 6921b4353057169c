package solo_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

var (
	left, right = topology.NewTopic[string, string]("left", nil, nil), topology.NewTopic[string, string]("right", nil, nil)
	errEnough   = errors.New("enough")
)

func enough() error { return errEnough }

// byValue has the values for keys, so that what follows needs a loop.
func byValue(s topology.Stream[string, string]) topology.Stream[string, string] {
	return topology.SelectKey(s, serde.String, func(_, v string) string { return v })
}

// countsBySecond counts values in windows without a grace: a record that is a millisecond out of order may be late.
func countsBySecond(s topology.Stream[string, string], into map[string]int64, opts ...topology.Option) {
	store := topology.WindowKV[string, int64]("counts", nil, nil, topology.InMemory(), topology.ChangelogOff())
	topology.CountWindowed(byValue(s).GroupByKey(), topology.Tumbling(time.Second).Grace(0), store, opts...).ToStream().
		ForEach(func(k topology.Windowed[string], n int64) { into[fmt.Sprint(k.Key, "@", k.Start.Unix())] = n })
}

// Goal: no record is late because of the order in which partitions are fetched, and a bounded run gives out the windows that are open
// at its end. Method: partitions that are each in order, in batches of all sizes that are answered in a seeded order, counted behind a
// loop without any grace. The control has a single partition, with one record out of order.
func TestWindowsBehindALoopLoseNothing(t *testing.T) {
	for seed := range uint64(12) {
		control := int(seed % 2)
		partitions := 5 - 4*control
		w, want, got := newWorld(t, seed, map[string]int{"left": partitions}), map[string]int64{}, map[string]int64{}
		for p := range min(partitions, 4) { // the fifth stays empty
			var records []record.Record
			for ms := int64(w.random.IntN(20_000)); len(records) < 600; ms += int64(w.random.IntN(100 * (p + 1))) {
				value := fmt.Sprint("v", w.random.IntN(4))
				records = append(records, at(ms, "k", value))
				want[fmt.Sprint(value, "@", ms/1000)]++
			}
			w.write("left", p, 1+w.random.IntN(600), records...)
		}
		if control == 1 {
			w.write("left", 0, 1, at(0, "k", "v0"))
		}
		b := topology.NewBuilder("app", topology.UntilEnd())
		countsBySecond(topology.From(b, left), got, topology.EmitFinal())
		if err := w.run(b); err != nil || w.late != control || !maps.Equal(got, want) {
			t.Fatalf("seed %d: %v; %d late; %d windows of %d", seed, err, w.late, len(got), len(want))
		}
	}
}

// Goal: a join finds all pairs where one side comes through a loop and the other does not, and what is counted behind it, through a
// second loop, is complete. Method: a pair every 100 ms, no grace anywhere, and so few keys that a partition of the loop stays empty.
func TestJoinOfALoopAndATopicKeepsTime(t *testing.T) {
	for seed := range uint64(8) {
		w, got := newWorld(t, seed, map[string]int{"left": 3, "right": 4}), map[string]int64{}
		lefts, rights := make([][]record.Record, 3), make([][]record.Record, 4)
		for i := range int64(1000) {
			key, stranger := fmt.Sprint("k", i%2), fmt.Sprint("s", i)
			lefts[i%3] = append(lefts[i%3], at(100*i, "", key))
			for _, k := range []string{key, stranger} {
				p := record.PartitionFor([]byte(k), 4)
				rights[p] = append(rights[p], at(100*i+10, k, "pair"))
			}
		}
		for topic, parts := range map[string][][]record.Record{"left": lefts, "right": rights} {
			for p, records := range parts {
				w.write(topic, p, 7+int(seed)*(p+1)*30, records...)
			}
		}
		b := topology.NewBuilder("app", topology.UntilEnd())
		pairs := topology.JoinStream(byValue(topology.From(b, left)), topology.From(b, right), topology.Within(20*time.Millisecond).Grace(0),
			"pairs", func(_, r string) string { return r })
		countsBySecond(pairs, got)
		err := w.run(b)
		counts := slices.Compact(slices.Sorted(maps.Values(got)))
		if err != nil || w.late > 0 || len(got) != 100 || !slices.Equal(counts, []int64{10}) {
			t.Fatalf("seed %d: %v; %d late; %d windows with %v", seed, err, w.late, len(got), counts)
		}
	}
}

// Goal: a stream that begins at its newest record finds all rows that its table had, and nothing is seen of what the stream had before.
// Method: the stream's record is written as soon as the positions are known, and is older than the table's rows.
func TestTableIsLoadedBeforeTheStream(t *testing.T) {
	for seed := range uint64(6) {
		w := newWorld(t, seed, map[string]int{"left": 2, "right": 2})
		for i := range 50 {
			w.write("right", int(record.PartitionFor([]byte("k"), 2)), 1, at(int64(1000+i), "k", fmt.Sprint("row ", i)))
		}
		w.write("left", 0, 1, at(1, "", "k"))
		w.located, w.caughtUp = func() { w.write("left", 1, 1, at(2, "", "k")) }, enough
		var got []string
		b := topology.NewBuilder("app")
		table := topology.TableFrom(b, right, topology.KV[string, string]("rows", nil, nil, topology.InMemory(), topology.ChangelogOff()))
		topology.LeftJoinTable(byValue(topology.From(b, left, topology.FromLatest())), table, func(_, r string, _ bool) string { return r },
			topology.TableFirst()).ForEach(func(_, v string) { got = append(got, v) })
		if err := w.run(b); !errors.Is(err, errEnough) || !slices.Equal(got, []string{"row 49"}) {
			t.Fatalf("seed %d: %v; found %q", seed, err, got)
		}
	}
}

// Goal: loops hold little however much goes through them, and stores count. Method: 24 MB through a loop, where one partition is a
// thousand times as dense in time as the other; then the same into a table.
func TestLoopsAreTrimmedAndStoresCounted(t *testing.T) {
	w, filler := newWorld(t, 1, map[string]int{"left": 2}), strings.Repeat("x", 2000)
	for p, step := range []int64{1, 1000} {
		var records []record.Record
		for i := range int64(6000) {
			records = append(records, at(i*step, fmt.Sprint(p, "/", i), filler))
		}
		w.write("left", p, 100, records...)
	}
	b, n := topology.NewBuilder("app", topology.UntilEnd()), 0
	topology.From(b, left).Repartition("again").ForEach(func(_, _ string) { n++ })
	if err := w.run(b); err != nil || n != 12_000 || w.mostHeld > 6<<20 {
		t.Fatalf("%v; %d records, %d bytes held", err, n, w.mostHeld)
	}
	b = topology.NewBuilder("app", topology.UntilEnd())
	topology.TableFrom(b, left, topology.KV[string, string]("rows", nil, nil, topology.InMemory(), topology.ChangelogOff()))
	if err := w.run(b); err != nil || w.mostHeld < 24e6 || w.mostHeld > 30e6 {
		t.Fatalf("%v; %d bytes held", err, w.mostHeld)
	}
}

// Goal: a fetch that may pass is tried again, records that are deleted meanwhile are passed over, and a rejection ends the run.
// Method: a port that does each once.
func TestFetchesThatFail(t *testing.T) {
	w := newWorld(t, 1, map[string]int{"left": 1})
	w.write("left", 0, 1, at(1, "k", "gone"), at(2, "k", "seen"), at(3, "k", "denied"))
	w.located = func() { w.logs["left"][0].start = 1 }
	w.refuse = func(f broker.Fetch) error {
		switch {
		case w.fetches == 2:
			return fault.New(fault.NotLeader, "it moves")
		case f.Partitions[0].From == 2:
			return fault.New(fault.TopicDenied, "no")
		}
		return nil
	}
	var got []string
	b := topology.NewBuilder("app")
	topology.From(b, left).ForEach(func(_, v string) { got = append(got, v) })
	if err := w.run(b); fault.CodeOf(err) != fault.TopicDenied || !slices.Equal(got, []string{"seen"}) || w.resets != 1 {
		t.Fatalf("%v; read %q with %d resets", err, got, w.resets)
	}
}

// Goal: whatever ends a run, all that was fetched is released and no fetch waits on. Method: an error and a panic in the middle of a
// batch, while other partitions are asked for; the world checks.
func TestNothingIsLeftBehind(t *testing.T) {
	for _, end := range []func() error{enough, func() error { panic(errEnough) }} {
		w := newWorld(t, 1, map[string]int{"left": 3})
		for p := range 2 {
			w.write("left", p, 2, at(1, "k", "a"), at(2, "k", "b"), at(3, "k", "c"))
		}
		b := topology.NewBuilder("app")
		topology.TryForEach(topology.From(b, left), func(context.Context, topology.Record[string, string]) error { return end() })
		err := func() (err error) {
			defer func() {
				if p := recover(); p != nil {
					err = p.(error)
				}
			}()
			return w.run(b)
		}()
		if !errors.Is(err, errEnough) {
			t.Errorf("it has ended with %v", err)
		}
	}
}

// Goal: a topology that writes to the cluster is rejected. Method: a sink.
func TestSinkIsRefused(t *testing.T) {
	b := topology.NewBuilder("app")
	topology.From(b, left).To(right)
	if err := newWorld(t, 1, map[string]int{"left": 1}).run(b); fault.CodeOf(err) != fault.InvalidRequest {
		t.Fatal(err)
	}
}
