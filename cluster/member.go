package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/backup/service"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/restproxy"
	natsrouter "github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/cluster/internal/appstatus"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/internal/clocks"
	"github.com/millstream-io/millstream/cluster/internal/coordinators"
	"github.com/millstream-io/millstream/cluster/internal/crashloop"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/inprocess"
	"github.com/millstream-io/millstream/cluster/internal/jobs"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/internal/linksecret"
	"github.com/millstream-io/millstream/cluster/internal/listeners"
	"github.com/millstream-io/millstream/cluster/internal/logfold"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/metadata"
	"github.com/millstream-io/millstream/cluster/internal/peers"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/internal/protection"
	"github.com/millstream-io/millstream/cluster/internal/relay"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/cluster/internal/schemaaccess"
	"github.com/millstream-io/millstream/cluster/internal/status"
	"github.com/millstream-io/millstream/cluster/internal/storage"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/cluster/internal/subscription"
	"github.com/millstream-io/millstream/cluster/internal/taskroom"
	"github.com/millstream-io/millstream/cluster/internal/tieredstore"
	"github.com/millstream-io/millstream/cluster/internal/workerapps"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/cluster/observe/loglevel"
	"github.com/millstream-io/millstream/cluster/observe/sampler"
	"github.com/millstream-io/millstream/cluster/observe/traffic"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine/dirlock"
)

// Member is one running member of a cluster. It is safe for concurrent use. Close ends it.
type Member struct {
	config    Config
	id        identity
	dir       string
	crashLoop *crashloop.Guard
	temporary bool

	lock          *dirlock.Lock
	file          *membership.Directory
	started, life uint64 // of this run; see membership.Directory.Begin
	standing      membership.Standing
	linkListener  net.Listener // the link closes it, once there is one
	linkAddress   string
	secretFile    *linksecret.File

	storage *storage.Storage
	remote  tieredstore.Store
	repairs *repair.Service
	disk    *storage.DiskWatch
	raftLog logfold.Handler
	memory  *memory.Budget

	jobs     *pool.Pool
	workers  *pool.Pool // of stream tasks: user code runs there, and nothing else
	standbys *pool.Pool // of theirs, which wait neither for user code nor for readers; nil: nobody can join
	matchers *pool.Pool // match the regex subscriptions of consumer groups
	steppers *pool.Pool // of streams, which wait for the disk where an index is not in memory
	system   *actors.System

	table        atomic.Pointer[placement.Table]
	metadata     *metadata.Service
	directory    *directory.Directory
	peers        *peers.Peers // nil: nobody can join
	clocks       clocks.Tracker
	groups       *coordinators.GroupHost
	transactions *coordinators.TransactionHost
	streams      *streams.Host

	broker  *broker.Broker   // this member's
	relay   *relay.Relay     // inside cluster; nil: nobody can join
	cluster broker.Inner     // leads to all members; the broker where there is one
	port    broker.Port      // cluster, with the applications of workers: all that a gateway gets
	fanout  *fanout.Registry // Offer a report at any time; AskAll members for theirs once the member is ready
	local   *inprocess.Node
	client  *client.Client

	apps       *host.Host
	appStatus  appstatus.Apps
	taskRoom   taskroom.Room
	calls      *calls.Service // of virtual actors
	schemas    *schemaaccess.Registry
	sql        *statements.Engine  // nil: there is none
	connect    *worker.Worker      // nil: there is none
	lake       *lake.Lake          // the built-in catalog of Iceberg tables
	workerApps *workerapps.Service // applications whose handlers run in workers
	jobReports *jobreport.Store    // of jobs in processes of their own
	jobService *jobs.Service
	backups    *service.Service

	protection  *protection.Protection
	listeners   *listeners.Set
	router      *natsrouter.Router  // of plain NATS subjects; nil: that door stays closed
	memberships *subscription.Host  // of groups, for clients
	instances   restproxy.Instances // the consumers of the REST proxy

	status  *status.Reporter
	metrics *observe.Metrics
	traffic *traffic.Table    // who writes and reads what here
	sampler *sampler.Sampler  // of the live feed
	probes  *probe.Prober     // of its own listeners and memory
	logs    *logbuffer.Buffer // has what config.Logger was told
	levels  *loglevel.Levels

	stopStart context.CancelCauseFunc
	expelled  atomic.Pointer[error] // why the cluster does not take this member
	over      chan struct{}         // closed when the member has ended by itself
	overOnce  sync.Once

	closeOnce sync.Once
	closeErr  error
	closed    chan struct{}
}

// identity is what a data directory says of itself: whose it is.
type identity struct {
	cluster  string
	member   record.MemberID
	metadata record.ReplicaID
}

func identityOf(id membership.Identity) identity { return identity{id.Cluster, id.Member, id.Metadata} }

// Start runs a member and returns when its log is ready and its doors are open. ctx bounds the start only: it
// is not kept. Errors name what could not be opened and why; nothing is left behind then.
func Start(ctx context.Context, c Config) (*Member, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	m := newMember(c)
	starting, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	m.stopStart = stop
	if err := m.start(starting); err != nil {
		if why := m.expelled.Load(); why != nil {
			err = *why
		}
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

// Done is closed when the member can do nothing more although nobody has closed it: Err says why then. It still has to be
// closed.
func (m *Member) Done() <-chan struct{} { return m.over }

// Err is why the member has ended by itself: the cluster does not take its data directory, which is an older copy or in use
// elsewhere. It is nil as long as the member works.
func (m *Member) Err() error {
	if why := m.expelled.Load(); why != nil {
		return *why
	}
	return nil
}

// expel stops a node whose data directory the cluster rejects: it must not vote, and will not start again. The embedding
// program learns of it through Done and Err.
func (m *Member) expel(why error) {
	if !m.expelled.CompareAndSwap(nil, &why) {
		return
	}
	quit := func() { // ends a start that is under way, and tells whoever waits for Done
		m.stopStart(why)
		m.overOnce.Do(func() { close(m.over) })
	}
	m.config.Logger.Error("the cluster rejects this node", "node", uint64(m.id.member), "err", why)
	if err := m.jobs.Submit(func() {
		if err := m.file.Refuse(why.Error()); err != nil {
			m.config.Logger.Error("the data directory can still be started", "err", err)
		}
		quit()
	}); err != nil {
		quit()
	}
}

// Client is a client of this member inside the process. It is closed with the member.
func (m *Member) Client() *client.Client { return m.client }

// NewClient makes another client of this member inside the process, with options of its own. The caller closes it;
// where that is left out it is closed with the member. A client of a member that is closed is closed too.
func (m *Member) NewClient(opts ...client.Option) *client.Client { return m.local.NewClient(opts...) }

// ID is the member's id in its cluster.
func (m *Member) ID() record.MemberID { return m.id.member }

// ClusterID names the cluster.
func (m *Member) ClusterID() string { return m.id.cluster }

// Logger returns the node's logger. Its lines go to Config.Logger, and are buffered for the console and GET /api/v1/logs. A line with
// the attribute "app" belongs to that application, and `millstream app logs` shows it.
func (m *Member) Logger() *slog.Logger { return m.config.Logger }

// loggerOf returns the logger of a part of the node whose level can be set separately.
func (m *Member) loggerOf(part loglevel.Logger) *slog.Logger {
	return slog.New(m.logs.Handler(m.levels.Handler(part)))
}

// DataDir is the directory that the member keeps its log in.
func (m *Member) DataDir() string { return m.dir }
