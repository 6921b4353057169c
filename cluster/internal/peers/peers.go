package peers

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/actors/leaders"
	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/cluster/internal/clocks"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// arrivalTimeout bounds how long a raft message may wait for its replica.
const arrivalTimeout = time.Minute

// oldestFormat is the oldest version of what nodes store and send that this build can work with.
const oldestFormat = 1

// Versions is what this build tells other nodes of itself.
func Versions() link.Versions {
	return link.Versions{Build: "millstream", Oldest: oldestFormat, Newest: meta.Newest}
}

// Config is what Peers works with. All fields are required.
type Config struct {
	Standing    membership.Standing // the node's identity, and the last known addresses of the others
	File        *membership.Directory
	Start, Life uint64   // of this run; see membership.Directory.Begin
	Address     string   // of this node's link
	Join        []string // see cluster.Config.Join

	System    *actors.System
	Table     func() *placement.Table
	Directory *directory.Directory
	Clocks    *clocks.Tracker

	DiskStalled func() time.Duration   // for how long the disk has owed a write
	Submit      func(job func()) error // the pool for blocking jobs
	Closing     func() bool
	Expel       func(why error) // stops this node, which the cluster rejects

	Logger *slog.Logger
	Now    func() time.Time
}

// Peers sends to the other nodes and receives from them. It is nil on a node that no other can join.
type Peers struct {
	c        Config
	self     record.MemberID
	metadata record.ReplicaID // this node's replica of the metadata log
	router   *router.Router   // of core NATS subjects; nil without that listener

	link  link.Link
	leads actors.Ref // announces and tracks partition leaders
	told  atomic.Pointer[leaders.Known]
	known map[record.MemberID]string                           // addresses, before the table names them; immutable
	noted []membership.Neighbour                               // in the node's identity file; owned by Follow
	heard atomic.Pointer[map[record.ReplicaID]record.MemberID] // the node of each metadata replica that has sent a message; immutable
	dead  sync.Map                                             // nodes whose address has refused connections since they were last connected

	heartbeat actors.Ref
	contacts  atomic.Pointer[liveness.Contacts]

	connected sync.Map    // by node; no entry for one that was never connected in this run
	dials     sync.Map    // by node: how often its address was guessed
	moved     atomic.Bool // the table had this node at another address
	listed    atomic.Pointer[ControllerResponse]
}

// New returns peers that are not connected yet.
func New(c Config) *Peers {
	p := &Peers{c: c, self: c.Standing.Member, metadata: c.Standing.Metadata, known: map[record.MemberID]string{}}
	for _, n := range c.Standing.Neighbours {
		p.known[n.Member] = n.Address
	}
	p.listed.Store(&ControllerResponse{})
	p.heard.Store(&map[record.ReplicaID]record.MemberID{})
	p.told.Store(&leaders.Known{})
	p.contacts.Store(&liveness.Contacts{})
	return p
}

// Open connects the node with the others. o has the link's listener, secrets and logger; Open fills in the rest. nats may be nil.
func (p *Peers) Open(open func(link.Options) (link.Link, error), o link.Options, nats *router.Router) error {
	for _, c := range Codecs(p.c.Now) {
		p.c.System.RegisterCodec(c)
	}
	p.router = nats
	for _, start := range []func() error{p.startRouterReceiver, p.startLeaders, p.startHeartbeat} {
		if err := start(); err != nil {
			return err
		}
	}
	o.Cluster, o.Member, o.Contact = p.c.Standing.Cluster, p.self, p.c.Standing.Contact
	o.Start, o.Life, o.Versions = p.c.Start, p.c.Life, Versions()
	o.Urgent, o.Now = p.metadata, p.c.Now
	o.Addresses, o.Admit, o.Refused = p.addresses, p.admit, p.refused
	o.Receive, o.Letter, o.Lost = p.receive, p.c.System.Letter, p.lost
	o.Came, o.Gone, o.Down = p.came, p.gone, p.down
	l, err := open(o)
	if err != nil {
		return fmt.Errorf("open the link to other nodes: %w", err)
	}
	p.link = l
	p.c.System.Attach(l)
	for id := range p.known {
		l.Connect(id)
	}
	return nil
}

// Close closes the link with its listener. It reports false if there is no link: the listener is then still open.
func (p *Peers) Close() bool {
	if p == nil || p.link == nil {
		return false
	}
	p.link.Close()
	return true
}

// startLeaders starts announcing this node's leaders to the others.
func (p *Peers) startLeaders() (err error) {
	p.c.System.Register(leaders.Kind(func(actors.Identity) leaders.Ports {
		return leaders.Ports{
			Self: p.self, Publish: func(k leaders.Known) { p.told.Store(&k) },
			Tell: func(to record.MemberID, m leaders.Told) {
				p.c.System.On(to, leaders.KindName, leaders.Name, actors.AnyEpoch).Tell(m)
			},
		}
	}, supervise.Task()))
	if p.leads, err = p.c.System.Activate(leaders.KindName, leaders.Name, 1); err != nil {
		return fmt.Errorf("start announcing leaders: %w", err)
	}
	return nil
}

// Follow connects with the nodes that a table names, and forgets those that were removed.
func (p *Peers) Follow(old, now *placement.Table) {
	if p == nil {
		return
	}
	for id, is := range now.Members {
		if id != p.self && is.Link != "" {
			p.link.Connect(id)
		}
	}
	if is := now.Members[p.self]; is != nil && is.Link != p.c.Address {
		p.moved.Store(true)
	}
	for id := range now.Removed {
		if old.Removed[id] == nil {
			p.link.Forget(id)
		}
	}
	if now.Removed[p.self] != nil {
		p.c.Expel(meta.Removed(p.self))
	}
	p.remember(now)
}

// remember stores the addresses of the other nodes for the next start.
func (p *Peers) remember(t *placement.Table) {
	var others []membership.Neighbour
	for _, is := range t.MembersByID() {
		if is.ID != p.self && is.Link != "" {
			others = append(others, membership.Neighbour{Member: is.ID, Address: is.Link})
		}
	}
	if slices.Equal(others, p.noted) {
		return
	}
	p.noted = others
	err := p.c.Submit(func() {
		if err := p.c.File.Remember(others); err != nil {
			p.c.Logger.Warn("addresses of other nodes not saved for the next start", "err", err)
		}
	})
	if err != nil {
		p.noted = nil // retried with the next table
	}
}

// addresses implements link.Options.Addresses.
func (p *Peers) addresses(_ context.Context, id record.MemberID) ([]string, error) {
	var found []string
	if is := p.c.Table().Members[id]; is != nil && is.Link != "" {
		found = append(found, is.Link)
	}
	if a, ok := p.known[id]; ok && !slices.Contains(found, a) {
		found = append(found, a)
	}
	if len(found) == 0 {
		return nil, fault.New(fault.UnknownMember, "the address of node %d is not known", id)
	}
	return p.guess(id, found), nil
}

// guess tries the addresses of Config.Join in turn for a node that has not been reached in this run, if they or this node's own
// address differ from the stored ones: the nodes of a cluster that was restored elsewhere must find each other before they can
// store anything.
func (p *Peers) guess(id record.MemberID, stored []string) []string {
	if _, reached := p.connected.Load(id); reached {
		return stored
	}
	known := slices.Collect(maps.Values(p.known))
	guesses := slices.DeleteFunc(slices.Clone(p.c.Join), func(a string) bool {
		return a == p.c.Address || slices.Contains(stored, a) || !p.moved.Load() && slices.Contains(known, a)
	})
	count, _ := p.dials.LoadOrStore(id, new(atomic.Int64))
	if turn := int(count.(*atomic.Int64).Add(1)-1) % (len(guesses) + 1); turn > 0 {
		return guesses[turn-1 : turn]
	}
	return stored
}

// admit rejects a node that was removed, and an older or second copy of a node's data directory: it would vote against what the
// node has acknowledged.
func (p *Peers) admit(is link.Peer) error {
	t := p.c.Table()
	if t.Removed[is.Member] != nil {
		return meta.Removed(is.Member)
	}
	known := t.Members[is.Member]
	if known == nil || is.Start > known.Start || is.Start == known.Start && is.Life == known.Life {
		return nil
	}
	return fault.New(fault.FencedInstanceID, "node %d was started %d times, the cluster knows of %d", is.Member, is.Start, known.Start).
		WithHint("its data directory is an older copy, or used twice: give it an empty one, and let it join anew")
}

// refused is called when another node rejects this one, which is permanent.
func (p *Peers) refused(by record.MemberID, why error) {
	p.c.Expel(fmt.Errorf("node %d refuses this one: %w", by, why))
}

// down is called when a node's process is gone: its tasks need not wait for its lease to expire.
func (p *Peers) down(id record.MemberID) {
	p.dead.Store(id, true)
	if ref, here := p.c.System.Lookup(controller.KindName, directory.ControllerName); here {
		ref.Tell(controller.MemberDown{})
	}
}

// IsDown implements controller.Ports.
func (p *Peers) IsDown(id record.MemberID) bool {
	_, dead := p.dead.Load(id)
	return dead
}

func (p *Peers) came(is link.Peer) {
	p.dead.Delete(is.Member)
	p.connected.Store(is.Member, true)
	p.c.Clocks.Update(p.c.Logger, p.self, p.c.Now(), map[record.MemberID]time.Duration{is.Member: is.Skew})
	p.heartbeat.Tell(liveness.Connected{Node: is.Member})
	p.leads.Tell(leaders.Came{Member: is.Member})
	if p.router != nil {
		p.router.Came(is.Member)
	}
}

// gone is called when a node is disconnected. Replicas whose leader is on that node look for another.
func (p *Peers) gone(id record.MemberID, why error) {
	p.connected.Store(id, false)
	if p.router != nil {
		p.router.Gone(id)
	}
	p.c.System.Gone(id, why)
	p.leads.Tell(leaders.Gone{Member: id})
	p.heartbeat.Tell(liveness.Disconnected{Node: id})
}
