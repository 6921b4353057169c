package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	groupactor "github.com/millstream-io/millstream/actors/group"
	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/actors/standby"
	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/actors/supervise"
	taskactor "github.com/millstream-io/millstream/actors/task"
	txnactor "github.com/millstream-io/millstream/actors/txn"
	hostlocal "github.com/millstream-io/millstream/cluster/app/host/local"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/coordinators"
	"github.com/millstream-io/millstream/cluster/internal/damage"
	"github.com/millstream-io/millstream/cluster/internal/datadir"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/inprocess"
	"github.com/millstream-io/millstream/cluster/internal/jobs"
	"github.com/millstream-io/millstream/cluster/internal/logfold"
	"github.com/millstream-io/millstream/cluster/internal/metadata"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/peers"
	"github.com/millstream-io/millstream/cluster/internal/relay"
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/cluster/internal/status"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/cluster/internal/subscription"
	"github.com/millstream-io/millstream/cluster/internal/tieredstore"
	"github.com/millstream-io/millstream/cluster/observe/loglevel"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// openActors starts the runtime and the metadata replica, and returns when the metadata has been read. The controller
// is there then: it begins before the leader of its log answers.
func (m *Member) openActors(ctx context.Context) error {
	m.openRuntime()
	hosting := &hostlocal.Port{Shared: m.config.linked()}
	m.openApps(hosting)
	if err := m.openReplicas(); err != nil {
		return err
	}
	if err := m.openBroker(); err != nil {
		return err
	}
	hosting.Broker, hosting.Cluster = m.broker, m.cluster
	if err := m.openWorkerApps(); err != nil {
		return err
	}
	m.openStreams()
	m.system.Register(controller.Kind(m.controllerPorts, supervise.Replica()))
	m.memberships = subscription.NewHost(m.system, m.config.Now)
	if err := m.apps.Start(); err != nil {
		return fmt.Errorf("start the host of applications: %w", err)
	}
	if err := m.openLink(); err != nil {
		return err
	}
	if err := m.directory.Begin(); err != nil {
		return fmt.Errorf("start the metadata replica: %w", err)
	}
	if err := m.metadata.Retry(ctx, func() error { return m.directory.AwaitPartition(ctx, record.TopicPartition{}) }); err != nil {
		return fmt.Errorf("read the metadata log: %w", m.storage.Advise(m.directory.Blame(err)))
	}
	m.openCalls()
	m.local = inprocess.New(inprocess.Config{
		Port: m.port, Cluster: m.cluster, Broker: m.broker, Memberships: m.memberships, Calls: m.calls, Sampler: m.sampler,
		RemoveApp: m.workerApps.Remove, CreateTopics: m.config.makesTopics(), Now: m.config.Now,
	})
	m.client = client.New(m.local.Transport(own.Who.ClientID))
	return nil
}

// openRuntime starts the actor system, and the pools for what blocks.
func (m *Member) openRuntime() {
	newPool := func(name string, size int, replaceAfter time.Duration) *pool.Pool {
		return pool.New(pool.Options{Size: size, ReplaceAfter: replaceAfter, OnPanic: func(reason any, stack []byte) {
			m.config.Logger.Error("job panicked", "pool", name, "err", fmt.Sprint(reason), "stack", string(stack))
		}})
	}
	m.jobs = newPool("disk", max(4, 2*m.config.TaskWorkers), 0)
	m.workers = newPool("task", m.config.TaskWorkers, taskactor.LongStep)
	m.matchers = newPool("pattern", 2, 0)
	m.steppers = newPool("stream", max(4, 2*m.config.TaskWorkers), 0)
	if m.config.linked() {
		m.standbys = newPool("standby", m.config.TaskWorkers, 0)
	}
	m.raftLog = logfold.New(m.loggerOf(loglevel.Replica).Handler())
	m.system = actors.New(actors.Options{
		Logger: m.config.Logger, Now: m.config.Now, PoolSize: max(4, m.config.TaskWorkers),
		OnUnknown: func(id actors.Identity, msg any) {
			m.config.Logger.Error("unknown message", "kind", id.Kind, "identity", id.Name, "type", fmt.Sprintf("%T", msg))
		},
		OnStopped: m.stopped, Observer: m.metrics.Actors(), Member: m.id.member,
	})
}

// openReplicas creates the directory of replicas, and all that follows it or works beside it. None of them acts before Begin.
func (m *Member) openReplicas() (err error) {
	log, now := m.config.Logger, m.config.Now
	m.directory = directory.New(directory.Config{
		Self: m.id.member, Metadata: m.id.metadata, System: m.system, Storage: m.storage, File: m.file, Metrics: m.metrics, Memory: m.memory,
		Observer: m.config.replicaObserver, AcceptLoss: m.config.AcceptLoss, Logger: log, RaftLogger: slog.New(m.raftLog), Now: now,
	})
	if m.config.linked() {
		m.peers = peers.New(peers.Config{
			Standing: m.standing, File: m.file, Start: m.started, Life: m.life, Address: m.linkAddress, Join: m.config.Join,
			System: m.system, Table: m.table.Load, Directory: m.directory, Clocks: &m.clocks, DiskStalled: m.storage.Log.Stalled,
			Submit: m.jobs.Submit, Closing: m.closing, Expel: m.expel, Logger: log, Now: now,
		})
	}
	m.metadata = metadata.New(metadata.Config{
		Self: m.id.member, Table: &m.table, System: m.system, Directory: m.directory, Peers: m.peers, File: m.file, DataDir: m.dir,
		CatchUpWith: func(node record.MemberID, deadline time.Time, done func(bool)) { m.relay.CatchUp(node, deadline, done) },
		Changed:     m.follow, Closed: m.closed, Logger: log, Now: now,
	})
	m.remote.Attach(tieredstore.Node{
		Self: m.id.member, Metadata: m.id.metadata, Table: m.table.Load, Define: m.metadata.Define,
		Storage: m.storage, Directory: m.directory, Peers: m.peers, Clocks: &m.clocks,
	})
	m.repairs = repair.Open(repair.Config{
		Self: m.id.member, Dir: m.dir, Store: m.storage.Log, Nodes: m.fanout, Table: m.table.Load, Replicas: m.directory.LocalReplicas,
		Logger: log, Recheck: m.storage.Reader.Recheck, Repaired: m.directory.Repaired, Found: m.storage.Reader.Examine,
		Define: m.metadata.Define, Losses: m.storage.Losses, Metadata: m.id.metadata, AnchorDir: filepath.Join(m.dir, datadir.TieringFolder),
	})
	m.status.Attach(status.Parts{
		Self: m.id.member, ClusterID: m.id.cluster, System: m.system, Table: m.table.Load, Storage: m.storage, Directory: m.directory,
		Peers: m.peers, Clocks: &m.clocks, Remote: &m.remote, Repairs: m.repairs, Probes: m.probes, Protection: m.protection,
	})
	hosts := coordinators.Config{
		System: m.system, Directory: m.directory, Table: m.table.Load, CatchUp: m.metadata.CatchUp, Clocks: &m.clocks, Memory: m.memory,
		Metrics: m.metrics, Match: m.matchers.Submit, Closing: m.closing, InCluster: m.config.linked(), Logger: log, Now: now,
		Broker: func() *broker.Broker { return m.broker }, Cluster: func() broker.Inner { return m.cluster },
		Groups: m.config.groupSettings(), MaxGroups: m.config.maxGroups, MaxStoredIDs: m.config.maxStoredIDs,
		MaxTransactionTimeout: m.config.MaxTransactionTimeout, TransactionalIDExpiration: m.config.TransactionalIDExpiration,
	}
	m.transactions = coordinators.NewTransactionHost(hosts)
	m.groups, err = coordinators.NewGroupHost(hosts)
	return err
}

// openBroker creates the local broker, and wraps it in the relay, which forwards to other nodes, and in the applications of jobs.
func (m *Member) openBroker() (err error) {
	m.broker = broker.New(broker.Config{
		Self: m.id.member, Table: &m.table, Directory: locator{m}, Submit: m.jobs.Submit, Remote: m.remote.Reader, KeepLoss: m.repairs.KeepLoss,
		Store: &damage.Store{LogStore: m.storage.Log, Damage: m.storage.Damage, Elsewhere: m.peers.WholeElsewhere},
		Probe: m.status.Probe, Examine: m.repairs.Examine, Serves: m.peers.Serves, Cluster: func() broker.Inner { return m.cluster },
		Now: m.config.Now, Ahead: m.clocks.Ahead, AutoCreate: m.config.AutoCreateTopics, OnlyKnownTopics: m.config.OnlyKnownTopics,
		MemberConfig: func() []config.Entry { return m.config.describe(m.id.member, m.dir, m.listeners.Kafka) },
		Loggers:      m.levels, Volume: m.storage.Volume, Tiering: m.remote.Describe, Logger: m.config.Logger, Shortage: m.memory.Shortage,
		Settle: m.metadata.CatchUp, Apps: m.apps, Runs: m.apps.Runs, Hosted: m.appStatus, Damage: m.Damage, Traffic: m.traffic,
		PendingLosses: m.repairs.Pending, LeaderOf: m.peers.Leader, CheckStore: m.remote.Tiering.Check, Validator: m.schemas.Validator,
		DecompressedBytes: m.memory.Plan.Decompressed(record.MaxDecompressedBytes), BackupsInStore: backupsInStore(m.config),
		JoinAddresses: len(m.config.Join),
	})
	var others *actors.System
	if m.cluster = m.broker; m.config.linked() {
		if m.relay, err = relay.New(relay.Options{Self: m.id.member, Port: m.broker, System: m.system, Now: m.config.Now}); err != nil {
			return err
		}
		m.cluster, others = m.relay, m.system
	}
	m.jobService = jobs.NewService(jobs.Config{
		Table: m.table.Load, NextTable: m.metadata.NextTable, Define: m.metadata.Define, Reserved: m.appStatus.Reserved,
		System: m.system, Coordinates: m.groups.Term, Now: m.config.Now, Logger: m.config.Logger,
	})
	m.jobService.Offer(m.fanout)
	status.OfferTraces(m.fanout, m.apps.Traces, m.jobService)
	m.cluster = jobs.NewPort(m.cluster, m.apps, m.fanout, m.jobService)
	return m.fanout.Open(m.id.member, m.table.Load, others)
}

// openStreams creates the host of streams and queues, the last of what the directory's replicas need.
func (m *Member) openStreams() {
	m.router = m.listeners.NewRouter(m.peers.PostToRouter)
	m.streams = streams.New(streams.Config{
		System: m.system, Table: m.table.Load, Replicas: m.directory.LocalReplicas, Broker: m.broker, Cluster: m.cluster,
		States: m.storage.States, Step: m.steppers.Submit, DiskJob: m.jobs.Submit, CatchUp: m.metadata.CatchUp, Closing: m.closing,
		CreateTopics: m.config.makesTopics(), Count: m.metrics.Streams().Count, Logger: m.config.Logger, Now: m.config.Now,
		MaxSubjects: m.memory.Plan.Subjects(), Shortage: m.memory.Shortage, Ahead: m.clocks.Ahead, Owners: m.protection,
		KnowsClock: func() bool { return !m.config.linked() || m.clocks.Known() }, Republish: m.listeners.Republisher(m.router),
	})
	services := directory.Services{Repairs: m.repairs, Streams: m.streams, Publish: m.metadata.Publish, Enlisting: m.transactions.Enlisting}
	if m.peers != nil { // a nil pointer would be no nil interface
		services.Peers = m.peers
	}
	m.directory.Connect(services)
}

// follow passes a new table to all that follow the metadata. It runs on the metadata replica's goroutine.
func (m *Member) follow(old, now *placement.Table) {
	status.WarnOfIdleIntervals(m.config.Logger, old, now)
	if m.status.Ready() { // before that, the log may replay holds that ended long ago
		metadata.LogHold(m.config.Logger, meta.AssuredHold(old), meta.AssuredHold(now))
	}
	m.peers.Follow(old, now)
	change := m.directory.Changed(old, now)
	m.apps.Changed()
	m.groups.TopicsDeleted(now, change.Deleted)
	m.streams.TableChanged(old, now, change)
	m.repairs.RecordPending()
}

// stopped hears of every activation that ended.
func (m *Member) stopped(id actors.Identity, err error) {
	switch id.Kind {
	case replica.KindName:
		m.directory.Stopped(id, err)
		m.directory.Forget(id, err)
	case directory.ReadOnlyKind:
		m.directory.Forget(id, err)
	case taskactor.KindName, standby.KindName:
		m.apps.Stopped(id, err)
	case groupactor.KindName:
		m.groups.Stopped(id, err)
	case groupactor.WakerKind:
		m.groups.TermOver()
	case txnactor.KindName:
		m.transactions.Stopped(id, err)
	case txnactor.WakerKind:
		m.transactions.TermOver()
	case streamactor.KindName:
		m.streams.Stopped(id, err)
	default:
		if err != nil {
			m.config.Logger.Error("actor stopped", "kind", id.Kind, "identity", id.Name, "err", err)
		}
	}
}

// controllerPorts gives a life of the controller what it works with. Its changes name its term, so that the log refuses
// what one decides that is over.
func (m *Member) controllerPorts(id actors.Identity) controller.Ports {
	ports := controller.Ports{
		Table: m.table.Load, MaxReplicas: m.memory.Plan.Replicas(m.config.linked()), Shortage: m.memory.Shortage,
		TaskRoom: m.taskRoom.ForPartitions, Propose: m.directory.Proposing(record.Epoch(id.Epoch)),
		Policy: meta.Policy{CheckObjectStore: m.remote.CheckConfigured, Defaults: placement.Defaults{
			Partitions: int32(m.config.DefaultPartitions), Replicas: int16(m.config.DefaultReplicas),
		}},
	}
	if m.peers != nil {
		ports.ChangeReplicas, ports.MetadataVoters, ports.Down = m.repairs.Guard(m.peers.ChangeReplicas), m.peers.MetadataVoters, m.peers.IsDown
		ports.Leader, ports.TransferLeader, ports.Logger = m.broker.LeaderOfLog, m.peers.TransferLeader, m.config.Logger
	}
	return ports
}
