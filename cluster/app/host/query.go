package host

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
	"github.com/millstream-io/millstream/topology/task"
	"github.com/millstream-io/millstream/topology/window"
)

// QueryRow reads one committed row of a store of an application that runs here; see topology.Get, which has types. It
// may read the disk, on the caller's goroutine, and never waits for a task. Errors are those of topology.Querier.
func (h *Host) QueryRow(ctx context.Context, _ caller.Who, g query.Get) (query.Got, error) {
	t, err := h.queried(ctx, g.Target)
	if err != nil {
		return query.Got{}, err
	}
	return h.readRow(ctx, t, g)
}

func (h *Host) readRow(ctx context.Context, t *queried, g query.Get) (query.Got, error) {
	p := g.Partition
	if p == query.AnyPartition {
		p = t.owner(g.Owner)
	}
	got := query.Got{Partition: p, Window: t.windowSize(g.Row)}
	view, err := t.currentView(ctx, p)
	if err == nil {
		got.Value, got.Found, err = view.Get(t.store, nil, g.Row)
	}
	h.c.Observer.queriedRow(g.App, got.Found, err)
	if err != nil {
		return query.Got{}, t.failed(p, err)
	}
	return got, nil
}

// partBytes is the size at which QueryRows ends a part.
const partBytes = 64 << 10

// QueryRows is QueryRow for many keys of one Target, in order. A part is read when the previous one has been consumed.
func (h *Host) QueryRows(ctx context.Context, _ caller.Who, gets []query.Get) iter.Seq[[]query.Answer] {
	return func(yield func([]query.Answer) bool) {
		for next := 0; next < len(gets); {
			t, err := h.queried(ctx, gets[next].Target)
			part := make([]query.Answer, 0, len(gets)-next)
			for bytes := 0; next < len(gets) && bytes < partBytes; next++ {
				a := query.Answer{Index: next, Err: err}
				if err == nil {
					a.Got, a.Err = h.readRow(ctx, t, gets[next])
				}
				bytes += len(a.Got.Value)
				if a.Err != nil {
					bytes += len(a.Err.Error())
				}
				part = append(part, a)
			}
			if !yield(part) {
				return
			}
		}
	}
}

// queried is the state store that a query reads.
type queried struct {
	app    *view
	store  *plan.Store
	tasks  int // of its sub-topology
	spread int // how many of those tasks hold its keys
}

// queried finds a state store and checks that it has the kind and formats that the caller expects.
func (h *Host) queried(ctx context.Context, want query.Target) (*queried, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	v, err := h.running(want.App)
	if err != nil {
		return nil, err
	}
	named := func(s *plan.Store) bool { return s.Name == want.Store }
	if at := slices.IndexFunc(v.graph.Globals, named); at >= 0 { // a global table's copy needs no lease
		s := v.graph.Globals[at]
		return &queried{app: v, store: s, tasks: 1, spread: 1}, fits(s, want)
	}
	at := slices.IndexFunc(v.graph.Stores, named)
	if at < 0 {
		return nil, unknownStore(v.graph, want.Store)
	}
	t := &queried{app: v, store: v.graph.Stores[at]}
	if err := fits(t.store, want); err != nil {
		return nil, err
	}
	if v.shared && !h.c.Now().Before(*v.lease.Load()) {
		return nil, fault.New(fault.TaskNotRunning, "node %d has no lease for the tasks of %q: others may have newer rows", v.self, want.App).
			WithHint("ask again in a moment, or ask another node")
	}
	sub := v.graph.Subs[t.store.Sub]
	for _, n := range sub.Sources {
		p := h.partitions(n.Topic)
		t.tasks = max(t.tasks, p)
		if reaches(n, t.store.Node, map[*plan.Node]bool{}) {
			t.spread = max(t.spread, p)
		}
	}
	if t.spread == 0 {
		t.spread = t.tasks
	}
	if t.tasks == 0 { // the application has just started, and is creating its input topics
		return nil, t.notRunning(0)
	}
	return t, nil
}

func unknownStore(g *plan.Graph, name string) error {
	var names []string
	for _, s := range slices.Concat(g.Stores, g.Globals) {
		names = append(names, s.Name)
	}
	hint := "it keeps none"
	if len(names) > 0 {
		hint = "it has: " + strings.Join(names, ", ")
	}
	return fault.New(fault.UnknownStore, "application %q has no store %q", g.App, name).WithHint("%s", hint)
}

// fits returns why a state store is not what the caller expects, or nil.
func fits(s *plan.Store, want query.Target) error {
	const hint = "use the handle that the application declares the store with"
	if s.Kind == plan.StoreSuppress {
		return fault.New(fault.InvalidRequest, "store %q of %q has what Suppress holds back: it has no rows to be asked for",
			s.Name, want.App).WithHint("ask the store of the table in front of it")
	}
	if s.Kind != want.Kind {
		return fault.New(fault.InvalidRequest, "store %q of %q is a %s store, not a %s store",
			s.Name, want.App, s.Kind, want.Kind).WithHint(hint)
	}
	if s.Kind == plan.StoreWindow && s.Window == 0 {
		return fault.New(fault.InvalidRequest, "store %q of %q is the buffer of a join: it has no rows to be asked for",
			s.Name, want.App).WithHint("ask a store of what the join gives out")
	}
	for _, e := range []struct{ what, has, want string }{
		{"keys", s.KeyFormat, want.KeyFormat}, {"values", s.ValueFormat, want.ValueFormat},
	} {
		if e.has != "" && e.want != "" && e.has != e.want {
			return fault.New(fault.InvalidRequest, "the %s of store %q of %q are %s, not %s", e.what, s.Name, want.App,
				e.has, e.want).WithHint(hint)
		}
	}
	return nil
}

// reaches reports whether records flow from one operator to another within their sub-topology.
func reaches(from, to *plan.Node, seen map[*plan.Node]bool) bool {
	if from == to {
		return true
	}
	if seen[from] {
		return false
	}
	seen[from] = true
	return slices.ContainsFunc(from.Next, func(n *plan.Node) bool { return reaches(n, to, seen) })
}

// windowSize is the size of the window that a row key begins with, 0 where the store has none.
func (t *queried) windowSize(row []byte) time.Duration {
	if t.store.Window <= 0 { // SplitKey would make an error for most of its keys
		return t.store.Window
	}
	if start, _, err := window.SplitKey(row); err == nil {
		return time.Duration(t.store.Windows.End(start)-start) * time.Millisecond
	}
	return t.store.Window
}

// owner returns the partition of a key, by the partitioner of producers and repartition topics.
func (t *queried) owner(key []byte) record.Partition {
	if t.spread == 0 {
		return 0
	}
	return record.PartitionFor(key, t.spread)
}

// view is the committed rows of a task that runs. Error: fault.TaskNotRunning.
func (t *queried) view(p record.Partition) (*task.View, error) {
	if p < 0 || int(p) >= t.tasks {
		return nil, fault.New(fault.InvalidRequest, "store %q of %q has no partition %d, it has %d",
			t.store.Name, t.app.graph.App, p, t.tasks).WithHint("partitions count from 0")
	}
	if t.store.Global() {
		return t.globalView()
	}
	name := placement.TaskName(t.store.Sub, p)
	s := t.app.task(name)
	if rows := s.rows(); rows != nil {
		return rows, nil
	}
	return nil, t.app.notRunning(name, s)
}

// rows are the committed rows of a task; nil while it does not run.
func (t *shown) rows() *task.View {
	if t == nil || t.attempt == nil {
		return nil
	}
	return t.attempt.rows.Load()
}

// notRunning says why a task has no rows to read, and how far it is.
func (v *view) notRunning(name string, t *shown) error {
	full, state, hint := v.graph.App+"/"+name, app.TaskStarting, "ask again in a moment"
	if t != nil {
		state = t.state
	}
	var far strings.Builder
	switch at := v.table.Load().Tasks[name]; {
	case !v.shared:
	case v.elsewhere(name) != 0:
		state = app.TaskMoving
		fmt.Fprintf(&far, " to node %d", at.Member)
	case at.Release && at.Next != 0:
		state = app.TaskMoving
		fmt.Fprintf(&far, " to node %d", at.Next)
	case state == app.TaskMoving:
		fmt.Fprintf(&far, " away from node %d", v.self)
	default:
		fmt.Fprintf(&far, " on node %d", v.self)
	}
	switch state {
	case app.TaskRestoring:
		for _, r := range t.report(v.graph.App, name).Restoring {
			fmt.Fprintf(&far, ", store %s is at offset %d of %d", r.Store, r.Next, r.End)
		}
	case app.TaskFailed, app.TaskStopped:
		hint = "start the application again; its description says what happened"
	}
	return fault.New(fault.TaskNotRunning, "task %s is %s%s", full, state, far.String()).WithHint("%s", hint)
}

// failed converts a read error for the caller. If the attempt has ended meanwhile, another will follow.
func (t *queried) failed(p record.Partition, err error) error {
	if fault.CodeOf(err) != fault.Closing {
		return fmt.Errorf("read store %s of %s: %w", t.store.Name, t.app.graph.App, err)
	}
	return t.notRunning(p)
}

// notRunning says why the task of a partition could not be read just now.
func (t *queried) notRunning(p record.Partition) error {
	if t.store.Global() {
		return t.globalNotRead()
	}
	name := placement.TaskName(t.store.Sub, p)
	s := t.app.task(name)
	if s.rows() != nil { // the next attempt is running already
		s = nil
	}
	return t.app.notRunning(name, s)
}
