package host

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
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
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine/statedb"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
)

// ErrClosed is what Run returns when the host was closed under it.
var ErrClosed = errors.New("the host was closed")

// requestTime is for what is asked without a deadline.
const requestTime = 30 * time.Second

// local is who asks the host's applications.
var local = caller.Local("host")

// Run runs one topology and blocks: it is Open, Host.Run and Host.Close. When ctx ends, the tasks finish what they have read and
// commit, other copies go on with them, and Run returns nil; see Host.Run for a bounded run.
func Run(ctx context.Context, c Config, t *topology.Topology) error {
	h, err := open(ctx, c, t.App())
	if err != nil {
		return notBegun(ctx, t, err)
	}
	return errors.Join(h.Run(ctx, t), h.Close())
}

// notBegun is what a Run returns that has met err before it began. The end of ctx is no error, but where there was work to finish.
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
	book    *logbuffer.Buffer // has what c.Logger was told; nil with NoReports
	home    *home
	states  *statedb.States
	kafka   *kafka.Port
	groups  *groups
	system  *actors.System
	pools   []*pool.Pool
	apps    *apphost.Host
	peers   *peers
	closing context.Context
	shut    context.CancelFunc
	close   func() error
}

// Open takes the directory and reaches the cluster, for which ctx is the limit. Errors: fault.InvalidConfig,
// fault.StorageError for a directory that is in use, fault.AuthenticationFailed, and why the cluster does not answer.
func Open(ctx context.Context, c Config) (*Host, error) { return open(ctx, c, programName()) }

func open(ctx context.Context, c Config, name string) (*Host, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	h := &Host{c: c.withDefaults()}
	if !c.NoReports {
		h.book = logbuffer.New()
		h.c.Logger = slog.New(h.book.Handler(h.c.Logger.Handler()))
	}
	h.closing, h.shut = context.WithCancel(context.Background())
	h.close = sync.OnceValue(h.shutdown)
	if err := h.start(ctx, name); err != nil {
		return nil, errors.Join(err, h.Close())
	}
	h.c.Logger.Info("host open", "member", uint64(h.home.id), "dir", h.home.dir, "address", h.peers.address)
	return h, nil
}

func (h *Host) start(ctx context.Context, name string) (err error) {
	c := h.c
	if c.TLS, err = c.tlsConfig(); err != nil {
		return err
	}
	if h.home, err = takeHome(c.Dir, name); err != nil {
		return err
	}
	h.states, err = statedb.OpenStates(statedb.Options{
		Dir: filepath.Join(h.home.dir, stateDir), Logger: c.Logger, MemoryBytes: c.StateBytes,
	})
	if err != nil {
		return fmt.Errorf("open the state of tasks in %s: %w", h.home.dir, err)
	}
	if h.peers, err = listen(c, maxConnections); err != nil {
		return err
	}
	h.groups = newGroups(c, h.home.id, h.peers.address)
	port := &port{groups: h.groups}
	if err := h.startApps(port); err != nil {
		return err
	}
	h.kafka, err = kafka.Dial(ctx, kafka.Config{
		Seeds: c.seeds(), TLS: c.TLS, SASL: c.SASL.mechanism(), Replicas: c.Replicas, Logger: c.Logger,
		Dir: h.home.dir, Changed: h.apps.Changed, Credentials: h.groups.credentials,
	})
	if err != nil {
		return err
	}
	h.groups.kafka, h.groups.changed = h.kafka, h.apps.Changed
	h.groups.book, h.groups.report = h.book, h.Report
	port.Port = h.kafka
	h.peers.serve(h.closing, h.home.id, h.apps)
	return nil
}

// port is the cluster as the applications see it.
type port struct {
	*kafka.Port
	*groups
}

// startApps starts what hosts tasks. It asks nothing of Kafka before an application runs.
func (h *Host) startApps(p *port) error {
	c := h.c
	h.system = actors.New(actors.Options{
		Logger: c.Logger, PoolSize: max(4, c.Workers), OnStopped: h.stopped,
		OnUnknown: func(id actors.Identity, m any) {
			c.Logger.Error("unknown message", "kind", id.Kind, "identity", id.Name, "type", fmt.Sprintf("%T", m))
		},
	})
	h.apps = apphost.New(apphost.Config{
		Port: p, System: h.system, States: h.states, Self: h.home.id, Shared: true, Job: true, Workers: c.Workers,
		Now: time.Now, Logger: c.Logger, CommitInterval: c.CommitInterval, RequestTime: requestTime,
		CleanupDelay: c.StateCleanupDelay, OnlyKnownTopics: c.OnlyKnownTopics, StateMemory: h.stateMemory,
	})
	h.system.Register(taskactor.Kind(h.apps.Open, h.newPool("task").Submit))
	h.system.Register(standby.Kind(h.apps.OpenStandby, h.newPool("standby").Submit))
	return h.apps.Start()
}

// stateMemory is what the state databases have in memory, by application: their names begin with it.
func (h *Host) stateMemory() map[string]int64 {
	bytes := map[string]int64{}
	for _, d := range h.states.InMemory() {
		of, _, _ := strings.Cut(d.Task, "/")
		bytes[of] += d.MemTable + d.CacheBytes
	}
	return bytes
}

func (h *Host) newPool(name string) *pool.Pool {
	p := pool.New(pool.Options{Size: h.c.Workers, OnPanic: func(reason any, stack []byte) {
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

// Run runs a topology and blocks; several may run on one Host. It joins the consumer group that is named as the application,
// whose members share the tasks, and makes the topics that are missing. When ctx ends, the tasks finish what they have read
// and commit, this copy leaves the group, and Run returns nil. While the cluster cannot be reached it waits.
//
// A bounded run (topology.Between) returns nil by itself at its end, and an error that wraps that of ctx where that ends first.
//
// It returns the reason when a task stops by an error, and ErrClosed when the host is closed. A panic in user code costs a life
// of its task only. fault.PolicyViolation says that the application runs with other inputs or stores, or inside a member of the
// cluster, or that ordinary consumers have its group. A rule that is missing ends it with fault.TopicDenied, fault.GroupDenied or
// fault.TransactionalIDDenied, and a login that does not hold any more with fault.AuthenticationFailed.
func (h *Host) Run(ctx context.Context, t *topology.Topology) error {
	g, err := h.groups.add(t.App())
	if err != nil {
		return err
	}
	defer h.groups.remove(g)
	if err := h.watch(ctx, topicsOf(t.Graph())); err != nil && h.closing.Err() == nil {
		return notBegun(ctx, t, err)
	}
	if err := h.apps.Run(ctx, t); !errors.Is(err, apphost.ErrClosed) {
		return err
	}
	return ErrClosed
}

// watch has the port know topics from now on. It waits for a cluster that does not answer.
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

// ID is the number by which this copy is named in reports, logs and errors. It stays with Config.Dir.
func (h *Host) ID() record.MemberID { return h.home.id }

// Logger is the host's logger: what it is told goes to Config.Logger, and to a Millstream cluster unless Config.NoReports is set. With
// the attribute "app" a line is one of that application, and without it one of all that run here.
func (h *Host) Logger() *slog.Logger { return h.c.Logger }

// Report tells of the tasks that an application has in this process. It does not block. Error: fault.UnknownApp.
func (h *Host) Report(name string) (app.Report, error) { return h.apps.Report(name) }

// Close ends every Run as the end of its context does, and gives the directory back. It waits for user code to return. It may be
// called again.
func (h *Host) Close() error { return h.close() }

func (h *Host) shutdown() error {
	var faults []error
	if h.shut(); h.apps != nil {
		h.apps.Close()
		h.groups.close()
	}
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
	if h.home != nil {
		faults = append(faults, h.home.lock.Release())
	}
	return errors.Join(faults...)
}
