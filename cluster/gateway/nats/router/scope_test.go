package router

import (
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/nats"
)

func listenAs(r *Router, user string, subscriptions ...string) *ear {
	e := listen(r)
	e.Identify(caller.Who{Principal: &caller.Principal{Name: user}})
	for _, s := range subscriptions {
		_ = e.sub(s)
	}
	return e
}

func (e *ear) expect(t *testing.T, what string, want ...string) {
	t.Helper()
	if got := slices.Sorted(slices.Values(e.take())); !slices.Equal(got, want) {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

// Goal: a connection with a login gets on an inbox only what is sent to a scope that has it, and such a message stays on its
// node; wildcards see nothing sealed. Method: two nodes. A connection without authentication is the negative control.
func TestCircles(t *testing.T) {
	m := newMesh(t, 2)
	here, there := m.routers[0], m.routers[1]
	ann, twin := listenAs(here, "ann", "1 _INBOX.a q", "2 _INBOX.*"), listenAs(here, "ann", "1 _INBOX.a q", "2 >")
	remote, open := listenAs(there, "ann", "1 _INBOX.a q", "2 *.>"), listen(there, "1 _INBOX.a", "2 _SEALED_.x.>")
	m.carry()

	open.pub("_INBOX.a", "")
	twin.pub("_SEALED_.x.y", "")
	m.carry()
	open.expect(t, "without a login", "1 _INBOX.a ", "2 _SEALED_.x.y ")
	own := Own(ann.who)
	for range 20 { // one of a queue group is drawn
		here.SendAmong(&nats.Message{Subject: []byte("_INBOX.a")}, own)
		ann.expect(t, "her own", "1 _INBOX.a ", "2 _INBOX.a ")
	}
	here.Send([]Outgoing{{To: []byte("_INBOX.a"), Among: &Scope{Has: own.Has, Named: true}}})
	ann.expect(t, "by name", "1 _INBOX.a ")
	m.carry()
	for _, e := range []*ear{twin, remote, open} {
		e.expect(t, "somebody else")
	}

	twin.rooms = []func(){}
	if here.CrowdedAmong("_INBOX.a", own, func() {}) || !here.CrowdedAmong("_INBOX.a", Own(twin.who), func() {}) {
		t.Error("a circle is crowded by others, or not by its own")
	}
	ann.Review(func(filter string) bool { return filter == "_INBOX.*" }, func(filter, queue string) { ann.got = []string{filter + queue} })
	ann.expect(t, "ended", "_INBOX.aq")
	if _, found := here.Listener("_INBOX.a", "q", own); found {
		t.Error("a subscription that was ended listens")
	}
	if who, _ := here.Listener("_INBOX.a", "", own); who != ann.who {
		t.Errorf("%+v listens", who)
	}
}
