package relay

// The report of an application is put together from those of its hosts. It begins with the tasks of the metadata table, all shown as
// moving. Each host's counters are added, and its report of a task replaces the entry only if the table assigns that task to it.
//
// Say task 0_1 has just moved from node 2 to node 3. Node 2 may still report it, and is ignored for that task, but its counters count. If
// node 3 does not respond in time, 0_1 stays moving. So a host that is down only makes a report less complete.

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// reportTimeout is how long a host may take to report what it has in memory.
const reportTimeout = 2 * time.Second

// bystanderTimeout replaces reportTimeout for a host whose report is not needed.
const bystanderTimeout = 100 * time.Millisecond

// reportApps is the forwarded form of Applications.Apps.
type reportApps struct {
	Who      broker.Who
	Deadline time.Time
}

func (q reportApps) until() time.Time { return q.Deadline }

func (q reportApps) run(_ context.Context, p broker.Inner) any {
	return responses[app.Report]{p.Apps(q.Who)}
}

// Apps implements broker.Applications.
func (r *Relay) Apps(who broker.Who) []app.Report {
	return r.apps(who, func(record.MemberID) bool { return true })
}

// PromptApp returns an App that hardly waits for the hosts without a task of the application, which add only the counters of their former
// tasks. On a single node r is nil, and local is used.
func (r *Relay) PromptApp(local broker.Inner) func(broker.Who, string) (app.Report, error) {
	if r == nil {
		return local.App
	}
	return r.promptApp
}

func (r *Relay) promptApp(who broker.Who, name string) (app.Report, error) {
	owners := map[record.MemberID]bool{}
	for _, t := range r.Table().App(name).Tasks {
		owners[t.Member] = true
	}
	for _, a := range r.apps(who, func(m record.MemberID) bool { return owners[m] }) {
		if a.Name == name {
			return a, nil
		}
	}
	return r.Inner.App(who, name)
}

// apps reports all applications. A host for which needed is false gets only bystanderTimeout.
func (r *Relay) apps(who broker.Who, needed func(record.MemberID) bool) []app.Report {
	t := r.Table()
	to := []record.MemberID{r.o.Self}
	whole := map[string]app.Report{}
	for name, a := range t.Apps {
		if _, connector := placement.ConnectorOf(name); len(a.Hosts) > 0 && !connector {
			to = append(to, r.hosts(a)...)
			whole[name] = emptyReport(name, a.Paused, unreportedTasks(a))
		}
	}
	slices.Sort(to)
	q := reportApps{who, r.o.Now().Add(reportTimeout)}
	waits := map[record.MemberID]func(context.Context) outcome[responses[app.Report]]{}
	for _, m := range slices.Compact(to) {
		waits[m] = start[responses[app.Report]](r, m, q, r.isAlive)
	}
	for m, wait := range waits {
		ctx, cancel := context.Background(), func() {}
		if m != r.o.Self && !needed(m) {
			ctx, cancel = context.WithTimeout(ctx, bystanderTimeout)
		}
		o := wait(ctx)
		cancel()
		for _, part := range o.a.All {
			is, ok := whole[part.Name]
			if !ok { // the application has only just started
				is = emptyReport(part.Name, false, []app.Task{})
			}
			is.Paused = is.Paused || part.Paused
			is.PauseReason = max(is.PauseReason, part.PauseReason)
			is.AddCounts(part)
			for _, task := range part.Tasks {
				if i, ok := owned(is.Tasks, task.Task, m); ok {
					is.Tasks[i] = host.Located(task, t.App(part.Name))
				}
			}
			whole[part.Name] = is
		}
	}
	all := slices.AppendSeq([]app.Report{}, maps.Values(whole))
	slices.SortFunc(all, func(a, b app.Report) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// emptyReport is the report of an application before any host has reported on it.
func emptyReport(name string, paused bool, tasks []app.Task) app.Report {
	return app.Report{
		Name: name, Paused: paused, Tasks: tasks, Operators: []app.Operator{}, Inputs: []app.Traffic{}, Outputs: []app.Traffic{},
	}
}

// unreportedTasks returns the tasks of an application, sorted by name, as they are shown if their hosts do not report them.
func unreportedTasks(a *placement.App) []app.Task {
	tasks := []app.Task{}
	for _, name := range slices.Sorted(maps.Keys(a.Tasks)) {
		tasks = append(tasks, host.Located(app.Task{Task: name, State: app.TaskMoving, Epoch: a.Tasks[name].Epoch}, a))
	}
	return tasks
}

// owned finds a task among the result of unreportedTasks, if the task is assigned to the given node.
func owned(tasks []app.Task, name string, by record.MemberID) (int, bool) {
	i, ok := slices.BinarySearchFunc(tasks, name, func(t app.Task, name string) int { return cmp.Compare(t.Task, name) })
	return i, ok && tasks[i].Member == by
}

// App implements broker.Applications.
func (r *Relay) App(who broker.Who, name string) (app.Report, error) {
	for _, a := range r.Apps(who) {
		if a.Name == name {
			return a, nil
		}
	}
	return r.Inner.App(who, name)
}

// ListApps implements broker.Applications.
func (r *Relay) ListApps(who broker.Who) []app.Listing { return host.Listings(r.Apps(who)) }

// drawApp is the forwarded form of Applications.DrawApp.
type drawApp struct {
	Who       broker.Who
	App, Form string
	Deadline  time.Time
}

type drawing struct{ Text string }

func (q drawApp) until() time.Time { return q.Deadline }

func (q drawApp) run(_ context.Context, p broker.Inner) any {
	text, err := p.DrawApp(q.Who, q.App, q.Form)
	return orError(drawing{text}, err)
}

// DrawApp implements broker.Applications. It uses the local topology, or that of the first host that responds.
func (r *Relay) DrawApp(who broker.Who, name, form string) (string, error) {
	var o outcome[drawing]
	for _, m := range slices.Insert(r.hosts(r.Table().App(name)), 0, r.o.Self) {
		o = start[drawing](r, m, drawApp{who, name, form, r.o.Now().Add(reportTimeout)}, r.hosting(name))(context.Background())
		if !hostGone(o.err) && fault.CodeOf(o.err) != fault.RequestTimedOut {
			break
		}
	}
	return o.a.Text, o.err
}

// describeApp is the forwarded form of Applications.DescribeApp.
type describeApp struct {
	Who       broker.Who
	App       string
	CountRows bool
	Deadline  time.Time
}

func (q describeApp) until() time.Time { return q.Deadline }

func (q describeApp) run(ctx context.Context, p broker.Inner) any {
	return orError(p.DescribeApp(ctx, q.Who, q.App, q.CountRows))
}

// DescribeApp implements broker.Applications. A host that is down is listed with its error, and its tasks are shown as moving.
func (r *Relay) DescribeApp(ctx context.Context, who broker.Who, name string, countRows bool) (app.Description, error) {
	a := r.Table().App(name)
	if len(a.Hosts) == 0 {
		return r.Inner.DescribeApp(ctx, who, name, countRows)
	}
	hosts := r.hosts(a)
	parts := atAll[app.Description](ctx, r, hosts, describeApp{who, name, countRows, r.deadlineOf(ctx)}, r.hosting(name))
	var d app.Description
	tasks := unreportedTasks(a)
	d.Tasks = make([]app.TaskDetail, len(tasks))
	for i, t := range tasks {
		d.Tasks[i] = app.TaskDetail{Task: t, Inputs: []app.Input{}}
	}
	for _, m := range hosts {
		h := app.Host{Member: m, Workers: a.Hosts[m].Workers, Fingerprint: a.Hosts[m].Fingerprint}
		switch part := parts[m]; {
		case hostGone(part.err):
			h.Error = part.err.Error()
		case part.err != nil:
			return app.Description{}, part.err
		default:
			h.CaughtUp = host.AddDescription(&d, part.a)
		}
		for _, t := range parts[m].a.Tasks {
			if i, ok := owned(tasks, t.Task.Task, m); ok {
				t.Task = host.Located(t.Task, a)
				d.Tasks[i] = t
				d.LagRecords += t.LagRecords
			}
		}
		d.Hosts = append(d.Hosts, h)
	}
	if d.Name == "" {
		return app.Description{}, parts[hosts[0]].err
	}
	return d, nil
}
