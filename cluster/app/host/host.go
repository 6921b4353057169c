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
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/shelf"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// Config is what a Host works with.
type Config struct {
	Port   Port
	System *actors.System // has the kinds of tasks and standbys, with Host.Open and OpenStandby, and tells Host.Stopped
	States state.States   // the rows of tasks

	// StateMemory tells, by application, what States has in memory of rows that are on the disk. It may block. May be nil.
	StateMemory func() map[string]int64

	Self         record.MemberID
	Shared       bool          // others may host the same applications
	Job          bool          // it is a process of its own, which no command of a member reaches
	Workers      int           // that run tasks
	CleanupDelay time.Duration // how long rows are kept of tasks that live elsewhere

	Now             func() time.Time
	Logger          *slog.Logger
	CommitInterval  time.Duration // between two commits of a task
	RequestTime     time.Duration // for what is asked without a deadline
	OnlyKnownTopics bool          // make no topic because a topology names it
	Observer        Observer

	MaxTransactionTimeout time.Duration // that the cluster allows; 0: any

	// Writers lists the applications that write a topic, as far as the cluster knows them. It must not block, and may be nil.
	Writers func(topic string) []*plan.Graph

	// TaskPorts may stand between a task and what the host gives it; tests only.
	TaskPorts func(task.Ports) task.Ports
}

func (c Config) tasks(p task.Ports) task.Ports {
	if c.TaskPorts != nil {
		return c.TaskPorts(p)
	}
	return p
}

// Observer is told what a host does. A function that is nil is not called; none may block.
type Observer struct {
	// Runs is called before all else that is told of an application, and what it returns when that has stopped.
	Runs func(app string) (stopped func())
	// Task returns the observer of one life of a task, which tells next the same.
	Task func(id task.ID, next task.Observer) task.Observer
	// QueriedRow and QueriedPage are called after each query.
	QueriedRow  func(app string, found bool, err error)
	QueriedPage func(app string, rows int, err error)
	// Moved is called when a task has come from another host, and Fenced when a "write", "commit" or "trim" was refused because a
	// newer life of its task has begun.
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

// inside is who asks where nobody else does.
var inside = caller.Local("applications")

// Host runs applications. It is safe for concurrent use.
type Host struct {
	c      Config
	shelf  *shelf.Shelf // is c.States
	ref    actors.Ref
	appSet atomic.Pointer[appSet]
	closed chan struct{} // closed when every Run is to end

	globalActors atomic.Uint64 // of global tables and of surveys, that have begun
	sizes        atomic.Pointer[sizes]
	sizing       *pool.Pool // finds them for those who do not wait
}

// appSet is who runs here, and who did. It is immutable.
type appSet struct {
	running map[string]*view
	past    map[string]*plan.Graph // at most maxPast
}

// maxPast bounds how many applications are remembered that do not run any more.
const maxPast = 64

// New makes a host and registers its own kinds of actors in the system. Start begins its work.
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

// Close ends every Run and returns when they have: their tasks finish what they have read, which stopTimeout bounds, and
// user code that does not come back is waited for. No application is taken in afterwards.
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

// find returns an application that runs here; nil: it does not.
func (h *Host) find(name string) *view { return h.appSet.Load().running[name] }

// running finds an application that runs here. Error: fault.UnknownApp.
func (h *Host) running(name string) (*view, error) {
	if v := h.find(name); v != nil {
		return v, nil
	}
	where := "this member"
	if h.c.Shared && len(h.c.Port.App(name).Hosts) == 0 {
		where = "any member"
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

// tell tells the core of an application.
func (h *Host) tell(v *view, in any) { h.ref.Tell(toApp{v, in}) }

// ask asks the host's actor for what it may refuse, and waits: it answers at once, and who gave up before would not know
// whether he has to take it back. After Close the answer is ErrClosed.
func (h *Host) ask(m any) error {
	response := make(chan error, 1)
	h.ref.Ask(h.c.Now().Add(forEver), m, func(_ any, err error) { response <- err })
	err := <-response
	if err != nil && h.closing() {
		return ErrClosed
	}
	return err
}

// by is when a request of ctx has to be answered.
func (h *Host) by(ctx context.Context) time.Time {
	if t, ok := ctx.Deadline(); ok {
		return t
	}
	return h.c.Now().Add(h.c.RequestTime)
}
