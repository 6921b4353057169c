package actor_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

func panicking(*textContext) error { panic("nil map") }

// failures are the two ways in which a handler fails, by the text of the error.
var failures = map[string]func(*textContext) error{"broken": broken, "panic: nil map": panicking}

// actorHost watches the only task of a driver.
type actorHost struct {
	isUpgrading      bool
	blocked, waiting int64
	blocks           int
}

func (h *actorHost) MayStoreWaiting() bool { return !h.isUpgrading }

func (h *actorHost) Contained(blocks bool, _ *plan.RecordError) {
	if blocks {
		h.blocks++
	}
}

func (h *actorHost) Blocked(actors, messages int64) { h.blocked, h.waiting = actors, messages }

func (h *actorHost) watch() tt.Option {
	return tt.Tune(func(c *task.Config) { *c = task.Common{Actors: h}.Into(*c) })
}

func (h *actorHost) want(t *testing.T, blocked, waiting int64) {
	t.Helper()
	equal(t, "blocked actors and waiting messages", [2]int64{h.blocked, h.waiting}, [2]int64{blocked, waiting})
}

// Goal: a failed call costs only its caller, at the first attempt, and its retry gets the same error. Other messages still meet the
// policy. Method: an error and a panic, with three attempts allowed.
func TestFailCalls(t *testing.T) {
	for _, mode := range [][]actor.Option{nil, {actor.Concurrent(2)}} {
		for text, fail := range failures {
			runs := 0
			d := tt.New(t, notesTopology(t, failing(func(ctx *textContext) error { runs++; return fail(ctx) }), append(mode, actor.FailCalls())...))
			for range 2 {
				wantFailure(t, tt.StartCall(d, notes, "a", "bad", "r"), fault.ActorFailed, text)
			}
			wantNoEffect(t, d)
			equal(t, "runs", runs, 1)
			equal(t, "counts", d.Passed(), map[string]int{"notes: failed call": 1, "notes: duplicate": 1})
		}
		d := tt.New(t, notesTopology(t, failing(broken), append(mode, actor.FailCalls())...))
		tt.Send(d, input, "a", "bad")
		d.Advance(time.Minute)
		equal(t, "an input stops the application", errors.Is(d.Failed(), errBroken), true)
	}
}

// Goal: a blocked actor's callers learn why at once, its messages keep their order, and others go on. Method: an error and a panic, with
// and without the store for waiting messages; the first block ends with a skip, and the second with a fixed handler.
func TestBlockOnError(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		for text, fail := range failures {
			for _, isUpgrading := range []bool{false, true} {
				host, handle := &actorHost{isUpgrading: isUpgrading}, failing(fail)
				topo := notesTopology(t, func(ctx *textContext, m string) error { return handle(ctx, m) }, append(mode, actor.BlockOnError())...)
				d := tt.New(t, topo, tt.Partitions(1), host.watch())
				first := callNotes(d, "a", "bad")
				wantFailure(t, first, fault.RequestTimedOut, text+" (a call blocks no actor with actor.FailCalls")
				tt.Send(d, input, "a", "1")
				tt.Send(d, input, "a", "bad")
				last := callNotes(d, "a", "2")
				wantFailure(t, last, fault.RequestTimedOut, "blocked by a failed message: "+text)
				wantReply(t, callNotes(d, "b", "x"), "x")
				host.want(t, 1, 4)

				d.Skip(notesMailbox, 0, 0)
				wantFailure(t, first, fault.ActorFailed, "skipped on request")
				wantFailure(t, last, fault.RequestTimedOut, "blocked")
				wantState(t, d, "a", "1")
				host.want(t, 1, 2)
				equal(t, "dead letters", len(d.DeadLetters()), 1)
				equal(t, "blocks", host.blocks, 2)

				handle = appendText
				d.LoseState()
				wantReply(t, last, "1bad2")
				wantReply(t, callNotes(d, "a", "3"), "1bad23")
				host.want(t, 0, 0)
			}
		}
	})
}

// Goal: no backlog of a blocked actor stops its neighbours, or keeps their messages in the mailbox. Method: ten times what the task may
// hold; the control cannot store them.
func TestBlockedActorStopsNobody(t *testing.T) {
	const backlog = 50
	for _, isUpgrading := range []bool{false, true} {
		for _, policy := range []topology.Decision{topology.Fail, topology.RetryAfter(time.Hour)} {
			host := &actorHost{isUpgrading: isUpgrading}
			topo := notesTopology(t, failing(broken), actor.Concurrent(2), actor.Attempts(1), actor.Backlog(backlog), actor.BlockOnError(),
				actor.OnError(policy.Always))
			d := tt.New(t, topo, tt.Partitions(1), host.watch())
			tt.SendActor(d, notes, "a", "bad")
			for range 10 * backlog {
				tt.SendActor(d, notes, "a", "x")
			}
			d.Advance(time.Minute)
			if equal(t, "served", callNotes(d, "b", "x").Done(), !isUpgrading); isUpgrading {
				continue
			}
			sendMany(d, "b", mailbox.RecentOffsets)
			d.Advance(time.Minute)
			tt.SendActor(d, notes, "b", "x")
			equal(t, "the oldest message in the mailbox", tt.Read(d, topology.Topic[string, string]{Name: notesMailbox})[0].Key, "b")
			d.Skip(notesMailbox, 0, 0)
			wantState(t, d, "a", strings.Repeat("x", 10*backlog))
			host.want(t, 0, 0)
		}
	}
}

// Goal: a request id that was sent again in time has no second effect, however long its actor is blocked in between. Method: later
// requests to another actor, which expire old ids.
func TestBlockedRetryKeepsItsRequestID(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		mode = append(mode, actor.BlockOnError(), actor.KeepRequests(time.Minute))
		d := tt.New(t, notesTopology(t, failing(broken), mode...), tt.Partitions(1))
		tt.SendActor(d, notes, "a", "bad")
		tt.StartCall(d, notes, "a", "x", "r")
		second := d.Committed(notesMailbox, 0)
		tt.SendActor(d, notes, "a", "bad")
		retry := tt.StartCall(d, notes, "a", "x", "r")
		d.Skip(notesMailbox, 0, 0)
		d.Advance(time.Hour)
		wantReply(t, tt.StartCall(d, notes, "b", "y", "later"), "y")
		d.Skip(notesMailbox, 0, second)
		wantReply(t, retry, "x")
	})
}

// Goal: through blocks, fixes and crashes at any point, each message is handled once and in order. Method: random messages, some of which
// fail until their actor's version is high enough, against plain concatenation.
func TestRandomBlocksKeepOrder(t *testing.T) {
	for seed := range uint64(24) {
		rng, version, host := rand.New(rand.NewPCG(seed, 0)), 0, &actorHost{isUpgrading: seed%3 == 0}
		opts := [][]actor.Option{nil, {actor.Concurrent(3), actor.Attempts(2)}}[seed%2]
		topo := notesTopology(t, func(ctx *textContext, m string) error {
			if needs, _ := strconv.Atoi(m[strings.Index(m, "/")+1 : len(m)-1]); needs > version {
				return errBroken
			}
			return appendText(ctx, m)
		}, append(opts, actor.BlockOnError())...)
		d := tt.New(t, topo, tt.Partitions(1), tt.Shuffle(seed), takes(time.Millisecond), host.watch())
		want := map[string]string{}
		for i := range 40 {
			var records []record.Record
			for range 1 + rng.IntN(40) {
				id, m := strconv.Itoa(rng.IntN(5)), fmt.Sprintf("%d/%d,", i, version+rng.IntN(41)/40*(1+rng.IntN(2)))
				records, want[id] = append(records, record.Record{Key: []byte(id), Value: []byte(m)}), want[id]+m
			}
			switch rng.IntN(8) {
			case 0:
				version++
				d.Crash()
			case 1:
				d.LoseState()
			case 2, 3:
				d.CrashAfter(1 + rng.IntN(30))
			}
			tt.SendRaw(d, input.Name, records...)
			d.Advance(time.Duration(rng.IntN(200)) * time.Millisecond)
			host.isUpgrading = host.isUpgrading && i < 30
		}
		equal(t, "some actor was blocked", host.blocks > 0, true)
		version += 2
		d.Crash()
		d.Advance(time.Minute)
		for id, state := range want {
			wantState(t, d, id, state)
		}
		host.want(t, 0, 0)
	}
}

// emitting emits a record that is too large for its topic while the state has a "!". Its bytes differ each time.
func emitting() textHandler {
	runs := 0
	return func(ctx *textContext, m string) error {
		runs++
		err := appendText(ctx, m)
		actor.Emit(ctx, output, ctx.ID(), m)
		if strings.Contains(ctx.State, "!") {
			actor.Emit(ctx, output, ctx.ID(), strings.Repeat(strconv.Itoa(runs%10), 9000-100*runs))
		}
		return err
	}
}

func smallTopics() []tt.Option {
	return []tt.Option{tt.Partitions(1), tt.MaxBatchBytes(4000), tt.Tune(func(c *task.Config) { c.BatchBytes = 1000 })}
}

// Goal: a message whose emit is rejected has no effect under any policy, and those after it in its transaction are not blamed. Method:
// the second message emits too much only if the first has had an effect.
func TestRejectedEmitFailsItsMessage(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		mode = append(mode, actor.FailCalls(), actor.OnError(topology.DeadLetter.Always))
		d := tt.New(t, notesTopology(t, emitting(), mode...), smallTopics()...)
		wantFailure(t, callNotes(d, "a", "!"), fault.ActorFailed, `emit to topic "out"`)
		var records []record.Record
		for _, m := range []string{"a1", "a!", "a2", "b!", "b3"} {
			records = append(records, record.Record{Key: []byte(m[:1]), Value: []byte(m[1:])})
		}
		tt.SendRaw(d, notesMailbox, records...)
		wantState(t, d, "a", "12")
		wantState(t, d, "b", "3")
		equal(t, "outputs", len(tt.Read(d, output)), 3)
		var dead []string
		for _, letter := range d.DeadLetters() {
			dead = append(dead, string(letter.Key)+string(letter.Value)+" "+letter.About[plan.HeaderStage])
		}
		slices.Sort(dead)
		equal(t, "dead letters", dead, []string{"a! produce", "b! produce"})
	})
}

// Goal: the restart after a rejected emit retries no blocked actor, which would restart for ever. Method: two such actors, and a crash.
func TestRejectedEmitBlocksItsActor(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		d := tt.New(t, notesTopology(t, emitting(), append(mode, actor.BlockOnError())...), smallTopics()...)
		for _, id := range []string{"a", "b"} {
			tt.SendActor(d, notes, id, "!")
			d.Crash()
			wantFailure(t, callNotes(d, id, "x"), fault.RequestTimedOut, `emit to topic "out"`)
			wantState(t, d, id, noState)
		}
		wantReply(t, callNotes(d, "c", "x"), "x")
		tt.Expect(d, output, tt.P("c", "x"))
	})
}

// Goal: actors that are retried after rejected emits restart their task a few times, and not once for each combination of them. Method:
// twelve actors whose records differ each time, for a topic that is missing.
func TestRetriedRejectionsShareRestarts(t *testing.T) {
	runs, attempts := 0, 0
	topo := notesTopology(t, func(ctx *textContext, m string) error {
		if runs++; m == "emit" {
			actor.Emit(ctx, output, ctx.ID(), strconv.Itoa(runs))
		}
		return appendText(ctx, m)
	}, actor.Concurrent(4), actor.BlockOnError(), actor.OnError(topology.RetryAfter(time.Second).Always))
	d := tt.New(t, topo, tt.Partitions(1), tt.TopicPartitions(output.Name, 0), tt.Tune(func(*task.Config) { attempts++ }))
	for id := range 12 {
		tt.SendActor(d, notes, strconv.Itoa(id), "emit")
	}
	d.Advance(time.Minute)
	attempts = 0
	d.Advance(time.Minute)
	if attempts == 0 || attempts > 18 {
		t.Errorf("%d restarts in a minute", attempts)
	}
	began := d.Now()
	wantReply(t, callNotes(d, "other", "x"), "x")
	equal(t, "a neighbour is served at once", d.Now().Sub(began) < time.Second, true)
}

// Goal: the error of one user's message is not told to another user. Method: both call an actor that the first has blocked.
func TestBlockedCallersGetOnlyTheirOwnErrors(t *testing.T) {
	d := tt.New(t, notesTopology(t, failing(broken), actor.BlockOnError()), tt.Partitions(1))
	for _, user := range []string{"ada", "bob"} {
		m := mailbox.Message{Kind: mailbox.Call, ID: "a", User: user, Payload: []byte("bad")}
		tt.SendRaw(d, notesMailbox, m.Record())
	}
	var told []bool
	for _, r := range tt.Read(d, topology.Topic[string, string]{Name: notesReplies}) {
		told = append(told, strings.Contains(r.Value, errBroken.Error()))
	}
	equal(t, "who has got the text", told, []bool{true, false})
}
