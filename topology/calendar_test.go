package topology_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // where the machine has none

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

const week = 7 * 24 * time.Hour

// perDay counts lines a day, in any zone.
var perDay = topology.WindowKV("per-day", serde.String, serde.Int64)

// countLines counts lines in windows, and writes the results to a topic.
func countLines(w topology.Windows, opts ...topology.Option) (
	build func(*topology.Builder), results topology.Topic[topology.Windowed[string], int64],
) {
	results = topology.NewTopic("results", topology.WindowedSerdeFor(serde.String, w), serde.Int64)
	return func(b *topology.Builder) {
		counts := topology.CountWindowed(topology.From(b, Lines).GroupByKey(), w, perDay, opts...)
		counts.ToStream().To(results)
	}, results
}

func parseTime(t *testing.T, s string) time.Time {
	t.Helper()
	at, err := time.Parse(time.RFC3339, s)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

// Goal: each day is counted once, from its first hour to its last, where clocks change and where a day is left out; the
// final result tells its bounds, and the store has it under its start. Method: a line in every hour of some days, on
// the driver.
func TestCountPerDay(t *testing.T) {
	for _, c := range []struct {
		zone, from, to string
		want           []string // start of a day, and its hours
	}{
		{"Europe/Berlin", "2024-03-30T00:00:00+01:00", "2024-04-02T00:00:00+02:00",
			[]string{"2024-03-30T00:00:00+01:00 24", "2024-03-31T00:00:00+01:00 23", "2024-04-01T00:00:00+02:00 24"}},
		{"Europe/Berlin", "2024-10-26T00:00:00+02:00", "2024-10-29T00:00:00+01:00",
			[]string{"2024-10-26T00:00:00+02:00 24", "2024-10-27T00:00:00+02:00 25", "2024-10-28T00:00:00+01:00 24"}},
		{"Pacific/Apia", "2011-12-29T00:00:00-10:00", "2012-01-01T00:00:00+14:00",
			[]string{"2011-12-29T00:00:00-10:00 24", "2011-12-31T00:00:00+14:00 24"}},
	} {
		build, results := countLines(topology.Daily(c.zone).Grace(time.Hour).Retention(week), topology.EmitFinal())
		d := drive(t, build, topologytest.Partitions(1))
		end := parseTime(t, c.to).Add(time.Hour) // of the grace
		for at := parseTime(t, c.from); !at.After(end); at = at.Add(time.Hour) {
			topologytest.SendRecord(d, Lines, texts{Key: "k", Value: "v", Meta: topology.Meta{Time: at}})
		}
		final := topologytest.Read(d, results)
		if len(final) != len(c.want) {
			t.Fatalf("%s: %d days, want %d: %v", c.zone, len(final), len(c.want), final)
		}
		for i, r := range final {
			day, hours, _ := strings.Cut(c.want[i], " ")
			start := parseTime(t, day)
			length := fmt.Sprint(r.Key.End.Sub(r.Key.Start).Hours())
			if !r.Key.Start.Equal(start) || length != hours || fmt.Sprint(r.Value) != hours {
				t.Errorf("%s: %v is %d, want %s", c.zone, r.Key, r.Value, c.want[i])
			}
			if n, ok := topologytest.StoreWindow(d, perDay, "k", start); !ok || n != r.Value {
				t.Errorf("%s: the store has %d, %t for %s", c.zone, n, ok, day)
			}
		}
	}
}

// Goal: without new records the clock closes a day when it ends there, not after 24 hours. Method: IdleAfter, and one
// line on the day of 25 hours.
func TestIdleDay(t *testing.T) {
	build, results := countLines(topology.Daily("Europe/Berlin"), topology.EmitFinal())
	b := topology.NewBuilder("app", topology.IdleAfter(time.Minute))
	build(b)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	start := parseTime(t, "2024-10-27T00:00:00+02:00")
	d := topologytest.New(t, topo, topologytest.StartAt(start))
	topologytest.SendRecord(d, Lines, texts{Key: "k", Value: "v", Meta: topology.Meta{Time: start}})
	d.Advance(25 * time.Hour)
	topologytest.ExpectNone(d, results)
	d.Advance(2 * time.Minute)
	topologytest.Expect(d, results, topologytest.P(topology.Windowed[string]{
		Key: "k", Start: time.UnixMilli(start.UnixMilli()), End: time.UnixMilli(start.Add(25 * time.Hour).UnixMilli()),
	}, int64(1)))
}

// Goal: a processor keeps days of its own, finds their starts, and is told where none begins. Method: counts by hand
// around the end of a short day.
func TestProcessorOwnDays(t *testing.T) {
	days := topology.WindowKV("days", serde.String, serde.Int64, topology.ForWindows(topology.Daily("Europe/Berlin")))
	late := parseTime(t, "2024-03-31T00:00:00+01:00").Add(24 * time.Hour) // the day has 23
	d := drive(t, windowed1(days, func(w *windowing, c *stringContext, r texts) error {
		if _, _, err := w.rows.Get(r.Key, late); err == nil || !strings.Contains(err.Error(), "no window") {
			t.Errorf("a day begins at %s: %v", late, err)
		}
		return countByHand(w, c, r)
	}, days), topologytest.Partitions(1))
	for _, at := range []string{"2024-03-31T23:59:59+02:00", "2024-04-01T00:00:00+02:00", "2024-03-31T00:00:00+01:00"} {
		topologytest.SendRecord(d, Lines, texts{Key: "k", Value: "v", Meta: topology.Meta{Time: parseTime(t, at)}})
	}
	for day, want := range map[string]int64{"2024-03-31T00:00:00+01:00": 2, "2024-04-01T00:00:00+02:00": 1} {
		if n, ok := topologytest.StoreWindow(d, days, "k", parseTime(t, day)); !ok || n != want {
			t.Errorf("%s: %d, %t, want %d", day, n, ok, want)
		}
	}
}

// Goal: Build names a zone that is not there, with what helps, and takes a store that is declared for equal days.
// Method: one topology of each.
func TestBuildDays(t *testing.T) {
	count := func(of, declared topology.Windows) error {
		b := topology.NewBuilder("app")
		topology.CountWindowed(topology.From(b, Lines).GroupByKey(), of,
			topology.WindowKV("days", serde.String, serde.Int64, topology.ForWindows(declared)))
		_, err := b.Build()
		return err
	}
	berlin, nowhere := topology.Daily("Europe/Berlin"), topology.Daily("Europe/Atlantis")
	if err := count(berlin, topology.Daily("Europe/Berlin")); err != nil {
		t.Error(err)
	}
	if err := count(berlin, topology.Daily("UTC")); err == nil || !strings.Contains(err.Error(), "other than those") {
		t.Errorf("days of another zone: %v", err)
	}
	if err := count(nowhere, nowhere); err == nil || !strings.Contains(err.Error(), "time/tzdata") {
		t.Errorf("no zone: %v", err)
	}
}

// Goal: a topic of results that two places declare for one calendar can be read by both, and one of another calendar is rejected.
// Method: two declarations in one topology.
func TestCalendarTopicTwice(t *testing.T) {
	days := func(zone string) topology.Topic[topology.Windowed[string], int64] {
		return topology.NewTopic("days", topology.WindowedSerdeFor(serde.String, topology.Daily(zone)), serde.Int64)
	}
	for zone, want := range map[string]string{"Europe/Berlin": "", "UTC": "is read with other serdes"} {
		b := topology.NewBuilder("app")
		for _, z := range []string{"Europe/Berlin", zone} {
			topology.From(b, days(z)).ForEach(func(topology.Windowed[string], int64) {})
		}
		_, err := b.Build()
		if got := fmt.Sprint(err); (err == nil) != (want == "") || !strings.Contains(got, want) {
			t.Errorf("days in Berlin and %s: %v", zone, err)
		}
	}
}
