package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/actors/standby"
	taskactor "github.com/millstream-io/millstream/actors/task"
	"github.com/millstream-io/millstream/cluster/app"
	apphost "github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/host/assignor"
	"github.com/millstream-io/millstream/cluster/host/kafka"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine/statedb"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
)

// ErrClosed is returned by Run when the host is closed while it runs.
var ErrClosed = errors.New("the host was closed")

// requestTime is the timeout of requests without a deadline.
const requestTime = 30 * time.Second

// local is the caller of the host's applications.
var local = caller.Local("host")

// Run runs one topology and blocks. It combines Open, Host.Run and Host.Close. When ctx ends, the tasks finish the records that
// they have read and commit, other copies take them over, and Run returns nil. See Host.Run for bounded runs.
func Run(ctx context.Context, c Config, t *topology.Topology) error {
	h, err := open(ctx, c, t.App())
	if err != nil {
		return notBegun(ctx, t, err)
	}
	return errors.Join(h.Run(ctx, t), h.Close())
}

// notBegun returns the result of a Run that failed with err before it started. The end of ctx is not an error, except for a
// bounded run.
func notBegun(ctx context.Context, t *topology.Topology, err error) error {
	switch {
	case ctx.Err() == nil:
		return err
	case t.Graph().Bounded:
		return fmt.Errorf("bounded run of %s was stopped before it began: %w", t.App(), ctx.Err())
	}
	return nil
}

// Host runs topologies in this process. It is safe for concurrent use.
type Host struct {
	c       Config
	logs    *logbuffer.Buffer // buffers the log lines of c.Logger; nil with NoReports
	dataDir *dataDir
	states  *statedb.States
	kafka   *kafka.Port
	groups  *groups
	system  *actors.System
	pools   []*pool.Pool
	apps    *apphost.Host
	peers   *peers
	calls   *calls.Service
	monitor *monitor // nil without Config.HTTP
	closing context.Context
	shut    context.CancelFunc
	close   func() error
}

// Open locks the directory and connects to the cluster; ctx limits only that. Errors: fault.InvalidConfig, fault.StorageError if
// the directory is in use, fault.AuthenticationFailed, or the reason why the cluster is unreachable.
func Open(ctx context.Context, c Config) (*Host, error) { return open(ctx, c, programName()) }

func open(ctx context.Context, c Config, name string) (*Host, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	h := &Host{c: c.withDefaults()}
	if !c.NoReports {
		h.logs = logbuffer.New()
		h.c.Logger = slog.New(h.logs.Handler(h.c.Logger.Handler()))
	}
	h.closing, h.shut = context.WithCancel(context.Background())
	h.close = sync.OnceValue(h.shutdown)
	if err := h.start(ctx, name); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	h.c.Logger.Info("host open", "member", uint64(h.dataDir.id), "dir", h.dataDir.dir, "address", h.peers.address, "http", h.HTTPAddr())
	return h, nil
}

func (h *Host) start(ctx context.Context, name string) (err error) {
	c := h.c
	if c.TLS, err = c.tlsConfig(); err != nil {
		return err
	}
	if h.dataDir, err = lockDataDir(c.Dir, name); err != nil {
		return err
	}
	if h.monitor, err = newMonitor(h); err != nil {
		return err
	}
	h.states, err = statedb.OpenStates(statedb.Options{
		Dir: filepath.Join(h.dataDir.dir, stateDir), Logger: c.Logger, MemoryBytes: c.StateBytes, Counts: h.monitor.stateCounts(),
	})
	if err != nil {
		return fmt.Errorf("open the state of tasks in %s: %w", h.dataDir.dir, err)
	}
	if h.peers, err = listen(c, maxConnections); err != nil {
		return err
	}
	h.groups = newGroups(c, h.dataDir.id, h.peers.address)
	port := &port{groups: h.groups}
	if err := h.startApps(port); err != nil {
		return err
	}
	h.kafka, err = kafka.Dial(ctx, kafka.Config{
		Seeds: c.seeds(), TLS: c.TLS, SASL: c.SASL.mechanism(), Replicas: c.Replicas, Logger: c.Logger,
		Dir: h.dataDir.dir, Changed: h.apps.Changed, Credentials: h.groups.credentials,
	})
	if err != nil {
		return err
	}
	h.groups.kafka, h.groups.changed = h.kafka, h.apps.Changed
	h.groups.logs, h.groups.report = h.logs, h.Report
	port.Port = h.kafka
	h.openCalls()
	h.peers.serve(h.closing, h.dataDir.id, h.apps)
	h.monitor.serve()
	return nil
}

// port is the cluster as the applications see it.
type port struct {
	*kafka.Port
	*groups
}

// startApps starts the task runtime. It sends no request to Kafka before an application runs.
func (h *Host) startApps(p *port) error {
	c := h.c
	h.system = actors.New(actors.Options{
		Logger: c.Logger, PoolSize: max(4, c.Workers), OnStopped: h.stopped,
		OnUnknown: func(id actors.Identity, m any) {
			c.Logger.Error("unknown message", "kind", id.Kind, "identity", id.Name, "type", fmt.Sprintf("%T", m))
		},
	})
	h.apps = apphost.New(apphost.Config{
		Port: p, System: h.system, States: h.states, Self: h.dataDir.id, Shared: true, Job: true, Workers: c.Workers,
		Now: time.Now, Logger: c.Logger, CommitInterval: c.CommitInterval, RequestTime: requestTime,
		CleanupDelay: c.StateCleanupDelay, OnlyKnownTopics: c.OnlyKnownTopics, StateMemory: h.stateMemory, Observer: h.monitor.observer(),
	})
	h.system.Register(taskactor.Kind(h.apps.Open, h.newPool("task", taskactor.LongStep).Submit))
	h.system.Register(standby.Kind(h.apps.OpenStandby, h.newPool("standby", 0).Submit))
	return h.apps.Start()
}

// stateMemory returns the memory of the state databases by application, which is the prefix of their names.
func (h *Host) stateMemory() map[string]int64 {
	bytes := map[string]int64{}
	for _, d := range h.states.InMemory() {
		bytes[appOf(d.Task)] += d.MemTable + d.CacheBytes
	}
	return bytes
}

func (h *Host) newPool(name string, replaceAfter time.Duration) *pool.Pool {
	p := pool.New(pool.Options{Size: h.c.Workers, ReplaceAfter: replaceAfter, OnPanic: func(reason any, stack []byte) {
		h.c.Logger.Error("job panicked", "pool", name, "err", fmt.Sprint(reason), "stack", string(stack))
	}})
	h.pools = append(h.pools, p)
	return p
}

func (h *Host) stopped(id actors.Identity, err error) {
	switch {
	case id.Kind == taskactor.KindName, id.Kind == standby.KindName:
		h.apps.Stopped(id, err)
	case err != nil:
		h.c.Logger.Error("actor stopped", "kind", id.Kind, "identity", id.Name, "err", err)
	}
}

// Run runs a topology and blocks; several may run on one Host. It creates the missing topics, and joins the consumer group named
// after the application, whose members share the tasks. When ctx ends, the tasks finish the records that they have read and
// commit, this copy leaves the group, and Run returns nil. While the cluster is unreachable, Run keeps retrying.
//
// A bounded run (topology.Between) returns nil when it has finished. If ctx ends first, it returns an error that wraps ctx.Err().
//
// Run returns the error of a task that fails, and ErrClosed when the host is closed. A panic in user code only restarts its task.
// fault.PolicyViolation means that the application already runs with other inputs or stores, or inside a node of the cluster, or
// that ordinary consumers use its group. A missing ACL ends Run with fault.TopicDenied, fault.GroupDenied or
// fault.TransactionalIDDenied, and credentials that are no longer valid end it with fault.AuthenticationFailed.
func (h *Host) Run(ctx context.Context, t *topology.Topology) error {
	g, err := h.groups.add(t.App())
	if err != nil {
		return err
	}
	defer h.groups.remove(g)
	control, err := h.startControl(t.Graph(), g)
	if err != nil {
		return err
	}
	h.monitor.setFailed(t.App(), false)
	err = h.run(ctx, t)
	failure := err
	if errors.Is(err, ErrClosed) || errors.Is(err, ctx.Err()) { // it was stopped on purpose
		failure = nil
	}
	h.monitor.setFailed(t.App(), failure != nil)
	control.stop(failure)
	return err
}

func (h *Host) run(ctx context.Context, t *topology.Topology) error {
	if err := h.watch(ctx, topicsOf(t.Graph())); err != nil && h.closing.Err() == nil {
		return notBegun(ctx, t, err)
	}
	if err := h.apps.Run(ctx, t); !errors.Is(err, apphost.ErrClosed) {
		return err
	}
	return ErrClosed
}

// watch makes the port track the metadata of topics. It retries while the cluster is unreachable.
func (h *Host) watch(ctx context.Context, topics []string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.closing, cancel)()
	for {
		err := h.kafka.Watch(ctx, topics...)
		if err == nil {
			return nil
		}
		if !fault.CodeOf(err).Retryable() || backoff.Sleep(ctx, assignor.Beat) != nil {
			return fmt.Errorf("ask for topics: %w", err)
		}
	}
}

// topicsOf names the topics that a graph is known to read or write.
func topicsOf(g *plan.Graph) []string {
	topics := slices.Clone(g.GlobalTopics())
	for _, n := range g.Nodes {
		if n.Topic != "" {
			topics = append(topics, n.Topic)
		}
	}
	for _, s := range g.Stores {
		if s.Changelog != "" {
			topics = append(topics, s.Changelog)
		}
	}
	return topics
}

// ID identifies this copy in reports, logs and errors. It is stored in Config.Dir, so it survives restarts.
func (h *Host) ID() record.MemberID { return h.dataDir.id }

// Logger returns the host's logger. Its lines go to Config.Logger, and to a Millstream cluster unless Config.NoReports is set. A
// line with the attribute "app" belongs to that application; one without belongs to all applications on this host.
func (h *Host) Logger() *slog.Logger { return h.c.Logger }

// Report describes an application's tasks in this process. It does not block. Error: fault.UnknownApp.
func (h *Host) Report(name string) (app.Report, error) { return h.apps.Report(name) }

// Close stops every Run as if its context had ended, and unlocks the directory. It waits for user code to return. It is
// idempotent.
func (h *Host) Close() error { return h.close() }

func (h *Host) shutdown() error {
	var faults []error
	if h.shut(); h.apps != nil {
		h.apps.Close()
		h.groups.close()
	}
	h.calls.Close()
	h.monitor.close()
	if h.peers != nil {
		h.peers.close()
	}
	if h.system != nil {
		h.system.Close()
	}
	for _, p := range h.pools {
		p.Close()
	}
	if h.kafka != nil {
		h.kafka.Close()
	}
	if h.states != nil {
		faults = append(faults, h.states.Close())
	}
	if h.dataDir != nil {
		faults = append(faults, h.dataDir.lock.Release())
	}
	return errors.Join(faults...)
}
