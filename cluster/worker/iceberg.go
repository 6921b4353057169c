package worker

// What the node lends to iceberg-sink; see iceberg.Services.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// indexSweepTime is the longest time between two searches for unused indexes.
const indexSweepTime = 10 * time.Second

// maxLargeResponses is how many large responses of external catalogs a node reads at a time.
const maxLargeResponses = 2

// servicesFor returns connect.Task.Services, without an index.
func (w *Worker) servicesFor(s *setup) any {
	if s.plugin.Name != iceberg.SinkName {
		return nil
	}
	return &iceberg.Services{
		Catalog:   func() (iceberg.Catalog, error) { return w.ports.Lake.Catalog(s.name, s.owner) },
		Inputs:    func(tasks int) map[string]int { return w.tasksByTopic(s, tasks) },
		Encrypted: w.ports.Lake.Encrypted(), LargeResponses: w.catalogTurns,
		IsEvent: eventTest(s.config, func(name []byte) *defined { return w.catalog().byName[string(name)] }),
		CapturedRow: func(ctx context.Context, topic string, after time.Time) (*data.Schema, error) {
			return w.capturedRow(ctx, s, topic, after)
		},
	}
}

// tasksByTopic is iceberg.Services.Inputs. It follows the runner's assignment.
func (w *Worker) tasksByTopic(s *setup, tasks int) map[string]int {
	metadata, all := w.ports.Port.Table(), map[string]int{}
	for i, name := range s.topics {
		if _, exists := metadata.Topic(name); exists {
			all[name] = runner.TaskOf(s.plugin.Name, name, i, 0, tasks)
		}
	}
	if s.pattern == nil {
		return all
	}
	for _, t := range metadata.TopicsByName() {
		if t.Internal || t.Name == s.deadLetters() || !s.pattern.MatchString(t.Name) {
			continue
		}
		if err := w.ports.Allows(s.owner, access.Read, topicNamed(t.Name)); err == nil || errors.Is(err, fault.LoginUnavailable) {
			all[t.Name] = runner.TaskOf(s.plugin.Name, t.Name, runner.ByPattern, 0, tasks)
		}
	}
	return all
}

// indexName has the connector's ID, so that a later connector of the same name does not get the index.
func indexName(connector uint64, task int) string {
	return fmt.Sprintf("%s%d:%d", iceberg.IndexPrefix, connector, task)
}

// lendIndex sets OpenIndex for a task of iceberg-sink. The returned function closes an index that the plugin has left open, as after a
// panic: no later attempt could open it.
func (w *Worker) lendIndex(d *defined, t connect.Task) (release func()) {
	services, ok := t.Services.(*iceberg.Services)
	if !ok {
		return func() {}
	}
	name := indexName(d.ID, t.Number)
	var last atomic.Pointer[state.StateDB]
	services.OpenIndex = func(wipe bool) (db state.StateDB, err error) {
		if !wipe {
			db, err = w.ports.States.Open(name)
		}
		if wipe || errors.Is(err, fault.CorruptRecord) { // the sink rebuilds an index without a mark
			if err = w.ports.States.Wipe(name); err == nil {
				db, err = w.ports.States.Open(name)
			}
		}
		if err != nil {
			return nil, err
		}
		last.Store(&db)
		return db, nil
	}
	return func() {
		if db := last.Load(); db != nil {
			_ = (*db).Close() // it is only a cache
		}
	}
}

// sweepIndexes removes unused indexes until Close. It leaves the disk alone while the node has none, and the cluster has no such sink.
func (w *Worker) sweepIndexes() {
	tick := time.NewTicker(min(indexSweepTime, w.ports.CleanupDelay/4))
	defer tick.Stop()
	isSink := func(d *defined) bool { return d.Plugin == iceberg.SinkName }
	for away, found := map[string]time.Time(nil), true; ; {
		select {
		case <-tick.C:
		case <-w.ctx.Done():
			return
		}
		if found || slices.ContainsFunc(w.catalog().sorted(), isSink) {
			away, found = w.sweepIndexesOnce(away)
		}
	}
}

// sweepRemovedTables runs until Close. It begins early, since a node may never run for a whole interval.
func (w *Worker) sweepRemovedTables() {
	for wait := time.Minute; backoff.Sleep(w.ctx, wait) == nil; wait = lake.SweepInterval {
		if err := w.ports.Lake.Sweep(w.ctx); err != nil { // it warns of each folder, and the store has a health check of its own
			w.ports.Logger.Debug("removed Iceberg tables not checked", "err", err)
		}
	}
}

// sweepIndexesOnce returns since when each remaining index has had its task on another node, and whether another sweep is needed.
func (w *Worker) sweepIndexesOnce(before map[string]time.Time) (away map[string]time.Time, found bool) {
	all, err := w.ports.States.List()
	if err != nil {
		w.ports.Logger.Warn("indexes of Iceberg tables not checked", "err", err)
		return before, true
	}
	away, now := map[string]time.Time{}, w.ports.Now()
	for _, db := range all {
		if !strings.HasPrefix(db.Task, iceberg.IndexPrefix) {
			continue
		}
		node, exists := w.nodeOfIndex(db.Task)
		if found = true; db.Open || exists && (node == 0 || node == w.ports.Self) {
			continue
		}
		if away[db.Task] = cmp.Or(before[db.Task], now); exists && now.Sub(away[db.Task]) < w.ports.CleanupDelay {
			continue
		}
		if err := w.ports.States.Wipe(db.Task); err != nil {
			w.ports.Logger.Warn("unused index of an Iceberg sink not deleted", "task", db.Task, "err", err)
		}
	}
	return away, found
}

// nodeOfIndex returns the node of an index's task, or 0 if the task is not placed.
func (w *Worker) nodeOfIndex(name string) (node record.MemberID, exists bool) {
	task, _ := strconv.Atoi(name[strings.LastIndexByte(name, ':')+1:]) // a malformed name matches no connector
	for _, d := range w.catalog().sorted() {
		if task < d.Tasks && indexName(d.ID, task) == name {
			return w.ports.Port.Table().App(placement.ConnectorApp(d.name)).Tasks[placement.TaskName(0, record.Partition(task))].Member, true
		}
	}
	return 0, false
}

// TableGuard returns lake.Config.AwaitUnused, which needs no Worker. next is like Ports.NextTable.
//
// Unstable: it is for the node.
func TableGuard(table func() *placement.Table, next func() <-chan struct{}) func(ctx context.Context, namespace string) error {
	return func(ctx context.Context, namespace string) error {
		return awaitTablesUnused(ctx, table, next, namespace)
	}
}

// awaitTablesUnused waits until no task can write the tables of a namespace. It needs the newest metadata. Error: fault.PolicyViolation
// unless the namespace's connector is stopped or gone.
func awaitTablesUnused(ctx context.Context, table func() *placement.Table, next func() <-chan struct{}, namespace string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	for {
		changed, t := next(), table()
		raw, exists := t.Definition(definitionKind, namespace)
		switch d := readDefinition(raw); {
		case !exists || d.Form == bodyVersion && d.Plugin != iceberg.SinkName: // a deletion waits for the tasks
			return nil
		case d.Target != report.Stopped:
			return fault.New(fault.PolicyViolation, "connector %s is not stopped, and may write the table", namespace).
				WithHint("stop it first: millstream connect stop %s", namespace)
		case len(t.App(placement.ConnectorApp(namespace)).Tasks) == 0:
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fault.New(fault.RequestTimedOut, "the tasks of connector %s have not ended yet", namespace).WithHint("ask again")
		}
	}
}

// needLeftTables keeps a new sink from taking over the tables of another user's deleted connector. It applies with an external catalog
// too: such a sink would block their removal, and could change its catalog. An update needs no check, because it cannot change the plugin,
// and only those who may alter the cluster can change the owner.
func (a requester) needLeftTables(name string) error {
	if a.who.Principal == nil || a.w.ports.Guarded.Operations(a.who, theCluster).Has(access.Alter) {
		return nil
	}
	allowed := map[string]bool{}
	lacks := func(topic string) bool {
		on := topicNamed(topic)
		allowed[topic] = allowed[topic] || a.need(permission{access.Read, on}, permission{access.Write, on}, permission{access.Delete, on}) == nil
		return !allowed[topic]
	}
	for _, e := range lake.Entries(a.w.ports.Port.Table(), name) {
		if !a.owns(e.Owner) && (len(e.Topics) == 0 || slices.ContainsFunc(e.Topics, lacks)) {
			return fault.New(fault.TopicDenied, "a connector of this name would take over Iceberg tables that are not yours").
				WithHint("choose another name, or have the permissions to read, write and delete their topics")
		}
	}
	return nil
}
