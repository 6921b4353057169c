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
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// captureAge is how long a captureListing is used, besides four times as long as it took to make.
	captureAge = 100 * time.Millisecond
	// storedTablesAge is how long the tables from source offsets are used.
	storedTablesAge = 10 * time.Second
)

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

// captureCache holds this node's latest captureListing.
type captureCache struct {
	turn      chan struct{} // full while a listing is being made
	listing   atomic.Pointer[captureListing]
	version   atomic.Uint64 // rises when a listing must no longer be used
	described atomic.Pointer[map[string]description]
}

// captureListing is the state of all captured tables at one time. It is immutable.
type captureListing struct {
	version    uint64
	metadata   *placement.Table
	expires    time.Time
	connectors map[uint64]captureConnector // by ID
	tables     []capturestate.Table

	interrupted map[string][]capturestate.Table // by topic
	written     map[uint64]writtenTopics        // of those connectors, by ID
}

// captureConnector is what this node knows of one connector. Its times are by this node's clock.
type captureConnector struct {
	capturestate.Checkpoint
	generation uint64
	storedAt   time.Time // when Tables was read from the source offsets; zero if it is from a task
	silent     bool      // its plugin reports no tables
}

// captureTask is the status of a connector's only task.
type captureTask struct {
	captureReport
	state    capturestate.State
	reason   string
	outdated bool // it runs on a node of release 0.3.0
}

// CaptureState implements capturestate.Port with the node's worker, which is nil until the node has started.
type CaptureState func() *Worker

// Tables implements capturestate.Port.
func (worker CaptureState) Tables(ctx context.Context) []capturestate.Table {
	if w := worker(); w != nil {
		return w.captureListing(ctx).tables
	}
	return nil
}

// captureListing returns an older listing if ctx ends.
func (w *Worker) captureListing(ctx context.Context) *captureListing {
	c, began := &w.captures, w.ports.Now()
	version, metadata := c.version.Load(), w.ports.Port.Table()
	latest := func() (*captureListing, bool) {
		l := c.listing.Load()
		if l == nil {
			return &captureListing{}, false
		}
		return l, l.version >= version && l.metadata.Version >= metadata.Version && began.Before(l.expires)
	}
	l, fresh := latest()
	if fresh {
		return l
	}
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return l
	}
	if l, fresh = latest(); !fresh {
		l = w.listCaptures(l)
		c.listing.Store(l)
	}
	return l
}

// captureSources lists the connectors that may have captured tables.
func (w *Worker) captureSources() []*defined {
	return slices.DeleteFunc(w.catalog().sorted(), func(d *defined) bool {
		p, _ := w.plugin(d.Plugin)
		return !p.Changes || p.Source == nil
	})
}

func (w *Worker) listCaptures(last *captureListing) *captureListing {
	l := &captureListing{version: w.captures.version.Load(), metadata: w.ports.Port.Table(), connectors: map[uint64]captureConnector{}}
	began, sources := w.ports.Now(), w.captureSources()
	var behind []*defined
	for i, task := range w.captureTasks(sources, false) {
		d := sources[i]
		c := last.connectors[d.ID]
		if now := task.Checkpoint; now != nil {
			c = captureConnector{Checkpoint: capturestate.Checkpoint{Tables: now.Tables, ListedAt: began.Add(now.ListedAt.Sub(task.Now))}}
		} else if c.generation != d.Generation || began.Sub(c.storedAt) >= storedTablesAge || task.outdated {
			w.readStoredTables(d, &c)
		}
		if l.connectors[d.ID] = c; c.silent {
			continue
		}
		unlisted := w.unlistedTables(d, c)
		if len(unlisted) > 0 && task.Checkpoint != nil {
			behind = append(behind, d)
		}
		for _, t := range slices.Concat(c.Tables, unlisted) {
			l.tables = append(l.tables, w.topicStates(d, task, t)...)
		}
	}
	capturestate.WarnOfSharedTopics(l.tables)
	w.captureTasks(behind, true) // they need not wait for table.poll.interval.ms
	w.listInterrupted(l, last)
	now := w.ports.Now()
	l.expires = now.Add(captureAge + 4*now.Sub(began))
	return l
}

// topicStates leaves out the topics that the connector may not write, so that it cannot disturb the readers of another user's topic.
func (w *Worker) topicStates(d *defined, task captureTask, t capturestate.SourceTable) (all []capturestate.Table) {
	one := capturestate.Table{
		Connector: d.name, Schema: t.Schema, Name: t.Name, State: task.state, Reason: task.reason, Snapshot: t.Snapshot,
		Warnings: t.Warnings, Dropped: t.Dropped, Milestones: t.Milestones, Behind: task.behind(),
	}
	if t.Shape != "" {
		one.Shape = fmt.Sprintf("%s-%x", t.Shape, d.Generation)
	}
	for _, one.Topic = range t.Topics {
		if w.ports.Allows(d.owner, access.Write, topicNamed(one.Topic)) == nil {
			all = append(all, one)
		}
	}
	return all
}

// readStoredTables keeps the tables of c if it fails.
func (w *Worker) readStoredTables(d *defined, c *captureConnector) {
	ctx, cancel := w.request(context.Background(), briefTimeout)
	defer cancel()
	s := w.newACLCheck(d.owner, nil).prepare(d)
	l := s.life(w.ports.Port, w.task(s, 0, 1))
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

// gatherPlaced asks only the nodes that run the connectors.
func (w *Worker) gatherPlaced(metadata *placement.Table, of []*defined, flush bool) map[record.MemberID]told {
	q, others, nodes := connector.Report{Tables: true, Flush: flush}, w.present()[1:], map[record.MemberID]bool{}
	for _, d := range of {
		q.Connectors = append(q.Connectors, d.name)
		for n := range d.Tasks {
			if at, placed := connector.Placed(metadata, d.name, n); placed && slices.Contains(others, at.Member) {
				nodes[at.Member] = true
			}
		}
	}
	return w.gatherFrom(slices.Collect(maps.Keys(nodes)), q)
}

func (w *Worker) captureTasks(of []*defined, flush bool) []captureTask {
	metadata := w.ports.Port.Table()
	heard := w.gatherPlaced(metadata, of, flush)
	all := make([]captureTask, len(of))
	for i, d := range of {
		at, _ := connector.Placed(metadata, d.name, 0)
		all[i] = captureTaskOf(d.Target, w.taskState(metadata, d, 0, heard), heard[at.Member][d.name][0].Capture)
	}
	return all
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
