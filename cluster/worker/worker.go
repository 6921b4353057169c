package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/crashloop"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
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
	// requestTime bounds what is asked of other members.
	requestTime = 30 * time.Second
	// briefTimeout is how long a question waits for the newest table, and for what another member knows from memory.
	briefTimeout = 2 * time.Second
	// maxTrials bounds the validations and previews that reach for other systems at the same time.
	maxTrials = 32
)

// internalCaller is the worker itself, where it acts for nobody.
var internalCaller = caller.Local("connect")

var errClosed = fault.New(fault.Closing, "the member is closing").WithHint("ask another one")

// Ports is the member as a Worker knows it. All are needed.
type Ports struct {
	Self    record.MemberID
	Shared  bool // others can join the cluster
	DataDir string
	System  *actors.System
	Port    runner.Port // not guarded
	Guarded broker.Port
	// Registry is the schema registry with somebody's rights.
	Registry func(definition.Owner) registered.Registry
	// Offer tells the controller what this member hosts.
	Offer func(who caller.Who, o placement.Offer, deadline time.Time, done func(revision uint64, err error))

	// NextTable is closed at the next table of the metadata.
	NextTable func() <-chan struct{}
	// Define makes all changes or none. Error for a wrong Expect: fault.ConditionFailed.
	Define func(context.Context, []definition.Change) error
	// CatchUp waits until the table has all that was decided before.
	CatchUp func(context.Context) error
	OwnerOf func(caller.Who) definition.Owner
	// Allows decides by the rules of now, and tells no audit.
	Allows func(definition.Owner, access.Operation, access.Resource) error
	// LetIn says whether a login still holds.
	LetIn func(*caller.Principal) error
	Note  func(audit.Event)

	CrashLoop *crashloop.Guard
	// Result describes a topic that SQL writes. It is nil on a node without SQL.
	Result func(topic string) *statements.Output

	Logger *slog.Logger
	Now    func() time.Time
}

// Worker is Connect on one member. It is safe for concurrent use. API says what its calls do.
type Worker struct {
	config     Config
	ports      Ports
	transforms []connect.Transform
	formats    []connect.Format // to look at settings with: a life makes its own
	host       actors.Ref
	tasks      connector.Tasks

	read        atomic.Pointer[catalog] // the newest one that was read
	statusBoard statusBoard
	levels      levels
	trials      chan struct{}

	life   context.Context
	end    context.CancelFunc
	closed chan struct{} // closed when the host actor has given up all tasks

	follower sync.WaitGroup
}

var _ API = (*Worker)(nil)

// Start begins to run the connectors of the cluster. A Worker needs a Close. Error: a folder of c lies where it must not.
func Start(c Config, p Ports) (*Worker, error) {
	c.Limits = c.Limits.withDefaults()
	w := &Worker{config: c, ports: p, transforms: slices.Concat(transform.BuiltIn(), c.Transforms), trials: make(chan struct{}, maxTrials)}
	if err := w.checkFolders(); err != nil {
		return nil, err
	}
	w.formats = w.formatsOver(p.Registry(definition.Owner{}))
	w.tasks.Run, w.tasks.Logger = w.runAttempt, p.Logger
	p.System.Register(w.tasks.Kind())
	p.System.Register(connector.Kind(w.hostPorts()))
	next := p.NextTable()
	w.closed = make(chan struct{})
	w.life, w.end = context.WithCancel(context.Background())
	var err error
	if w.host, err = p.System.Activate(connector.KindName, connector.Name, 1); err != nil {
		w.end()
		return nil, fmt.Errorf("start the host of connectors: %w", err)
	}
	w.follower.Go(func() { w.follow(next) })
	return w, nil
}

// Close tells all tasks and requests to end, and does not block. The function that it returns waits until the tasks have, and other
// members can take them. The member that has the worker calls it.
func (w *Worker) Close() (wait func()) {
	w.end()
	w.host.Ask(w.ports.Now().Add(2*connector.AbandonTime), connector.Close{}, func(any, error) { close(w.closed) })
	return func() {
		w.follower.Wait() // it returns when w.closed is closed
		w.tasks.Close(w.ports.System)
	}
}

// follow tells the actor of each table, and takes the samples that rates are made of.
func (w *Worker) follow(next <-chan struct{}) {
	tick := time.NewTicker(sampleTime)
	defer tick.Stop()
	for {
		select {
		case <-next:
			next = w.ports.NextTable()
			w.host.Tell(connector.Changed{})
		case <-tick.C:
			w.statusBoard.sample(w.ports.Now(), w.catalog)
			w.levels.keep(w.catalog)
		case <-w.closed:
			return
		}
	}
}

func (w *Worker) hostPorts() connector.Ports {
	return connector.Ports{
		Self: w.ports.Self, Shared: w.ports.Shared, Logger: w.ports.Logger, System: w.ports.System, Table: w.ports.Port.Table,
		Desired: func() map[string]connector.DesiredState {
			if w.life.Err() != nil { // a host actor that restarts during Close must not start tasks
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

// request is ctx, ended by Close too, and after a time at the latest.
func (w *Worker) request(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	forget := context.AfterFunc(w.life, cancel)
	return ctx, func() { forget(); cancel() }
}

// catchUpBriefly waits for the newest table, but not for long: while nobody leads the metadata, questions are answered from what is known here.
func (w *Worker) catchUpBriefly(ctx context.Context) {
	ctx, cancel := w.request(ctx, briefTimeout)
	defer cancel()
	_ = w.ports.CatchUp(ctx)
}

// clientError makes a *fault.Error of what has ended a request.
func (w *Worker) clientError(err error) error {
	var f *fault.Error
	switch {
	case err == nil:
		return nil
	case w.life.Err() != nil:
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

// guarded makes an error of a panic of a plugin.
func guarded(f func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("the plugin has panicked: %v", r)
		}
	}()
	return f()
}
