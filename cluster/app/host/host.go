package host

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/global"
	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/actors/survey"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/medianclock"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/shelf"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// Config holds a Host's dependencies and settings.
type Config struct {
	Port   Port
	System *actors.System // has the task and standby kinds (Host.Open, Host.OpenStandby), and calls Host.Stopped
	States state.States   // the state stores of tasks

	// Memory opens the account of one task in the share that tasks buffer in. Nil: only the limits of each task apply.
	Memory func(app string) task.Memory

	// StateMemory returns, by application, the memory that States uses for on-disk state stores. It may block. May be nil.
	StateMemory func() map[string]int64

	Self         record.MemberID
	Shared       bool          // other hosts may run the same applications
	Job          bool          // a process of its own, whose cluster may be Apache Kafka
	Workers      int           // that run tasks
	TraceBytes   int           // of all record traces; 0: trace.MaxBytes
	CleanupDelay time.Duration // how long the state of tasks that have moved away is kept

	Now             func() time.Time
	Logger          *slog.Logger
	CommitInterval  time.Duration // between two commits of a task
	RequestTime     time.Duration // timeout of requests without a deadline
	OnlyKnownTopics bool          // do not create the topics that a topology names
	Observer        Observer

	MaxTransactionTimeout time.Duration // that the cluster allows; 0: any

	// Ahead is how far this node's clock is ahead of the median clock when it reads now. It is nil in a job.
	Ahead func(now time.Time) time.Duration

	// Writers lists the applications that write a topic, as far as the cluster knows them. It must not block, and may be nil.
	Writers func(topic string) []*plan.Graph

	// TaskPorts may wrap the ports that the host gives a task. It is for tests only.
	TaskPorts func(task.Ports) task.Ports
}

func (c Config) tasks(p task.Ports) task.Ports {
	if c.TaskPorts != nil {
		return c.TaskPorts(p)
	}
	return p
}

func (c Config) wall() time.Time { return medianclock.At(c.Now(), c.Ahead) }

func (c Config) memoryOf(app string) task.Memory {
	if c.Memory == nil {
		return nil
	}
	return c.Memory(app)
}

// Observer receives a host's events. A nil function is not called. No function may block.
type Observer struct {
	// Runs is called before any other event of an application. The function that it returns is called when the application has
	// stopped.
	Runs func(app string) (stopped func())
	// Task returns the observer of one task attempt, which must forward all events to next.
	Task func(id task.ID, next task.Observer) task.Observer
	// QueriedRow and QueriedPage are called after each query.
	QueriedRow  func(app string, found bool, err error)
	QueriedPage func(app string, rows int, err error)
	// Moved is called when a task has come from another host, and Fenced when a "write", "commit" or "trim" was rejected because
	// a newer attempt of its task has begun.
	Moved  func(id task.ID)
	Fenced func(id task.ID, what string)
}

func (o Observer) task(id task.ID, next task.Observer) task.Observer {
	if o.Task == nil {
		return next
	}
	return o.Task(id, next)
}

func (o Observer) queriedRow(app string, found bool, err error) {
	if o.QueriedRow != nil {
		o.QueriedRow(app, found, err)
	}
}

func (o Observer) queriedPage(app string, rows int, err error) {
	if o.QueriedPage != nil {
		o.QueriedPage(app, rows, err)
	}
}

// inside is the caller of the host's own requests.
var inside = caller.Local("applications")

// Host runs applications. It is safe for concurrent use.
type Host struct {
	c      Config
	shelf  *shelf.Shelf // is c.States
	ref    actors.Ref
	appSet atomic.Pointer[appSet]
	closed chan struct{} // closed when every Run must end

	activations atomic.Uint64 // numbers the actors of global tables and surveys
	pauses      atomic.Uint64 // see Pauses
	sizes       atomic.Pointer[sizes]
	sizing      *pool.Pool // refreshes sizes in the background
}

// appSet holds the applications that run on this host, and those that did. It is immutable.
type appSet struct {
	running map[string]*view
	past    map[string]*plan.Graph // at most maxPast
}

// maxPast limits how many stopped applications are remembered.
const maxPast = 64

// New creates a host and registers its actor kinds in the system. Call Start next.
func New(c Config) *Host {
	h := &Host{c: c, shelf: shelf.New(c.States, c.Workers, c.Logger), closed: make(chan struct{})}
	h.c.States, h.sizing = h.shelf, pool.New(pool.Options{Size: 1, Limit: 1})
	h.sizes.Store(&sizes{})
	h.appSet.Store(&appSet{running: map[string]*view{}, past: map[string]*plan.Graph{}})
	s := &shell{h: h, hosted: map[*view]*hosted{}, resets: map[string]bool{}, rng: rand.New(rand.NewPCG(rand.Uint64(), 0))}
	c.System.Register(kind(s))
	c.System.Register(global.Kind())
	c.System.Register(survey.Kind())
	return h
}

// Start activates the host's actor.
func (h *Host) Start() (err error) {
	h.ref, err = h.c.System.Activate(KindName, hostName, 1)
	return err
}

// Close ends every Run and waits for them. Their tasks finish the records that they have read, within stopTimeout. Close also
// waits for user code that does not return. No application is accepted afterwards.
func (h *Host) Close() {
	defer h.sizing.Close()
	close(h.closed)
	if h.ref.IsZero() {
		return
	}
	_ = h.ask(closing{}) // an actor that is gone has no application left
}

// forEver is longer than user code may take.
const forEver = 10_000 * time.Hour

func (h *Host) closing() bool {
	select {
	case <-h.closed:
		return true
	default:
		return false
	}
}

// find returns an application that runs here, or nil.
func (h *Host) find(name string) *view { return h.appSet.Load().running[name] }

// running finds an application that runs here. Error: fault.UnknownApp.
func (h *Host) running(name string) (*view, error) {
	if v := h.find(name); v != nil {
		return v, nil
	}
	where := "this node"
	if h.c.Shared && len(h.c.Port.App(name).Hosts) == 0 {
		where = "any node"
	}
	return nil, fault.New(fault.UnknownApp, "application %q does not run on %s", name, where).
		WithHint("check the name with a listing of applications")
}

// all returns the applications that run here, by name.
func (h *Host) all() []*view {
	running := h.appSet.Load().running
	views := make([]*view, 0, len(running))
	for _, name := range slices.Sorted(maps.Keys(running)) {
		views = append(views, running[name])
	}
	return views
}

// Graphs lists the topologies of the applications that run here. It does not block.
func (h *Host) Graphs() (all []*plan.Graph) {
	for _, v := range h.appSet.Load().running {
		all = append(all, v.graph)
	}
	return all
}

// tell sends an input to an application's core.
func (h *Host) tell(v *view, in any) { h.ref.Tell(toApp{v, in}) }

// ask sends the host actor a request that it may reject, and waits without a timeout. The actor responds at once, and a caller
// that gave up would not know whether to undo the request. After Close the error is ErrClosed.
func (h *Host) ask(m any) error {
	response := make(chan error, 1)
	h.ref.Ask(h.c.Now().Add(forEver), m, func(_ any, err error) { response <- err })
	err := <-response
	if err != nil && h.closing() {
		return ErrClosed
	}
	return err
}

// by returns the deadline of a request made with ctx.
func (h *Host) by(ctx context.Context) time.Time {
	if t, ok := ctx.Deadline(); ok {
		return t
	}
	return h.c.Now().Add(h.c.RequestTime)
}
