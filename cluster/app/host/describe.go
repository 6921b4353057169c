package host

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// Graph is the plan of an application that runs here. It is immutable. Error: fault.UnknownApp.
func (h *Host) Graph(name string) (*plan.Graph, error) {
	v, err := h.running(name)
	if err != nil {
		return nil, err
	}
	return v.graph, nil
}

// DrawApp draws the topology of an application that runs here: as text, ascii, mermaid, dot or json. Errors:
// fault.UnknownApp, fault.InvalidRequest for another form.
func (h *Host) DrawApp(_ caller.Who, name, form string) (string, error) {
	g, err := h.Graph(name)
	if err != nil {
		return "", err
	}
	switch form {
	case "text":
		return plan.Text(g), nil
	case "ascii":
		return plan.ASCII(g), nil
	case "mermaid":
		return plan.Mermaid(g), nil
	case "dot":
		return plan.Dot(g), nil
	case "json":
		b, err := plan.JSON(g)
		return string(b), err
	}
	return "", fault.New(fault.InvalidRequest, "a topology has no form %q", form).
		WithHint("text, ascii, mermaid, dot or json")
}

// DescribeApp describes an application that runs here: its sub-topologies, state stores, tasks and their lag. With countRows it
// scans every row of the state stores. It blocks on the disk and on the application's group coordinator. Errors:
// fault.UnknownApp, an error of the offset fetch, and that of ctx.
func (h *Host) DescribeApp(ctx context.Context, who caller.Who, name string, countRows bool) (app.Description, error) {
	v, err := h.running(name)
	if err != nil {
		return app.Description{}, err
	}
	r := v.report()
	d := app.Description{
		Name: name, State: withBlocked(stateOf(r.Paused), BlockedActors(r.Tasks)), Subs: []app.Sub{}, Stores: []app.Store{},
		Tasks: []app.TaskDetail{}, RowsCounted: countRows, Degraded: v.degraded(h.c.wall()),
	}
	if v.shared {
		d.Hosts = []app.Host{{Member: v.self, CaughtUp: slices.Clone(*v.caughtUp.Load())}}
	}
	for _, sub := range v.graph.Subs {
		s := app.Sub{ID: sub.ID, Inputs: orEmpty(sub.SourceTopics()), Outputs: orEmpty(sub.SinkTopics()), Stores: []string{}}
		for _, store := range sub.Stores {
			s.Stores = append(s.Stores, store.Name)
		}
		for _, topic := range s.Inputs {
			s.Tasks = max(s.Tasks, h.partitions(topic))
		}
		d.Subs = append(d.Subs, s)
	}
	if d.Tasks, err = h.taskDetails(ctx, who, v, r.Tasks); err != nil {
		return app.Description{}, fmt.Errorf("describe application %s: %w", name, err)
	}
	for _, t := range d.Tasks {
		d.LagRecords += t.LagRecords
	}
	for _, s := range v.graph.Stores {
		described := describeStore(s)
		if countRows {
			if described.Rows, described.Bytes, err = v.countRows(ctx, s); err != nil {
				return app.Description{}, fmt.Errorf("count the rows of store %s of %s: %w", s.Name, name, err)
			}
		}
		d.Stores = append(d.Stores, described)
	}
	globals, err := v.describeGlobals(ctx, countRows)
	d.Stores = append(d.Stores, globals...)
	return d, err
}

// AddDescription merges a host's description of the application as a whole, and returns the host's standbys that have caught up.
func AddDescription(d *app.Description, part app.Description) (caughtUp []string) {
	if d.Name == "" {
		d.Name, d.State, d.Subs, d.Stores, d.RowsCounted = part.Name, part.State, part.Subs, part.Stores, part.RowsCounted
	} else if d.RowsCounted {
		for i := range min(len(d.Stores), len(part.Stores)) {
			if d.Stores[i].Kind == plan.GlobalKind { // every host has the same rows
				continue
			}
			d.Stores[i].Rows += part.Stores[i].Rows
			d.Stores[i].Bytes += part.Stores[i].Bytes
		}
	}
	if part.State == app.Failed && d.State == app.Running { // that host has blocked actors
		d.State = app.Failed
	}
	d.Degraded = d.Degraded.Plus(part.Degraded)
	for _, h := range part.Hosts {
		caughtUp = h.CaughtUp
	}
	return caughtUp
}

func orEmpty(names []string) []string {
	if names == nil {
		return []string{}
	}
	return names
}

func describeStore(s *plan.Store) app.Store {
	return app.Store{
		Name: s.Name, Kind: s.Kind.String(), Sub: s.Sub, KeyFormat: s.KeyFormat, ValueFormat: s.ValueFormat,
		InMemory: s.InMemory, Changelog: s.Changelog, WindowMs: s.Window.Milliseconds(),
		Sliding: s.Windows.Slides(), GapMs: s.Gap.Milliseconds(),
		RetentionMs: s.Retention.Milliseconds(), Calendar: s.Windows.Calendar(), Rows: -1, Bytes: -1,
	}
}

// countRows counts the committed rows of a store in all tasks that run, and the bytes of their keys and values.
func (v *view) countRows(ctx context.Context, s *plan.Store) (rows, size int64, err error) {
	for name, t := range v.each {
		committed := t.rows()
		if committed == nil || !strings.HasPrefix(name, fmt.Sprintf("%d_", s.Sub)) {
			continue
		}
		n, bytes, err := countIn(ctx, committed, s)
		if err != nil {
			return 0, 0, err
		}
		rows, size = rows+n, size+bytes
	}
	return rows, size, nil
}

// countIn counts in pages, so that no iterator stays open for long.
func countIn(ctx context.Context, committed *task.View, s *plan.Store) (rows, size int64, err error) {
	var lo []byte
	for more := true; more; {
		if err := ctx.Err(); err != nil {
			return 0, 0, err
		}
		n := 0
		more = false
		err := committed.Range(s, lo, nil, false, func(key, value []byte) bool {
			if n++; n > countPage {
				lo, more = append([]byte(nil), key...), true
				return false
			}
			rows++
			size += int64(len(key) + len(value))
			return true
		})
		if err != nil {
			return 0, 0, err
		}
	}
	return rows, size, nil
}

// countPage is how many rows one iterator counts.
const countPage = 10_000

// taskDetails adds committed offsets and disk usage to the reports of tasks.
func (h *Host) taskDetails(ctx context.Context, who caller.Who, v *view, tasks []app.Task) ([]app.TaskDetail, error) {
	g := v.graph
	infos, err := h.c.States.List()
	if err != nil {
		return nil, err
	}
	size := map[string]int64{}
	for _, i := range infos {
		size[i.Task] = i.Bytes
	}
	out := make([]app.TaskDetail, len(tasks))
	var parts []Partition
	for i, t := range tasks {
		id, err := task.ParseID(g.App + "/" + t.Task)
		must(err == nil, "task %s of %s has no id", t.Task, g.App)
		out[i] = app.TaskDetail{Task: t, StateBytes: size[id.String()], Inputs: []app.Input{}}
		if rows := v.task(t.Task).rows(); rows != nil {
			out[i].CacheHits, out[i].CacheMisses = rows.CacheUse()
		}
		for _, topic := range g.Subs[id.Sub].SourceTopics() {
			if int(id.Partition) < h.partitions(topic) {
				out[i].Inputs = append(out[i].Inputs, app.Input{Topic: topic, Partition: id.Partition, Committed: -1, End: -1})
				parts = append(parts, Partition{topic, id.Partition})
			}
		}
	}
	committed, bounds, err := h.positions(ctx, who, g.App, parts)
	if err != nil {
		return nil, err
	}
	n := 0
	for i := range out {
		for j := range out[i].Inputs {
			in, b := &out[i].Inputs[j], bounds[n]
			in.Committed = max(committed[n].Offset, -1)
			if rows := v.task(tasks[i].Task).rows(); rows != nil { // without lag, queries see every record
				in.Committed = rows.Applied(in.Topic, in.Committed)
			}
			if b.Err == nil {
				in.End = b.End
				in.LagRecords = lagOf(committed[n].Note, in.Committed, b)
			}
			out[i].LagRecords += in.LagRecords
			n++
		}
	}
	return out, nil
}

// positions returns an application's committed offsets, and the start and end offsets of the partitions, in the order of parts. An
// offset of an earlier topic counts as 0, since its task is going to start over.
func (h *Host) positions(ctx context.Context, who caller.Who, name string, parts []Partition) ([]Position, []Bounds, error) {
	if len(parts) == 0 {
		return nil, nil, nil
	}
	at, err := h.committed(ctx, who, name, parts)
	if err != nil {
		return nil, nil, err
	}
	b, err := caller.Await(ctx, func(done func([]Bounds)) { h.c.Port.Bounds(who, parts, h.by(ctx), done) })
	if err != nil {
		return nil, nil, err
	}
	ids, err := h.identities(ctx, who, at)
	if err != nil {
		return nil, nil, err
	}
	for i, is := range ids {
		if b[i].Err = first(b[i].Err, is.err); is.recreated {
			at[i].Offset, at[i].Note = 0, ""
		}
	}
	return at, b, nil
}

// coordinatorBackoff is the wait before a request to a starting or moving coordinator is retried.
const coordinatorBackoff = 20 * time.Millisecond

// committed reads an application's committed offsets; nil parts means all. It retries, because the coordinator may be starting.
func (h *Host) committed(ctx context.Context, who caller.Who, name string, parts []Partition) ([]Position, error) {
	for by := h.by(ctx); ; {
		c, err := caller.Await(ctx, func(done func(Committed)) { h.c.Port.Committed(who, name, parts, by, done) })
		if err = first(err, c.Err); !fault.CodeOf(err).Retryable() || !h.c.Now().Before(by) {
			return c.Positions, err
		}
		if ended := backoff.Sleep(ctx, coordinatorBackoff); ended != nil {
			return nil, fmt.Errorf("%w: %w", err, ended)
		}
	}
}
