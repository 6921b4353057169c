//go:build integration

package main

import (
	"context"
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
	// days on which ten or more flights were 45 minutes late in the mean:
	//   2001-02-24  Dallas-Fort Worth, TX 17 flights, 78 minutes
	//   2001-02-25  Chicago, IL           12 flights, 51 minutes
	//   2001-02-27  Dallas-Fort Worth, TX 15 flights, 89 minutes
	//   2001-03-08  Phoenix, AZ           10 flights, 63 minutes
	//   2001-03-12  Chicago, IL           16 flights, 46 minutes
	//   2001-03-14  Dallas-Fort Worth, TX 13 flights, 52 minutes
	//   2001-03-15  Chicago, IL           15 flights, 48 minutes
	//   2001-03-15  Dallas-Fort Worth, TX 12 flights, 69 minutes
	//   2001-03-16  Chicago, IL           15 flights, 53 minutes
}

// cityDay names one day of a city.
type cityDay struct {
	city  string
	start time.Time
}

// evaluate is the batch computation: the bad days among those that are over.
func evaluate() map[cityDay]Delays {
	airports := map[string]records.Airport{}
	for a := range records.Airports() {
		airports[a.Code] = a
	}
	all := map[cityDay]Delays{}
	var newest time.Time
	for f := range records.Flights() {
		if f.Scheduled.After(newest) {
			newest = f.Scheduled
		}
		a := airports[f.Origin]
		k := cityDay{a.City + ", " + a.State, f.Scheduled.Truncate(day)}
		all[k] = Delays{all[k].Flights + 1, all[k].Minutes + f.Delay}
	}
	maps.DeleteFunc(all, func(k cityDay, d Delays) bool {
		return newest.Before(k.start.Add(day+grace)) || d.Flights < 10 || d.Mean() < 45
	})
	return all
}

func compare(t *testing.T, got map[cityDay]Delays) {
	t.Helper()
	want := evaluate()
	if !maps.Equal(got, want) || len(want) != badDays {
		t.Errorf("got  %v\nwant %v\nthe program says %d", got, want, badDays)
	}
}

// Goal: over stored flights in several partitions, the bad days are those of the batch computation. Method: the program's own node.
func TestWorstDaysOverStoredFlights(t *testing.T) {
	topo, err := WorstDays()
	if err == nil {
		err = stage.Run(t.Context(), topo, partitions, feed, func(ctx context.Context, c *client.Client) error {
			days, err := client.Read(ctx, c, BadDays, client.FromEarliest(), badDays)
			got := map[cityDay]Delays{}
			for _, r := range days {
				got[cityDay{r.Key.Key, r.Key.Start.UTC()}] = r.Value
			}
			compare(t, got)
			return err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Goal: the bad days are those of a plain loop over the same flights, and none is late, though the tasks crash in
// the middle. Method: the test driver on all flights, in batches, with a commit behind each and a crash
// behind each fifth. (A crash between commits could count flights twice: at least once is what is promised.)
func TestWorstDays(t *testing.T) {
	topo, err := WorstDays()
	if err != nil {
		t.Fatal(err)
	}
	d := topologytest.New(t, topo, topologytest.Partitions(partitions))
	for a := range records.Airports() {
		topologytest.Send(d, Airports, a.Code, a)
	}
	var batch []topology.Record[string, records.Flight]
	n := 0
	for f := range records.Flights() {
		batch = append(batch, topology.Record[string, records.Flight]{Key: f.Origin, Value: f})
		if len(batch) < 500 {
			continue
		}
		topologytest.SendBatch(d, Flights, batch...)
		d.Advance(time.Minute) // a commit
		if batch, n = batch[:0], n+1; n%5 == 0 {
			d.Crash()
		}
	}
	got := map[cityDay]Delays{}
	for _, r := range topologytest.Read(d, BadDays) {
		got[cityDay{r.Key.Key, r.Key.Start.UTC()}] = r.Value
	}
	compare(t, got)
	topologytest.ExpectNone(d, Late)
}
