package actor_test

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

// failing appends messages, but for "bad" it has every kind of effect, and then calls fail.
func failing(fail func(*textContext) error) textHandler {
	return func(ctx *textContext, m string) error {
		if err := appendText(ctx, m); m != "bad" {
			return err
		}
		actor.Tell(ctx, notes, "other", "x")
		actor.Emit(ctx, output, "k", "v")
		ctx.SetTimer("t", time.Hour, "x")
		return fail(ctx)
	}
}

func broken(*textContext) error { return errBroken }

func wantNoEffect(t *testing.T, d *tt.Driver) {
	t.Helper()
	wantReply(t, callNotes(d, "a", "next"), "next")
	wantState(t, d, "other", noState)
	equal(t, "timers", len(tt.ActorTimers(d, notes, "a")), 0)
	tt.ExpectNone(d, output)
}

// Goal: a refused, skipped or dead message has no effect, and its caller learns why. Method: a call and an input under each policy.
func TestFailedMessageHasNoEffect(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		for policy, err := range map[topology.Decision]error{
			topology.Fail: actor.Refuse("broken"), topology.Skip: errBroken, topology.DeadLetter: errBroken,
		} {
			d := tt.New(t, notesTopology(t, failing(func(*textContext) error { return err }), append(mode, actor.OnError(policy.Always))...))
			wantFailure(t, callNotes(d, "a", "bad"), fault.ActorFailed, "broken")
			tt.Send(d, input, "a", "bad")
			wantNoEffect(t, d)
			var got, want []string
			for _, dead := range d.DeadLetters() {
				got = append(got, string(dead.Key)+" "+string(dead.Value)+" "+dead.About[plan.HeaderError])
			}
			if policy == topology.DeadLetter {
				want = []string{"a bad broken", "a bad input in/0@0: broken"}
			}
			equal(t, "dead letters", got, want)
		}
	})
}

// Goal: under Fail the caller hears at once, and again when the message is skipped or a fixed handler takes it. Method: both.
func TestFailStopsUntilSkippedOrFixed(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		err := errBroken
		d := tt.New(t, notesTopology(t, failing(func(*textContext) error { return err }), mode...))
		stops := func() (tt.ActorCall[string], *topology.RecordError) {
			c := callNotes(d, "a", "bad")
			wantFailure(t, c, fault.AppNotRunning, "broken")
			e, _ := errors.AsType[*topology.RecordError](d.Failed())
			return c, e
		}
		c, e := stops()
		d.Skip(e.Topic, e.Partition, e.Offset)
		d.Restart()
		wantFailure(t, c, fault.ActorFailed, "skipped on request")
		wantNoEffect(t, d)
		equal(t, "dead letters", len(d.DeadLetters()), 1)

		c, _ = stops()
		err = nil
		d.Restart()
		wantReply(t, c, "nextbad")
	})
}

// Goal: a retry keeps the actor's order, delays others only with inline handlers, and ends with a skip. Method: an endless retry.
func TestRetryUntilSkipped(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		d := tt.New(t, notesTopology(t, failing(broken), append(mode, actor.OnError(topology.RetryAfter(time.Minute).Always))...))
		bad, same, other := callNotes(d, "a", "bad"), callNotes(d, "a", ""), callNotes(d, "b", "")
		wantFailure(t, bad, fault.RequestTimedOut, "broken")
		equal(t, "done", []bool{same.Done(), other.Done()}, []bool{false, mode != nil})
		if mode != nil {
			wantFailure(t, callNotes(d, "a", ""), fault.RequestTimedOut, "an earlier message of the actor keeps failing")
		}
		d.Skip(notesMailbox, 0, 0)
		wantFailure(t, bad, fault.ActorFailed, "skipped on request")
		wantNoEffect(t, d)
	})
}

// Goal: a timer that fails can be skipped like any message, and is gone then. Method: the default policy.
func TestFailedTimerIsSkipped(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		d := tt.New(t, notesTopology(t, func(ctx *textContext, m string) error {
			if m == "" {
				ctx.SetTimer("alarm", time.Second, "bad")
			}
			return failing(broken)(ctx, m)
		}, mode...))
		tt.Send(d, input, "a", "")
		d.Advance(time.Second)
		e, _ := errors.AsType[*topology.RecordError](d.Failed())
		equal(t, "error", e.Err.Error(), `timer "alarm": broken`)
		d.Skip(e.Topic, e.Partition, e.Offset)
		d.Restart()
		wantNoEffect(t, d)
	})
}

// Goal: each limit refuses clearly, at the first attempt, and leaves no effect. Method: handlers that exceed one each.
func TestLimits(t *testing.T) {
	large := strings.Repeat("x", mailbox.MaxMessageBytes+1)
	repeat := func(n int, f func(ctx *textContext, name string)) func(*textContext) {
		return func(ctx *textContext) {
			for i := range n {
				f(ctx, strconv.Itoa(i))
			}
		}
	}
	floats := topology.NewTopic("out", serde.String, serde.JSON[float64]())
	for want, exceed := range map[string]func(*textContext){
		"the state has 921601 bytes":   func(ctx *textContext) { ctx.State = large },
		"a reply has 921601 bytes":     func(ctx *textContext) { ctx.Reply(large) },
		"a message has 921601 bytes":   func(ctx *textContext) { actor.Tell(ctx, notes, "b", large) },
		"an emitted record has 921602": func(ctx *textContext) { actor.Emit(ctx, output, "k", large) },
		"a timer's message has 921601": func(ctx *textContext) { ctx.SetTimer("t", 0, large) },
		"a timer name has 0 bytes":     func(ctx *textContext) { ctx.SetTimer("", 0, "") },
		"an actor id has 1025 bytes":   func(ctx *textContext) { actor.Tell(ctx, notes, large[:1025], "") },
		"an actor id is not UTF-8":     func(ctx *textContext) { actor.Tell(ctx, notes, "\xff", "") },
		`sends to "even"`:              func(ctx *textContext) { actor.Tell(ctx, relays[0], "b", 1) },
		`emits to topic "in"`:          func(ctx *textContext) { actor.Emit(ctx, input, "k", "v") },
		"no handler takes its reply":   func(ctx *textContext) { actor.Ask(ctx, notes, "b", "", "") },
		"encode float64":               func(ctx *textContext) { actor.Emit(ctx, floats, "k", math.NaN()) },

		"would have 1001 timers": repeat(mailbox.MaxTimers, func(ctx *textContext, name string) { ctx.SetTimer(name, 0, "") }),
		"more than 10000 sends":  repeat(mailbox.MaxFanOut, func(ctx *textContext, id string) { actor.Tell(ctx, notes, id, "") }),
		"more than 16 MiB":       repeat(1e5, func(ctx *textContext, id string) { actor.Tell(ctx, notes, id, large[1:]) }),
	} {
		for _, mode := range [][]actor.Option{nil, {actor.Concurrent(2)}} {
			d := tt.New(t, notesTopology(t, failing(func(ctx *textContext) error {
				equal(t, "attempt", ctx.Attempt(), 1)
				exceed(ctx)
				return nil
			}), append(mode, actor.OnError(topology.Skip.Always))...))
			wantFailure(t, callNotes(d, "a", "bad"), fault.ActorFailed, want)
			wantNoEffect(t, d)
		}
	}
}

// Goal: the largest id, message, state and reply fit into topics of the default size. Method: all at once, stored as unfinished too.
func TestLargestMessageFits(t *testing.T) {
	large := strings.Repeat("x", mailbox.MaxMessageBytes)
	d := tt.New(t, notesTopology(t, appendText, actor.Concurrent(1)), takes(time.Second))
	c := tt.StartCall(d, notes, large[:mailbox.MaxIDBytes], large, large[:mailbox.MaxNameBytes])
	d.LoseState()
	if reply, err := c.Wait(); reply != large {
		t.Fatalf("%d bytes, %v", len(reply), err)
	}
}

// Goal: a client's bad message costs only that client, even under Fail. Method: what is no JSON, null, too large, or no message at all.
func TestBadMessageCostsOnlyItsSender(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		b := topology.NewBuilder("app")
		actor.Define(b, actor.NewType[string, *string, string]("notes"), func(ctx *actor.Context[string, *string, string], m *string) error {
			ctx.Reply(*m)
			return nil
		}, mode...)
		d := tt.New(t, built(t, b), tt.Partitions(2))
		for m, want := range map[string]string{"{": "JSON", "": "JSON", "null": "is null", strings.Repeat(" ", 1e6): "limit for actors"} {
			wantFailure(t, callNotes(d, "a", m), fault.InvalidRecord, want)
			tt.SendActor(d, notes, "a", m)
		}
		tt.SendRaw(d, notesMailbox, record.Record{}, record.Record{Key: []byte("a"), Headers: []record.Header{{Key: mailbox.Header}}})
		equal(t, "dead letters", len(d.DeadLetters()), 6)
		wantReply(t, callNotes(d, "a", `"fine"`), "fine")
	})
}
