package topologytest

import (
	"testing"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
)

// Goal: the handled messages that a mailbox keeps are not handled again when the committed offsets have expired. Method: drop those,
// and the disk with its mark, after two messages without request ids.
func TestExpiredOffsetsRepeatNoMessage(t *testing.T) {
	notes, b := actor.NewType[string, string, string]("notes"), topology.NewBuilder("app")
	actor.Define(b, notes, func(ctx *actor.Context[string, string, string], m string) error {
		ctx.State += m
		ctx.Reply(ctx.State)
		return nil
	})
	topo, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	d := New(t, topo)
	SendActor(d, notes, "a", "1")
	SendActor(d, notes, "a", "2")
	d.Stop()
	clear(d.log.offsets)
	d.LoseState()
	if got, err := CallActor(d, notes, "a", "3"); got != "123" || err != nil {
		t.Errorf("the state is %q: %v", got, err)
	}
}
