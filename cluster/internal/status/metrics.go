package status

import (
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/lake"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/storage"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/partition/placement"
)

// Snapshot is what metrics tell of this moment.
func (r *Reporter) Snapshot() observe.Snapshot {
	s := observe.Snapshot{Fenced: r.fenced() != nil, Started: r.Ready()}
	if !s.Started {
		return s
	}
	table, services := r.parts.Table(), r.services.Load()
	s.Ready = !r.c.Closing()
	s.Cluster, s.Member = r.parts.ClusterID, r.parts.Self
	s.NowMs = r.parts.Clocks.Median(r.c.Now()).UnixMilli()
	s.Topics, s.Tasks = len(table.Topics), len(placement.TasksOf(table, r.parts.Self))
	s.FreeBytes, s.WaitingJobs = r.parts.Storage.Log.Free(), services.WaitingJobs()
	for _, d := range r.parts.Storage.Log.Damaged() {
		s.LostClasses = append(s.LostClasses, d.Class.String())
	}
	s.DamagedRanges, s.Connectors = r.parts.Storage.Damage.Total(), connectorTasks(services.Connect)
	if services.Connect != nil {
		s.Mirrors = worker.MirrorsOf(services.Connect).Metrics()
	}
	s.IcebergTables = icebergTables(table)
	s.Health, s.StalledFor = r.Health(), r.parts.Storage.Log.Stalled()
	s.ScrubbedBytes, s.ScrubbedMs = r.scrubbedBytes.Load(), r.scrubbedMs.Load()
	s.Backups.Interval = services.BackupInterval
	s.Backups.Last, s.Backups.Failures = services.Backups.Status()
	s.Apps, s.Lags = services.Apps.Apps(own.Who), services.Sampler.OwnLags()
	s.Workers, s.Calls = services.Workers.Local(), services.Calls.Stats()
	s.Partitions = func(yield func(observe.Partition) bool) {
		for p := range r.parts.Directory.Residents().Served() {
			o := Observed(p)
			o.DamagedRanges = r.parts.Storage.Damage.Count(p.ID())
			if !yield(o) {
				return
			}
		}
	}
	s.States = func(yield func(observe.State) bool) {
		for _, d := range r.parts.Storage.States.InMemory() {
			if !yield(observe.State{App: storage.AppOf(d.Task), Bytes: d.MemTable + d.CacheBytes, AtRest: d.AtRest}) {
				return
			}
		}
	}
	return s
}

func icebergTables(t *placement.Table) (all []observe.IcebergTable) {
	for _, e := range lake.Entries(t, "") {
		if !e.Removing && !e.Unreadable {
			all = append(all, observe.IcebergTable{
				Connector: e.Name.Namespace, Table: e.Name.Table, Rows: e.Rows, DataFiles: e.DataFiles, DeleteFiles: e.DeleteFiles, Bytes: e.Bytes,
				CommittedMs: e.CommittedMs, NewestMs: e.NewestMs,
			})
		}
	}
	return all
}

// Observed is what metrics tell of one replica.
func Observed(p *directory.Replica) observe.Partition {
	o := observe.Partition{
		Replica: p.ID(), Topic: p.TopicName(), Partition: p.Partition().Partition, Serving: p.IsServing(), ReadOnly: p.IsReadOnly(),
	}
	if v := p.View(); v != nil {
		o.Leader, o.Epoch = v.Leader, v.Epoch
		o.LogStart, o.HighWatermark, o.LastStable, o.LogEnd = v.Earliest(), v.HighWatermark, v.LastStable, v.LogEnd
		o.OpenTransactions, o.AbortedTransactions = v.Open, v.Aborts.Len()
		o.Erasures = v.Erasures
	}
	return o
}

// connectorTasks lists the connector tasks on this node.
func connectorTasks(w *worker.Worker) (all []observe.ConnectorTask) {
	if w == nil {
		return nil
	}
	for _, c := range w.Here() {
		for _, t := range c.Tasks {
			all = append(all, observe.ConnectorTask{Connector: c.Name, TaskState: t})
		}
	}
	return all
}

// Tiering is what metrics tell of tiered storage.
func (r *Reporter) Tiering() observe.Tiering {
	s := r.services.Load()
	if s == nil {
		return observe.Tiering{}
	}
	return r.parts.Remote.Metrics(s.Broker)
}

// Memory says who holds the node's memory.
func (r *Reporter) Memory() memory.Report {
	if !r.Ready() {
		return r.c.Memory.Report(memory.Measured{})
	}
	node := &r.parts
	return r.c.Memory.Report(memory.Measured{
		State: node.Storage.StateMemory(), Uploads: node.Remote.Tiering.Running(), Remote: node.Remote.Reader.Stats().MemoryBytes,
		EntryCache: node.Storage.Log.EntryCacheBytes(),
	})
}
