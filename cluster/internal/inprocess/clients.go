package inprocess

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/subscription"
	"github.com/millstream-io/millstream/cluster/observe/sampler"
)

// Config is what the clients inside the process reach. All fields are required.
type Config struct {
	Port    broker.Port    // reaches all nodes, and the applications of workers
	Cluster broker.Inner   // reaches all nodes
	Broker  *broker.Broker // this node's

	Memberships *subscription.Host
	Calls       *calls.Service
	Sampler     *sampler.Sampler
	RemoveApp   func(ctx context.Context, who broker.Who, name string, deleteState bool) (app.Reset, error)

	CreateTopics bool // a client that names a missing topic creates it
	Now          func() time.Time
}

// Node makes the clients of one node, and closes those that are left when the node closes. It is safe for concurrent use.
type Node struct {
	Config
	clients clients
}

// New returns a Node without clients.
func New(c Config) *Node { return &Node{Config: c} }

// Transport acts as the node itself. Its records are counted under a client id, unless that is empty.
func (n *Node) Transport(clientID string) client.Transport { return local{node: n, name: clientID} }

// NewClient makes a client for the program that embeds the node. After Close it is closed already.
func (n *Node) NewClient(opts ...client.Option) *client.Client {
	t := &tracked{local: local{node: n}, of: &n.clients}
	c := client.New(t, opts...)
	t.name = cmp.Or(c.ID(), own.Who.ClientID) // a client asks nothing before it is used
	return n.keep(t, c)
}

// Close closes the clients that are still open. n may be nil.
func (n *Node) Close() error {
	if n == nil {
		return nil
	}
	return n.clients.close()
}

// OwnClient makes a client for a part of the engine: what it writes and reads is not counted as a program's.
func (n *Node) OwnClient() *client.Client {
	t := &tracked{local: local{node: n}, of: &n.clients}
	return n.keep(t, client.New(t))
}

// keep has a client closed with the member.
func (n *Node) keep(t *tracked, c *client.Client) *client.Client {
	if !n.clients.add(t, c) {
		_ = c.Close() // nothing was produced
	}
	return c
}

// tracked is a local transport that is forgotten when its client closes it.
type tracked struct {
	local
	of *clients
}

// Close implements client.Transport.
func (t *tracked) Close() error {
	t.of.remove(t)
	return t.local.Close()
}

// clients are those that NewClient made and nobody has closed.
type clients struct {
	mu     sync.Mutex
	open   map[*tracked]*client.Client
	closed bool
}

func (s *clients) add(t *tracked, c *client.Client) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	if s.open == nil {
		s.open = map[*tracked]*client.Client{}
	}
	s.open[t] = c
	return true
}

func (s *clients) remove(t *tracked) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, t)
}

// close closes what is left.
func (s *clients) close() error {
	s.mu.Lock()
	s.closed = true
	var all []*client.Client
	for _, c := range s.open {
		all = append(all, c)
	}
	s.mu.Unlock()
	var faults []error
	for _, c := range all {
		faults = append(faults, c.Close())
	}
	return errors.Join(faults...)
}
