package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cmd/examples/records"
	"github.com/millstream-io/millstream/cmd/examples/stage"
	"github.com/millstream-io/millstream/topology"
)

// How many records come out. The windows of the last day and a half stay open: no report has ended them.
const (
	results     = 112
	lateReports = 762
)

const partitions = 3

func main() { stage.Main("earthquakes", run) }

// reports yields the real reports by place, in the order in which they came.
func reports(yield func(string, records.Earthquake) bool) {
	for e := range records.Earthquakes() {
		if !yield(e.Place, e) {
			return
		}
	}
}

func feed(ctx context.Context, c *client.Client) error {
	return client.SendAll(ctx, c, Reports, reports)
}

// run is the whole program.
func run(ctx context.Context, out io.Writer) error {
	topo, err := StrongestPerDay()
	if err != nil {
		return err
	}
	show := func(ctx context.Context, c *client.Client) error {
		windows, err := client.Read(ctx, c, Results, client.FromEarliest(), results)
		if err != nil {
			return err
		}
		late, err := client.Read(ctx, c, Late, client.FromEarliest(), lateReports)
		if err != nil {
			return err
		}
		slices.SortFunc(windows, func(a, b client.Typed[topology.Windowed[string], Strongest]) int {
			return cmp.Or(a.Key.Start.Compare(b.Key.Start), cmp.Compare(a.Key.Key, b.Key.Key))
		})
		fmt.Fprintln(out, "from              network reports  strongest (those of 4.0 and more)")
		for _, r := range windows {
			if s := r.Value; s.Magnitude >= 4 {
				fmt.Fprintf(out, "%s  %-7s %7d  %.1f %s\n",
					r.Key.Start.Format("2006-01-02 15:04"), r.Key.Key, s.Reports, s.Magnitude, s.Place)
			}
		}
		fmt.Fprintf(out, "%d reports came more than %.0f hours after their earthquake\n", len(late), grace.Hours())
		return nil
	}
	return stage.Run(ctx, topo, partitions, feed, show)
}
