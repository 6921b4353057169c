package programs

import (
	"fmt"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
)

// Item is a unit of input. A sum of weights shows how often it has each item of its bucket.
type Item struct {
	ID     int64 `json:"id"`
	Bucket int64 `json:"bucket"`
	Weight int64 `json:"weight"`
}

// Sum is the weights of some items of a bucket.
type Sum struct {
	Bucket int64 `json:"bucket"`
	Total  int64 `json:"total"`
}

// Ledgers are the actors that have the sum of each bucket.
var Ledgers = actor.NewType[Sum, Item, actor.None]("ledger")

// The kinds of topologies.
const (
	Windows              = "windows"
	RepartitionedWindows = "repartitioned windows"
	Actors               = "actors"
)

func build(kind, name string) (*topology.Topology, error) {
	if kind == Actors {
		return actors(name)
	}
	return windows(name, kind == RepartitionedWindows)
}

func items(b *topology.Builder, topic string) topology.Stream[string, Item] {
	return topology.From(b, topology.NewTopic(topic, serde.String, serde.JSON[Item]()))
}

// windows joins the items of the topics NAME and NAME.paid, and writes their sums by bucket and window to NAME.sums.
func windows(name string, repartitions bool) (*topology.Topology, error) {
	b := topology.NewBuilder(name, topology.ExactlyOnce())
	orders, payments := items(b, name), items(b, name+".paid")
	if repartitions {
		orders, payments = orders.Repartition("orders"), payments.Repartition("payments")
	}
	pairs := topology.JoinStream(orders, payments, topology.Within(time.Minute).Grace(10*time.Minute), "pairs",
		func(ordered, paid Item) Item {
			if ordered.ID != paid.ID {
				ordered.Weight = 0
			}
			return ordered
		})
	matches := pairs.Filter(func(_ string, i Item) bool { return i.Weight > 0 })
	sums := topology.AggregateWindowed(matches.GroupByKey(), topology.Tumbling(10*time.Second).Grace(10*time.Minute),
		func() Sum { return Sum{} },
		func(_ string, i Item, s Sum) Sum { return Sum{i.Bucket, s.Total + i.Weight} },
		topology.WindowKV("sums", serde.String, serde.JSON[Sum]()))
	topology.Map(sums.ToStream(), func(w topology.Windowed[string], s Sum) (string, Sum) {
		return fmt.Sprint(w.Key, "@", w.Start.Unix()), s
	}).To(topology.NewTopic(name+".sums", serde.String, serde.JSON[Sum]()))
	return b.Build()
}

// actors has a clerk for each bucket, which gets items from calls and from the topic NAME. A timer hands each on to the bucket's ledger.
func actors(name string) (*topology.Topology, error) {
	b := topology.NewBuilder(name)
	actor.Define(b, actor.NewType[actor.None, Item, Item]("clerk"), func(ctx *actor.Context[actor.None, Item, Item], i Item) error {
		if ctx.Timer() != "" {
			actor.Tell(ctx, Ledgers, ctx.ID(), i)
			return nil
		}
		ctx.SetTimer(strconv.FormatInt(ctx.Sequence(), 10), 3*time.Second, i) // a repeated item must not replace its own timer
		ctx.SetTimer("late", 50*time.Minute, i)                               // only a wrong clock fires it, which repeats the item
		ctx.Reply(i)
		return nil
	}, actor.SendsTo(Ledgers)).Feed(items(b, name))
	actor.Define(b, Ledgers, func(ctx *actor.Context[Sum, Item, actor.None], i Item) error {
		ctx.State = Sum{i.Bucket, ctx.State.Total + i.Weight}
		return nil
	})
	return b.Build()
}
