package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/millstream-io/millstream/cmd/examples/venue"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
)

func main() { venue.Main("taskqueue", run) }

// tasks are sample data. Two of them cannot be done.
var tasks = []topology.Record[string, Task]{
	{Key: "ada", Value: Task{"open account", 2}},
	{Key: "bob", Value: Task{"open account", 0}},
	{Key: "ada", Value: Task{"send invoice", 0}},
	{Key: "cyd", Value: Task{"open account", 0}},
	{Key: "bob", Value: Task{"send invoice", 99}},
	{Key: "cyd", Value: Task{"bake a cake", 0}},
	{Key: "bob", Value: Task{"close account", 1}},
	{Key: "cyd", Value: Task{"send invoice", 0}},
}

const hopeless = 2

// run is the whole program.
func run(ctx context.Context, v *venue.Venue, out io.Writer) error {
	topo, err := Queue()
	if err != nil {
		return err
	}
	if err := v.Topics(ctx, topo, 1); err != nil {
		return err
	}
	if err := venue.Send(ctx, v, Tasks, tasks...); err != nil {
		return err
	}
	stop := v.Start(ctx, topo)
	done, err := venue.Read(ctx, v, Finished, len(tasks)-hopeless)
	if err != nil {
		return err
	}
	dead, err := venue.Read(ctx, v, DeadLetters, hopeless)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, "done:")
	for _, r := range byCustomer(done) {
		fmt.Fprintf(out, "  %s: %s, at attempt %d\n", r.Key, r.Value.Do, r.Value.Attempt)
	}
	fmt.Fprintln(out, "dead letters:")
	for _, r := range byCustomer(dead) {
		about := map[string]string{}
		for _, h := range r.Headers {
			about[h.Key] = string(h.Value)
		}
		fmt.Fprintf(out, "  %s: %s, from offset %s: %s\n", r.Key, r.Value.Do, about[plan.HeaderOffset], about[plan.HeaderError])
	}
	return stop()
}

// byCustomer sorts by customer and keeps each customer's order. The order between customers differs from run to run.
func byCustomer[V any](records []topology.Record[string, V]) []topology.Record[string, V] {
	slices.SortStableFunc(records, func(a, b topology.Record[string, V]) int { return cmp.Compare(a.Key, b.Key) })
	return records
}
