package cluster

import (
	"context"
	"net"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/record"
)

// network lets tests connect nodes without sockets.
type network struct {
	open   func(link.Options) (link.Link, error)
	settle func(context.Context, membership.Options) (membership.Standing, error)

	secretFileEvery time.Duration // 0: the constant
	crashes         bool          // Close transfers no leadership, as if the process had died
}

// oldestFormat is the oldest version of what nodes store and send that this build can work with.
const oldestFormat = 1

func versions() link.Versions {
	return link.Versions{Build: "millstream", Oldest: oldestFormat, Newest: meta.Newest}
}

// settle determines this node's id and cluster, however long that takes: a new directory founds a cluster, or joins one.
func (m *Member) settle(ctx context.Context) error {
	o := membership.Options{
		Directory: m.file, Join: m.config.Join, Secret: []byte(m.config.ClusterSecret), Versions: versions(), LetIn: m.admitNode,
		Secrets: m.secretFile.secrets(), Progress: m.reached, Logger: m.config.Logger,
	}
	if err := m.listen(&o); err != nil {
		return err
	}
	settle := membership.Settle
	if m.config.network.settle != nil {
		settle = m.config.network.settle
	}
	standing, err := settle(ctx, o)
	if err != nil {
		return err
	}
	m.standing, m.id = standing, identityOf(standing.Identity)
	m.reached("opening the log")
	return nil
}

// listen opens the listener for other nodes, if one is configured.
func (m *Member) listen(o *membership.Options) error {
	c := m.config
	if m.linkAddress = c.AdvertisedLink; !c.linked() || c.network.open != nil {
		return nil
	}
	if c.Link == "" && c.LinkListener == nil {
		c.Link = DefaultLink
	}
	l, err := listener.Door{Name: "link", Given: c.LinkListener, Address: c.Link, Anywhere: c.hasClusterSecret()}.Open()
	if err != nil {
		return err
	}
	if m.linkDoor = l; m.linkAddress == "" {
		m.linkAddress = l.Addr().String()
	}
	o.Listener, o.Address = l, m.linkAddress
	return nil
}

// admitNode asks the controller to add a joining node.
func (m *Member) admitNode(ctx context.Context, who membership.Newcomer) (membership.Admission, error) {
	type answer struct {
		controller.Joined
		err error
	}
	request := controller.JoinCluster{
		Directory: who.Directory, Link: who.Address, Newest: who.Versions.Newest, Deadline: m.by(ctx),
	}
	a, err := broker.Await(ctx, func(done func(answer)) {
		broker.AskController(m.directory, m.by(ctx), request, func(j controller.Joined, err error) { done(answer{j, err}) })
	})
	if err := firstError(err, a.err); err != nil {
		return membership.Admission{}, err
	}
	out := membership.Admission{Member: a.Member, Metadata: a.Metadata}
	for _, is := range m.table.Load().MembersByID() {
		if is.Link != "" && is.ID != a.Member {
			out.Neighbours = append(out.Neighbours, membership.Neighbour{Member: is.ID, Address: is.Link})
		}
	}
	return out, nil
}

// LinkAddr is the address of the listener for other nodes; nil if there is none.
func (m *Member) LinkAddr() net.Addr {
	if m.linkDoor == nil {
		return nil
	}
	return m.linkDoor.Addr()
}

// registration is what this node registers with the controller. A single node sends nothing that older builds do not know.
func (m *Member) registration(kafka string, deadline time.Time) controller.RegisterMember {
	r := controller.RegisterMember{ID: m.id.member, Address: kafka, Rack: m.config.Rack, Deadline: deadline}
	if m.peers != nil {
		if is := m.table.Load().Members[m.id.member]; is == nil || is.Link == "" {
			m.config.Logger.Info("other nodes can join from now on: builds that know no others cannot open this directory any more",
				"node", uint64(m.id.member), "data", m.dir)
		}
		r.Link, r.Metadata, r.Start, r.Life, r.Newest = m.linkAddress, m.id.metadata, m.started, m.life, meta.Newest
		r.GRPC, r.Listeners = m.config.grpcAddress(), m.named.advertised()
	}
	return r
}

// grpcAddress is the future address of the gRPC listener, which opens last; empty if there is none, or its port is not known yet.
func (c Config) grpcAddress() string {
	if c.AdvertisedGRPC != "" {
		return c.AdvertisedGRPC
	}
	if c.GRPCListener != nil {
		return c.GRPCListener.Addr().String()
	}
	at, err := listener.Resolve(c.GRPC, true)
	if _, port, _ := net.SplitHostPort(at); c.GRPC == "" || err != nil || port == "0" {
		return ""
	}
	return at
}

// neighbourAddresses is the last known addresses of the other nodes, from the data directory.
func neighbourAddresses(s membership.Standing) map[record.MemberID]string {
	known := map[record.MemberID]string{}
	for _, n := range s.Neighbours {
		known[n.Member] = n.Address
	}
	return known
}

// expel stops a node whose data directory the cluster rejects: it must not vote, and will not start again. The embedding
// program learns of it through Done and Err.
func (m *Member) expel(why error) {
	if !m.expelled.CompareAndSwap(nil, &why) {
		return
	}
	m.config.Logger.Error("the cluster rejects this node", "node", uint64(m.id.member), "err", why)
	if err := m.jobs.Submit(func() {
		if err := m.file.Refuse(why.Error()); err != nil {
			m.config.Logger.Error("the data directory can still be started", "err", err)
		}
		m.quit(why)
	}); err != nil {
		m.quit(why)
	}
}
