package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/crashloop"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/state"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/cluster/internal/tempfile"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

const (
	// requestTime is the timeout of requests to other nodes.
	requestTime = 30 * time.Second
	// briefTimeout is how long a read request waits for the newest table, and for another node's in-memory status.
	briefTimeout = 2 * time.Second
	// maxTrials limits the validations and previews that contact external systems at the same time.
	maxTrials = 32
)

// internalCaller is the caller of the worker's own requests.
var internalCaller = caller.Local("connect")

var errClosed = fault.New(fault.Closing, "the node is closing").WithHint("ask another one")

// Ports holds a Worker's dependencies on its node. All but Memory are required.
type Ports struct {
	Self    record.MemberID
	Shared  bool // other nodes can join the cluster
	DataDir string
	System  *actors.System
	Port    runner.Port // without ACL checks
	Guarded broker.Port
	Memory  *budget.Pool // the share that tasks buffer in
	// Registry returns the schema registry with an owner's permissions.
	Registry func(definition.Owner) registered.Registry
	// Schemas returns the registry itself, for mirrors. It may be nil, or return nil.
	Schemas func() *registry.Registry
	// Offer sends a heartbeat to the controller.
	Offer func(who caller.Who, o placement.Offer, deadline time.Time, done func(revision uint64, err error))

	// DiskFree returns how many bytes may be written to DataDir until the node refuses writes.
	DiskFree func() int64
	// Upgraded means that the node's previous run was with an earlier release.
	Upgraded bool
	// NextTable returns a channel that is closed when the metadata table next changes.
	NextTable func() <-chan struct{}
	// Define makes all changes or none. Error for a wrong Expect: fault.ConditionFailed.
	Define func(context.Context, []definition.Change) error
	// Shortage returns an error while the node has no memory for new connectors. It may be nil.
	Shortage func() error
	// CatchUp waits until the table has all changes that were committed before the call.
	CatchUp func(context.Context) error
	OwnerOf func(caller.Who) definition.Owner
	// Allows checks the current ACLs, and writes no audit log.
	Allows func(definition.Owner, access.Operation, access.Resource) error
	// LetIn checks that a principal's authentication is still valid.
	LetIn func(*caller.Principal) error
	Note  func(audit.Event)

	CrashLoop *crashloop.Guard
	// Result describes a topic that SQL writes. It is nil on a node without SQL.
	Result func(topic string) *statements.Output
	// SQL returns the engine that knows what feeds a topic. It, or its result, is nil on a node without SQL.
	//
	// Unstable: it is for the node.
	SQL func() *statements.Engine

	// Lake and States serve iceberg-sink. CleanupDelay is how long the index of a task that has moved away is kept.
	Lake         *lake.Lake
	States       state.States
	CleanupDelay time.Duration

	Logger *slog.Logger
	Now    func() time.Time
}

// Worker is Connect on one node. It is safe for concurrent use. API says what its calls do.
type Worker struct {
	config     Config
	ports      Ports
	transforms []connect.Transform
	formats    []connect.Format // for validation; each attempt creates its own
	host       actors.Ref
	tasks      connector.Tasks

	read        atomic.Pointer[catalog] // the newest one that was read
	statusBoard statusBoard
	levels      levels
	trials      chan struct{}
	mirrorTurns map[string]chan struct{} // by the kind of request
	missed      missedCounts
	// catalogTurns is iceberg.Services.LargeResponses.
	catalogTurns chan struct{}
	// descriptions holds one map, by connector. Whoever has taken it may contact the databases.
	descriptions chan map[string]description
	captures     captureCache
	compareTurn  *capturestate.Turn
	compareDisk  tempfile.Disk
	observer     *statements.Engine // see sqlEngine

	ctx    context.Context // ends with Close
	end    context.CancelFunc
	closed chan struct{} // closed when the host actor has given up all tasks

	follower sync.WaitGroup
	adopting atomic.Bool // see adoptSinks
}

var _ API = (*Worker)(nil)

// Start starts to run the cluster's connectors. The Worker must be closed. Error: a folder of c is in a forbidden place.
func Start(c Config, p Ports) (*Worker, error) {
	c.Limits = c.Limits.withDefaults()
	w := &Worker{config: c, ports: p, transforms: slices.Concat(transform.BuiltIn(), c.Transforms), trials: make(chan struct{}, maxTrials)}
	if err := w.checkFolders(); err != nil {
		return nil, err
	}
	w.mirrorTurns, w.catalogTurns = newMirrorTurns(), make(chan struct{}, maxLargeResponses)
	w.descriptions = make(chan map[string]description, 1)
	w.descriptions <- nil
	w.compareTurn, w.compareDisk = capturestate.NewTurn(), tempfile.Disk{Dir: filepath.Join(p.DataDir, "comparisons"), Free: p.DiskFree}
	if err := w.compareDisk.Clear(); err != nil {
		p.Logger.Warn("temporary files of comparisons cannot be removed", "error", err)
	}
	w.captures.renewals, w.observer = make(chan func()), w.newObserver()
	w.captures.watches.Store(&sourceWatches{})
	w.formats = w.formatsOver(p.Registry(definition.Owner{}))
	w.tasks.Run, w.tasks.Logger = w.runAttempt, p.Logger
	p.System.Register(w.tasks.Kind())
	p.System.Register(connector.Kind(w.hostPorts()))
	next := p.NextTable()
	w.closed = make(chan struct{})
	w.ctx, w.end = context.WithCancel(context.Background())
	var err error
	if w.host, err = p.System.Activate(connector.KindName, connector.Name, 1); err != nil {
		w.end()
		return nil, fmt.Errorf("start the host of connectors: %w", err)
	}
	w.follower.Go(func() { w.follow(next) })
	w.follower.Go(w.sweepIndexes)
	w.follower.Go(w.sweepRemovedTables)
	return w, nil
}

// Close cancels all tasks and requests, and does not block. The returned function waits until the tasks have ended and other
// nodes can take them. The node that owns the worker calls Close.
func (w *Worker) Close() (wait func()) {
	w.end()
	w.host.Ask(w.ports.Now().Add(2*connector.AbandonTime), connector.Close{}, func(any, error) { close(w.closed) })
	return func() {
		w.follower.Wait()                                                   // it returns when w.closed is closed
		for _, ref := range w.ports.System.Living(connector.TaskKindName) { // abandoned ones, and those of a crashed host actor
			<-w.ports.System.Stop(connector.TaskKindName, ref.Identity().Name)
		}
		w.tasks.Wait()
	}
}

// follow notifies the host actor of each new table, samples the counters for rates, and starts the renewals of the sources' states.
func (w *Worker) follow(next <-chan struct{}) {
	tick := time.NewTicker(sampleTime)
	defer tick.Stop()
	w.adoptSinks()
	for sources := w.sourceWatches(); ; {
		select {
		case <-next:
			next = w.ports.NextTable()
			w.host.Tell(connector.Changed{})
			sources = w.noticeDeletions(sources)
			w.adoptSinks()
		case run := <-w.captures.renewals:
			w.follower.Go(run)
		case <-tick.C:
			w.statusBoard.sample(w.ports.Now(), w.catalog)
			w.levels.keep(w.catalog)
			w.learnTopics()
			w.adoptSinks()
		case <-w.closed:
			return
		}
	}
}

func (w *Worker) hostPorts() connector.Ports {
	return connector.Ports{
		Self: w.ports.Self, Shared: w.ports.Shared, Logger: w.ports.Logger, System: w.ports.System, Table: w.ports.Port.Table,
		Desired: func() map[string]connector.DesiredState {
			if w.ctx.Err() != nil { // a host actor that restarts during Close must not start tasks
				return nil
			}
			return w.catalog().desired
		},
		Offer: func(o placement.Offer, deadline time.Time, done func(uint64, error)) {
			w.ports.Offer(internalCaller, o, deadline, done)
		},
		Publish: w.statusBoard.publish, Report: w.report, ForgetTopics: w.statusBoard.forgetTopics,
	}
}

// request derives a context from ctx that also ends at Close, and after limit.
func (w *Worker) request(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	forget := context.AfterFunc(w.ctx, cancel)
	return ctx, func() { forget(); cancel() }
}

// catchUpBriefly waits for the newest table, but not for long. While the metadata log has no leader, reads are served from this
// node's table.
func (w *Worker) catchUpBriefly(ctx context.Context) {
	ctx, cancel := w.request(ctx, briefTimeout)
	defer cancel()
	_ = w.ports.CatchUp(ctx)
}

// clientError converts the error of a request to a *fault.Error.
func (w *Worker) clientError(err error) error {
	var f *fault.Error
	switch {
	case err == nil:
		return nil
	case w.ctx.Err() != nil:
		return errClosed
	case errors.As(err, &f) && f.Error() == err.Error():
		return f
	case f != nil:
		return fault.New(f.Code, "%w", err)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return fault.New(fault.RequestTimedOut, "%w", err)
	}
	return fault.New(fault.Unknown, "%w", err)
}

// guarded converts a plugin's panic to an error.
func guarded(f func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("the plugin has panicked: %v", r)
		}
	}()
	return f()
}
