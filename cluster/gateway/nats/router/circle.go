package router

import (
	"github.com/millstream-io/millstream/cluster/caller"
)

// inboxPrefix begins the subjects on which clients take answers: _INBOX.…, and by custom _INBOX_name.….
const inboxPrefix = "_INBOX"

// SealedPrefix begins subjects that no filter passes unless it begins so too: wildcards do not see them, on any member.
const SealedPrefix = "_SEALED_."

// IsInbox reports whether a subject, or all that passes a filter, is an inbox. A connection with a login gets messages there only
// as one of a Circle, so everybody may listen to any inbox.
func IsInbox(subject []byte) bool { return begins(subject, inboxPrefix) }

// IsSealed reports whether a subject or a filter begins with SealedPrefix.
func IsSealed(subject []byte) bool { return begins(subject, SealedPrefix) }

func begins(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}

// Circle is some of this member's connections. What is sent among them does not travel to other members.
type Circle struct {
	// Has says whether a connection belongs; nil means all. It runs inside the call that is given the circle, under the router's
	// lock: it must neither block nor call the router.
	Has func(who *caller.Who) bool
	// Named leaves out subscriptions with wildcards.
	Named bool
}

// Own is the circle of the one connection that has this login. Without a login it is nil, which means everybody everywhere.
func Own(who caller.Who) *Circle {
	if who.Principal == nil {
		return nil
	}
	return &Circle{Has: func(other *caller.Who) bool { return other.Principal == who.Principal }}
}

// has reports whether a subscription that a subject passes belongs.
func (c *Circle) has(s *subscription, subject []byte) bool {
	return s.conn != nil && (!c.Named || s.group.of.filter == string(subject)) && (c.Has == nil || c.Has(&s.conn.who))
}

// Identify says whose connection it is, before its first subscription. No other connection may have the same Principal.
func (c *Conn) Identify(who caller.Who) { c.who = who }

// loggedIn reports whether it is the subscription of a connection with a login.
func (s *subscription) loggedIn() bool { return s.conn != nil && s.conn.who.Principal != nil }

// Listener implements Sender.
func (r *Router) Listener(subject, queue string, among *Circle) (who caller.Who, found bool) {
	found = r.anyAmong(subject, among, func(s *subscription) bool {
		who = s.conn.who
		return queue == "" || s.group.queue == queue
	})
	if !found {
		return caller.Who{}, false
	}
	return who, true
}

// CrowdedAmong implements Sender.
func (r *Router) CrowdedAmong(subject string, among *Circle, room func()) bool {
	return r.anyAmong(subject, among, func(s *subscription) bool { return s.conn.outlet.Crowded(room) })
}

// anyAmong reports whether one of a circle's subscriptions that a subject passes is as asked for.
func (r *Router) anyAmong(subject string, among *Circle, is func(*subscription) bool) bool {
	name := []byte(subject)
	return r.audiences(subject, func(a *audience) bool {
		for g := range a.all {
			for _, s := range g.here {
				if among.has(s, name) && is(s) {
					return true
				}
			}
		}
		return false
	})
}

// Wanted reports whether anybody listens to a subject, here or elsewhere.
func (r *Router) Wanted(subject []byte) bool {
	var few [8]*audience
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.filters.match(few[:0], subject)) > 0
}

// Review is for when rights have changed. It ends the subscriptions whose filter is not allowed, tells ended of each, and calls
// the watches of the others. Any goroutine may call it, and neither function runs under the router's lock.
func (c *Conn) Review(allowed func(filter string) bool, ended func(filter, queue string)) {
	type held struct {
		*subscription
		interest
	}
	r := c.r
	r.mu.RLock()
	all := make([]held, 0, len(c.subscriptions))
	for _, s := range c.subscriptions {
		all = append(all, held{s, interest{s.group.of.filter, s.group.queue}})
	}
	r.mu.RUnlock()
	for _, h := range all {
		if allowed(h.filter) {
			r.tellNamed(h.filter)
			continue
		}
		r.mu.Lock()
		was := h.group != nil
		c.end(h.subscription)
		r.mu.Unlock()
		if was {
			r.post()
			ended(h.filter, h.queue)
		}
	}
}
