//go:build node || integration

package remote_test

import (
	"fmt"
	"slices"
	"testing"
	"time"
	_ "time/tzdata" // where the machine has none

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Goal: who asks for days hears where each ends, by every way, without knowing the calendar; the description names it.
// Method: visits in Berlin on the day before the clocks went forward, and on that day; each query by each way.
func TestQueryDays(t *testing.T) {
	t.Parallel()
	perDay := topology.WindowKV("per-day", serde.String, serde.Int64)
	b := topology.NewBuilder("shop")
	topology.CountWindowed(topology.From(b, visits, topology.FromEarliest()).GroupByKey(),
		topology.Daily("Europe/Berlin"), perDay)
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	s := openShop(t, topo)
	saturday := time.Date(2024, 3, 29, 23, 0, 0, 0, time.UTC)
	sunday, monday := saturday.Add(24*time.Hour), saturday.Add(47*time.Hour)
	last := monday.Add(-time.Millisecond)
	s.visit("u", "p", saturday)
	s.visit("u", "p", last)
	p := record.PartitionFor([]byte("u"), 3)
	row := func(start, end, at time.Time) string {
		return fmt.Sprintf("%d %v=1@%d", p, topology.Windowed[string]{Key: "u", Start: start, End: end}, at.UnixMilli())
	}
	want := []string{row(saturday, sunday, saturday), row(sunday, monday, last)}
	eventually(t, "all tasks run, and the visits are counted", func() bool {
		rows, err := all(topology.WindowScan(within(t), s.member, "shop", perDay, saturday, time.Time{}))
		return len(rows) == 2 && err == nil
	})
	for way, q := range s.ways {
		one, _, err := topology.WindowGet(within(t), q, "shop", perDay, "u", sunday)
		if err != nil || !one.Key.End.Equal(monday) {
			t.Errorf("%s: %v, %v", way, one.Key, err)
		}
		scan, err := all(topology.WindowScan(within(t), q, "shop", perDay, saturday, time.Time{}))
		if err != nil || !slices.Equal(scan, want) {
			t.Errorf("%s: all windows: %v, %v, want %v", way, scan, err, want)
		}
		key, err := all(topology.WindowRange(within(t), q, "shop", perDay, "u", saturday, time.Time{}))
		if err != nil || !slices.Equal(key, want) {
			t.Errorf("%s: windows of a key: %v, %v, want %v", way, key, err, want)
		}
	}
	far, err := s.ways["grpc"].(*client.Client).DescribeApp(within(t), "shop", false)
	if err != nil || len(far.Stores) != 1 || far.Stores[0].Calendar != "days in Europe/Berlin" {
		t.Errorf("described as %+v, %v", far.Stores, err)
	}
}
