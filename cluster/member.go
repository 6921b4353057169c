package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/millstream-io/millstream/actors/tiering"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/internal/crashloop"
	"github.com/millstream-io/millstream/cluster/internal/jobs"
	"github.com/millstream-io/millstream/cluster/internal/relay"
	"github.com/millstream-io/millstream/cluster/internal/remotelog"
	"github.com/millstream-io/millstream/cluster/internal/workerapps"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/backup/service"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/restproxy"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/cluster/internal/subscription"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/cluster/observe/loglevel"
	"github.com/millstream-io/millstream/cluster/observe/sampler"
	"github.com/millstream-io/millstream/cluster/observe/traffic"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine"
	"github.com/millstream-io/millstream/state/engine/dirlock"
	"github.com/millstream-io/millstream/state/engine/statedb"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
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
	linkDoor      net.Listener // the link closes it, once there is one
	linkAddress   string
	secretFile    *secretFile
	store         *engine.Store
	reader        *watchedStore // the store as readers and replicas see it
	damage        *damageLog
	repairs       *repair.Service
	losses        *repair.LossFile
	disk          *diskWatch
	raftLog       raftLog
	jobs          *pool.Pool
	workers       *pool.Pool      // of stream tasks: user code runs there, and nothing else
	standbys      *pool.Pool      // of theirs, which wait neither for user code nor for readers; nil: nobody can join
	matchers      *pool.Pool      // match the regex subscriptions of consumer groups
	steppers      *pool.Pool      // of streams, which wait for the disk where an index is not in memory
	states        *statedb.States // the rows of stream tasks
	system        *actors.System
	peers         *peers // nil: nobody can join
	clocks        clocks
	directory     *directory
	apps          *host.Host
	calls         *calls.Service // of virtual actors
	table         atomic.Pointer[placement.Table]
	news          tableNews
	broker        *broker.Broker
	clientPort    broker.Port      // cluster, with the applications of workers
	cluster       broker.Inner     // leads to all members; the broker where there is one
	fanout        *fanout.Registry // Offer a report at any time; AskAll members for theirs once the member is ready
	client        *client.Client
	clients       clients
	registry      *registry.Registry  // of schemas; nil: there is none
	sql           *statements.Engine  // nil: there is none
	connect       *worker.Worker      // nil: there is none
	workerApps    *workerapps.Service // applications whose handlers run in workers
	memberships   *subscription.Host  // of groups, for clients
	instances     restproxy.Instances // the consumers of the REST proxy
	memory        *memory.Budget
	kafka, grpc   *door // closed doors are nil
	nats, http    *door
	postgres      *door
	named         namedListeners // more for Kafka
	router        *router.Router // of plain NATS subjects; nil: that door stays closed
	metrics       *observe.Metrics
	traffic       *traffic.Table    // who writes and reads what here
	sampler       *sampler.Sampler  // of the live feed
	logs          *logbuffer.Buffer // has what config.Logger was told
	levels        *loglevel.Levels
	jobReports    *jobreport.Store // of jobs in processes of their own
	jobService    *jobs.Service
	relay         *relay.Relay // inside cluster; nil: nobody can join
	tiering       tiering.Service
	protection    protection
	probes        *probe.Prober // of its own listeners and memory

	objects      objectstore.Store // of tiered topics; nil: there is none
	remoteReader *remotelog.Reader // nil without objects
	backups      *service.Service
	objectOpener objectstore.Opener // for other URLs, such as those of backups
	objectKeys   *encrypted.KeyFile // nil without encryption

	stage       atomic.Pointer[string] // of the start
	caughtUp    atomic.Bool            // the table is not an old one from the disk any more
	ready       atomic.Bool            // the start is over: what it set may be read by anybody
	inSync      atomic.Bool            // since the start, all its replicas have kept up with their leaders once
	scrubbed    scrubbed
	volumeBytes atomic.Int64          // the size of the volume; 0 until it is measured
	fenced      atomic.Pointer[error] // why the store takes nothing more

	expelled  atomic.Pointer[error] // why the cluster does not take this member
	stopStart context.CancelCauseFunc
	over      chan struct{} // closed when the member has ended by itself
	overOnce  sync.Once

	closeOnce sync.Once
	closeErr  error
	closed    chan struct{}
}

// The folders of the data directory: the log, and what can be made again from it: the rows of stream tasks, and the indexes of
// streams.
const (
	logDirName   = "log"
	stateDirName = "state"
)

// Start runs a member and returns when its log is ready and its doors are open. ctx bounds the start only: it
// is not kept. Errors name what could not be opened and why; nothing is left behind then.
func Start(ctx context.Context, c Config) (*Member, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	m := &Member{config: c.withDefaults(), closed: make(chan struct{}), over: make(chan struct{})}
	m.logs = logbuffer.New()
	m.jobReports = jobreport.NewStore(m.logs)
	m.levels = loglevel.New(m.config.Logger.Handler())
	m.config.Logger = m.loggerOf(loglevel.Root)
	m.memory = openMemory(c.memoryPlan(), m.config.Logger)
	m.traffic = traffic.New()
	m.metrics = observe.New(observe.Options{Snapshot: m.snapshot, Tiering: m.tieringMetrics, Memory: memoryReport(m), Logger: m.config.Logger})
	m.protection = protection{config: &m.config, meter: m.metrics.Security(), table: m.table.Load, caughtUp: &m.caughtUp}
	m.protection.room = m.memory.Connections
	m.disk = newDiskWatch(m.metrics, m.config.Logger, m.config.Now)
	m.damage = newDamageLog(m.config.Logger, m.replicaName)
	m.damage.tell = m.tellReplica
	m.fanout = fanout.New(fanout.Options{Now: m.config.Now, Logger: m.config.Logger})
	offerLogs(m.fanout, m.logs, &m.id.member, m.config.Now)
	offerMetrics(m.fanout, m.metrics, m.jobReports, m.config.Now)
	offerNodeReport(m.fanout, m.config, memoryReport(m))
	m.sampler = sampler.New()
	m.probes = newProber(m.config.Logger, m.memory)
	if c.HeapBytes > 0 {
		m.memory.Watch(memory.ProcessHeap{}, m.config.Logger)
	}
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

// quit ends a start that is under way, and tells whoever waits for Done.
func (m *Member) quit(why error) {
	m.stopStart(why)
	m.overOnce.Do(func() { close(m.over) })
}

// Client is a client of this member inside the process. It is closed with the member.
func (m *Member) Client() *client.Client { return m.client }

// ID is the member's id in its cluster.
func (m *Member) ID() record.MemberID { return m.id.member }

// ClusterID names the cluster.
func (m *Member) ClusterID() string { return m.id.cluster }

// DataDir is the directory that the member keeps its log in.
func (m *Member) DataDir() string { return m.dir }

func (m *Member) start(ctx context.Context) (err error) {
	if m.secretFile, err = openSecretFile(m.config); err != nil {
		return err
	}
	if err := m.openDir(); err != nil {
		return err
	}
	if err := errors.Join(m.protection.open(), m.openObjectStore()); err != nil {
		return err
	}
	m.reached("opening the log")
	if err := m.openHTTP(); err != nil {
		return err
	}
	if err := m.settle(ctx); err != nil {
		return err
	}
	if err := m.openStore(); err != nil {
		return err
	}
	m.reached("reading the metadata")
	kafka, err := m.config.door("kafka").Open()
	if err != nil {
		return err
	}
	if err := m.named.open(m.config); err != nil {
		listener.Close(kafka)
		return err
	}
	grpc, err := m.populate(ctx, m.advertised(kafka))
	if err != nil {
		listener.Close(kafka)
		return err
	}
	m.caughtUp.Store(true)
	m.protection.startAudit(m.id.member, local{m: m})
	m.openRegistry()
	m.openKafka(kafka)
	m.openGRPC(grpc)
	if err := m.openNATS(); err != nil {
		return err
	}
	if err := m.openSQL(ctx); err != nil {
		return err
	}
	if err := m.openConnect(); err != nil {
		return err
	}
	if err := m.openPostgres(); err != nil {
		return err
	}
	if err := m.startBackgroundWork(); err != nil {
		return err
	}
	m.ready.Store(true)
	m.config.Logger.Info("member ready", "node", uint64(m.id.member), "cluster", m.id.cluster,
		"data", m.dir, "kafka", m.KafkaAddr(), "grpc", m.GRPCAddr(), "nats", m.NATSAddr(), "http", m.HTTPAddr(), "postgres", m.PostgresAddr())
	logHold(m.config.Logger, 0, meta.AssuredHold(m.table.Load()))
	for _, note := range m.securityNotes() {
		m.config.Logger.Warn("doors need attention", "note", note)
	}
	return nil
}

// startBackgroundWork starts what no client waits for.
func (m *Member) startBackgroundWork() error {
	_ = m.jobs.Submit(m.noteWritten) // Close makes up for it
	if broker.QueuesTopic(m.table.Load()) != nil {
		_ = m.jobs.Submit(m.directory.streams.DropCaches) // of replicas that left while the member was off
	}
	if err := m.startScrubber(); err != nil {
		return err
	}
	if err := m.startTiering(); err != nil {
		return err
	}
	if err := m.workerApps.Start(m.workerAddress()); err != nil {
		return err
	}
	m.repairs.CheckCopy()
	m.startBackups()
	m.jobService.Start()
	m.sampler.Start(samplerConfig(m))
	m.probes.Start(m.config.probeInterval)
	return nil
}

// populate starts all that lives on the member, and opens the listener of the gRPC door. kafka is the address that the
// member registers.
func (m *Member) populate(ctx context.Context, kafka string) (grpc net.Listener, err error) {
	if err := m.openActors(ctx); err != nil {
		return nil, err
	}
	m.openCalls()
	if err := m.register(ctx, kafka); err != nil {
		return nil, err
	}
	if err := m.startPresence(kafka); err != nil {
		return nil, err
	}
	if err := m.awaitFounders(ctx); err != nil {
		return nil, err
	}
	m.reached("reading the partitions")
	if err := m.awaitReplicas(ctx); err != nil {
		return nil, err
	}
	m.repairs.RecordAccepted()
	if err := m.directory.groups.resume(ctx); err != nil {
		return nil, err
	}
	if err := m.directory.transactions.awaitAwake(ctx); err != nil {
		return nil, err
	}
	return m.config.door("grpc").Open()
}

// reached notes how far the start is.
func (m *Member) reached(stage string) { m.stage.Store(&stage) }

// openDir takes the data directory and learns whose it is.
func (m *Member) openDir() (err error) {
	m.dir = m.config.DataDir
	if m.dir == "" {
		if m.dir, err = os.MkdirTemp("", "millstream-"); err != nil {
			return fmt.Errorf("make a temporary data directory: %w", err)
		}
		m.temporary = true
		m.config.Logger.Info("data directory is temporary: it goes at Close", "data", m.dir)
	}
	if m.dir, err = filepath.Abs(m.dir); err != nil {
		return fmt.Errorf("resolve data directory: %w", err)
	}
	if err := os.MkdirAll(m.dir, 0o700); err != nil {
		return fmt.Errorf("make data directory: %w", err)
	}
	if m.lock, err = lockDir(m.dir); err != nil {
		return err
	}
	m.crashLoop = crashloop.Open(filepath.Join(m.dir, "attempts"), m.config.Logger)
	if m.file, err = membership.Open(m.dir); err != nil {
		return err
	}
	m.started, m.life, err = m.file.Begin()
	if errors.Is(err, syscall.ENOSPC) && !m.config.linked() { // nobody else counts its starts
		m.config.Logger.Warn("this start is not counted: the volume is full", "data", m.dir)
		err = nil
	}
	if err != nil {
		return err
	}
	m.id = identityOf(m.file.Identity())
	return nil
}

// Close hands on what the member leads, drains the doors, stops the tasks and replicas, settles what is queued and closes the store. It is
// idempotent, and returns when no goroutine of the member is left. It waits for the calls of Run, so user
// code of a topology must not call it.
func (m *Member) Close() error {
	m.closeOnce.Do(func() {
		close(m.closed)
		m.closeErr = m.shutdown()
	})
	return m.closeErr
}

func (m *Member) closing() bool {
	select {
	case <-m.closed:
		return true
	default:
		return false
	}
}

// closeTimeout bounds how long the doors and clients may take to drain.
const closeTimeout = 10 * time.Second

func (m *Member) shutdown() error {
	m.repairs.Stop()
	m.probes.Close()
	m.memory.Close()
	m.backups.Close()
	m.handOverAll()
	m.relay.Drain()
	m.postgres.drain() // before SQL stops, so that its clients are told to reconnect
	awaitSQL, awaitConnect, awaitWorkerApps := m.stopSQL(), m.stopConnect(), m.workerApps.Stop()
	faults := []error{m.closeDoors()}
	m.protection.close()
	m.tiering.Close()
	m.closeReports()
	if m.router != nil {
		m.router.Close()
	}
	if m.apps != nil {
		m.apps.Close()
	}
	awaitSQL()
	awaitConnect()
	awaitWorkerApps()
	m.instances.Close()
	m.memberships.Close(closeTimeout)
	faults = append(faults, m.clients.close())
	if m.client != nil {
		faults = append(faults, m.client.Close())
	}
	if m.directory != nil && m.directory.streams != nil {
		m.directory.streams.Flush()
	}
	if m.peers != nil {
		m.closeRelay()
		m.peers.close()
	} else {
		listener.Close(m.linkDoor)
	}
	m.secretFile.close()
	if m.system != nil {
		m.system.Close()
		m.raftLog.kinds.close()
	}
	for _, p := range []*pool.Pool{m.workers, m.standbys, m.steppers, m.matchers} {
		if p != nil {
			p.Close() // user code that does not come back is waited for
		}
	}
	return errors.Join(append(faults, closeStorage(m)...)...)
}

// closeStorage ends a shutdown, once no actor and no task is left.
func closeStorage(m *Member) (faults []error) {
	if m.states != nil {
		faults = append(faults, m.states.Close())
	}
	m.remoteReader.Close()
	if m.jobs != nil {
		m.jobs.Close()
	}
	m.noteWritten()
	if m.store != nil {
		err := m.store.Close()
		noteStop(m, err == nil && m.fenced.Load() == nil)
		faults = append(faults, err)
	}
	m.repairs.Wait()
	// Last of what answers: a member that is slow to close can be looked into.
	if m.http == nil {
		listener.Close(m.config.HTTPListener)
	}
	faults = append(faults, m.closeObjectStore(), m.http.close())
	if m.lock != nil {
		faults = append(faults, m.lock.Release())
	}
	if m.temporary {
		faults = append(faults, os.RemoveAll(m.dir))
	}
	return faults
}
