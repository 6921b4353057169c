package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"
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
	"github.com/millstream-io/millstream/cluster/internal/repair"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/cluster/internal/subscription"
	"github.com/millstream-io/millstream/cluster/observe/loglevel"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/engine"
	"github.com/millstream-io/millstream/state/engine/freespace"
	"github.com/millstream-io/millstream/state/engine/statedb"
)

// controllerName is the one identity of the kind "controller".
const controllerName = "cluster"

func (m *Member) openStore() (err error) {
	m.store, err = engine.Open(engine.Options{
		Dir: filepath.Join(m.dir, logDirName), Logger: m.loggerOf(loglevel.Store), BucketBytes: m.config.BucketBytes,
		Observer: m.disk.observer(), ReadCache: m.memory.Plan.ReadCache, OpenEmptied: m.config.AcceptLoss, Reached: repair.Reached(m.dir),
		EntryCache: m.memory.Plan.EntryCache, EntryCacheRoom: m.memory.Plan.EntryCacheRoom,
		OnFence: func(err error) {
			m.fenced.Store(&err)
			m.config.Logger.Error("store fenced: nothing more is written; restart the member", "err", err)
		},
	})
	if err != nil {
		return fmt.Errorf("open the log in %s: %w", m.dir, err)
	}
	m.reader = &watchedStore{LogStore: m.store, damage: m.damage}
	if err := noteLosses(m); err != nil {
		return err
	}
	if err := m.judgeDamage(); err != nil {
		return err
	}
	m.states, err = statedb.OpenStates(statedb.Options{
		Dir: filepath.Join(m.dir, stateDirName), Logger: m.config.Logger, MemoryBytes: m.config.StateBytes,
		Counts: func(name string) *statedb.Counts { return m.metrics.State(appOf(name)) }, MaxAwake: m.memory.Plan.StateDatabases(),
		MaxCompacting: m.memory.Plan.StateCompactions(), UrgentPrefix: streams.CachePrefix,
		MayWriteBehind: func() bool { return meta.KnowDatabaseTypes(m.table.Load()) == nil }, // both came with 0.4.0
	})
	if err != nil {
		return fmt.Errorf("open the state of tasks in %s: %w", m.dir, err)
	}
	return nil
}

// judgeDamage looks at the classes that have lost what was durable. Where the operator accepts the loss, they
// are mended. Otherwise their partitions are served without being written to; but without the metadata nobody
// knows what there is to serve.
func (m *Member) judgeDamage() error {
	var faults []error
	hint := "use millstream backup restore, or start once with storage.accept_loss (AcceptLoss)"
	if len(m.standing.Neighbours) > 0 {
		hint = replaceItself
	}
	for _, d := range m.store.Damaged() {
		if !m.config.AcceptLoss && d.Class == state.ClassMeta {
			faults = append(faults, fault.New(fault.CorruptRecord, "the metadata log in %s has lost writes, so the member "+
				"does not know for sure which topics it has: %w", m.dir, d.Err()).
				WithHint("%s; if the whole cluster was copied while it ran, use millstream recover --older-copy", hint))
			continue
		}
		if !m.config.AcceptLoss {
			m.config.Logger.Error("durable writes are lost: what is left is served, and nothing written to this class",
				"class", d.Class.String(), "from", d.From, "to", d.To, "reason", d.Reason,
				"hint", hint)
			continue
		}
		m.config.Logger.Error("loss accepted: durable writes are given up", "class", d.Class.String(),
			"from", d.From, "to", d.To, "reason", d.Reason)
		if err := m.store.Accept(d.Class); err != nil {
			faults = append(faults, fmt.Errorf("accept the loss of class %s: %w", d.Class, err))
		}
	}
	return errors.Join(faults...)
}

// openActors starts the runtime and the metadata replica, and returns when the metadata has been read. The controller
// is there then: it begins before the leader of its log answers.
func (m *Member) openActors(ctx context.Context) error {
	m.jobs = m.newPool("disk", max(4, 2*m.config.TaskWorkers))
	m.workers = m.newReplacingPool("task", m.config.TaskWorkers, taskactor.LongStep)
	m.matchers = m.newPool("pattern", 2)
	m.steppers = m.newPool("stream", max(4, 2*m.config.TaskWorkers))
	m.raftLog = newRaftLog(m.loggerOf(loglevel.Replica).Handler())
	m.system = actors.New(actors.Options{
		Logger: m.config.Logger, Now: m.config.Now, PoolSize: max(4, m.config.TaskWorkers),
		OnUnknown: func(id actors.Identity, msg any) {
			m.config.Logger.Error("unknown message", "kind", id.Kind, "identity", id.Name, "type", fmt.Sprintf("%T", msg))
		},
		OnStopped: m.stopped, Observer: m.metrics.Actors(), Member: m.id.member,
	})
	port := &hostlocal.Port{Shared: m.config.linked()}
	m.apps = m.newApps(port)
	groups, err := newGroupHost(m)
	if err != nil {
		return err
	}
	m.directory = &directory{
		log: m.config.Logger, self: m.id.member, metadata: m.id.metadata,
		system: m.system, store: m.store, apps: m.apps, groups: groups, transactions: newTransactionHost(m),
	}
	m.table.Store(meta.New().Table())
	m.openRemoteReader()
	m.repairs = openRepairs(m)
	m.broker = broker.New(broker.Config{
		Self: m.id.member, Table: &m.table, Directory: m.directory, Submit: m.jobs.Submit, Remote: m.remoteReader, KeepLoss: m.repairs.KeepLoss,
		Store: &watchedStore{LogStore: m.store, damage: m.damage, elsewhere: m.wholeElsewhere}, Probe: m.probe, Examine: m.repairs.Examine,
		Serves: func(r placement.Replica) bool { return m.peers.serves(r) }, Cluster: func() broker.Inner { return m.cluster },
		Now: m.config.Now, Ahead: m.clocks.ahead, AutoCreate: m.config.AutoCreateTopics, OnlyKnownTopics: m.config.OnlyKnownTopics,
		MemberConfig: m.describe, Loggers: m.levels, Volume: m.volume, Tiering: m.tieringOf, Logger: m.config.Logger, Settle: m.catchUp,
		Apps: m.apps, Runs: m.apps.Runs, Hosted: hostedGroups{m}, Damage: m.Damage, Traffic: m.traffic, PendingLosses: m.repairs.Pending,
		LeaderOf: func(tp record.TopicPartition) (actors.Ref, bool) { return m.peers.leader(tp) }, CheckStore: m.tiering.Check,
		DecompressedBytes: m.memory.Plan.Decompressed(record.MaxDecompressedBytes), BackupsInStore: backupsInStore(m.config),
	})
	if err := errors.Join(m.openRelay(), m.openWorkerApps()); err != nil {
		return err
	}
	port.Broker, port.Cluster, m.directory.streams = m.broker, m.cluster, newStreamHost(m)
	replicas := replica.Kind(m.replicaPorts, supervise.Replica(), replicaLimits(m.memory.Plan))
	replicas.Shared = m.directory.isPlain
	m.system.Register(replicas)
	m.system.Register(actors.Kind{Name: readOnlyKind, Restart: supervise.Replica(), New: m.readOnly})
	m.system.Register(controller.Kind(m.controllerPorts, supervise.Replica()))
	m.memberships = subscription.NewHost(m.system, m.config.Now)
	m.system.Register(taskactor.Kind(m.apps.Open, m.workers.Submit))
	if port.Shared {
		m.standbys = m.newPool("standby", m.config.TaskWorkers)
		m.system.Register(standby.Kind(m.apps.OpenStandby, m.standbys.Submit))
	}
	if err := m.apps.Start(); err != nil {
		return fmt.Errorf("start the host of applications: %w", err)
	}
	if err := m.openRouter(); err != nil {
		return err
	}
	if err := m.openPeers(); err != nil {
		return err
	}
	m.directory.peers, m.directory.repairs = m.peers, m.repairs
	if err := m.directory.begin(); err != nil {
		return fmt.Errorf("start the metadata replica: %w", err)
	}
	if err := m.patiently(ctx, func() error { return m.awaitReplica(ctx, record.TopicPartition{}) }); err != nil {
		return fmt.Errorf("read the metadata log: %w", m.advised(m.blamed(err)))
	}
	m.client = client.New(local{m: m, name: localWho.ClientID})
	return nil
}

func (m *Member) newPool(name string, size int) *pool.Pool { return m.newReplacingPool(name, size, 0) }

func (m *Member) newReplacingPool(name string, size int, replaceAfter time.Duration) *pool.Pool {
	return pool.New(pool.Options{Size: size, ReplaceAfter: replaceAfter, OnPanic: func(reason any, stack []byte) {
		m.config.Logger.Error("job panicked", "pool", name, "err", fmt.Sprint(reason), "stack", string(stack))
	}})
}

// register names a new cluster, and tells it where this member's door is.
func (m *Member) register(ctx context.Context, address string) error {
	if err := m.patiently(ctx, func() error {
		return m.askController(ctx, func(d time.Time) any {
			return controller.InitCluster{ClusterID: m.id.cluster, Metadata: m.id.metadata, Deadline: d}
		})
	}); err != nil {
		return fmt.Errorf("name the cluster: %w", err)
	}
	if err := m.storeRequestedHold(ctx); err != nil {
		return err
	}
	if err := m.patiently(ctx, func() error {
		return m.askController(ctx, func(d time.Time) any {
			return m.registration(address, d)
		})
	}); err != nil {
		return fmt.Errorf("register the member: %w", err)
	}
	// Clients come as soon as the start is over: they must find what there is.
	_, err := broker.Await(ctx, func(done func(struct{})) { m.settled(m.by(ctx), func() { done(struct{}{}) }) })
	return err
}

// patiently tries something until it is done, or ctx ends, where that may need other members: they may all have been off.
func (m *Member) patiently(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil || m.peers == nil || !fault.CodeOf(err).Retryable() || m.metadataFailed() {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(lifePause):
		}
	}
}

// metadataFailed reports whether the replica of the metadata has ended by itself.
func (m *Member) metadataFailed() bool {
	p := m.directory.here.Load().byID[m.id.metadata]
	return p != nil && p.failed.Load() != nil
}

// askController asks for a change and waits until it is in the table.
func (m *Member) askController(ctx context.Context, request func(deadline time.Time) any) error {
	deadline := m.by(ctx)
	type answer struct{ err error }
	a, err := broker.Await(ctx, func(done func(answer)) {
		broker.AskController(m.directory, deadline, request(deadline), func(_ controller.Done, err error) { done(answer{err}) })
	})
	return firstError(err, a.err)
}

// awaitReplicas waits until every partition of this member answers. One that ended by itself, its log is
// damaged for example, is left out: its log line says why, readiness names it, and all others are served.
func (m *Member) awaitReplicas(ctx context.Context) error {
	for _, h := range placement.ReplicasOf(m.table.Load(), m.id.member) {
		if len(h.Peers) > 1 {
			continue // it answers when enough others are there: clients are told to try again
		}
		p := m.directory.here.Load().byID[h.Replica]
		err := m.awaitReplica(ctx, h.Partition)
		if p != nil && fault.CodeOf(err) == fault.NotLeader {
			err = m.awaitSuccessor(ctx, p, err)
		}
		if err == nil || p == nil || p.failed.Load() != nil {
			continue
		}
		return fmt.Errorf("start partition %s/%d: %w", h.Topic.Name, h.Partition.Partition, m.blamed(err))
	}
	return nil
}

// lifePause is how long a replica that crashed is given before it is asked again.
const lifePause = 100 * time.Millisecond

// awaitSuccessor waits for what follows a life that ended while it was asked: the next one after a crash, a
// reader after damage, or nothing. err is what the ended life said.
func (m *Member) awaitSuccessor(ctx context.Context, p *placed, err error) error {
	for deadline := m.by(ctx); fault.CodeOf(err) == fault.NotLeader && m.config.Now().Before(deadline); {
		select {
		case <-p.ended:
			return m.awaitReplica(ctx, p.tp)
		case <-ctx.Done():
			return err
		case <-time.After(lifePause):
			err = m.awaitReplica(ctx, p.tp)
		}
	}
	return err
}

// blamed puts what is known of the cause in front of an error that only says that nobody answered.
func (m *Member) blamed(err error) error {
	if p := m.directory.here.Load().byID[m.id.metadata]; p != nil {
		if cause := p.failed.Load(); cause != nil {
			return *cause
		}
	}
	if m.store.Free() <= 0 {
		return fault.New(fault.DiskFull, "the volume of %s is full: %w", m.dir, err).
			WithHint("free space on it and start again; nothing is lost")
	}
	return err
}

// advised adds to damage of the metadata log how a member of a cluster gets over it.
func (m *Member) advised(err error) error {
	if fault.CodeOf(err) != fault.CorruptRecord || len(m.standing.Neighbours) == 0 {
		return err
	}
	return fault.New(fault.CorruptRecord, "%w", err).WithHint("%s", replaceItself)
}

// replaceItself is the way out of damage that a member of a cluster cannot heal in place. With a copy of its directory, or with less
// than it has acknowledged, it would vote against that.
const replaceItself = "if the other nodes are healthy, move this one's data aside, and start it with an empty data directory at the same " +
	"address: it replaces itself from them. Otherwise it may have the last copy of records: ask millstream doctor"

// awaitReplica waits until a replica has a leader that answers: it asks for no bytes, which is answered at
// once then.
func (m *Member) awaitReplica(ctx context.Context, tp record.TopicPartition) error {
	r, ok := m.directory.Replica(tp)
	must(ok, "replica of %s is not placed here", tp)
	return m.awaitRef(ctx, r.Ref)
}

func (m *Member) awaitRef(ctx context.Context, ref actors.Ref) error {
	type answer struct{ err error }
	a, err := broker.Await(ctx, func(done func(answer)) {
		ref.Ask(m.by(ctx), replica.Watch{Deadline: m.by(ctx)}, func(a any, err error) {
			if r, ok := a.(partition.Reply); ok {
				err = r.Err
			}
			done(answer{err})
		})
	})
	return firstError(err, a.err)
}

// stopped hears of every activation that ended.
func (m *Member) stopped(id actors.Identity, err error) {
	switch id.Kind {
	case replica.KindName:
		m.directory.stopped(id, err)
		m.forget(id, err)
	case readOnlyKind:
		m.forget(id, err)
	case taskactor.KindName, standby.KindName:
		m.apps.Stopped(id, err)
	case groupactor.KindName:
		m.directory.groups.stopped(id, err)
	case groupactor.WakerKind:
		m.directory.groups.termOver()
	case txnactor.KindName:
		m.directory.transactions.stopped(id, err)
	case txnactor.WakerKind:
		m.directory.transactions.termOver()
	case streamactor.KindName:
		m.directory.streams.Stopped(id, err)
	default:
		if err != nil {
			m.config.Logger.Error("actor stopped", "kind", id.Kind, "identity", id.Name, "err", err)
		}
	}
}

// replicaPorts gives a life of a replica what it works with.
func (m *Member) replicaPorts(id actors.Identity) replica.Ports {
	p := m.directory.named(id.Name)
	if p == nil { // the table dropped it in this moment: its stop is on the way
		return replica.Ports{}
	}
	ports := replica.Ports{
		Store: m.reader, View: &p.view, Shown: p.bell.Ring, Machine: machineOf(p.topic),
		Config: partition.Config{
			Group: p.tp, Name: p.name(), ID: p.id, Voters: p.voters, Join: p.joins, Written: m.hasWritten(p), Settings: *p.settings.Load(),
			RecoveredIn: p.recoveredIn, Shortage: m.memory.Shortage,
			Logger: slog.New(m.raftLog), Observer: m.replicaObserver(p.id), MaxTailCacheBytes: leastTailShare,
		},
	}
	if len(p.voters) == 1 && p.topic != nil && !p.topic.Internal {
		ports.Config.SkipTerms, ports.Config.FirstTerm = m.repairs.Terms(p)
	}
	ports.Turned = func(before, now *segment.View) { m.directory.turned(p, before, now) }
	if p.recoveredIn > 0 {
		ports.Prepare = func() error { return m.repairs.GiveUp(p, p.recoveredIn) }
	}
	m.peers.ports(&ports, p)
	leads := func(beside string) func(record.Epoch) {
		return func(term record.Epoch) { m.directory.leads(id.Name, beside, term) }
	}
	switch {
	case p.topic == nil:
		ports.Applied = func(machine partition.Machine) { m.publish(machine.(*meta.Machine).Table()) }
		if ports.Leads = leads(controller.KindName); m.peers != nil { // all may have been off: then only the log tells where they are
			ports.Replayed = ports.Applied
		}
	case p.topic.Name == config.OffsetsTopic:
		ports.Leads, ports.Enlist = leads(groupactor.WakerKind), m.directory.transactions.enlisting(p)
	case p.topic.Name == config.TransactionsTopic:
		ports.Leads = leads(txnactor.WakerKind)
	case p.topic.Name == config.QueuesTopic && p.topic.Internal:
		ports.Leads = m.directory.streams.QueueStateLeadershipChanged
	default:
		ports.Enlist = m.directory.transactions.enlisting(p)
		ports.Leads = func(term record.Epoch) { m.directory.streams.LeadershipChanged(p, term) }
		ports.PrepareTransfer, ports.AbandonTransfer = m.directory.streams.TransferPorts(id.Name)
		ports.Config.SnapshotEntries, ports.Config.SnapshotBytes = replayShare(len(m.directory.here.Load().byID))
	}
	return ports
}

// machineOf returns what makes the machine behind the logs of a topic, or of the metadata for nil; nil for a plain topic.
func machineOf(t *placement.Topic) func() partition.Machine {
	switch {
	case t == nil:
		return func() partition.Machine { return meta.New() }
	case t.Name == config.OffsetsTopic:
		return func() partition.Machine { return group.New() }
	case t.Name == config.TransactionsTopic:
		return func() partition.Machine { return txn.New() }
	case t.Name == config.QueuesTopic && t.Internal:
		return func() partition.Machine { return queuestate.New() }
	}
	return nil
}

// readOnly makes a life of what serves a damaged partition.
func (m *Member) readOnly(id actors.Identity) actors.Actor {
	r := &readOnly{p: m.directory.named(id.Name), store: m.reader}
	if r.p != nil {
		r.why, r.lostWrites = *r.p.failed.Load(), m.repairs.LostWrites(r.p)
		m.config.Logger.Error("partition takes no writes", "topic", r.p.topicName(), "partition", r.p.tp.Partition, "hint", r.remedy())
	}
	return r
}

// tellReplica lets a replica know that its log is damaged: it leaves leading to others, where there are any.
func (m *Member) tellReplica(id record.ReplicaID, err error) {
	if m.directory == nil {
		return
	}
	if p := m.directory.here.Load().byID[id]; p != nil {
		if ref := p.ref.Load(); ref != nil {
			ref.Tell(partition.Damaged{Err: err})
		}
	}
}

// replicaName names a replica for those who have to mend it. One that the table does not name, or not yet, is
// called by its id.
func (m *Member) replicaName(id record.ReplicaID) (topic string, p record.Partition, class state.Class) {
	if m.directory != nil {
		if at := m.directory.here.Load().byID[id]; at != nil {
			return at.topicName(), at.tp.Partition, at.settings.Load().Class
		}
	}
	return fmt.Sprintf("replica %d", id), 0, state.ClassCount
}

// replicaObserver is what a replica is observed by, over all its lives.
func (m *Member) replicaObserver(id record.ReplicaID) partition.Observer {
	if o := m.config.replicaObserver; o != nil {
		return *o
	}
	return m.metrics.Partition(id)
}

// forget ends the metrics of a replica that the table has taken away. One that ended by itself is still
// looked for.
func (m *Member) forget(id actors.Identity, err error) {
	n, parseErr := strconv.ParseUint(id.Name, 10, 64)
	must(parseErr == nil, "replica actor named %q", id.Name)
	if err == nil && m.directory.named(id.Name) == nil { // a recovery or a repair starts a replica anew
		m.metrics.Forget(record.ReplicaID(n))
		m.damage.forget(record.ReplicaID(n))
	}
}

// publish makes a new table the one that everybody sees. It runs on the metadata replica's goroutine.
func (m *Member) publish(now *placement.Table) {
	old := m.table.Load()
	if old == now || now.Version < old.Version { // a new life of the replica reads its log again
		return
	}
	now = m.file.WithRequestedHold(now)
	m.table.Store(now)
	warnOfIdleIntervals(m.config.Logger, old, now)
	if m.ready.Load() { // before that, the log may replay holds that ended long ago
		logHold(m.config.Logger, meta.AssuredHold(old), meta.AssuredHold(now))
	}
	m.peers.follow(old, now)
	m.directory.changed(old, now)
	m.repairs.RecordPending()
	m.news.tell()
}

// controllerPorts gives a life of the controller what it works with. Its changes name its term, so that the log refuses
// what one decides that is over.
func (m *Member) controllerPorts(id actors.Identity) controller.Ports {
	ports := controller.Ports{
		Table: m.table.Load, MaxReplicas: m.memory.Plan.Replicas(m.config.linked()), Shortage: m.memory.Shortage,
		TaskRoom: taskRoom(m).ForPartitions,
		Policy: meta.Policy{CheckObjectStore: m.checkObjectStore, Defaults: placement.Defaults{
			Partitions: int32(m.config.DefaultPartitions), Replicas: int16(m.config.DefaultReplicas),
		}},
		Propose: func(frame []byte, deadline time.Time, done func(error)) {
			r, ok := m.directory.Replica(record.TopicPartition{})
			must(ok, "no metadata replica")
			p := partition.Propose{Epoch: record.Epoch(id.Epoch), Frame: frame, Deadline: deadline}
			broker.Ask(r.Ref, deadline, p, func(a partition.Reply, err error) { done(controller.Refusal(firstError(err, a.Err))) })
		},
	}
	if m.peers != nil {
		ports.ChangeReplicas, ports.MetadataVoters, ports.Down = m.repairs.Guard(m.peers.changeReplicas), m.peers.metadataVoters, m.peers.isDown
		ports.Leader, ports.TransferLeader, ports.Logger = m.broker.LeaderOfLog, m.peers.transferLeader, m.config.Logger
	}
	return ports
}

// volume tells where the logs are, and how much its volume holds and takes.
func (m *Member) volume() (path string, total, usable int64) {
	_, size, err := freespace.Of(m.dir)
	if err != nil || size == 0 {
		return m.dir, -1, -1
	}
	return m.dir, size, m.store.Free()
}

// describe tells the member's configuration as Kafka names it.
func (m *Member) describe() []config.Entry {
	tell := func(c Config) config.Broker {
		return config.Broker{
			ID: uint64(m.id.member), Partitions: int32(c.DefaultPartitions), Replicas: int16(max(c.DefaultReplicas, 1)),
			AutoCreate: c.AutoCreateTopics,
			Offsets:    config.OffsetsPartitions, RebalanceDelay: c.GroupRebalanceDelay, OffsetsRetention: c.OffsetsRetention,
			MaxTransactionTimeout: c.MaxTransactionTimeout, TransactionalIDExpiration: c.TransactionalIDExpiration,
		}
	}
	running := tell(m.config)
	running.DataDir = m.dir
	if m.kafka != nil {
		running.Listener, running.Advertised, running.Protocol = m.kafka.listens, m.kafka.advertised, m.config.kafkaProtocol()
	}
	return config.DescribeBroker(running, tell(Defaults()))
}
