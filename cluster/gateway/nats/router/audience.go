package router

import "sync/atomic"

// audience is all subscriptions to one filter. It is in the tree as long as it has a subscription.
type audience struct {
	filter       string
	node         *node[audience]
	plain        group
	queues       map[string]*group
	here, remote int // local and remote subscriptions in all its groups
}

// group is the subscriptions to one filter with one queue name, or with none.
type group struct {
	of           *audience
	queue        string
	here, remote []*subscription // local and remote; one remote entry per node
}

// subscription is a local connection's subscription, or represents all that another node has in a group.
type subscription struct {
	group *group // nil when it has ended
	index int    // in the group

	conn  *Conn
	id    string
	bytes int
	most  int64        // messages after which it ends; 0: never
	got   atomic.Int64 // counted under the read lock

	peer   *peer
	weight int // how many subscriptions it represents
}

// interest identifies a group in messages between nodes.
type interest struct{ filter, queue string }

// all yields the groups.
func (a *audience) all(yield func(*group) bool) {
	if !yield(&a.plain) {
		return
	}
	for _, g := range a.queues {
		if !yield(g) {
			return
		}
	}
}

// weight returns what other nodes are told about a group. The number of subscriptions matters only for a queue group.
func (g *group) weight() int {
	if g.queue == "" {
		return min(len(g.here), 1)
	}
	return len(g.here)
}

// side returns the list and the counter, local or remote, that hold a subscription.
func (g *group) side(s *subscription) (list *[]*subscription, count *int) {
	if s.conn != nil {
		return &g.here, &g.of.here
	}
	return &g.remote, &g.of.remote
}

// insert adds a subscription. The caller holds the lock, and calls post afterwards.
func (r *Router) insert(s *subscription, in interest) {
	n := r.filters.reach(in.filter)
	if n.value == nil {
		n.value = &audience{filter: in.filter, node: n}
		n.value.plain.of = n.value
	}
	a, g := n.value, &n.value.plain
	if in.queue != "" {
		if g = a.queues[in.queue]; g == nil {
			if a.queues == nil {
				a.queues = map[string]*group{}
			}
			g = &group{of: a, queue: in.queue}
			a.queues[in.queue] = g
		}
	}
	before := g.weight()
	list, count := g.side(s)
	s.group, s.index = g, len(*list)
	*list = append(*list, s)
	*count++
	if len(*list) == 1 || s.authenticated() {
		r.notifyWatches(a.filter)
	}
	r.notifyPeers(g, before)
}

// remove is the opposite of insert.
func (r *Router) remove(s *subscription) {
	g, a := s.group, s.group.of
	before := g.weight()
	list, count := g.side(s)
	last := len(*list) - 1
	(*list)[s.index] = (*list)[last]
	(*list)[s.index].index = s.index
	(*list)[last], *list, s.group = nil, (*list)[:last], nil
	*count--
	if len(*list) == 0 || s.authenticated() {
		r.notifyWatches(a.filter)
	}
	r.notifyPeers(g, before)
	if len(g.here)+len(g.remote) == 0 {
		delete(a.queues, g.queue)
	}
	if a.here+a.remote == 0 {
		a.node.clearValue()
	}
}
