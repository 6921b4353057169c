package router

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/nats"
)

// round routes some messages for one goroutine, and wakes each receiver once, at its end. Receivers are chosen under the router's
// read lock; bytes are copied without it.
type round struct {
	r *Router

	// Per message.
	found  []*audience
	queues []*group
	chosen []*subscription
	spent  []*subscription // subscriptions for which this is the last message
	hops   []hop

	// Until wake.
	stamp   uint64
	conns   []*Conn
	peers   []*peer
	changed bool // the interest has changed
}

// hop is a message's route to another node: for that node's plain subscriptions, and for one subscription of each listed queue
// group.
type hop struct {
	peer   *peer
	queues []string // sorted
}

// origin restricts the receivers of a message.
type origin struct {
	to       []byte        // route sets it
	advisory bool          // see Outgoing
	guarded  *nats.Message // route sets it to a message on the subject of an advisory
	among    *Scope
	except   *Conn
	only     *Conn    // and only one of its subscriptions
	remote   bool     // it came from another node,
	queues   [][]byte // which has chosen these groups; sorted
}

// route delivers one message, and reports whether it had a receiver.
func (d *round) route(to []byte, m *nats.Message, from origin) (heard bool) {
	if nats.IsAdvisory(to) {
		if !from.advisory && !from.remote {
			return false
		}
		from.guarded = &nats.Message{Subject: to, Header: m.Header}
	}
	d.r.mu.RLock()
	d.found = d.r.filters.match(d.found[:0], to)
	if len(d.found) == 0 {
		d.r.mu.RUnlock()
		return false
	}
	from.to = to
	d.choose(&from)
	d.r.mu.RUnlock()
	seen := *m
	if len(seen.Subject) == 0 {
		seen.Subject = to
	}
	for _, s := range d.chosen {
		if s.conn.output.Deliver(s.id, seen) {
			heard = true
			d.note(s.conn)
		}
	}
	for _, h := range d.hops {
		heard = h.peer.forward(to, m, h.queues) || heard
		if !slices.Contains(d.peers, h.peer) {
			d.peers = append(d.peers, h.peer)
		}
	}
	if len(d.spent) > 0 {
		d.r.mu.Lock()
		for _, s := range d.spent {
			s.conn.end(s)
		}
		d.r.mu.Unlock()
		d.changed = true
	}
	d.found, d.queues, d.chosen, d.spent = emptied(d.found), emptied(d.queues), emptied(d.chosen), emptied(d.spent)
	d.hops = emptied(d.hops)
	return heard
}

// emptied clears a slice and keeps its capacity, unless that is large: every idle connection has such slices.
func emptied[T any](list []T) []T {
	if cap(list) > 256 {
		return nil
	}
	clear(list)
	return list[:0]
}

// choose selects the receivers of a message. Queue groups of the same name are one group, whatever their filters.
func (d *round) choose(from *origin) {
	for _, a := range d.found {
		for _, s := range a.plain.here {
			d.claim(s, from)
		}
		for _, s := range a.plain.remote {
			d.claim(s, from)
		}
		if len(a.queues) > 0 {
			for _, g := range a.queues {
				d.queues = append(d.queues, g)
			}
		}
	}
	if len(d.queues) > 1 {
		slices.SortFunc(d.queues, func(a, b *group) int { return strings.Compare(a.queue, b.queue) })
	}
	for rest := d.queues; len(rest) > 0; {
		name, n := rest[0].queue, 1
		for n < len(rest) && rest[n].queue == name {
			n++
		}
		for len(from.queues) > 0 && string(from.queues[0]) < name {
			from.queues = from.queues[1:]
		}
		if !from.remote || len(from.queues) > 0 && string(from.queues[0]) == name {
			d.chooseOne(rest[:n], from)
		}
		rest = rest[n:]
	}
}

// chooseOne picks a random subscription of a queue group. If that one may not receive the message, the first one that may gets
// it.
func (d *round) chooseOne(groups []*group, from *origin) {
	if s := draw(groups, !from.remote && from.among == nil); s == nil || d.claim(s, from) {
		return
	}
	for _, g := range groups {
		for _, list := range [...][]*subscription{g.here, g.remote} {
			for _, s := range list {
				if d.claim(s, from) {
					return
				}
			}
		}
	}
}

// draw picks a subscription uniformly at random, including those of other nodes if far is set. It returns nil if there is none.
func draw(groups []*group, remote bool) *subscription {
	var drawn *subscription
	total := 0
	for _, g := range groups {
		total += len(g.here)
		if len(g.here) > 0 {
			if i := rand.IntN(total); i < len(g.here) {
				drawn = g.here[i]
			}
		}
		if !remote {
			continue
		}
		for _, s := range g.remote {
			total += s.weight
			if rand.IntN(total) < s.weight {
				drawn = s
			}
		}
	}
	return drawn
}

// claim makes a subscription a receiver of the message, if it may have it.
func (d *round) claim(s *subscription, from *origin) bool {
	switch {
	case from.only != nil && (s.conn != from.only || len(d.chosen) > 0):
		return false
	case from.among != nil && !from.among.has(s, from.to):
		return false
	case s.authenticated() && from.among == nil && from.only == nil && IsInbox(from.to):
		return false
	case from.guarded != nil && s.authenticated() && (s.conn.mayHear == nil || !s.conn.mayHear(from.guarded)):
		return false
	case s.peer != nil:
		if !from.remote {
			d.hop(s.peer, s.group.queue)
		}
		return !from.remote
	case s.conn == from.except:
		return false
	}
	got := s.got.Add(1)
	if s.most > 0 && got > s.most {
		return false
	}
	if got == s.most {
		d.spent = append(d.spent, s)
	}
	d.chosen = append(d.chosen, s)
	return true
}

func (d *round) hop(p *peer, queue string) {
	i := slices.IndexFunc(d.hops, func(h hop) bool { return h.peer == p })
	if i < 0 {
		i, d.hops = len(d.hops), append(d.hops, hop{peer: p})
	}
	if queue != "" {
		d.hops[i].queues = append(d.hops[i].queues, queue)
	}
}

// note marks a connection to be woken. If rounds interleave on a connection, it is woken more than once, which is harmless.
func (d *round) note(c *Conn) {
	if d.stamp == 0 {
		d.stamp = d.r.stamps.Add(1)
	}
	if c.stamp.Load() != d.stamp {
		c.stamp.Store(d.stamp)
		d.conns = append(d.conns, c)
	}
}

// wake ends the round. It returns a peer that received messages and has much pending, if there is one.
func (d *round) wake() (behind *peer) {
	for _, c := range d.conns {
		c.output.Wake()
	}
	for _, p := range d.peers {
		if p.post() {
			behind = p
		}
	}
	if d.changed {
		d.r.post()
	}
	d.stamp, d.conns, d.peers, d.changed = 0, emptied(d.conns), emptied(d.peers), false
	return behind
}
