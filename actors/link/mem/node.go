package mem

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/proto/record"
)

// node is the Carrier of one node.
type node struct {
	n         *Network
	id        record.MemberID
	secret    string
	addresses func(context.Context, record.MemberID) ([]string, error)

	mu     sync.Mutex
	in     link.Inbound
	serves bool
	conns  map[*conn]struct{} // inbound
	wg     sync.WaitGroup     // the goroutines that deliver to this node
}

// Serve implements link.Carrier.
func (m *node) Serve(in link.Inbound) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.in, m.serves = in, true
}

// Close implements link.Carrier.
func (m *node) Close() {
	m.n.mu.Lock()
	if m.n.members[m.id] == m {
		delete(m.n.members, m.id)
	}
	m.n.mu.Unlock()
	m.mu.Lock()
	m.serves = false
	conns := make([]*conn, 0, len(m.conns))
	for c := range m.conns {
		conns = append(conns, c)
	}
	m.mu.Unlock()
	for _, c := range conns {
		c.end(errors.New("the node has closed"))
	}
	m.wg.Wait()
}

// Dial implements link.Carrier.
func (m *node) Dial(ctx context.Context, to record.MemberID, mine *link.Greeting) (link.Conn, *link.Greeting, error) {
	addresses, err := m.addresses(ctx, to)
	if err != nil {
		return nil, nil, fmt.Errorf("find node %d: %w", to, err)
	}
	for _, a := range addresses {
		other := m.n.find(a)
		if other == nil {
			continue
		}
		c, theirs, err := m.connect(other, mine)
		if err != nil {
			return nil, nil, fmt.Errorf("dial node %d at %s: %w", to, a, err)
		}
		return c, theirs, nil
	}
	return nil, nil, fmt.Errorf("dial node %d at %v: %w", to, addresses, link.ErrNobodyListens)
}

// connect greets on each lane and starts delivery.
func (m *node) connect(other *node, mine *link.Greeting) (*conn, *link.Greeting, error) {
	w := direction{m.id, other.id}
	m.n.mu.Lock()
	cut := m.n.path(w).faults.Cut
	m.n.mu.Unlock()
	if cut {
		return nil, nil, errCut
	}
	other.mu.Lock()
	defer other.mu.Unlock()
	if !other.serves {
		return nil, nil, link.ErrNobodyListens
	}
	if m.secret != other.secret {
		err := errors.New("the other side has another cluster secret")
		other.in.Refused(Address(m.id), err)
		return nil, nil, err
	}
	c := &conn{n: m.n, w: w, done: make(chan struct{})}
	var theirs *link.Greeting
	for l := range link.Lanes {
		g := proto.Clone(mine).(*link.Greeting)
		g.Lane = uint32(l)
		v, answer, err := other.in.Greet(g, Address(m.id))
		if err != nil {
			c.end(err)
			c.leave()
			return nil, nil, err
		}
		if theirs == nil {
			theirs = answer
		}
		c.lanes[l] = newLane(c, link.Lane(l), v)
	}
	other.conns[c] = struct{}{}
	for _, l := range c.lanes {
		c.wg.Add(1)
		other.wg.Go(func() {
			defer c.wg.Done()
			l.run()
		})
	}
	other.wg.Go(func() {
		c.wg.Wait()
		other.mu.Lock()
		defer other.mu.Unlock()
		delete(other.conns, c)
	})
	m.n.mu.Lock()
	m.n.path(w).conn = c
	m.n.mu.Unlock()
	return c, theirs, nil
}
