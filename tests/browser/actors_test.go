package browser

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology/actor"
)

var _ = addSights("actors", func(s *shop) { s.runCounters(6) },
	sight{"actor-types", "actors", nil},
	sight{"actors", "actors/loyalty/counter", func(b *tab) { b.sees("td a", markup) }},
	sight{"actor", "actors/loyalty/counter/" + url.PathEscape(markup), func(b *tab) {
		b.fill("Message", fmt.Sprintf(`{"add":1,"note":%q}`, markup))
		b.press("Send")
		b.sees(".outcome pre", "planted")
	}})

// runCounters runs an application with some actors, and one more that has markup everywhere.
func (s *shop) runCounters(n int) counter.App {
	app := counter.Run(s.t, "loyalty", s.Member)
	changes := map[string]counter.Change{markup: {Note: markup, Timer: markup}}
	for i := 1; i <= n; i++ {
		changes[fmt.Sprint("customer-", i)] = counter.Change{Add: int64(i)}
	}
	for id, change := range changes {
		_, err := actor.Call(s.t.Context(), s.Member, "loyalty", counter.Type, id, change)
		check(s.t, err)
	}
	return app
}

// Goal: a user browses actors, looks one up, sees its exact state and its timers, and calls it; a repeat after a time-out has no
// second effect. Method: the keyboard, with the id "..", a number beyond 2^53, and a handler that blocks.
func TestVirtualActors(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	app := s.runCounters(60)
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 422", "status of 504")
	b.press("Actors")
	b.press("counter")
	b.sees("footer", "Page 1: 50 actors")
	b.press("Next")
	b.sees("footer", "Page 2: 11 actors")
	b.fill("Prefix", "customer-42")
	b.press("Filter")
	b.sees("footer", "Page 1: 1 actor")
	b.sees("td code", `{"n":42}`)

	b.fill("Actor id", "..")
	b.press("Open")
	b.sees(".empty", "has no state")
	send := func(message string) {
		b.fill("Message", message)
		b.press("Send")
	}
	send(fmt.Sprintf(`{"add":9007199254740993,"timer":%q}`, markup))
	b.sees(".outcome pre", "9007199254740993")
	b.sees("div.actor-part pre", "9007199254740993")
	b.sees("[aria-label=Timers]", markup)
	send(fmt.Sprintf(`{"refuse":%q}`, markup))
	b.sees(".outcome .problem", markup)
	b.lacks("#planted")

	send(`{"add":1,"block":true}`)
	b.sees(".outcome .problem", "the outcome is unknown")
	app.Unblock()
	b.press("Send")
	b.sees(".outcome pre", "9007199254740994")
}

// Goal: a user sees no state without the ACL for it, and no form without that for calls. Method: a user who may only describe the
// application.
func TestVirtualActorsNeedACLs(t *testing.T) {
	browser := startBrowser(t)
	m := clustertest.Start(t, cluster.Config{HTTP: "127.0.0.1:0", Security: cluster.Security{AdminPassword: "a password of admin"}})
	(&shop{Member: m, t: t}).runCounters(1)
	check(t, m.Client().SetPassword(t.Context(), "ann", "password-of-ann"))
	check(t, m.Client().CreateRules(t.Context(), harness.Rules("ann", access.Topic, "loyalty-", access.Describe)...))
	b := openTabAt(browser, t, "http://"+m.HTTPAddr()+"/", "http://ann:password-of-ann@"+m.HTTPAddr()+"/")
	b.expect("status of 403")
	b.press("Actors")
	b.press("counter")
	b.sees(".problem", "loyalty-counter-changelog")
	b.lacks("td")
	b.fill("Actor id", "customer-1")
	b.press("Open")
	b.sees(".problem", "loyalty-counter-changelog")
	b.lacks("pre, textarea")
}
