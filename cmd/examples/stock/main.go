package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/cmd/examples/venue"
	"github.com/millstream-io/millstream/topology"
)

// partitions of every topic.
const partitions = 2

func main() { venue.Main("stock", run) }

// entry is an order, or a delivery if it has no number.
type entry struct {
	article string
	Order
}

// days are sample data. On each day, the last entry of an article is an order.
var days = [][]entry{
	{
		{"kettle", Order{0, 5}}, {"teapot", Order{0, 2}}, {"kettle", Order{1, 3}}, {"teapot", Order{2, 3}},
		{"kettle", Order{3, 3}}, {"cup", Order{0, 12}}, {"cup", Order{4, 6}},
	},
	{{"kettle", Order{0, 4}}, {"kettle", Order{5, 6}}, {"teapot", Order{6, 2}}, {"cup", Order{7, 7}}},
}

// run is the whole program.
func run(ctx context.Context, v *venue.Venue, out io.Writer) error {
	topo, err := Stock()
	if err != nil {
		return err
	}
	if err := v.Topics(ctx, topo, partitions); err != nil {
		return err
	}
	answers, err := venue.Follow(v, Answers)
	if err != nil {
		return err
	}
	defer answers.Close()
	for i, entries := range days {
		fmt.Fprintln(out, "day", i+1)
		orders, err := send(ctx, v, time.Now().Add(time.Duration(i-len(days))*24*time.Hour), entries)
		if err != nil {
			return err
		}
		if err := work(ctx, v, out, topo, answers, orders); err != nil {
			return err
		}
	}
	return nil
}

// send writes the entries of a day, a minute apart, and returns how many of them are orders.
func send(ctx context.Context, v *venue.Venue, morning time.Time, entries []entry) (int, error) {
	var deliveries []topology.Record[string, int64]
	var orders []topology.Record[string, Order]
	for i, e := range entries {
		at := topology.Meta{Time: morning.Add(time.Duration(i) * time.Minute)}
		if e.Number == 0 {
			deliveries = append(deliveries, topology.Record[string, int64]{Key: e.article, Value: e.Pieces, Meta: at})
		} else {
			orders = append(orders, topology.Record[string, Order]{Key: e.article, Value: e.Order, Meta: at})
		}
	}
	return len(orders), errors.Join(venue.Send(ctx, v, Deliveries, deliveries...), venue.Send(ctx, v, Orders, orders...))
}

// work runs the job on a new host until the orders are answered, and prints the answers and the state store.
func work(
	ctx context.Context, v *venue.Venue, out io.Writer, topo *topology.Topology, r *venue.Reader[string, Answer], orders int,
) (err error) {
	h, err := host.Open(ctx, v.Config())
	if err != nil {
		return err
	}
	stop := v.Go(ctx, "job stock", func(ctx context.Context) error { return h.Run(ctx, topo) })
	defer func() { err = errors.Join(err, stop(), h.Close()) }()

	answers, err := r.Next(ctx, orders)
	if err != nil {
		return err
	}
	slices.SortFunc(answers, func(a, b topology.Record[string, Answer]) int { return cmp.Compare(a.Value.Number, b.Value.Number) })
	left := map[string]int64{}
	for _, a := range answers {
		verdict := map[bool]string{true: "accepted", false: "refused"}[a.Value.Accepted]
		fmt.Fprintf(out, "  order %d: %d × %-6s  %s\n", a.Value.Number, a.Value.Pieces, a.Key, verdict)
		left[a.Key] = a.Value.Left
	}

	// Rows can be read a moment after their transaction has ended.
	onHand := map[string]int64{}
	err = venue.Until(ctx, "a store that agrees with the answers", func(ctx context.Context) (bool, error) {
		for row, err := range topology.Scan(ctx, h, topo.App(), OnHand, topology.WaitRunning()) {
			if err != nil {
				return false, err
			}
			onHand[row.Key] = row.Value
		}
		return maps.Equal(onHand, left), nil
	})
	fmt.Fprint(out, "  the store says:")
	for _, article := range slices.Sorted(maps.Keys(onHand)) {
		fmt.Fprintf(out, " %s %d", article, onHand[article])
	}
	fmt.Fprintln(out)
	return err
}
