package worker

// The state of a captured table has three sources:
//
//   - the checkpoint of the running task, from its node;
//   - without one, the connector's source offsets, so that a paused or failed connector needs no database;
//   - the tables that SQL has found in the database since the task last listed them. They wait for a snapshot.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// storedTablesAge is how long the tables from source offsets are used.
const storedTablesAge = 10 * time.Second

// captureReport is the part of a task's status that concerns captured tables.
type captureReport struct {
	Now        time.Time                `json:"now"`            // by the clock of the checkpoint
	Began      time.Time                `json:"began,omitzero"` // of the running attempt
	Barrier    uint64                   `json:"barrier"`
	Requested  uint64                   `json:"requested"`
	Checkpoint *capturestate.Checkpoint `json:"checkpoint,omitempty"` // of the running attempt
}

func (s *slot) captureReport(now time.Time, flush bool) *captureReport {
	b := s.progress.Barrier()
	if flush {
		b.Request()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r := &captureReport{Now: now, Began: s.began, Barrier: b.ID, Requested: b.Requested()}
	if p := s.progress.Status(); p.Opened {
		r.Checkpoint = p.Checkpoint
	}
	return r
}

// behind reports whether the running attempt has not caught up for capturestate.MaxBehind. r may be nil.
func (r *captureReport) behind() bool {
	old := func(t time.Time) bool { return r.Now.Sub(t) >= capturestate.MaxBehind }
	return r != nil && !r.Began.IsZero() && old(r.Began) && (r.Checkpoint == nil || old(r.Checkpoint.CompleteAt))
}

// captureConnector is what this node knows of one connector. Its times are by this node's clock.
type captureConnector struct {
	capturestate.Checkpoint
	generation uint64
	storedAt   time.Time // when Tables was read from the source offsets; zero if it is from a task
	silent     bool      // its plugin reports no tables
}

// captureTask is the status of one task.
type captureTask struct {
	captureReport
	state    capturestate.State
	reason   string
	outdated bool // it runs on a node of release 0.3.0

	unanswered bool
}

// capturesChanges reports whether a connector may have captured tables.
func (w *Worker) capturesChanges(d *defined) bool {
	p, _ := w.plugin(d.Plugin)
	return p.Changes && p.Source != nil
}

// listCaptured renews the state of such a connector.
func (w *Worker) listCaptured(d *defined, s *sourceState) {
	c, began := &s.capture, w.ports.Now()
	if c.generation != d.Generation {
		w.readStoredTables(d, c)
	}
	if c.silent {
		return
	}
	task := w.captureTask(d, 0, false)
	if now := task.Checkpoint; now != nil {
		c.Tables, c.ListedAt, c.generation, c.storedAt = now.Tables, began.Add(now.ListedAt.Sub(task.Now)), d.Generation, time.Time{}
	} else if began.Sub(c.storedAt) >= storedTablesAge && !task.unanswered || task.outdated {
		w.readStoredTables(d, c)
	}
	unlisted := w.unlistedTables(d, *c)
	if len(unlisted) > 0 && task.Checkpoint != nil {
		w.captureTask(d, 0, true) // it need not wait for table.poll.interval.ms
	}
	s.tables, s.unanswered = nil, task.unanswered
	for _, t := range slices.Concat(c.Tables, unlisted, w.furtherTopics(d, s)) {
		s.tables = append(s.tables, w.topicStates(d, task, t)...)
	}
	if denied := func(t capturestate.Table) bool { return !w.mayWrite(d, t.Topic) }; slices.ContainsFunc(s.tables, denied) {
		s.written = w.storedTopics(w.ports.Port.Table(), d, s.written)
		s.tables = slices.DeleteFunc(s.tables, func(t capturestate.Table) bool { return denied(t) && !s.written.names[t.Topic] })
	}
}

func (w *Worker) topicStates(d *defined, task captureTask, t capturestate.SourceTable) (all []capturestate.Table) {
	one := capturestate.Table{
		Connector: d.name, Schema: t.Schema, Name: t.Name, State: task.state, Reason: task.reason, Snapshot: t.Snapshot, Unlogged: t.Unlogged,
		Warnings: t.Warnings, Dropped: t.Dropped, Milestones: t.Milestones, Behind: task.behind(), Outdated: task.outdated,
		Caveat: t.Caveat,
	}
	if c := task.Checkpoint; c != nil {
		one.CheckedMs = max(c.ListedAt.UnixMilli(), c.CompleteAt.UnixMilli())
	}
	if t.Shape != "" {
		one.Shape = fmt.Sprintf("%s-%x", t.Shape, d.Generation)
	}
	for _, one.Topic = range t.Topics {
		one.Warnings = t.Warnings
		if id := t.TopicIDs[one.Topic]; id != "" && !w.hasTopic(one.Topic, id) {
			one.Warnings = append(slices.Clip(t.Warnings), fmt.Sprintf("topic %s was deleted or restored, and may lack rows of table %q: "+
				"if this warning stays, run %s", one.Topic, t.Schema+"."+t.Name, capturestate.SnapshotCommand(d.name, t.Schema+"."+t.Name)))
		}
		all = append(all, one)
	}
	return all
}

func (w *Worker) hasTopic(name, id string) bool {
	t, exists := w.ports.Port.Table().Topic(name)
	return exists && t.ID.String() == id
}

// readStoredTables keeps the tables of c if it fails.
func (w *Worker) readStoredTables(d *defined, c *captureConnector) {
	ctx, cancel := w.request(context.Background(), briefTimeout)
	defer cancel()
	s := w.newACLCheck(d.owner, nil).prepare(d)
	l := s.attempt(w.ports.Port, w.task(s, 0, 1))
	if len(s.problems) > 0 { // a secret may be missing; the offsets have the topics that the transforms have chosen
		l.Transform, l.Task.Config = nil, d.Config
	}
	l.Task.Snapshots = d.Snapshots
	if err := guarded(func() error {
		tables, reports, err := runner.StoredTables(ctx, l)
		if err == nil {
			c.Tables, c.silent, c.generation, c.storedAt, c.ListedAt = tables, !reports, d.Generation, w.ports.Now(), time.Time{}
		}
		return err
	}); err != nil {
		w.ports.Logger.Debug("offsets of a connector cannot be read", "connector", d.name, "err", s.scrub.told(err))
	}
}

// unlistedTables returns the tables that SQL knows and the task does not know yet.
func (w *Worker) unlistedTables(d *defined, c captureConnector) (all []capturestate.SourceTable) {
	described := w.captures.described.Load()
	if described == nil {
		return nil
	}
	found := (*described)[d.name]
	if found.generation != d.Generation || found.at.Before(c.ListedAt) {
		return nil
	}
	listed := map[string]bool{}
	for _, t := range c.Tables {
		for _, topic := range t.Topics {
			listed[topic] = true
		}
	}
	for _, t := range found.tables {
		if !listed[t.Topic] {
			all = append(all, capturestate.SourceTable{Schema: t.Schema, Name: t.Name, Topics: []string{t.Topic}, Snapshot: true})
		}
	}
	return all
}

// gatherPlaced asks only the nodes that run a connector.
func (w *Worker) gatherPlaced(metadata *placement.Table, d *defined, q connector.Report) map[record.MemberID]told {
	q.Connectors, q.Tables = []string{d.name}, true
	others, nodes := w.present()[1:], map[record.MemberID]bool{}
	for n := range d.Tasks {
		if at, placed := connector.Placed(metadata, d.name, n); placed && slices.Contains(others, at.Member) {
			nodes[at.Member] = true
		}
	}
	return w.gatherFrom(slices.Collect(maps.Keys(nodes)), q)
}

func unanswered(metadata *placement.Table, d *defined, heard map[record.MemberID]told) bool {
	for n := range d.Tasks {
		if at, placed := connector.Placed(metadata, d.name, n); placed && heard[at.Member] == nil {
			return true
		}
	}
	return false
}

// captureTask returns the status of task n. A flush request goes to all tasks.
func (w *Worker) captureTask(d *defined, n int, flush bool) captureTask {
	metadata := w.ports.Port.Table()
	heard := w.gatherPlaced(metadata, d, connector.Report{Flush: flush})
	at, _ := connector.Placed(metadata, d.name, n)
	t := captureTaskOf(d.Target, w.taskState(metadata, d, n, heard), heard[at.Member][d.name][n].Capture)
	t.unanswered = unanswered(metadata, d, heard)
	return t
}

func captureTaskOf(target report.State, s report.TaskState, r *captureReport) captureTask {
	t := captureTask{captureReport: *cmp.Or(r, &captureReport{}), state: capturestate.Running}
	caughtUp := t.Checkpoint != nil && !t.Checkpoint.CompleteAt.IsZero()
	switch {
	case target == report.Stopped:
		t.state = capturestate.Stopped
	case target == report.Paused:
		t.state = capturestate.Paused
	case s.State == report.Paused:
		t.state, t.reason = capturestate.Paused, s.Reason
	case s.State == report.Failed:
		t.state, t.reason = capturestate.Failed, s.Trace
	case s.State != report.Running:
		t.state, t.reason, t.Checkpoint = capturestate.Starting, cmp.Or(s.Reason, "it is restarting"), nil
	case !s.FailingSince.IsZero() && !caughtUp:
		t.state, t.reason = capturestate.Retrying, s.LastError
	case r == nil:
		t.outdated = true
	case t.Checkpoint == nil:
		t.state, t.reason = capturestate.Starting, "it is connecting"
	}
	return t
}
