package topology_test

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// at is a left record with a time.
func at(t time.Time, v string) texts { return texts{Key: "k", Value: v, Meta: topology.Meta{Time: t}} }

// Goal: the final result of the last window comes by the clock, at the stated bound and not before, once, whatever
// happens to the task meanwhile; what comes for the window later is late; and the next window closes in the same way.
// Method: an hour with one record, and each kind of new task attempt before and after its end.
func TestIdleWindowsClose(t *testing.T) {
	for name, again := range map[string]func(d *topologytest.Driver){
		"running": func(*topologytest.Driver) {},
		"restart": func(d *topologytest.Driver) { d.Stop(); d.Restart() },
		"crash":   (*topologytest.Driver).Crash,
		"no disk": (*topologytest.Driver).LoseState,
	} {
		t.Run(name, func(t *testing.T) {
			noon := time.Date(2024, 1, 1, 12, 0, 0, 0, time.UTC)
			d := topologytest.New(t, counting(t, topology.IdleAfter(5*time.Minute)), topologytest.StartAt(noon.Add(40*time.Minute)))
			topologytest.SendRecord(d, lefts, at(noon.Add(30*time.Minute), "v")) // ten minutes on its way
			d.Advance(time.Second)
			again(d)
			d.Advance(35*time.Minute - 2*time.Second)
			topologytest.ExpectNone(d, hourly)
			d.Advance(2 * time.Second)
			first := topology.Windowed[string]{Key: "k", Start: noon, End: noon.Add(time.Hour)}
			expectWindow(t, d, first)
			again(d)
			d.Advance(10 * time.Hour)
			topologytest.ExpectNone(d, hourly)

			topologytest.SendRecord(d, lefts, at(noon.Add(59*time.Minute), "late"))
			topologytest.Expect(d, lateLefts, topologytest.P("k", "late"))
			topologytest.SendRecord(d, lefts, at(noon.Add(61*time.Minute), "next"))
			d.Advance(65 * time.Minute)
			expectWindow(t, d, topology.Windowed[string]{Key: "k", Start: first.End, End: first.End.Add(time.Hour)})
		})
	}
}

// expectWindow wants the result of one window and no other.
func expectWindow(t *testing.T, d *topologytest.Driver, want topology.Windowed[string]) {
	t.Helper()
	got := topologytest.Read(d, hourly)
	if len(got) != 1 || got[0].Key.String() != want.String() {
		t.Fatalf("%v at %s, want %s", got, d.Now(), want)
	}
}

// Goal: time that a task does not run, or has records to read, is no idle time: what has piled up is not late. Method:
// stop for a day, let records of that day pile up, and start again.
func TestIdleTimeIsNoDowntime(t *testing.T) {
	noon := time.Date(2024, 1, 1, 12, 0, 0, 0, time.UTC)
	d := topologytest.New(t, counting(t, topology.IdleAfter(time.Minute)), topologytest.StartAt(noon))
	topologytest.SendRecord(d, lefts, at(noon, "v"))
	d.Advance(time.Second)
	d.Stop()
	d.Advance(24 * time.Hour)
	for h := range 24 {
		topologytest.SendRecord(d, lefts, at(noon.Add(time.Duration(h)*time.Hour), "v"))
	}
	d.Restart()
	topologytest.ExpectNone(d, lateLefts)
	if n := len(topologytest.Read(d, hourly)); n != 23 {
		t.Errorf("%d results", n)
	}
}

// Goal: a left record that nobody meets comes out of an idle join, and a schedule by stream time goes on, at most once a
// second. Method: one left record; a punctuation each 100 ms of stream time.
func TestIdleJoinsAndSchedules(t *testing.T) {
	turns := 0
	b := topology.NewBuilder("app", topology.IdleAfter(time.Second))
	l := topology.From(b, lefts)
	topology.LeftJoinStream(l, topology.From(b, rights), topology.Within(10*time.Second), "pairs", glueLeft).To(pairsOut)
	topology.Process(topology.From(b, Lines), func() topology.Processor[string, string, string, string] {
		return &scripted{init: func(c *stringContext) error {
			c.Schedule(100*ms, topology.StreamTime, func(time.Time) error { turns++; return nil })
			return nil
		}}
	}).To(Upper)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo)
	topologytest.Send(d, lefts, "k", "alone")
	topologytest.Send(d, Lines, "k", "v")
	d.Advance(11 * time.Second)
	topologytest.ExpectNone(d, pairsOut)
	d.Advance(2 * time.Second)
	if got := topologytest.Read(d, pairsOut); len(got) != 1 {
		t.Errorf("%v", got)
	}
	if turns < 10 || turns > 13 {
		t.Errorf("%d punctuations in 13 seconds", turns)
	}
}

// Goal: without anything that waits, and without the option, stream time stands still; a bound below a second is rejected.
// Method: look at the clocks after an hour.
func TestIdleWithoutNeed(t *testing.T) {
	topologyOf := func(opts ...topology.BuilderOption) *topology.Topology {
		b := topology.NewBuilder("app", opts...)
		topology.CountWindowed(topology.From(b, lefts).GroupByKey(), topology.Tumbling(time.Minute),
			topology.WindowKV("per-key", serde.String, serde.Int64))
		topo, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		return topo
	}
	for _, topo := range []*topology.Topology{topologyOf(topology.IdleAfter(time.Second)), topologyOf(), counting(t)} {
		d := topologytest.New(t, topo)
		start := d.Now()
		topologytest.Send(d, lefts, "k", "v")
		d.Advance(time.Hour)
		if c := d.Clocks()["app/0_0"]; !c.StreamTime.Equal(start) {
			t.Errorf("stream time is %s", c.StreamTime)
		}
	}
	b := topology.NewBuilder("app", topology.IdleAfter(time.Millisecond))
	topology.From(b, lefts).To(Upper)
	if _, err := b.Build(); err == nil {
		t.Error("a bound of a millisecond is taken")
	}
}
