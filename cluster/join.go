package cluster

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/linksecret"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/cluster/internal/peers"
	"github.com/millstream-io/millstream/cluster/observe/loglevel"
	"github.com/millstream-io/millstream/partition/machine/meta"
)

// network lets tests connect nodes without sockets.
type network struct {
	open   func(link.Options) (link.Link, error)
	settle func(context.Context, membership.Options) (membership.Standing, error)

	secretFileEvery time.Duration // 0: the constant
	crashes         bool          // Close transfers no leadership, as if the process had died
}

// settle determines this node's id and cluster, however long that takes: a new directory founds a cluster, or joins one.
func (m *Member) settle(ctx context.Context) error {
	o := membership.Options{
		Directory: m.file, Join: m.config.Join, Secret: []byte(m.config.ClusterSecret), Versions: peers.Versions(),
		Secrets: m.secretFile.Secrets(), Progress: m.status.Reached, Logger: m.config.Logger,
		LetIn: func(ctx context.Context, who membership.Newcomer) (membership.Admission, error) {
			return m.metadata.Admit(ctx, who)
		},
	}
	m.linkAddress = m.config.AdvertisedLink
	if m.config.linked() && m.config.network.open == nil {
		l, err := m.config.linkDoor().Open()
		if err != nil {
			return err
		}
		m.linkListener, m.linkAddress = l, cmp.Or(m.linkAddress, l.Addr().String())
		o.Listener, o.Address = l, m.linkAddress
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
	m.status.Reached("opening the log")
	return nil
}

// WouldFound reports whether a node with this configuration would found a cluster, and starts none. A new node with Join waits for the
// others, and tells progress why. Errors: fault.DuplicateResource if the node is not new; ctx; the link or the directory cannot be used.
//
// Unstable: it is for `millstream backup restore --if-new`.
func WouldFound(ctx context.Context, c Config, progress func(string)) (bool, error) {
	o := membership.Options{Join: c.Join, Secret: []byte(c.ClusterSecret), Versions: peers.Versions(), Progress: progress}
	if len(c.Join) > 0 {
		l, err := c.linkDoor().Open()
		if err != nil {
			return false, err
		}
		defer listener.Close(l)
		o.Listener, o.Address = l, cmp.Or(c.AdvertisedLink, l.Addr().String())
	}
	if c.ClusterSecretFile != "" {
		file, err := linksecret.Open(c.ClusterSecretFile, 0, slog.New(slog.DiscardHandler))
		if err != nil {
			return false, err
		}
		defer file.Close()
		o.Secrets = file.Secrets()
	}
	return membership.WouldFound(ctx, c.DataDir, o)
}

// openLink connects the node with the others. The router of NATS subjects precedes the link, so that it learns of every node.
func (m *Member) openLink() error {
	if m.peers == nil {
		return nil
	}
	open := link.Open
	if m.config.network.open != nil {
		open = m.config.network.open
	}
	return m.peers.Open(open, link.Options{
		Listener: m.linkListener, Secret: []byte(m.config.ClusterSecret), Secrets: m.secretFile.Secrets(), Logger: m.loggerOf(loglevel.Link),
	}, m.router)
}

// LinkAddr is the address of the listener for other nodes; nil if there is none.
func (m *Member) LinkAddr() net.Addr {
	if m.linkListener == nil {
		return nil
	}
	return m.linkListener.Addr()
}

// registration is what this node registers with the controller. A single node sends nothing that older builds do not know.
func (m *Member) registration(deadline time.Time) controller.RegisterMember {
	r := controller.RegisterMember{ID: m.id.member, Address: m.KafkaAddr(), Rack: m.config.Rack, Deadline: deadline}
	if m.peers != nil {
		if is := m.table.Load().Members[m.id.member]; is == nil || is.Link == "" {
			m.config.Logger.Info("other nodes can join from now on: builds that know no others cannot open this directory any more",
				"node", uint64(m.id.member), "data", m.dir)
		}
		r.Link, r.Metadata, r.Start, r.Life, r.Newest = m.linkAddress, m.id.metadata, m.started, m.life, meta.Newest
		r.GRPC, r.Listeners = m.config.grpcAddress(), m.listeners.NamedAddresses()
	}
	return r
}
