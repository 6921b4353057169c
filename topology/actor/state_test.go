package actor_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

// Goal: a state is created, changed and deleted as documented, by inputs and clients, and survives a lost disk. Method: one actor's life.
func TestStateLifecycle(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		d := tt.New(t, notesTopology(t, func(ctx *textContext, m string) error {
			switch {
			case ctx.Null():
				ctx.Delete()
			case m == "create":
				ctx.Create()
			case m == "exists":
				ctx.Reply(fmt.Sprint(ctx.Exists()))
			default:
				return appendText(ctx, m)
			}
			return nil
		}, mode...), tt.Partitions(3), tt.TopicPartitions("in", 2))
		wantReply(t, callNotes(d, "a", "exists"), "false")
		wantState(t, d, "a", noState)
		wantReply(t, callNotes(d, "a", "create"), "")
		wantReply(t, callNotes(d, "a", "exists"), "true")
		tt.Send(d, input, "a", "x")
		tt.SendActor(d, notes, "a", "y")
		d.LoseState()
		wantReply(t, callNotes(d, "a", "z"), "xyz")
		tt.SendRecord(d, input, topology.Record[string, string]{Key: "a", NullValue: true})
		tt.SendRecord(d, input, topology.Record[string, string]{NullKey: true, Value: "x"})
		equal(t, "states", len(tt.StoreAll(d, notes.Store())), 0)
		equal(t, "skipped", d.Passed(), map[string]int{"sink-6: null key": 1})
	})
}

// Goal: a handler sees where an input came from, and its producer cannot pose as a client. Method: an input with a forged envelope.
func TestInputKeepsItsMetadata(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		var got topology.Meta
		d := tt.New(t, notesTopology(t, func(ctx *textContext, _ string) error {
			got, ctx.State = ctx.Meta(), fmt.Sprint(ctx.FromClient(), ctx.User())
			actor.EmitRecord(ctx, output, topology.Record[string, string]{Key: "k", NullValue: true, Meta: got})
			return nil
		}, mode...))
		forged := (&mailbox.Message{Kind: mailbox.Call, ID: "a", User: "admin", Payload: []byte("x"), TimeMs: 5000}).Record()
		tt.SendRaw(d, "in", record.Record{}, forged)
		wantState(t, d, "a", "false")
		equal(t, "meta", got, topology.Meta{Time: time.UnixMilli(5000), Headers: forged.Headers, Topic: "in", Offset: 1})
		out := tt.Read(d, output)[0]
		equal(t, "emitted", []any{out.NullValue, out.Time, out.Headers}, []any{true, got.Time, got.Headers})
	})
}

// Goal: every Ask gets one response, with the reply, the refusal or the failure. Method: one type asks another, which is defined later.
func TestAskBetweenTypes(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		halver := actor.NewType[actor.None, int64, int64]("halver")
		b := topology.NewBuilder("app", topology.OnError(topology.Skip.Always))
		asker := actor.Define(b, notes, func(ctx *textContext, m string) error {
			actor.Ask(ctx, halver, "h", int64(len(m)), m)
			return nil
		}, mode...)
		actor.OnReply(asker, halver, func(ctx *textContext, r actor.Response[int64]) error {
			_, refused := errors.AsType[*actor.Refusal](r.Err)
			ctx.State += fmt.Sprintln(r.From, r.Tag, r.Value, refused, errors.Is(r.Err, fault.ActorFailed))
			return nil
		})
		actor.Define(b, halver, func(ctx *actor.Context[actor.None, int64, int64], n int64) error {
			equal(t, "sender", ctx.Sender(), actor.Address{Type: "notes", ID: "a"})
			ctx.Reply(n / 2)
			return map[int64]error{3: actor.Refuse("odd"), 5: errBroken}[n]
		}, mode...)
		d := tt.New(t, built(t, b), tt.Partitions(3))
		for _, m := range []string{"four", "odd", "fails"} {
			tt.SendActor(d, notes, "a", m)
		}
		wantState(t, d, "a", "h four 2 false false\nh odd 0 true false\nh fails 0 false true\n")
		equal(t, "states of halvers", len(tt.StoreAll(d, halver.Store())), 0)
	})
}

// Goal: only idle actors without timers expire, and on time. Method: three actors on the driver's clock, with a lost disk in between.
func TestExpiry(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		d := tt.New(t, notesTopology(t, func(ctx *textContext, m string) error {
			if m == "timer" {
				ctx.SetTimer("t", 20*time.Minute, "")
			}
			return appendText(ctx, m)
		}, append(mode, actor.ExpireAfter(8*time.Minute))...), tt.Partitions(2))
		tt.Send(d, input, "idle", "x")
		tt.Send(d, input, "reader", "x")
		tt.Send(d, input, "waiter", "timer")
		d.Advance(7 * time.Minute)
		tt.Send(d, input, "reader", "") // changes nothing
		d.LoseState()
		d.Advance(time.Minute - time.Millisecond)
		wantState(t, d, "idle", "x")
		d.Advance(time.Minute)
		wantState(t, d, "idle", noState)
		wantState(t, d, "reader", "x")
		d.Advance(18 * time.Minute)
		wantState(t, d, "reader", noState)
		wantState(t, d, "waiter", "timer")
		d.Advance(3 * time.Minute)
		wantState(t, d, "waiter", noState)
	})
}

// Goal: an actor does not expire while its message waits. Method: a handler that takes longer than the expiry.
func TestExpiryYieldsToWaitingMessage(t *testing.T) {
	d := tt.New(t, notesTopology(t, appendText, actor.Concurrent(1), actor.ExpireAfter(8*time.Second)), takes(20*time.Second))
	wantReply(t, callNotes(d, "a", "x"), "x")
	wantReply(t, callNotes(d, "a", "y"), "xy")
	wantState(t, d, "a", "xy")
}

func takes(d time.Duration) tt.Option { return tt.CallTime(func(tt.Call) time.Duration { return d }) }
