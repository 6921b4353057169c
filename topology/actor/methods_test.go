package actor_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

var (
	add     = actor.NewMethod[string, string](notes, "add")
	repeat  = actor.NewMethod[int, int](notes, "repeat")
	relay   = actor.NewMethod[string, string](notes, "relay")
	unknown = actor.NewMethod[string, string](notes, "unknown")
	named   = topology.NewTopic("named", serde.String, serde.Bytes)
)

// withMethods defines notes with three methods. The message of relay says what it does.
func withMethods(t *testing.T, opts ...actor.Option) *topology.Topology {
	b := topology.NewBuilder("app")
	whole := actor.DefineMethods(b, notes, append(opts, actor.Emits(output))...).Feed(topology.From(b, named))
	adding := actor.Handle(whole, add, func(ctx *textContext, m string) error {
		actor.EmitRecord(ctx, output, topology.Record[string, string]{Key: ctx.ID(), Value: m, Meta: ctx.Meta()})
		return appendText(ctx, m)
	}).Feed(topology.From(b, input))
	actor.Handle(whole, repeat, func(ctx *actor.Context[string, int, int], n int) error {
		ctx.State = strings.Repeat(ctx.State, n) // it panics if n is negative
		ctx.Reply(len(ctx.State))
		return nil
	})
	actor.Handle(whole, relay, func(ctx *textContext, m string) error {
		switch m {
		case "all":
			actor.Tell(ctx, add, "other", "t")
			actor.Ask(ctx, repeat, "other", 2, "")
			actor.Ask(ctx, add, "other", "a", "")
			actor.SetTimer(ctx, repeat, "double", time.Hour, 2)
			ctx.SetTimer("own", 2*time.Hour, "!")
		case "tell":
			actor.Tell(ctx, unknown, "other", "")
		case "timer":
			actor.SetTimer(ctx, notes, "t", 0, "")
		case "foreign timer":
			actor.SetTimer(ctx, actor.NewMethod[string, string](actor.NewTypeWithMethods[string]("foreign"), "add"), "t", 0, "")
		default:
			ctx.State += m
		}
		return nil
	})
	actor.OnReply(whole, repeat, func(ctx *actor.Context[string, []byte, actor.None], r actor.Response[int]) error {
		ctx.State += fmt.Sprint(r.Value)
		return r.Err
	})
	actor.OnReply(adding, add, func(ctx *textContext, r actor.Response[string]) error {
		if r.Err != nil {
			return appendText(ctx, r.Err.Error())
		}
		return appendText(ctx, r.Value)
	})
	return built(t, b)
}

func sendNamed(d *tt.Driver, topic, id, message string, methods ...string) {
	r := record.Record{Key: []byte(id), Value: []byte(message), TimestampMs: d.Now().UnixMilli()}
	for _, method := range methods {
		r.Headers = append(r.Headers, record.Header{Key: "ms-method", Value: []byte(method)})
	}
	r.Headers = append(r.Headers, record.Header{Key: "own"})
	tt.SendRaw(d, topic, r)
}

// Goal: calls, inputs, tells, asks, replies and timers reach their methods once, and the header goes no further. Method: a crash at
// each of the first writes, and one while timers are pending.
func TestMethods(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		topo := withMethods(t, mode...)
		for crashAt := range 12 {
			d := tt.New(t, topo, tt.Partitions(2))
			d.CrashAfter(crashAt)
			sendNamed(d, named.Name, "a", "x", "repeat", "add")
			d.Advance(time.Second)
			sendNamed(d, input.Name, "a", "3", "repeat") // the input is bound to add
			d.Advance(time.Second)
			length, err := tt.StartCall(d, repeat, "a", 2, "r").Wait()
			equal(t, "reply", []any{length, err}, []any{4, nil})
			wantFailure(t, tt.StartCall(d, add, "a", "2", "r"), fault.RequestIDReused, "method")
			tt.SendActor(d, relay, "b", "all")
			d.Advance(time.Minute)
			d.Crash()
			d.Advance(3 * time.Hour)
			wantState(t, d, "a", "x3x3")
			wantState(t, d, "other", "tta")
			wantState(t, d, "b", "2tta2tta!")
			var headers []string
			for _, r := range tt.Read(d, output) {
				for _, h := range r.Headers {
					headers = append(headers, h.Key)
				}
			}
			equal(t, "emitted headers", headers, []string{"own", "own"})
			equal(t, "dead letters", len(d.DeadLetters()), 0)
		}
	})
}

// Goal: a wrong method or a panic costs one caller or one actor, and the error lists the methods. Method: every source of a message.
func TestWrongMethods(t *testing.T) {
	const list = "add, relay, repeat"
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		host := &actorHost{}
		d := tt.New(t, withMethods(t, mode...), tt.Partitions(1), host.watch())
		_, err := tt.CallActor(d, repeat, "a", -1)
		equal(t, "a panic fails its call", errors.Is(err, fault.ActorFailed), true)
		wantFailure(t, tt.StartCall(d, relay, "a", "tell", ""), fault.ActorFailed, list)
		wantFailure(t, tt.StartCall(d, relay, "a", "timer", ""), fault.ActorFailed, list)
		wantFailure(t, tt.StartCall(d, relay, "a", "foreign timer", ""), fault.ActorFailed, `for the type "foreign"`)
		sendNamed(d, named.Name, "blocked", "x", "unknown")
		sendNamed(d, named.Name, "nameless", "x")
		d.Advance(time.Second)
		host.want(t, 2, 2)
		wantFailure(t, tt.StartCall(d, add, "blocked", "x", ""), fault.RequestTimedOut, list)
		for _, id := range []string{"a", "blocked"} {
			wantFailure(t, tt.StartCall(d, unknown, id, "x", ""), fault.InvalidRecord, `no method "unknown", only: `+list)
			wantFailure(t, callNotes(d, id, "x"), fault.InvalidRecord, "needs one of: "+list)
			tt.SendActor(d, unknown, id, "x")
			equal(t, "dead letters", len(d.DeadLetters()), 1)
		}
		wantReply(t, tt.StartCall(d, add, "a", "1", ""), "1")
		host.isUpgrading = true
		wantFailure(t, tt.StartCall(d, relay, "a", "all", ""), fault.ActorFailed, "0.3.0")

		d = tt.New(t, notesTopology(t, func(ctx *actor.Context[string, string, string], m string) error {
			return appendText(ctx, m+string(ctx.Meta().Headers[0].Value))
		}, mode...))
		wantFailure(t, tt.StartCall(d, add, "a", "x", ""), fault.InvalidRecord, "has no methods")
		sendNamed(d, input.Name, "a", "x", "add")
		d.Advance(time.Second)
		wantState(t, d, "a", "xadd") // the header is one like any other

		d = tt.New(t, withMethods(t, append(mode, actor.NoContainment())...))
		wantFailure(t, tt.StartCall(d, relay, "a", "tell", ""), fault.AppNotRunning, list)
		equal(t, "without containment, the application stops", d.Failed() != nil, true)
	})
}

// Goal: what an earlier version has left in the mailbox is neither lost nor misread. Method: its records, for a version without their
// method; then a skip, and a resend, which keeps the method.
func TestRemovedMethod(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		c := newConsole(t, withMethods(t, mode...), false)
		asker := mailbox.Address{Type: notes.Name, ID: "asker"}
		for _, m := range []mailbox.Message{
			{Kind: mailbox.Tell, ID: "a", Method: "removed"}, {Kind: mailbox.Tell, ID: "a", Method: "add"}, {Kind: mailbox.Tell, ID: "b"},
			{Kind: mailbox.Ask, ID: "c", Method: "removed"},
		} {
			m.From, m.Payload = asker, []byte("x")
			tt.SendRaw(c.d, notesMailbox, m.Record())
		}
		c.d.Advance(time.Second)
		c.d.Crash()
		c.d.Advance(time.Second)
		c.host.want(t, 3, 4) // the asker has the error as a reply, for which this version has no handler
		q := c.result(c.start("asker", mailbox.Command{Verb: mailbox.Inspect}, "", nil)).Queue
		equal(t, "the reply", strings.Contains(string(q.First[0].Payload), `no method "removed"`), true)
		q = c.result(c.start("a", mailbox.Command{Verb: mailbox.Inspect}, "", nil)).Queue
		equal(t, "methods", []string{q.Failure.Message.Method, q.First[0].Method, q.First[1].Method}, []string{"removed", "removed", "add"})
		c.start("a", mailbox.Command{Verb: mailbox.Skip}, "", nil)
		c.d.Advance(time.Second)
		wantState(t, c.d, "a", "x")

		letter := c.d.DeadLetters()[0]
		rec := record.Record{Key: letter.Key, Value: letter.Value, Headers: letter.Headers[:2]}
		c.start("a", mailbox.Command{Verb: mailbox.Resend, Offset: &q.Failure.Offset}, "", mailbox.AppendUnfinished(nil, &rec))
		c.d.Advance(time.Second)
		q = c.result(c.start("a", mailbox.Command{Verb: mailbox.Inspect}, "", nil)).Queue
		equal(t, "the method after the resend", q.Failure.Message.Method, "removed")
	})
}

// Goal: a type that gains methods can keep its handler for messages without one. Method: a call, a timer and a bound input.
func TestGainedMethods(t *testing.T) {
	b := topology.NewBuilder("app")
	whole := actor.DefineMethods(b, notes)
	actor.Handle(whole, notes, func(ctx *textContext, m string) error {
		if ctx.FromClient() {
			ctx.SetTimer("t", time.Hour, "t")
		}
		return appendText(ctx, m)
	}).Feed(topology.From(b, input))
	actor.Handle(whole, add, func(ctx *textContext, m string) error { return appendText(ctx, "+"+m) })
	d := tt.New(t, built(t, b))
	wantReply(t, callNotes(d, "a", "1"), "1")
	sendNamed(d, input.Name, "a", "2", "add")
	d.Advance(time.Hour)
	wantReply(t, tt.StartCall(d, add, "a", "3", ""), "12t+3")
}

// Goal: Build reports each mistake with methods. Method: one builder for each.
func TestMethodMistakes(t *testing.T) {
	type builder = *topology.Builder
	handle := func(b builder, method actor.Type[string, string, string]) *actor.Definition[string, string, string] {
		return actor.Handle(actor.DefineMethods(b, notes), method, appendText)
	}
	for want, mistake := range map[string]func(builder){
		"has no method":    func(b builder) { actor.DefineMethods(b, notes) },
		"is a method":      func(b builder) { actor.Define(b, add, appendText) },
		"not from Define":  func(b builder) { actor.Handle(actor.Define(b, notes, appendText), add, appendText) },
		"has no handler":   func(b builder) { actor.Handle(handle(b, add), relay, nil) },
		"defined twice":    func(b builder) { actor.Handle(handle(b, add), add, appendText) },
		"not a valid name": func(b builder) { handle(b, actor.NewMethod[string, string](notes, "a.b")) },
		"belongs to":       func(b builder) { handle(b, actor.NewType[string, string, string]("other")) },
	} {
		b := topology.NewBuilder("app")
		mistake(b)
		if _, err := b.Build(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
