package worker

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// storedTimeout is how long a status waits for the stored source offsets. Without them it shows an unknown lag.
const storedTimeout = 5 * time.Second

// Mirrors has the calls that only mirrors take. They block, work on any node, and return errors as those of API do. A caller sees the
// mirrors that it would see as connectors.
//
// Unstable: it is for the node's gateways.
type Mirrors struct{ w *Worker }

// MirrorsOf is not a method, because the methods of Worker are public API.
func MirrorsOf(w *Worker) Mirrors { return Mirrors{w} }

// knownMirror is a mirror with its topics. A removed one has only its name and its plugin as a definition.
type knownMirror struct {
	*defined
	removed bool
	topics  []mirror.Topic
}

// knownMirrors also has the removed mirrors whose topics exist. It ascends by name.
func (w *Worker) knownMirrors() (all []knownMirror) {
	t := w.ports.Port.Table()
	topics := topicsByMirror(t)
	for _, d := range w.catalog().sorted() {
		if d.isMirror() {
			all = append(all, knownMirror{defined: d, topics: topics[d.name]})
			delete(topics, d.name)
		}
	}
	for name, left := range topics {
		d := &defined{name: name, stored: stored{Plugin: pluginOf(left), Way: waySource}}
		if was, ok := t.Definition(leftoversKind, name); ok {
			d.owner = was.Owner
		}
		all = append(all, knownMirror{defined: d, removed: true, topics: left})
	}
	slices.SortFunc(all, func(a, b knownMirror) int { return cmp.Compare(a.name, b.name) })
	return all
}

// finished reports whether nothing is left to do for a removed mirror.
func (m knownMirror) finished() bool { return m.removed && !needsItsMirror(m.topics) }

// lookForMirror returns the same error for a mirror that the caller may not see as for one that does not exist.
func (w *Worker) lookForMirror(ctx context.Context, who caller.Who, name string) (requester, knownMirror, error) {
	a, err := w.requester(who)
	if err != nil {
		return a, knownMirror{}, err
	}
	w.catchUpBriefly(ctx)
	for _, m := range w.knownMirrors() {
		if m.name == name && a.sees(m.defined) {
			return a, m, nil
		}
	}
	return a, knownMirror{}, fault.New(fault.ResourceNotFound, "mirror %.250q is not found", name).WithHint("millstream mirror ls")
}

// may checks an ACL on a topic without writing the audit log.
func (a requester) may(op access.Operation, topic string) bool {
	return a.who.Principal == nil || a.w.ports.Guarded.Operations(a.who, topicNamed(topic)).Has(op)
}

// List returns the statuses without their topics, ordered by name.
func (ms Mirrors) List(ctx context.Context, who caller.Who) ([]mirror.Status, error) {
	a, err := ms.w.requester(who)
	if err != nil {
		return nil, err
	}
	ms.w.catchUpBriefly(ctx)
	theirs := slices.DeleteFunc(ms.w.knownMirrors(), func(m knownMirror) bool { return m.finished() || !a.sees(m.defined) })
	all := a.mirrorStatuses(ctx, theirs)
	for i := range all {
		all[i].Topics = nil
	}
	return all, nil
}

// Status also serves a removed mirror, for as long as it has topics.
func (ms Mirrors) Status(ctx context.Context, who caller.Who, name string) (mirror.Status, error) {
	a, m, err := ms.w.lookForMirror(ctx, who, name)
	if err != nil {
		return mirror.Status{}, err
	}
	return a.mirrorStatuses(ctx, []knownMirror{m})[0], nil
}

func (a requester) mirrorStatuses(ctx context.Context, mirrors []knownMirror) (all []mirror.Status) {
	heard := a.w.gatherProgress(mirrors)
	ctx, cancel := a.w.request(ctx, storedTimeout)
	defer cancel()
	for _, m := range mirrors {
		in := a.w.mirrorInput(m, heard)
		if !a.owns(m.owner) { // the owner may list the source anyway, and must see which topic it lacks a permission for
			in.Hidden = func(topic string) bool { return !a.may(access.Describe, topic) }
		}
		if isUnwatched(in) {
			in.Warnings = slices.Concat(in.Warnings, a.unwatchedWarnings(ctx, m))
		}
		in.Missed = a.w.missed.load()
		s := mirrorstatus.Sum(in)
		if s.LagUnknown > 0 || a.w.missed.lacksAny(m.topics) {
			a.w.addStored(ctx, m, &in)
			s = mirrorstatus.Sum(in)
		}
		s.Source, s.Owner, s.Time = cmp.Or(m.shown()["bootstrap.servers"], m.shown()["url"]), m.owner.Name, in.Now
		all = append(all, s)
	}
	return all
}

// addStored completes an input with what only the source offsets know.
func (w *Worker) addStored(ctx context.Context, m knownMirror, in *mirrorstatus.Input) {
	stored, err := w.storedOffsets(ctx, m.defined)
	if err != nil {
		in.Warnings = append(in.Warnings, "the last known lag and losses cannot be read: "+clip(err.Error()))
	} else if w.missed.lacksAny(m.topics) {
		w.missed.learn(w.ports.Port.Table(), stored, m.topics)
	}
	in.Stored, in.Missed = mirror.LastKnown(stored.Positions, m.topics, in.Now), w.missed.load()
}

func (w *Worker) storedOffsets(ctx context.Context, d *defined) (connect.Resume, error) {
	at, err := runner.ReadPositions(ctx, w.bare(d))
	stored := connect.Resume{Positions: make(map[string]connect.Position, len(at.Source))}
	for _, p := range at.Source {
		stored.Positions[p.Where] = p
	}
	return stored, err
}

// gatherProgress asks only the nodes that run tasks of the mirrors.
func (w *Worker) gatherProgress(mirrors []knownMirror) map[record.MemberID]told {
	q, t, hosts := connector.Report{Mirror: true}, w.ports.Port.Table(), map[record.MemberID]bool{}
	for _, m := range mirrors {
		q.Connectors = append(q.Connectors, m.name)
		for n := range m.Tasks {
			if at, placed := connector.Placed(t, m.name, n); placed {
				hosts[at.Member] = true
			}
		}
	}
	return w.gatherFrom(slices.DeleteFunc(w.present()[1:], func(id record.MemberID) bool { return !hosts[id] }), q)
}

func (w *Worker) mirrorInput(m knownMirror, heard map[record.MemberID]told) mirrorstatus.Input {
	t := w.ports.Port.Table()
	in := mirrorstatus.Input{Name: m.name, Now: w.ports.Now(), Topics: m.topics}
	if m.removed {
		in.Halted = mirror.StateRemoved
		return in
	}
	s := w.status(m.defined, heard)
	if in.Warnings = s.Warnings; m.Target != report.Running {
		in.Halted = mirror.StatePaused
		return in
	}
	for n, task := range s.Tasks {
		in.Tasks = append(in.Tasks, mirrorTask(task, placedTask(t, m.name, n, heard)))
	}
	return in
}

// placedTask is zero unless the task is placed on a node that has responded, and runs there with the current settings.
func placedTask(t *placement.Table, name string, n int, heard map[record.MemberID]told) nodeTaskState {
	if at, placed := connector.Placed(t, name, n); placed && heard[at.Member][name][n].Placed {
		return heard[at.Member][name][n]
	}
	return nodeTaskState{}
}

func mirrorTask(s report.TaskState, on nodeTaskState) (task mirrorstatus.Task) {
	if on.Mirror != nil && s.State == report.Running {
		task.Report, task.Warnings = on.Mirror, s.Warnings
	}
	switch {
	case s.State == report.Failed:
		task.Trouble, task.Failed = cmp.Or(s.Trace, "it has failed"), true
	case s.State == report.Paused:
		task.Trouble = "it is held back: " + s.Reason
	case !s.FailingSince.IsZero():
		task.Trouble, task.Disconnected = s.LastError, on.Disconnected
	case s.State == report.Unassigned:
		task.Trouble = s.Reason
	}
	return task
}

// narrowToTopics gives the readers of a mirror's topics only the warnings about those. A promoted topic no longer depends on the tasks,
// nor does one that has taken the name of a copy.
func narrowToTopics(tables []capturestate.Table, metadata *placement.Table, d *defined, heard map[record.MemberID]told) {
	warnings := map[string]string{}
	for n := range d.Tasks {
		if at, _ := connector.Placed(metadata, d.name, n); heard[at.Member][d.name][n].Mirror != nil {
			maps.Copy(warnings, heard[at.Member][d.name][n].Mirror.TopicWarnings())
		}
	}
	for i := range tables {
		t := &tables[i]
		if here := metadata.Topics[t.Topic]; here != nil && !here.Mirrored() {
			*t = capturestate.Table{Connector: t.Connector, Topic: t.Topic, State: capturestate.Running, Stream: t.Stream}
		}
		if warning := warnings[t.Topic]; warning != "" {
			t.Warnings = append(slices.Clip(t.Warnings), warning)
		}
	}
}

// withProgress adds the progress of a mirror's running attempt to a task's status.
func (s *slot) withProgress(t nodeTaskState) nodeTaskState {
	p := s.progress.Status()
	if t.Disconnected = p.OpenFailed; p.Opened {
		t.Mirror = p.Mirror
	}
	return t
}

// Advisories returns the problems of all mirrors for the cluster's health, and names the mirrors. It checks no permission, and may wait
// for other nodes. See mirrorstatus.Advisories for discreet.
func (ms Mirrors) Advisories(discreet bool) (names []string, all []mirror.Problem) {
	mirrors := slices.DeleteFunc(ms.w.knownMirrors(), knownMirror.finished)
	if len(mirrors) == 0 {
		return nil, nil
	}
	heard := ms.w.gatherProgress(mirrors)
	for _, m := range mirrors {
		if !m.removed {
			names = append(names, m.name)
		}
		all = append(all, mirrorstatus.Advisories(mirrorstatus.Sum(ms.w.mirrorInput(m, heard)), discreet)...)
	}
	return names, all
}

// Metrics returns the figures of all mirrors, and of their tasks on this node. It does not block, and checks no permission.
func (ms Mirrors) Metrics() (all []mirrorstatus.Metrics) {
	w, now := ms.w, ms.w.ports.Now()
	for _, m := range slices.DeleteFunc(w.knownMirrors(), knownMirror.finished) {
		one := mirrorstatus.Metrics{Mirror: m.name, Paused: m.Target != report.Running}
		var tasks map[int]nodeTaskState
		if !one.Paused {
			tasks = w.statusBoard.tasks(now, m.defined, false)
		}
		for _, n := range slices.Sorted(maps.Keys(tasks)) {
			if p := w.statusBoard.slot(m.defined, n).progress.Status(); tasks[n].Placed && p.Mirror != nil {
				task := mirrorstatus.MetricsOf(p.Mirror, p.Opened, now)
				task.Task, task.Copied = n, p.MirrorCopied
				one.Tasks = append(one.Tasks, task)
			}
		}
		all = append(all, one)
	}
	return all
}
