package counter

import (
	"strconv"
	"testing"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
)

// The methods of RunMethods. Add replies with the state, and Times with the count as text.
var (
	Add   = actor.NewMethod[int, Count](Type, "add")
	Times = actor.NewMethod[int, string](Type, "times")
)

// RunMethods is Run for Type with methods instead of its handler. The records of the inputs name their methods in a header.
func RunMethods(t testing.TB, name string, inputs []string, hosts ...Host) App {
	t.Helper()
	b := topology.NewBuilder(name)
	counters := actor.DefineMethods(b, Type, actor.Partitions(Partitions))
	for _, topic := range inputs {
		counters.Feed(topology.From(b, topology.NewTopic(topic, serde.String, serde.Bytes)))
	}
	actor.Handle(counters, Add, func(ctx *actor.Context[Count, int, Count], n int) error {
		ctx.State.N += int64(n)
		ctx.Reply(ctx.State)
		return nil
	})
	actor.Handle(counters, Times, func(ctx *actor.Context[Count, int, string], n int) error {
		ctx.State.N *= int64(n)
		ctx.Reply(strconv.FormatInt(ctx.State.N, 10))
		return nil
	})
	return run(t, name, b, func() {}, hosts)
}
