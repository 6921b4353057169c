package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	groupactor "github.com/millstream-io/millstream/actors/group"
	"github.com/millstream-io/millstream/actors/replica"
	streamactor "github.com/millstream-io/millstream/actors/stream"
	txnactor "github.com/millstream-io/millstream/actors/txn"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/crashloop"
	"github.com/millstream-io/millstream/cluster/internal/datadir"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/linksecret"
	"github.com/millstream-io/millstream/cluster/internal/listeners"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/metadata"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/peers"
	"github.com/millstream-io/millstream/cluster/internal/protection"
	"github.com/millstream-io/millstream/cluster/internal/schemaaccess"
	"github.com/millstream-io/millstream/cluster/internal/status"
	"github.com/millstream-io/millstream/cluster/internal/storage"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/cluster/internal/tieredstore"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/cluster/observe/loglevel"
	"github.com/millstream-io/millstream/cluster/observe/sampler"
	"github.com/millstream-io/millstream/cluster/observe/traffic"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/record"
)

// newMember creates what a node has before it opens anything: its log lines, memory, metrics and status.
func newMember(c Config) *Member {
	m := &Member{config: c.withDefaults(), closed: make(chan struct{}), over: make(chan struct{})}
	m.logs = logbuffer.New()
	m.jobReports = jobreport.NewStore(m.logs)
	m.levels = loglevel.New(m.config.Logger.Handler())
	m.config.Logger = m.loggerOf(loglevel.Root)
	log, now := m.config.Logger, m.config.Now
	m.memory = openMemory(c.memoryPlan(), log)
	m.traffic = traffic.New()
	m.status = status.New(status.Config{
		Memory: m.memory, Closing: m.closing, Now: now, Notes: func() []string { return append(m.disk.Notes(), m.secretFile.Notes()...) },
	})
	m.metrics = observe.New(observe.Options{Snapshot: m.status.Snapshot, Tiering: m.status.Tiering, Memory: m.status.Memory, Logger: log})
	m.disk = storage.NewDiskWatch(m.metrics, log, now)
	m.probes = newProber(log, m.memory)
	m.sampler = sampler.New()

	security := m.config.protectionConfig()
	security.Meter, security.Table, security.Room = m.metrics.Security(), m.table.Load, m.memory.Connections
	m.protection = protection.New(security)
	m.listeners = listeners.New(listeners.Config{
		Protection: m.protection, Memory: m.memory, Metrics: m.metrics, Probes: m.probes, Logger: log, Now: now,
	})
	m.schemas = schemaaccess.New(schemaaccess.Config{
		Protection: m.protection, Port: func() broker.Port { return m.port }, Closing: m.closing, Now: now, Enabled: len(c.Schemas) > 0,
	})

	m.fanout = fanout.New(fanout.Options{Now: now, Logger: log})
	status.OfferLogs(m.fanout, m.logs, &m.id.member, now)
	status.OfferMetrics(m.fanout, m.metrics, m.jobReports, now)
	status.OfferNode(m.fanout, c.Program.Version, shownSettings(m.config), now(), m.status.Memory)
	if c.HeapBytes > 0 {
		m.memory.Watch(memory.ProcessHeap{}, log)
	}
	return m
}

// start runs the steps of the start in their order, and ends at the first error. Close undoes what has been done by then.
func (m *Member) start(ctx context.Context) error {
	steps := []func(context.Context) error{
		m.openDir,
		m.openHTTP, // first, so that a node that is slow to start can say so
		m.settle,
		m.openStorage,
		m.openActors,
		m.populate,
		m.serveClients,
		m.openSQL,
		m.openConnect,
		func(context.Context) error { return m.listeners.ServePostgres(m.sql, m.dir, m.storage.Log.Free) },
		m.startBackgroundWork,
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	m.status.SetReady(status.Services{
		Broker: m.broker, Apps: m.apps, Workers: m.workerApps, Calls: m.calls, Connect: m.connect, Sampler: m.sampler,
		Backups: m.backups, BackupInterval: m.config.Backup.Interval, WaitingJobs: m.jobs.Waiting, SecurityNotes: m.listeners.SecurityNotes,
	})
	m.config.Logger.Info("member ready", "node", uint64(m.id.member), "cluster", m.id.cluster,
		"data", m.dir, "kafka", m.KafkaAddr(), "grpc", m.GRPCAddr(), "nats", m.NATSAddr(), "http", m.HTTPAddr(), "postgres", m.PostgresAddr(),
		"websocket", m.NATSWebSocketAddr())
	metadata.LogHold(m.config.Logger, 0, meta.AssuredHold(m.table.Load()))
	for _, note := range m.listeners.SecurityNotes() {
		m.config.Logger.Warn("listeners need attention", "note", note)
	}
	return nil
}

// openDir takes the data directory and learns whose it is. It also reads the secrets, certificates and keys.
func (m *Member) openDir(context.Context) (err error) {
	if c := m.config; c.ClusterSecretFile != "" && c.linked() {
		if m.secretFile, err = linksecret.Open(c.ClusterSecretFile, c.network.secretFileEvery, c.Logger); err != nil {
			return err
		}
	}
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
	if m.lock, err = datadir.Lock(m.dir); err != nil {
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
	store := m.config.ObjectStore
	return errors.Join(m.protection.Open(), m.remote.Open(tieredstore.Config{
		URL: store.URL, Drivers: store.Drivers, Encryption: store.encryption(), CacheBytes: store.CacheBytes, ScrubRate: store.ScrubRate,
		TakeOver: store.TakeOver, Dir: m.dir, Plan: m.memory.Plan, Observer: m.metrics.ObjectStore(), Logger: m.config.Logger, Now: m.config.Now,
	}))
}

// openStorage opens the log and the state databases.
func (m *Member) openStorage(context.Context) (err error) {
	m.storage, err = storage.Open(storage.Config{
		Dir: m.dir, BucketBytes: m.config.BucketBytes, StateBytes: m.config.StateBytes, AcceptLoss: m.config.AcceptLoss,
		InCluster: len(m.standing.Neighbours) > 0, Written: m.file.Written(), Plan: m.memory.Plan, Table: m.table.Load,
		OnFence: m.status.NoteFenced, Disk: m.disk, Metrics: m.metrics,
		Logger: m.config.Logger, StoreLogger: m.loggerOf(loglevel.Store), Now: m.config.Now,
	})
	if err != nil {
		return err
	}
	m.status.Reached("reading the metadata")
	var named []listeners.Named
	for _, l := range m.config.KafkaListeners {
		named = append(named, listeners.Named(l))
	}
	return m.listeners.OpenKafka(m.config.AdvertisedKafka, named) // the node registers these addresses
}

// populate registers the node, and waits until its replicas and coordinators answer.
func (m *Member) populate(ctx context.Context) error {
	if err := m.metadata.Register(ctx, m.standing.Identity, m.registration); err != nil {
		return err
	}
	if m.peers != nil {
		err := m.peers.StartPresence(peers.PresencePorts{
			Report: m.status.Probed, Registration: m.registration, Listeners: m.listeners.NamedAddresses(),
			Voters: func() []record.MemberID { return m.broker.Quorum(own.Who).Voters },
		})
		if err != nil {
			return err
		}
	}
	if err := m.metadata.AwaitFounders(ctx, m.standing.Met, m.config.Join, m.status.Reached); err != nil {
		return err
	}
	m.status.Reached("reading the partitions")
	if err := m.directory.AwaitAll(ctx, m.table.Load()); err != nil {
		return err
	}
	m.repairs.RecordAccepted()
	if err := m.groups.Resume(ctx); err != nil {
		return err
	}
	return m.transactions.AwaitAwake(ctx)
}

// startBackgroundWork starts what no client waits for.
func (m *Member) startBackgroundWork(context.Context) error {
	_ = m.jobs.Submit(m.directory.NoteWritten) // Close makes up for it
	if broker.QueuesTopic(m.table.Load()) != nil {
		_ = m.jobs.Submit(m.streams.DropCaches) // of replicas that left while the member was off
	}
	if err := m.directory.StartScrubber(m.config.ScrubInterval, m.status.Scrubbed, m.status.ScrubPassed); err != nil {
		return err
	}
	if err := m.remote.Start(m.system, m.streams.InUse); err != nil {
		return err
	}
	if err := m.workerApps.Start(m.listeners.WorkerAddress()); err != nil {
		return err
	}
	m.repairs.CheckCopy()
	m.startBackups()
	m.jobService.Start()
	m.startSampler()
	m.probes.Start(m.config.probeInterval)
	return nil
}

// startSampler starts the live feed. It comes last, because it reads every other service.
func (m *Member) startSampler() {
	m.sampler.Start(sampler.Config{
		Self: m.id.member, ClusterID: m.id.cluster, Metadata: m.id.metadata, BackupAdvisories: m.backups.Advisories,
		Table: m.table.Load, Spans: m.storage.Log.Spans, Replicas: m.directory.LocalReplicas, Directory: locator{m},
		Broker: m.broker, Caller: own.Who, System: m.system, Fanout: m.fanout, Metrics: m.metrics, Traffic: m.traffic,
		Cluster: m.cluster, Apps: m.apps.Reports, Jobs: m.jobService.Sample, Connect: m.connect, Warnings: m.status.Warnings, SQL: m.sql,
		FailingQueries: func() []string { return statements.FailingQueries(m.sql, m.apps.Reports()) }, FailedWrites: m.repairs.FailedWrites,
		Status: func() *live.Part {
			part := m.status.LivePart()
			part.Workers = m.workerApps.Local()
			return part
		},
		ReplicaKinds: []string{
			replica.KindName, directory.ReadOnlyKind, streamactor.KindName, streams.WakerKind, groupactor.WakerKind, txnactor.WakerKind,
		},
		HideErrors: m.config.requiresAuthentication(), KeepHistory: m.listeners.HTTP != nil, Now: m.config.Now, Streams: m.streams,
	})
}
