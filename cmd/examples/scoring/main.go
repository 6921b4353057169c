package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/millstream-io/millstream/cmd/examples/venue"
	"github.com/millstream-io/millstream/topology"
)

const (
	partitions = 2
	cards      = 200
)

func main() { venue.Main("scoring", run) }

// past is the training data, and today the payments that the model has never seen.
var past, today = generate(1, 2000), generate(2, 1000)

// run is the whole program.
func run(ctx context.Context, v *venue.Venue, out io.Writer) error {
	s := serve(fit(past))
	defer s.Close()
	topo, err := Scoring(s.risk)
	if err != nil {
		return err
	}
	if err := v.Topics(ctx, topo, partitions); err != nil {
		return err
	}
	if err := venue.Send(ctx, v, Payments, payments()...); err != nil {
		return err
	}
	stop := v.Start(ctx, topo)
	scores, err := venue.Read(ctx, v, Scores, len(today))
	if err != nil {
		return err
	}
	report(out, scores)
	return stop()
}

// payments returns today's payments, keyed by card.
func payments() (all []topology.Record[string, Payment]) {
	for _, e := range today {
		all = append(all, topology.Record[string, Payment]{Key: fmt.Sprint("card-", e.Number%cards), Value: e.Payment})
	}
	return all
}

// report compares the scores with the payments' true labels.
func report(out io.Writer, scores []topology.Record[string, Score]) {
	last, overtaken := map[string]int{}, 0
	var frauds, flagged, caught int
	for _, r := range scores {
		if r.Value.Number < last[r.Key] {
			overtaken++
		}
		last[r.Key] = r.Value.Number
		fraud := today[r.Value.Number-1].fraud
		if fraud {
			frauds++
		}
		if r.Value.Risk > 0.5 {
			flagged++
			if fraud {
				caught++
			}
		}
	}
	fmt.Fprintf(out, "%d payments of %d cards are scored, %d out of the order of their card\n", len(scores), len(last), overtaken)
	fmt.Fprintf(out, "the model flags %d, which are %d of the %d frauds\n", flagged, caught, frauds)
	slices.SortFunc(scores, func(a, b topology.Record[string, Score]) int { return cmp.Compare(a.Value.Number, b.Value.Number) })
	for _, r := range scores[:8] {
		p := r.Value
		fmt.Fprintf(out, "  risk %.2f: payment %d of %s, %.0f euros, %.0f km from home\n", p.Risk, p.Number, r.Key, p.Euros, p.Km)
	}
}
