package main

import (
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Order asks for pieces of an article.
type Order struct {
	Number int
	Pieces int64
}

// Answer says what became of an order, and how many pieces were left then.
type Answer struct {
	Order
	Accepted bool
	Left     int64
}

// The topics and the state store, all keyed by article.
var (
	Deliveries = topology.NewTopic("stock-deliveries", serde.String, serde.Int64)
	Orders     = topology.NewTopic("stock-orders", serde.String, serde.JSON[Order]())
	Answers    = topology.NewTopic("stock-answers", serde.String, serde.JSON[Answer]())
	OnHand     = topology.KV("on-hand", serde.String, serde.Int64)
)

// Stock is the topology.
func Stock() (*topology.Topology, error) {
	b := topology.NewBuilder("stock", topology.ExactlyOnce())
	in := topology.MapValues(topology.From(b, Deliveries), func(pieces int64) movement { return movement{delivered: pieces} })
	out := topology.MapValues(topology.From(b, Orders), func(o Order) movement { return movement{order: &o} })
	topology.Process(in.Merge(out), newKeeper, topology.Using(OnHand)).To(Answers)
	return b.Build()
}

// movement is a delivery or an order.
type movement struct {
	delivered int64
	order     *Order
}

// keeper keeps the stock of the articles of one task.
type keeper struct {
	onHand *topology.KeyValue[string, int64]
}

func newKeeper() topology.Processor[string, movement, string, Answer] { return &keeper{} }

// Init opens the store.
func (k *keeper) Init(ctx *topology.ProcessorContext[string, Answer]) (err error) {
	k.onHand, err = topology.Open(ctx, OnHand)
	return err
}

// Process books a movement. An order is accepted whole or not at all.
func (k *keeper) Process(ctx *topology.ProcessorContext[string, Answer], r topology.Record[string, movement]) error {
	pieces, _, err := k.onHand.Get(r.Key)
	if err != nil {
		return err
	}
	pieces += r.Value.delivered
	if o := r.Value.order; o != nil {
		accepted := 0 < o.Pieces && o.Pieces <= pieces
		if accepted {
			pieces -= o.Pieces
		}
		ctx.Forward(topology.Record[string, Answer]{Key: r.Key, Value: Answer{*o, accepted, pieces}, Meta: r.Meta})
	}
	return k.onHand.Put(r.Key, pieces)
}

// Close has nothing to do.
func (k *keeper) Close() error { return nil }
