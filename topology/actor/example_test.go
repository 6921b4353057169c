package actor_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/topologytest"
)

type Cart struct{ Items []string }
type Command struct{ Add string }

var (
	Carts     = actor.NewType[Cart, Command, int]("cart") // state, message, reply
	Clicks    = topology.NewTopic("clicks", serde.String, serde.JSON[Command]())
	Abandoned = topology.NewTopic("abandoned", serde.String, serde.JSON[Cart]())
)

func shop(ctx *actor.Context[Cart, Command, int], c Command) error {
	switch {
	case ctx.Timer() == "abandon":
		actor.Emit(ctx, Abandoned, ctx.ID(), ctx.State)
		ctx.Delete()
	case len(ctx.State.Items) == 2:
		return actor.Refuse("the cart is full")
	default:
		ctx.State.Items = append(ctx.State.Items, c.Add)
		ctx.SetTimer("abandon", time.Hour, Command{})
		ctx.Reply(len(ctx.State.Items))
	}
	return nil
}

func build() (*topology.Topology, error) {
	b := topology.NewBuilder("shop")
	actor.Define(b, Carts, shop, actor.Emits(Abandoned), actor.FailCalls(), actor.BlockOnError()).Feed(topology.From(b, Clicks))
	return b.Build()
}

func ExampleDefine() {
	b := topology.NewBuilder("shop")
	actor.Define(b, Carts, shop, actor.Emits(Abandoned)).Feed(topology.From(b, Clicks))
	topo, err := b.Build()
	fmt.Println(topo.Graph().Mailboxes[0].Source.Topic, err)
	// Output: shop-mailbox.cart-repartition <nil>
}

// Goal: the cart of docs/process/actors.md works as that page says. Method: its own test.
func TestDocumentedCart(t *testing.T) {
	topo, err := build()
	equal(t, "error", err, nil)
	d := topologytest.New(t, topo, topologytest.Partitions(3))
	topologytest.Send(d, Clicks, "ada", Command{Add: "tea"})
	count, err := topologytest.CallActor(d, Carts, "ada", Command{Add: "milk"})
	d.Crash()
	d.Advance(time.Hour)
	topologytest.Expect(d, Abandoned, topologytest.P("ada", Cart{Items: []string{"tea", "milk"}}))
	equal(t, "reply", []any{count, err}, []any{2, nil})
}
