package mem

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/proto/record"
)

// Faults are the faults injected into messages from one node to another. The zero value is a healthy network.
type Faults struct {
	// Drop, Duplicate and Reorder are the fractions, from 0 to 1, of messages that are lost, delivered twice, or delayed past
	// later messages of their lane.
	Drop      float64
	Duplicate float64
	Reorder   float64
	// OrderlyLetters delivers actor messages at most once and in order, as real links do. Raft does not need that.
	OrderlyLetters bool
	// Delay is the latency of a message, and Jitter the random addition to it. These two alone preserve order.
	Delay  time.Duration
	Jitter time.Duration
	// Cut closes the connection and prevents new ones. The opposite direction is not affected.
	Cut bool
}

// maxReorderDelay is the longest extra delay of a reordered message.
const maxReorderDelay = 20 * time.Millisecond

// Network connects the nodes that are opened on it. Safe for concurrent use.
type Network struct {
	seed uint64

	mu         sync.Mutex
	members    map[record.MemberID]*node
	directions map[direction]*path
}

// direction is a direction between two nodes.
type direction struct{ from, to record.MemberID }

// path is the state of a way.
type path struct {
	faults Faults
	fates  [link.Lanes]*rand.Rand
	conn   *conn // the newest
}

// New returns a network without faults. The seed decides which messages are hit once faults are set.
func New(seed uint64) *Network {
	return &Network{seed: seed, members: map[record.MemberID]*node{}, directions: map[direction]*path{}}
}

// Address is where a node listens: Options.Addresses may return it. Without Addresses each node is found by its id.
func Address(id record.MemberID) string { return "member:" + strconv.FormatUint(uint64(id), 10) }

// Open opens a link on the network. Options.Listener is not used. Errors: the options are wrong, or the node is open already.
func (n *Network) Open(o link.Options) (link.Link, error) {
	if o.Addresses == nil {
		o.Addresses = func(_ context.Context, id record.MemberID) ([]string, error) { return []string{Address(id)}, nil }
	}
	o.BatchBytes = 1 // one message in each batch
	m := &node{n: n, id: o.Member, secret: string(o.Secret), addresses: o.Addresses, conns: map[*conn]struct{}{}}
	n.mu.Lock()
	if n.members[o.Member] != nil {
		n.mu.Unlock()
		return nil, fmt.Errorf("open link: node %d is open already", o.Member)
	}
	n.members[o.Member] = m
	n.mu.Unlock()
	return link.Over(o, m)
}

// Set changes the faults on messages from one node to another.
func (n *Network) Set(from, to record.MemberID, f Faults) {
	n.mu.Lock()
	p := n.path(direction{from, to})
	p.faults = f
	broken := p.conn
	n.mu.Unlock()
	if f.Cut && broken != nil {
		broken.end(errCut)
	}
}

var errCut = errors.New("the way is cut")

// path returns the state of a direction, and creates it if needed. The caller holds n.mu.
func (n *Network) path(w direction) *path {
	p := n.directions[w]
	if p == nil {
		p = &path{}
		for l := range p.fates {
			p.fates[l] = rand.New(rand.NewPCG(n.seed, uint64(w.from)<<32^uint64(w.to)<<8^uint64(l)))
		}
		n.directions[w] = p
	}
	return p
}

// fate is what happens to one message.
type fate struct {
	copies int
	late   time.Duration // a delay that preserves order
	behind time.Duration // a delay that lets later messages pass
}

// draw decides the faults of a lane's next message. It always consumes the same amount of randomness, so that the result does not
// depend on earlier fault settings.
func (n *Network) draw(w direction, l link.Lane, letter bool) fate {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.path(w)
	r := p.fates[l]
	drop, twice, behind, share := r.Float64(), r.Float64(), r.Float64(), r.Float64()
	f := fate{copies: 1, late: p.faults.Delay + time.Duration(share*float64(p.faults.Jitter))}
	if drop < p.faults.Drop {
		f.copies = 0
	} else if twice < p.faults.Duplicate {
		f.copies = 2
	}
	if behind < p.faults.Reorder {
		f.behind = time.Duration(share * float64(maxReorderDelay))
	}
	if letter && p.faults.OrderlyLetters {
		f.copies, f.behind = min(f.copies, 1), 0
	}
	return f
}

// find looks a node up by its address.
func (n *Network) find(address string) *node {
	id, err := strconv.ParseUint(strings.TrimPrefix(address, "member:"), 10, 64)
	if err != nil {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.members[record.MemberID(id)]
}
