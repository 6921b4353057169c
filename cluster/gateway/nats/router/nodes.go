package router

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Came reports that another node has connected. Calls of Came and Gone alternate for each node.
func (r *Router) Came(id record.MemberID) {
	p := &peer{r: r, id: id}
	r.mu.Lock()
	if !r.closed && r.peers[id] == nil {
		r.peers[id] = p
		p.begin()
	}
	r.mu.Unlock()
	p.post()
}

// Gone reports that a node has disconnected. Its interest is dropped.
func (r *Router) Gone(id record.MemberID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p := r.peers[id]; p != nil {
		r.removePeer(p)
	}
}

// Advertise sends other nodes the "host:port" of this node's listener; empty withdraws it.
func (r *Router) Advertise(address string) {
	r.mu.Lock()
	r.address = address
	for _, p := range r.peers {
		p.advertise(address)
	}
	r.mu.Unlock()
	r.post()
}

// Addresses returns the addresses that other nodes advertise, sorted.
func (r *Router) Addresses() (all []string) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, p := range r.peers {
		if p.address != "" {
			all = append(all, p.address)
		}
	}
	slices.Sort(all)
	return all
}

// WatchAddresses sets the function that is called when Addresses may have changed. It must not block.
func (r *Router) WatchAddresses(changed func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.moved = &watch{changed: changed}
}

// Announce implements Sender. An empty note is received as nil.
func (r *Router) Announce(note []byte) {
	for _, p := range r.others() {
		p.announce(note)
		p.post()
	}
}

// Hear implements Sender.
func (r *Router) Hear(heard func(note []byte)) { r.heard.Store(&heard) }

// Receive handles a frame that another node's router has posted. The frames of one node arrive one at a time. It does not block,
// and the error is returned to the sender.
func (r *Router) Receive(from record.MemberID, frame []byte) error {
	if len(frame) == 0 {
		return fault.New(fault.InvalidRequest, "a frame between routers is empty")
	}
	p, rest, err := r.learn(from, frame[0], frame[1:])
	if err != nil {
		return err
	}
	if frame[0]&flagFirst != 0 {
		p.post()
		r.hear(nil)
	}
	d := r.rounds.Get().(*round)
	defer r.rounds.Put(d)
	defer d.wake()
	var few [4][]byte
	for len(rest) > 0 {
		var it item
		if it, rest, err = cutItem(rest); err != nil {
			return err
		}
		switch it.kind {
		case itemMessage:
			to, m, queues := it.message(few[:0])
			d.route(to, &m, origin{remote: true, queues: queues})
		case itemNote:
			r.hear(append([]byte(nil), it.fields[0]...))
		}
	}
	return nil
}

func (r *Router) hear(note []byte) {
	if heard := r.heard.Load(); heard != nil && *heard != nil {
		(*heard)(note)
	}
}

// learn applies the start of a frame, the sender's state, and returns the rest. It holds the lock throughout, so that there is no
// gap while interest is being replaced.
func (r *Router) learn(from record.MemberID, flags byte, items []byte) (p *peer, rest []byte, err error) {
	first := flags&flagFirst != 0
	if first || len(items) > 0 && items[0] != itemMessage {
		r.mu.Lock()
		defer r.mu.Unlock()
	} else {
		r.mu.RLock()
		defer r.mu.RUnlock()
	}
	p = r.peers[from]
	if p == nil || !first && p.interest == nil {
		return nil, nil, fault.New(fault.Unreachable, "the initial state of node %d has not been received", from).WithHint("begin again")
	}
	if first {
		r.forget(p)
		p.interest = map[interest]*subscription{}
		if p.met() || flags&flagMissing != 0 {
			p.begin()
		}
	}
	for len(items) > 0 && items[0] != itemMessage && items[0] != itemNote {
		var it item
		if it, items, err = cutItem(items); err != nil {
			return nil, nil, err
		}
		switch it.kind {
		case itemInterest:
			in, weight := it.interest()
			r.setWeight(p, in, weight)
		case itemAddress:
			r.setAddress(p, string(it.fields[0]))
		}
	}
	return p, items, nil
}

// setWeight records how many subscriptions a node has in a group.
func (r *Router) setWeight(p *peer, in interest, weight int) {
	switch s := p.interest[in]; {
	case s == nil && weight > 0:
		s = &subscription{peer: p, weight: weight}
		p.interest[in] = s
		r.insert(s, in)
	case s != nil && weight > 0:
		s.weight = weight
	case s != nil:
		delete(p.interest, in)
		r.remove(s)
	}
}

func (r *Router) setAddress(p *peer, address string) {
	if p.address != address {
		p.address = address
		r.callbacks.notify(r.moved)
	}
}

// forget drops a node's interest.
func (r *Router) forget(p *peer) {
	for _, s := range p.interest {
		r.remove(s)
	}
	p.interest = nil
}

func (r *Router) removePeer(p *peer) {
	delete(r.peers, p.id)
	r.forget(p)
	r.setAddress(p, "")
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rest()
}

// notifyPeers queues a local group's change for the other nodes. The caller holds the lock.
func (r *Router) notifyPeers(g *group, before int) {
	if now := g.weight(); now != before {
		for _, p := range r.peers {
			p.change(interest{g.of.filter, g.queue}, before, now)
		}
	}
}

// post sends the pending frames of all nodes.
func (r *Router) post() {
	for _, p := range r.others() {
		p.post()
	}
}

func (r *Router) others() []*peer {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if len(r.peers) == 0 {
		return nil
	}
	return slices.Collect(maps.Values(r.peers))
}
