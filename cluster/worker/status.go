package worker

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// told is one node's status report, by connector and task.
type told map[string]map[int]nodeTaskState

func workerID(m record.MemberID) string { return fmt.Sprintf("member-%d", m) }

func (w *Worker) tell(q connector.Report) told {
	c, now, all := w.catalog(), w.ports.Now(), told{}
	for _, name := range q.Connectors {
		if d := c.byName[name]; d != nil {
			all[name] = w.statusBoard.tasks(now, d, q.Topics)
			for n, t := range all[name] {
				if t.Placed && q.Tables {
					t.Capture = w.statusBoard.slot(d, n).captureReport(now, q.Flush)
					all[name][n] = t
				}
				if t.Placed && q.Mirror {
					all[name][n] = w.statusBoard.slot(d, n).withProgress(t)
				}
			}
		}
	}
	return all
}

// report encodes the result of tell for another node.
func (w *Worker) report(q connector.Report) []byte {
	b, _ := json.Marshal(w.tell(q)) // on failure, the other node shows that this one does not respond
	return b
}

// present lists the live nodes, and this one.
func (w *Worker) present() []record.MemberID {
	all := []record.MemberID{w.ports.Self}
	for _, m := range w.ports.Port.Table().MembersByID() {
		if !m.Away && m.ID != w.ports.Self {
			all = append(all, m.ID)
		}
	}
	return all
}

type nodeResponse struct {
	from record.MemberID
	m    any
	err  error
}

// askNodes sends a request to the host actors of several nodes concurrently, and waits for all responses.
func (w *Worker) askNodes(to []record.MemberID, within time.Duration, m any) []nodeResponse {
	answers := make(chan nodeResponse, len(to))
	for _, id := range to {
		ref := w.host
		if id != w.ports.Self {
			ref = w.ports.System.On(id, connector.KindName, connector.Name, actors.AnyEpoch)
		}
		ref.Ask(w.ports.Now().Add(within), m, func(m any, err error) { answers <- nodeResponse{id, m, err} })
	}
	all := make([]nodeResponse, len(to))
	for i := range all {
		all[i] = <-answers
	}
	return all
}

// gather collects the reports of the nodes that respond. A node without Connect does not respond.
func (w *Worker) gather(of []*defined, withTopics bool) map[record.MemberID]told {
	q := connector.Report{Topics: withTopics}
	for _, d := range of {
		q.Connectors = append(q.Connectors, d.name)
	}
	return w.gatherFrom(w.present()[1:], q)
}

// gatherFrom collects the reports of some other nodes, and of this one.
func (w *Worker) gatherFrom(others []record.MemberID, q connector.Report) map[record.MemberID]told {
	all := map[record.MemberID]told{}
	for _, a := range w.askNodes(others, briefTimeout, q) {
		var t told
		if r, ok := a.m.(connector.Reported); ok && json.Unmarshal(r.JSON, &t) == nil {
			all[a.from] = t
		}
	}
	all[w.ports.Self] = w.tell(q)
	return all
}

func (w *Worker) status(d *defined, heard map[record.MemberID]told) report.Status {
	s := report.Status{
		Name: d.name, Type: d.kind(), Plugin: d.Plugin, Guarantee: d.Guarantee, Tasks: []report.TaskState{},
		Connector: report.ConnectorState{State: d.Target, WorkerID: workerID(w.ports.Self)}, Warnings: w.warnings(d),
	}
	plugin, _ := w.plugin(d.Plugin)
	s.Snapshots = plugin.Snapshots
	t := w.ports.Port.Table()
	// A user who sees PAUSED or STOPPED relies on nothing being read or written any more.
	switch ending := d.Target != report.Running && len(t.App(placement.ConnectorApp(d.name)).Tasks) > 0; {
	case d.readable() != nil:
		s.Connector.Reason = d.readable().Error()
	case ending:
		s.Connector.State, s.Connector.Reason = report.Running, "its tasks are ending"
	case d.Deleting:
		s.Connector.Reason = d.changeable().Error()
	}
	for n := range d.Tasks {
		if s.Connector.State == report.Stopped {
			break
		}
		task := w.taskState(t, d, n, heard)
		if task.State == report.Paused && d.Target == report.Running {
			s.Connector.State, s.Connector.Reason = report.Paused, task.Reason
		}
		s.Tasks, s.Degraded = append(s.Tasks, task), s.Degraded.Plus(task.Degraded)
	}
	warnOfCopy(t, &s)
	d.warnOfRoutes(&s)
	w.warnOfCopies(t, d, &s)
	w.warnOfUntracked(t, d, &s)
	w.warnOfLeftTables(t, d, &s)
	w.warnOfDeletedInputs(t, d, &s)
	d.warnOfRestore(t, w.ports.Now(), &s)
	if len(s.Tasks) > 0 {
		s.Connector.WorkerID = cmp.Or(s.Tasks[0].WorkerID, s.Connector.WorkerID)
	}
	return s
}

func (w *Worker) taskState(t *placement.Table, d *defined, n int, heard map[record.MemberID]told) report.TaskState {
	if d.Way == wayWebhook {
		return w.webhookState(d, heard)
	}
	at, placed := connector.Placed(t, d.name, n)
	on := at.Member
	if !placed { // show the counters of its last node
		for _, m := range slices.Sorted(maps.Keys(heard)) {
			if is, ok := heard[m][d.name][n]; ok && (on == 0 || is.LastRecord.After(heard[on][d.name][n].LastRecord)) {
				on = m
			}
		}
	}
	is := heard[on][d.name][n]
	s := is.TaskState
	for _, t := range heard { // a task takes its count along, so that of its last node includes those of the earlier ones
		if other := t[d.name][n].Degraded; !placed && other.AtMs > s.Degraded.AtMs {
			s.Degraded = other
		}
	}
	s.Degraded.Warnings = int64(len(s.Warnings))
	switch {
	case placed && is.Placed:
	case placed && heard[on] == nil:
		s.State, s.Reason = report.Unassigned, fmt.Sprintf("node %d does not respond", on)
	case !placed && d.Target == report.Paused:
		s.State, s.Reason, s.FailingSince = report.Paused, "", time.Time{}
	default:
		s.State, s.Reason = report.Unassigned, "it waits for a node that has the plugin "+d.Plugin
		if _, linked := w.plugin(d.Plugin); linked || placed {
			s.Reason = "it is being placed"
		}
	}
	s.ID, s.WorkerID = n, workerID(cmp.Or(on, w.ports.Self))
	return s
}

// Status implements API.
func (w *Worker) Status(ctx context.Context, who caller.Who, name string) (report.Status, error) {
	_, d, err := w.look(ctx, who, name)
	if err != nil {
		return report.Status{}, err
	}
	s := w.withUpstream(ctx, who, d, w.status(d, w.gather([]*defined{d}, false)))
	s.Comparisons = w.lastComparisons(ctx, d)
	return s, nil
}

// TaskStatus implements API.
func (w *Worker) TaskStatus(ctx context.Context, who caller.Who, name string, task int) (report.TaskState, error) {
	s, err := w.Status(ctx, who, name)
	switch {
	case err != nil:
		return report.TaskState{}, err
	case task < 0 || task >= len(s.Tasks):
		return report.TaskState{}, noTask(name, task, len(s.Tasks))
	}
	return s.Tasks[task], nil
}

func noTask(name string, task, count int) error {
	return fault.New(fault.ResourceNotFound, "connector %s has no task %d: it has %d, from 0 on", name, task, count)
}

// List implements API.
func (w *Worker) List(ctx context.Context, who caller.Who, withInfo, withStatus bool) ([]report.Listed, error) {
	a, err := w.requester(who)
	if err != nil {
		return nil, err
	}
	w.catchUpBriefly(ctx)
	theirs := slices.DeleteFunc(w.catalog().sorted(), func(d *defined) bool { return !a.sees(d) })
	var heard map[record.MemberID]told
	if withStatus && len(theirs) > 0 {
		heard = w.gather(theirs, false)
	}
	all := make([]report.Listed, len(theirs))
	for i, d := range theirs {
		all[i].Name = d.name
		if withInfo {
			info := d.info()
			all[i].Info = &info
		}
		if withStatus {
			status := w.withUpstream(ctx, who, d, w.status(d, heard))
			all[i].Status = &status
		}
	}
	return all, nil
}

// Get implements API.
func (w *Worker) Get(ctx context.Context, who caller.Who, name string) (report.Info, error) {
	_, d, err := w.look(ctx, who, name)
	if err != nil {
		return report.Info{}, err
	}
	return d.info(), nil
}

// Tasks implements API. All tasks have the settings of their connector.
func (w *Worker) Tasks(ctx context.Context, who caller.Who, name string) ([]report.Task, error) {
	info, err := w.Get(ctx, who, name)
	all := []report.Task{}
	for _, id := range info.Tasks {
		all = append(all, report.Task{ID: id, Config: info.Config})
	}
	return all, err
}

// Topics implements API. A node forgets its active topics when it restarts.
func (w *Worker) Topics(ctx context.Context, who caller.Who, name string) (report.Topics, error) {
	_, d, err := w.look(ctx, who, name)
	if err != nil {
		return report.Topics{}, err
	}
	return report.Topics{Topics: activeTopics(w.gather([]*defined{d}, true), name)}, nil
}

func activeTopics(heard map[record.MemberID]told, name string) []string {
	all := []string{}
	for _, t := range heard {
		for _, task := range t[name] {
			all = append(all, task.Topics...)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// ResetTopics implements API.
func (w *Worker) ResetTopics(ctx context.Context, who caller.Who, name string) error {
	a, d, err := w.look(ctx, who, name)
	if err != nil {
		return err
	}
	if err := w.forgetTopics(ctx, d); err != nil {
		return w.clientError(err)
	}
	w.askNodes(w.present(), briefTimeout, connector.ForgetTopics{Connector: name}) // a node that does not respond lists no topics either
	a.note("reset connector topics", name, "", nil)
	return nil
}

// Here returns the status of the tasks on this node, for its metrics and health. It does not block, and checks no permission.
func (w *Worker) Here() []report.Status {
	var all []report.Status
	now := w.ports.Now()
	for _, d := range w.catalog().sorted() {
		s, tasks := report.Status{Name: d.name, Type: d.kind(), Plugin: d.Plugin}, w.statusBoard.tasks(now, d, false)
		for _, n := range slices.Sorted(maps.Keys(tasks)) {
			t := tasks[n]
			t.ID = n
			if d.Way == wayWebhook {
				t.State, t.Placed = d.Target, true
			}
			if t.Placed {
				s.Tasks = append(s.Tasks, t.TaskState)
			}
		}
		if len(s.Tasks) > 0 {
			all = append(all, s)
		}
	}
	return all
}
