package worker

// What the node lends to iceberg-sink; see iceberg.Services.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/connect"
)

// indexSweepTime is the longest time between two searches for unused indexes.
const indexSweepTime = 10 * time.Second

// servicesFor returns connect.Task.Services, without an index.
func (w *Worker) servicesFor(s *setup) any {
	if s.plugin.Name != iceberg.SinkName {
		return nil
	}
	return &iceberg.Services{
		Catalog:   func() (iceberg.Catalog, error) { return w.ports.Lake.Catalog(s.name) },
		Encrypted: w.ports.Lake.Encrypted(), CapturedRow: w.capturedRow,
	}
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

// CheckTablesUnused rejects the removal of a table while the connector of its namespace runs. It needs the newest metadata, but no
// Worker. Error: fault.PolicyViolation.
func CheckTablesUnused(t *placement.Table, namespace string) error {
	raw, exists := t.Definition(definitionKind, namespace)
	if d := readDefinition(raw); exists && (d.Form != bodyVersion || d.Plugin == iceberg.SinkName && d.Target == report.Running) {
		return fault.New(fault.PolicyViolation, "connector %s is running, and may write the table", namespace).
			WithHint("stop it first: millstream connect stop %s", namespace)
	}
	return nil
}
