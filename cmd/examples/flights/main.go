package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cmd/examples/records"
	"github.com/millstream-io/millstream/cmd/examples/stage"
	"github.com/millstream-io/millstream/topology"
)

const (
	partitions = 4
	badDays    = 9 // how many come out. The last day stays open: no flight has ended it.
)

func main() { stage.Main("flights", run) }

// run is the whole program: airports and flights in, bad days out.
func run(ctx context.Context, out io.Writer) error {
	topo, err := WorstDays()
	if err != nil {
		return err
	}
	show := func(ctx context.Context, c *client.Client) error {
		days, err := client.Read(ctx, c, BadDays, client.FromEarliest(), badDays)
		if err != nil {
			return err
		}
		slices.SortFunc(days, func(a, b client.Typed[topology.Windowed[string], Delays]) int {
			return cmp.Or(a.Key.Start.Compare(b.Key.Start), cmp.Compare(a.Key.Key, b.Key.Key))
		})
		fmt.Fprintln(out, "days on which ten or more flights were 45 minutes late in the mean:")
		for _, r := range days {
			fmt.Fprintf(out, "  %s  %-21s %d flights, %d minutes\n",
				r.Key.Start.Format(time.DateOnly), r.Key.Key, r.Value.Flights, r.Value.Mean())
		}
		return nil
	}
	return stage.Run(ctx, topo, partitions, feed, show)
}

// feed sends the real records, the airports first.
func feed(ctx context.Context, c *client.Client) error {
	airports := func(yield func(string, records.Airport) bool) {
		for a := range records.Airports() {
			if !yield(a.Code, a) {
				return
			}
		}
	}
	flights := func(yield func(string, records.Flight) bool) {
		for f := range records.Flights() {
			if !yield(f.Origin, f) {
				return
			}
		}
	}
	return errors.Join(client.SendAll(ctx, c, Airports, airports), client.SendAll(ctx, c, Flights, flights))
}
