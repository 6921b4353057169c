package actor_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
	tt "github.com/millstream-io/millstream/topology/topologytest"
)

func sendMany(d *tt.Driver, id string, n int) {
	tt.SendRaw(d, notesMailbox, slices.Repeat([]record.Record{{Key: []byte(id), Value: []byte{}}}, n)...)
}

// console sends commands to the only task of a driver. It takes all replies, so its tests make no calls.
type console struct {
	*testing.T
	d       *tt.Driver
	host    *actorHost
	sent    int
	replies map[string]mailbox.Reply
}

func newConsole(t *testing.T, topo *topology.Topology, isUpgrading bool, opts ...tt.Option) *console {
	host := &actorHost{isUpgrading: isUpgrading}
	return &console{T: t, d: tt.New(t, topo, append(opts, tt.Partitions(1), host.watch())...), host: host, replies: map[string]mailbox.Reply{}}
}

// everyConsole runs a test inline and concurrently, with and without the store for waiting messages.
func everyConsole(t *testing.T, handle textHandler, test func(*console)) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		for _, isUpgrading := range []bool{false, true} {
			t.Run(fmt.Sprint("upgrading=", isUpgrading), func(t *testing.T) {
				test(newConsole(t, notesTopology(t, handle, append(mode, actor.BlockOnError())...), isUpgrading))
			})
		}
	})
}

func (c *console) start(id string, command mailbox.Command, requestID string, payload []byte) (token string) {
	c.sent++
	m := command.Message(id, "ops", requestID, payload)
	m.Token, m.TimeMs = []byte(strconv.Itoa(c.sent)), c.d.Now().UnixMilli()
	tt.SendRaw(c.d, notesMailbox, m.Record())
	return string(m.Token)
}

func (c *console) reply(token string) (mailbox.Reply, bool) {
	for _, r := range tt.Read(c.d, topology.NewTopic(notesReplies, serde.String, serde.Bytes)) {
		reply, err := mailbox.DecodeReply(&record.Record{Value: r.Value, Headers: r.Headers})
		equal(c.T, "error", err, nil)
		_, twice := c.replies[string(reply.Token)]
		equal(c.T, "a second reply to a command", twice && reply.Note == mailbox.NoteCommand, false)
		c.replies[string(reply.Token)] = reply
	}
	reply, ok := c.replies[token]
	return reply, ok
}

func (c *console) result(token string) mailbox.Result {
	c.Helper()
	reply, _ := c.reply(token)
	result, err := mailbox.DecodeResult(reply.Payload)
	equal(c.T, "reply", []any{reply.Status, reply.Note, err}, []any{mailbox.OK, mailbox.NoteCommand, nil})
	return result
}

func (c *console) do(id string, verb mailbox.Verb, requestID, payload string) mailbox.Result {
	c.Helper()
	return c.result(c.start(id, mailbox.Command{Verb: verb}, requestID, []byte(payload)))
}

func (c *console) send(id string, messages ...string) {
	for _, m := range messages {
		tt.SendActor(c.d, notes, id, m)
	}
}

// picky fails at "bad", and at "?" unless the state has "ok". "t" sets a timer, whose message is "?".
func picky(ctx *textContext, m string) error {
	if m == "bad" || m == "?" && !strings.Contains(ctx.State, "ok") {
		return errBroken
	}
	if m == "t" {
		ctx.SetTimer("later", time.Hour, "?")
	}
	return appendText(ctx, m)
}

var one = mailbox.Result{Actors: 1}

// Goal: a skip takes one message, however often it is sent, also if it has found nothing at first. Method: two failing messages in a row.
func TestSkipCommand(t *testing.T) {
	everyConsole(t, picky, func(c *console) {
		early := c.do("a", mailbox.Skip, "early", "")
		equal(c.T, "refusal", early.Refusal, "the actor is not blocked")
		c.send("a", "1", "bad", "bad", "2")
		q := c.do("a", mailbox.Inspect, "", "").Queue
		equal(c.T, "queue", []any{q.Failure.Text, q.Waiting, len(q.First), string(q.First[2].Payload)}, []any{"broken", int64(3), 3, "2"})
		for range 2 {
			equal(c.T, "the early skip", c.do("a", mailbox.Skip, "early", ""), early)
			equal(c.T, "the skip", c.do("a", mailbox.Skip, "r", ""), one)
			c.d.LoseState()
			c.host.want(c.T, 1, 2)
		}
		conflict, _ := c.reply(c.start("a", mailbox.Command{Verb: mailbox.Retry}, "r", nil))
		equal(c.T, "another command with that id", conflict.Status, mailbox.Conflict)
		stale := c.result(c.start("a", mailbox.Command{Verb: mailbox.Skip, Offset: &q.Failure.Offset}, "stale", nil))
		equal(c.T, "a skip of the earlier message", stale.Actors, 0)
		equal(c.T, "the second skip", c.do("a", mailbox.Skip, "r2", ""), one)
		wantState(c.T, c.d, "a", "12")
		equal(c.T, "dead letters", len(c.d.DeadLetters()), 2)
		equal(c.T, "an unknown verb", c.do("a", "merge", "r3", "").Refusal, `the application's build does not know the command "merge"`)
	})
}

// Goal: a skip that was confirmed survives a crash at any point. Method: a crash after each number of steps.
func TestSkipCommandSurvivesCrashes(t *testing.T) {
	everyConsole(t, picky, func(c *console) {
		for steps := 1; steps < 20; steps++ {
			id := strconv.Itoa(steps)
			c.send(id, "bad", "x")
			c.d.CrashAfter(steps)
			for n := 0; c.do(id, mailbox.Skip, fmt.Sprint("r", n), "").Actors == 0; n++ { // a start retries the actor
				equal(c.T, "attempts", n < 3, true)
			}
			c.d.Advance(time.Millisecond)
			wantState(c.T, c.d, id, "x")
			equal(c.T, "dead letters", len(c.d.DeadLetters()), 1)
		}
	})
}

// Goal: an edit and a delete repair a blocked actor before its waiting messages, and only if their condition holds. Method: a message and
// a timer that fail until the state is right.
func TestEditAndDeleteCommands(t *testing.T) {
	everyConsole(t, picky, func(c *console) {
		c.send("a", "t", "?", "1")
		editIf := func(state, requestID string) mailbox.Result {
			edit := mailbox.Command{Verb: mailbox.Edit, StateVersion: mailbox.StateVersion([]byte(state))}
			return c.result(c.start("a", edit, requestID, []byte("ok")))
		}
		equal(c.T, "a stale edit", editIf("x", "e1").Refusal, "the state has changed since it was read")
		equal(c.T, "a large state", c.do("a", mailbox.Edit, "e2", strings.Repeat("x", mailbox.MaxStateBytes+1)).BadState, true)
		equal(c.T, "the edit", editIf("t", "e3"), mailbox.Result{Actors: 1, IsBlocked: true})
		equal(c.T, "the retry", c.do("a", mailbox.Retry, "r", ""), one)
		equal(c.T, "the edit again", editIf("t", "e3").Actors, 1)
		wantState(c.T, c.d, "a", "ok?1")
		equal(c.T, "the delete", c.do("a", mailbox.Delete, "d", ""), one)
		equal(c.T, "timers", len(tt.ActorTimers(c.d, notes, "a")), 0)

		c.send("b", "t")
		c.d.Advance(2 * time.Hour)
		c.host.want(c.T, 1, 1)
		c.do("b", mailbox.Delete, "d", "")
		c.do("b", mailbox.Retry, "r", "")
		c.host.want(c.T, 0, 0)
		wantState(c.T, c.d, "a", noState)
		wantState(c.T, c.d, "b", noState)
	})
}

// Goal: an edit keeps its place among the messages of a busy actor, and goes ahead once if the actor is blocked before its turn. Method:
// slow handlers, and a crash while it waits.
func TestEditWaitsForItsTurn(t *testing.T) {
	for _, isUpgrading := range []bool{false, true} {
		topo := notesTopology(t, picky, actor.Concurrent(2), actor.Attempts(1), actor.BlockOnError())
		c := newConsole(t, topo, isUpgrading, takes(time.Second))
		edits := map[string]string{}
		for id, second := range map[string]string{"a": "2", "b": "bad"} {
			c.send(id, "1", second)
			edits[id] = c.start(id, mailbox.Command{Verb: mailbox.Edit}, "e", []byte("E"))
			c.send(id, "3")
		}
		_, done := c.reply(edits["a"])
		equal(t, "done before its turn", done, false)
		equal(t, "what waits", c.do("a", mailbox.Inspect, "", "").Queue.First[2].Verb, mailbox.Edit)
		c.d.LoseState()
		c.d.Advance(time.Minute)
		equal(t, "results", []any{c.result(edits["a"]), c.result(edits["b"]).IsBlocked}, []any{one, true})
		wantState(t, c.d, "a", "E3")
		wantState(t, c.d, "b", "E")
		equal(t, "waiting", c.do("b", mailbox.Inspect, "", "").Queue.Waiting, 2)
		c.do("b", mailbox.Edit, "repair", "R")
		c.do("b", mailbox.Skip, "s", "")
		c.d.Advance(time.Minute)
		c.reply("")
		wantState(t, c.d, "b", "R3")
	}
}

// Goal: an edit cannot store what the type cannot decode. Method: a state of eight bytes.
func TestEditChecksTheState(t *testing.T) {
	b := topology.NewBuilder("app")
	actor.Define(b, actor.NewType[int64, string, string]("notes"), func(*actor.Context[int64, string, string], string) error { return nil })
	c := newConsole(t, built(t, b), false)
	equal(t, "one byte", c.do("a", mailbox.Edit, "1", "5").BadState, true)
	equal(t, "eight bytes", c.do("a", mailbox.Edit, "2", "12345678"), one)
}

// Goal: a pass over all blocked actors takes one message of each, although they fail again meanwhile, and a list has each once. Method:
// more actors than a portion, each with two failing messages; every command is sent twice.
func TestSkipAllCommand(t *testing.T) {
	const actors = 300
	everyConsole(t, picky, func(c *console) {
		var records []record.Record
		for i := range 2 * actors {
			records = append(records, record.Record{Key: []byte(strconv.Itoa(i % actors)), Value: []byte("bad")})
		}
		tt.SendRaw(c.d, notesMailbox, records...)
		list := func(from record.Offset) *mailbox.BlockedPage {
			command := mailbox.Command{Verb: mailbox.ListBlocked, Limit: 200, At: mailbox.Progress{From: from}}
			return c.result(c.start("any", command, "", nil)).Blocked
		}
		first, second := list(0), list(200)
		equal(c.T, "pages", []any{first.Total, first.More, len(first.Failures), second.More, second.Failures[99].ID},
			[]any{int64(actors), true, 200, false, "299"})
		for _, verb := range []mailbox.Verb{mailbox.RetryAll, mailbox.SkipAll} {
			for range 2 {
				covered := int64(0)
				for at, n := new(mailbox.Progress), 0; at != nil; n++ {
					r := c.result(c.start("any", mailbox.Command{Verb: verb, At: *at}, fmt.Sprint(verb, n), nil))
					at, covered = r.Next, covered+r.Actors
				}
				equal(c.T, "covered", covered, actors)
			}
		}
		equal(c.T, "dead letters", len(c.d.DeadLetters()), actors)
		c.host.want(c.T, actors, actors)
	})
}

func (c *console) resend(letter tt.DeadLetter) mailbox.Result {
	c.Helper()
	offset, err := strconv.Atoi(letter.About[plan.HeaderOffset])
	equal(c.T, "error", err, nil)
	rec := record.Record{Key: letter.Key, Value: letter.Value, Headers: letter.Headers[:len(letter.Headers)-len(letter.About)]}
	command := mailbox.Command{Verb: mailbox.Resend, Offset: new(record.Offset(offset))}
	return c.result(c.start(string(letter.Key), command, "", mailbox.AppendUnfinished(nil, &rec)))
}

// Goal: a dead letter of an input, a call or a timer is handled once more, and only as it was written. Method: all fail until an edit;
// each is sent again twice, and once with another value.
func TestResendCommand(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		c := newConsole(t, notesTopology(t, picky, append(mode, actor.OnError(topology.DeadLetter.Always))...), false)
		call := mailbox.Message{Kind: mailbox.Call, ID: "a", Payload: []byte("?"), RequestID: "r", Token: []byte("call")}
		tt.Send(c.d, input, "a", "?")
		tt.SendRaw(c.d, notesMailbox, call.Record())
		c.send("a", "t")
		c.send("b", "t")
		c.d.Advance(2 * time.Hour)
		c.send("b", "t")
		c.do("a", mailbox.Edit, "e", "ok")
		letters := c.d.DeadLetters()
		equal(t, "the timer that was set anew", c.resend(letters[3]).Refusal, "the actor has set that timer anew")
		for _, letter := range letters[:3] {
			changed := letter
			changed.Value = []byte("forged")
			equal(t, "a changed letter", strings.Contains(c.resend(changed).Refusal, "no note of it"), true)
			equal(t, "the letter", c.resend(letter), one)
			c.d.LoseState()
			equal(t, "the letter again", c.resend(letter), mailbox.Result{SentBefore: true})
		}
		tt.SendRaw(c.d, notesMailbox, call.Record())
		reply, _ := c.reply("call")
		equal(t, "a retry of the call", string(reply.Payload), "ok??")
		c.d.Advance(31 * 24 * time.Hour)
		wantState(t, c.d, "a", "ok???")
		c.send("a", "bad")
		equal(t, "an old letter", strings.Contains(c.resend(letters[0]).Refusal, "no note of it"), true)
	})
}

// Goal: a retry whose transaction a rejected emit aborts is carried out again, and comes to an end. Method: three actors that emit too
// much until an edit.
func TestRetryCommandAfterRejectedEmit(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		d := tt.New(t, notesTopology(t, emitting(), append(mode, actor.BlockOnError())...), smallTopics()...)
		c := &console{T: t, d: d, replies: map[string]mailbox.Reply{}} // a host's watch would drop the handover
		for _, id := range []string{"a", "b", "c"} {
			c.do(id, mailbox.Edit, "e1", "!")
			c.send(id, "x")
		}
		c.do("b", mailbox.Edit, "e2", "ok")
		equal(t, "retried", c.do("any", mailbox.RetryAll, "r", "").Actors, 3)
		c.d.Advance(time.Second)
		equal(t, "blocked", c.do("any", mailbox.ListBlocked, "", "").Blocked.Total, 2)
		wantState(t, c.d, "b", "okx")
	})
}

// Goal: an edit cannot store a field that the type would drop. Method: a misspelled one, also in a nested value.
func TestEditChecksFields(t *testing.T) {
	type account struct{ Limits struct{ Daily int } }
	b := topology.NewBuilder("app")
	ignore := func(*actor.Context[account, string, string], string) error { return nil }
	actor.Define(b, actor.NewType[account, string, string]("notes"), ignore)
	c := newConsole(t, built(t, b), false)
	equal(t, "nested", strings.Contains(c.do("a", mailbox.Edit, "1", `{"Limits":{"Dayly":1}}`).Refusal, `unknown field "Dayly"`), true)
	equal(t, "right", c.do("a", mailbox.Edit, "2", `{"limits":{"daily":1}}`), one)
}

// Goal: a dead letter is not sent again if its sender has repeated it with success, however long ago. Method: two sends fail, and one is
// repeated after its request id has been forgotten; that is then forgotten too.
func TestResendAfterRepeat(t *testing.T) {
	bothModes(t, func(t *testing.T, mode ...actor.Option) {
		c := newConsole(t, notesTopology(t, picky, append(mode, actor.OnError(topology.DeadLetter.Always))...), false)
		send := func(requestID, text string) {
			m := mailbox.Message{Kind: mailbox.Send, ID: "a", Payload: []byte(text), RequestID: requestID, TimeMs: c.d.Now().UnixMilli()}
			tt.SendRaw(c.d, notesMailbox, m.Record())
		}
		forget := func(requestID string) {
			c.d.Advance(2 * time.Hour)
			send(requestID, "")
			c.d.Advance(time.Minute)
		}
		send("repeated", "?")
		send("left", "?")
		c.d.Advance(time.Minute)
		c.do("a", mailbox.Edit, "e", "ok")
		forget("1")
		send("repeated", "?")
		forget("2")
		c.d.LoseState()
		letters := c.d.DeadLetters()
		equal(t, "the repeated one", c.resend(letters[0]).Refusal, "the actor has handled a message with its request id")
		equal(t, "the other", c.resend(letters[1]), one)
		wantState(t, c.d, "a", "ok??")

		c.d.Advance(20 * 24 * time.Hour)
		forget("3")
		c.do("a", mailbox.Edit, "e2", "")
		send("left", "?")
		send("repeated", "?")
		c.d.Advance(time.Minute)
		letters = c.d.DeadLetters()
		c.do("a", mailbox.Edit, "e3", "ok")
		forget("4")
		send("left", "?")
		c.d.Advance(15 * 24 * time.Hour)
		forget("5")
		equal(t, "a second letter outlasts the first", c.resend(letters[0]).Refusal, "the actor has handled a message with its request id")
		equal(t, "a success before the letter", c.resend(letters[1]), one)
		wantState(t, c.d, "a", "ok??")
	})
}
