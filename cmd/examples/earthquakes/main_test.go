//go:build integration

package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cmd/examples/records"
	"github.com/millstream-io/millstream/cmd/examples/stage"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/topologytest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The program, on a member of its own.
func Example() {
	if err := run(context.Background(), os.Stdout); err != nil {
		fmt.Println(err)
	}
	// Output:
	// from              network reports  strongest (those of 4.0 and more)
	// 2018-01-30 12:00  us            2  4.7 232km ENE of Raoul Island, New Zealand
	// 2018-01-31 00:00  us            4  5.7 55km SE of Pedasi, Panama
	// 2018-01-31 12:00  us            6  5.7 55km SE of Pedasi, Panama
	// 2018-02-01 00:00  us            9  4.6 150km SW of Leksula, Indonesia
	// 2018-02-01 12:00  us           12  4.9 49km ENE of Neiafu, Tonga
	// 2018-02-02 00:00  us           12  5.1 28km WSW of Dadali, Solomon Islands
	// 2018-02-02 12:00  us           13  5.1 28km WSW of Dadali, Solomon Islands
	// 2018-02-03 00:00  us           15  5.2 101km ENE of Visokoi Island, South Georgia and the South Sandwich Islands
	// 2018-02-03 12:00  us           14  5.2 101km ENE of Visokoi Island, South Georgia and the South Sandwich Islands
	// 2018-02-04 00:00  us           18  5.2 219km NE of Nord, Greenland
	// 2018-02-04 12:00  us           14  5.2 219km NE of Nord, Greenland
	// 2018-02-05 00:00  ak           42  4.0 259km ESE of Kodiak, Alaska
	// 2018-02-05 00:00  us           17  5.3 200km W of Chichi-shima, Japan
	// 2018-02-05 12:00  ak           46  4.0 259km ESE of Kodiak, Alaska
	// 2018-02-05 12:00  us           19  5.3 200km W of Chichi-shima, Japan
	// 762 reports came more than 6 hours after their earthquake
}

// window names one window of a network.
type window struct {
	network string
	start   time.Time
}

// evaluate is the batch computation: the windows that are over at the end, and how many reports took too long.
func evaluate() (over map[window]Strongest, late int) {
	over = map[window]Strongest{}
	var newest time.Time
	for _, e := range reports {
		if e.Time.After(newest) {
			newest = e.Time
		}
		if e.Updated.After(e.Time.Add(grace)) {
			late++
			continue
		}
		for back := range time.Duration(day / every) {
			w := window{e.Network, e.Time.Truncate(every).Add(-back * every)}
			over[w] = stronger("", e, over[w])
		}
	}
	maps.DeleteFunc(over, func(w window, _ Strongest) bool { return newest.Before(w.start.Add(day + grace)) })
	return over, late
}

func compare(t *testing.T, windows []topology.Record[topology.Windowed[string], Strongest], late int) {
	t.Helper()
	want, wantLate := evaluate()
	got := map[window]Strongest{}
	for _, r := range windows {
		got[window{r.Key.Key, r.Key.Start.UTC()}] = r.Value
	}
	if !maps.Equal(got, want) || len(windows) != len(want) || len(want) != results {
		t.Errorf("%d results for %d windows, want %d; the program says %d", len(windows), len(got), len(want), results)
	}
	if late != wantLate || late != lateReports {
		t.Errorf("%d late reports, want %d; the program says %d", late, wantLate, lateReports)
	}
}

// Goal: over stored reports in several partitions, the windows are those of the batch computation. Method: the program's own node.
func TestStrongestOverStoredReports(t *testing.T) {
	topo, err := StrongestPerDay()
	if err == nil {
		err = stage.Run(t.Context(), topo, partitions, feed, func(ctx context.Context, c *client.Client) error {
			read, err1 := client.Read(ctx, c, Results, client.FromEarliest(), results)
			var windows []topology.Record[topology.Windowed[string], Strongest]
			for _, r := range read {
				windows = append(windows, topology.Record[topology.Windowed[string], Strongest]{Key: r.Key, Value: r.Value})
			}
			late, err2 := client.Read(ctx, c, Late, client.FromEarliest(), lateReports)
			compare(t, windows, len(late))
			return errors.Join(err1, err2)
		})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Goal: each window comes once, with what a plain loop over the same reports says, though the task loses its
// disk several times; late reports are all told. Method: the test driver on the whole week, with the disk
// lost behind a commit.
func TestStrongestPerDay(t *testing.T) {
	topo, err := StrongestPerDay()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo, topologytest.Partitions(partitions))
	sent := 0
	for place, e := range reports {
		topologytest.SendRecord(d, Reports, topology.Record[string, records.Earthquake]{Key: place, Value: e})
		if sent++; sent%400 == 0 {
			d.Advance(time.Minute) // a commit
			d.LoseState()
		}
	}
	compare(t, topologytest.Read(d, Results), len(topologytest.Read(d, Late)))
}
