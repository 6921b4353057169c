package topologytest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: whatever the topology and wherever it crashes, every input has its outputs once. Method: the runs of TestAtLeastOnce,
// all with crashes.
func TestExactlyOnce(t *testing.T) {
	for seed := range uint64(300) {
		if err := run(t, seed, true, false, topology.ExactlyOnce()); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// Goal: a crash at any step of a commit, with or without the disk, changes no count, and with ExactlyOnce no output. Method: a
// word count after a repartition topic crashes after 1, 2, 3, … events, until there are no more. In the control nothing is taken
// back that a task attempt has written after its last commit.
func TestCrashAtEveryStepOfATransaction(t *testing.T) {
	if counts, outputs := crashEverywhere(t, false, topology.ExactlyOnce()); len(counts)+len(outputs) > 0 {
		t.Errorf("exactly once: %v, %v", counts, outputs)
	}
	if counts, outputs := crashEverywhere(t, false); len(counts) > 0 || len(outputs) == 0 {
		t.Errorf("by default: %v, and %d crashes repeat outputs", counts, len(outputs))
	}
	if counts, _ := crashEverywhere(t, true); len(counts) == 0 {
		t.Error("the control counts nothing twice")
	}
}

func crashEverywhere(t *testing.T, keepAborted bool, opts ...topology.BuilderOption) (wrongCounts, wrongOutputs []string) {
	lines, out := topology.NewTopic("lines", serde.String, serde.String), topology.NewTopic("out", serde.String, serde.Int64)
	counts := topology.KV("counts", serde.String, serde.Int64)
	b := topology.NewBuilder("words", opts...)
	words := topology.FlatMapValues(topology.From(b, lines), strings.FieldsSeq)
	topology.GroupBy(words, serde.String, func(_, w string) string { return w }).Count(counts).ToStream().To(out)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	for n, crashed := 2, true; crashed; n++ {
		d := New(t, topo, Partitions(2), option(func(o *options) { o.keepAborted = keepAborted }))
		Send(d, lines, "", "a b a")
		d.CrashAfter(n / 2)
		Send(d, lines, "", "b a")
		d.Advance(time.Second)
		crashed = d.crashIn == 0
		if d.CrashAfter(0); n%2 == 1 {
			d.LoseState()
		}
		Send(d, lines, "", "a b")
		var got []string
		for _, r := range Read(d, out) {
			got = append(got, fmt.Sprint(r.Key, r.Value))
		}
		slices.Sort(got)
		if a, _ := Store(d, counts, "a"); a != 4 {
			wrongCounts = append(wrongCounts, fmt.Sprintf("a is %d after %d events", a, n/2))
		}
		if strings.Join(got, " ") != "a1 a2 a3 a4 b1 b2 b3" {
			wrongOutputs = append(wrongOutputs, fmt.Sprintf("%v after %d events", got, n/2))
		}
	}
	return wrongCounts, wrongOutputs
}
