package router

import (
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/nats"
)

// inboxPrefix starts the subjects on which clients receive replies: _INBOX.…, and by convention _INBOX_name.….
const inboxPrefix = "_INBOX"

// SealedPrefix starts subjects that match only filters with the same prefix. Wildcards do not match them, on any node.
const SealedPrefix = "_SEALED_."

// IsInbox reports whether a subject, or everything that a filter matches, is an inbox. An authenticated connection receives
// messages there only as part of a Scope, so everyone may subscribe to any inbox.
func IsInbox(subject []byte) bool { return begins(subject, inboxPrefix) }

// IsSealed reports whether a subject or a filter begins with SealedPrefix.
func IsSealed(subject []byte) bool { return begins(subject, SealedPrefix) }

func begins(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}

// Scope is a subset of this node's connections. Messages sent within it are not forwarded to other nodes.
type Scope struct {
	// Has reports whether a connection is included; nil includes all. It runs under the router's lock, inside the call that was
	// given the scope, so it must neither block nor call the router.
	Has func(who *caller.Who) bool
	// Named excludes subscriptions with wildcards.
	Named bool
}

// Own returns the scope of the one connection that has this principal. Without authentication it is nil, which means all
// connections on all nodes.
func Own(who caller.Who) *Scope {
	if who.Principal == nil {
		return nil
	}
	return &Scope{Has: func(other *caller.Who) bool { return other.Principal == who.Principal }}
}

// has reports whether a subscription that matches the subject is in the scope.
func (c *Scope) has(s *subscription, subject []byte) bool {
	return s.conn != nil && (!c.Named || s.group.of.filter == string(subject)) && (c.Has == nil || c.Has(&s.conn.who))
}

// Identify sets the connection's identity, before its first subscription. No other connection may have the same Principal.
func (c *Conn) Identify(who caller.Who) { c.who = who }

// AllowAdvisories sets the function that decides which advisories an authenticated connection receives, before its first subscription.
// Without it there are none. It gets their subject and header, and runs like Scope.Has.
func (c *Conn) AllowAdvisories(mayHear func(advisory *nats.Message) bool) { c.mayHear = mayHear }

// authenticated reports whether the subscription belongs to an authenticated connection.
func (s *subscription) authenticated() bool { return s.conn != nil && s.conn.who.Principal != nil }

// Listener implements Sender.
func (r *Router) Listener(subject, queue string, among *Scope) (who caller.Who, found bool) {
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
func (r *Router) CrowdedAmong(subject string, among *Scope, room func()) bool {
	return r.anyAmong(subject, among, func(s *subscription) bool { return s.conn.output.Crowded(room) })
}

// anyAmong reports whether a subscription in the scope matches the subject and satisfies is.
func (r *Router) anyAmong(subject string, among *Scope, is func(*subscription) bool) bool {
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

// Wanted reports whether a subject has a subscriber on any node.
func (r *Router) Wanted(subject []byte) bool {
	var few [8]*audience
	r.mu.RLock()
	defer r.mu.RUnlock()
	return len(r.filters.match(few[:0], subject)) > 0
}

// Review is called when ACLs have changed. It removes the subscriptions whose filter is not allowed, calls ended for each, and
// calls the watches of the others. Any goroutine may call it, and neither function runs under the router's lock.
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
			r.notifyLiteral(h.filter)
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
