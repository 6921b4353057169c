package browser

import (
	"context"
	"fmt"
	"net/url"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/access"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
)

var blockedPage = "actors/store/cart/" + url.PathEscape(markup)

var _ = addSights("blocked", func(s *shop) { s.runStore() },
	sight{"blocked-type", "actors/store/cart", func(b *tab) { b.sees("td", "ValueError: "+markup) }},
	sight{"blocked-actor", blockedPage, func(b *tab) { b.sees(".traceback", markup); b.reach("Edit") }},
	sight{"blocked-edit", blockedPage, func(b *tab) { b.press("Edit") }},
	sight{"blocked-app", "apps/store", func(b *tab) { b.sees(".node.bad", "1 blocked") }},
	sight{"blocked-dead-letters", "apps/store/dead letters", func(b *tab) {
		b.press("Send all again")
		b.press("Send them")
		b.sees(".resent", "Sent again: 1 dead letter")
		b.lacks("dialog[open]")
	}})

// runStore connects a worker of three types. Its cart has markup in its id and in the traceback of the message that blocks it.
func (s *shop) runStore() {
	s.topics(1, "store.in", "store.bills")
	r := rawworker.Registration("store", "1")
	r.Types = []*apiv1.WorkerActorType{
		{Name: "cart", Inputs: []string{"store.in"}, Outputs: []string{"store.bills"}, StateFormat: "bytes"},
		{Name: "stock"}, {Name: "mail", Inputs: []string{"store.bills"}},
	}
	w, err := rawworker.Connect(s.t.Context(), s.GRPCAddr(), r)
	check(s.t, err)
	w.Serve(func(b *apiv1.WorkBatch) *apiv1.WorkResult {
		result := rawworker.CountOrRaise(b)
		for _, e := range result.Effects {
			switch e.Kind {
			case apiv1.WorkEffectKind_WORK_EFFECT_KIND_SEND:
				e.Name = "stock"
			case apiv1.WorkEffectKind_WORK_EFFECT_KIND_SET_TIMER:
				e.DueMs += 3_600_000
			}
		}
		return result
	})
	for _, message := range []string{"send apples", "timer remind", "raise skipped " + markup, "raise " + markup, "waits " + markup} {
		s.write("store.in", markup, message)
	}
	s.awaitFailure(cart, "skipped "+markup)
	s.control(call.Command{To: cart, Verb: "skip"})
	s.awaitFailure(cart, markup)
}

var cart = call.Address{App: "store", Type: "cart", ID: markup}

func (s *shop) awaitFailure(a call.Address, text string) {
	s.t.Helper()
	harness.Await(s.t, patience, func() bool {
		d, err := s.Client().ActorOperator().DescribeActor(s.t.Context(), a, true)
		return err == nil && d.Blocked != nil && d.Blocked.Error == text
	}, "the failure %q", text)
}

func (s *shop) control(c call.Command) {
	s.t.Helper()
	_, err := s.Client().ActorOperator().ControlActors(s.t.Context(), c)
	check(s.t, err)
}

func (s *shop) hasState(a call.Address, want string) {
	s.t.Helper()
	if got, err := s.ActorState(s.t.Context(), a); err != nil || string(got.State) != want {
		s.t.Fatalf("the state is %q, not %q: %v", got.State, want, err)
	}
}

// Goal: a user finds a blocked actor from its application, reads why, and repairs it; an edit keeps every byte, and changes nothing if
// the state has changed meanwhile. Method: the keyboard and a worker, with a state that JSON.parse would damage and one that is no text.
func TestBlockedActor(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.runStore()
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 412")
	b.visit("apps/store")
	b.await("document.querySelectorAll('.node').length === 5 && document.querySelectorAll('.edge').length === 4")
	b.press("Show mailboxes")
	b.sees(".node", "cart.send.stock")
	b.press("Show 1 blocked actor of cart")
	b.press(markup)
	b.sees("h1", markup)
	b.sees(".traceback", "line 7, in counter\nValueError: "+markup)
	b.sees(".actor-facts", "Blocked since")
	b.sees("[aria-label=Timers]", "remind")
	b.sees("[aria-label='Waiting messages']", "waits "+markup)
	b.sees("[aria-label='Recent messages']", "send apples")
	b.lacks("#planted")

	const exact = "{\"z\": 9007199254740993,\n\t\"2\":1.10, \"1\":1e2, \"é\":\"\\u00e9<b>\"} "
	b.press("Edit")
	b.fill("State", exact)
	b.press("Replace the state")
	b.sees(".report", "stays blocked")
	s.hasState(cart, exact)
	b.sees(".columns pre", "9007199254740993")
	b.press("Edit")
	b.press("Replace the state")
	b.lacks("dialog[open]")
	s.hasState(cart, exact)

	b.press("Edit")
	s.control(call.Command{To: cart, Verb: "edit", State: []byte("\xff\r\n")})
	b.press("Replace the state")
	b.sees("dialog .problem", "nothing was changed")
	b.press("Cancel")
	b.sees("pre.hex", "ff 0d 0a")
	b.press("Edit")
	b.await("document.querySelector('dialog textarea').value === 'ff 0d 0a'")
	b.fill("State, in hex", "fe 0d 0")
	b.press("Replace the state")
	b.sees("dialog .problem", "two hexadecimal digits")
	b.fill("State, in hex", "fe 0d 00")
	b.press("Replace the state")
	b.sees("pre.hex", "fe 0d 00")
	s.hasState(cart, "\xfe\r\x00")

	b.press("Delete")
	b.press("Delete them")
	b.sees(".empty", "has no state")
	b.sees(".empty", "No timer")
	b.press("Skip")
	b.press("Skip the message")
	b.sees(".empty", "No message waits")
	b.lacks(".blocked")
	s.hasState(cart, "1")
}

// blockCounters runs counters, of which n are blocked until their count is 1.
func (s *shop) blockCounters(n int) counter.App {
	app := counter.RunWith(s.t, "loyalty", []actor.Option{actor.BlockOnError()}, s.Member)
	for i := range n {
		check(s.t, actor.Send(s.t.Context(), s.Member, "loyalty", counter.Type, fmt.Sprint("c", i), counter.Change{Needs: 1, Add: 10}))
	}
	for i := range n {
		s.awaitFailure(loyal(fmt.Sprint("c", i)), "the count is too low")
	}
	return app
}

func loyal(id string) call.Address { return call.Address{App: "loyalty", Type: "counter", ID: id} }

// Goal: a user pages through the blocked actors of a type, retries one and all, skips all, and sends the dead letters again, once.
// Method: 22 blocked counters, of which some are repaired first; a record that was never a message is not sent.
func TestBlockedActorsOfType(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.blockCounters(22)
	repair := func(id string) { s.control(call.Command{To: loyal(id), Verb: "edit", State: []byte(`{"n":1}`)}) }
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("apps")
	b.sees("td", "22 blocked actors")
	b.visit("health")
	b.sees("li.bad", "loyalty: 22 blocked actors")
	b.visit("actors")
	b.sees("td .badge.bad", "22 blocked")
	b.lacks("td .badge.good")
	b.press("counter")
	b.press("Next blocked")
	b.sees("footer", "Page 2: 2 blocked actors")
	repair("c0")
	b.press("Retry all")
	b.press("Retry their messages")
	b.sees(".report", "Retried the message of 22 actors")
	b.sees(".title .badge", "21 blocked")

	repair("c1")
	b.visit("actors/loyalty/counter/c1")
	b.press("Retry")
	b.press("Retry the message")
	b.sees(".columns pre", "11")
	b.visit("actors/loyalty/counter")
	b.press("Skip all")
	b.press("Skip their messages")
	b.sees(".report", "20 actors")
	b.sees(".title .badge.good", "running")

	s.write("loyalty-dead-letter", "forged", "{}")
	repair("c2")
	b.visit("apps/loyalty")
	b.press("Dead letters")
	b.sees("footer", "21 records")
	b.press(eval[string](b, "document.querySelector('tr:has(a[href$=c2]) button').ariaLabel"))
	b.press("Send it")
	b.sees(".resent", "Sent again: 1 dead letter.")
	b.lacks("dialog[open]")
	b.press("Send all again")
	b.press("Send them")
	b.sees(".resent", "Sent again: 19 dead letters. Not repeated, because they were sent before: 1.")
	b.sees(".problem", "does not say where it came from")
	b.sees(".problem", "Show 19 blocked actors of counter")
	s.hasState(loyal("c2"), `{"n":11}`)
}

// Goal: "Skip all" takes no message that the page has not listed. Method: while its dialog is open, an earlier skip takes effect, as one
// from before a reload would, and the actor fails again.
func TestSkipAllSparesLaterFailures(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.blockCounters(1)
	check(t, actor.Send(t.Context(), s.Member, "loyalty", counter.Type, "c0", counter.Change{Fail: "the second"}))
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("actors/loyalty/counter")
	b.press("Skip all")
	s.control(call.Command{To: loyal(""), Verb: "skip", All: true, AsOf: "now"})
	b.sees("td", "the second")
	b.press("Skip their messages")
	b.sees(".report", "0 actors")
	s.awaitFailure(loyal("c0"), "the second")
}

// Goal: an actor whose message is retried does not look healthy. Method: a policy that waits for an hour.
func TestRetriedActor(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	retry := actor.OnError(func(context.Context, *topology.RecordError) topology.Decision { return topology.RetryAfter(time.Hour) })
	counter.RunWith(t, "loyalty", []actor.Option{retry}, s.Member)
	check(t, actor.Send(t.Context(), s.Member, "loyalty", counter.Type, "a", counter.Change{Fail: "no database"}))
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("actors/loyalty/counter/a")
	b.sees(".title .badge", "retrying")
	b.sees(".problem", "no database")
	b.sees("code", "millstream app skip loyalty loyalty-mailbox.counter-repartition/")
}

// Goal: a command that is repeated after a time-out has its first request id. Method: an edit waits behind a handler, and takes effect
// later; with a new id the repeat would fail its condition.
func TestActorCommandIsRepeatedOnce(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	app := s.blockCounters(0)
	_, err := actor.Call(t.Context(), s.Member, "loyalty", counter.Type, "a", counter.Change{Add: 1})
	check(t, err)
	check(t, actor.Send(t.Context(), s.Member, "loyalty", counter.Type, "a", counter.Change{Block: true}))
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 504")
	b.visit("actors/loyalty/counter/a")
	b.press("Edit")
	b.fill("State", `{"n":5}`)
	b.press("Replace the state")
	b.sees("dialog .problem", "keeps its request id")
	app.Unblock()
	b.sees(".columns pre", "5")
	b.press("Replace the state")
	b.sees(".report", "The state is replaced")
}

// Goal: a user has the buttons of the commands that the ACLs allow, and no other. Method: one ACL after the other; each new button works.
func TestActorButtonsFollowACLs(t *testing.T) {
	const password = "a-long-password"
	browser := startBrowser(t)
	m := clustertest.Start(t, cluster.Config{HTTP: "127.0.0.1:0", Security: cluster.Security{AdminPassword: password}})
	s := &shop{Member: m, t: t}
	s.blockCounters(1)
	check(t, m.Client().SetPassword(t.Context(), "ann", password))
	allow := func(topic string, op access.Operation) {
		check(t, m.Client().CreateRules(t.Context(), harness.Rules("ann", access.Topic, topic, op)...))
	}
	allow("loyalty-counter-changelog", access.Read)
	b := s.signIn(browser, "ann", password)
	b.expect("status of 403")
	buttonsAre := func(want string) {
		b.await("[...document.querySelectorAll('main :is(header, form) button')].map(e => e.textContent).join() === %s", want)
	}
	b.visit("actors/loyalty/counter")
	b.sees("td", "you may not read the message")
	buttonsAre("Open,Filter")
	b.press("c0")
	b.sees(".blocked", "users who may read the message")
	buttonsAre("")
	allow("loyalty-", access.Alter)
	buttonsAre("Retry")
	allow("loyalty-counter-changelog", access.Write)
	buttonsAre("Retry,Edit")
	b.press("Edit")
	b.fill("State", "{}")
	b.press("Replace the state")
	allow("loyalty-mailbox.counter-repartition", access.Read)
	buttonsAre("Retry,Skip,Edit,Delete")
	b.press("Skip")
	b.press("Skip the message")
	buttonsAre("Edit,Delete")
}
