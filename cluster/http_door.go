package cluster

import (
	"context"
	"errors"
	"fmt"
	nethttp "net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/internal/streams"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine/dirlock"
	"github.com/millstream-io/millstream/topology/task"
)

// HTTPAddr is the address that metrics, health, profiles and the schema registry are served on, "host:port", or empty where the
// door is closed.
func (m *Member) HTTPAddr() string { return m.http.address() }

// httpNote stands before the address of the HTTP door in the lock file.
const httpNote = "http "

// HTTPDoorOf is where the member answers over HTTP that has the data directory dir, "host:port" as it sees
// it. It is empty where no member has the directory, or the member has no such door or is of an older
// build.
func HTTPDoorOf(dir string) string {
	address, ok := strings.CutPrefix(dirlock.Noted(filepath.Join(dir, lockFileName)), httpNote)
	if !ok {
		return ""
	}
	return address
}

// MetricsHandler writes the member's metrics as Prometheus reads them: for a program with an HTTP server of
// its own. It may be served until Close, and later tells what was.
func (m *Member) MetricsHandler() nethttp.Handler { return m.metrics.Handler() }

// openHTTP opens the listener and serves it from the start on: a member that is slow to start says so, and
// can be looked into.
func (m *Member) openHTTP() error {
	l, err := m.config.door("http").Open()
	if l == nil {
		return err
	}
	m.http = newDoor(l)
	port := m.portWhenReady()
	o := http.Options{
		Logger: m.config.Logger, Metrics: m.metrics.Handler(), Health: m.unhealthy, Ready: m.unready,
		Observer: m.metrics.HTTP(), DrainTimeout: closeTimeout, Security: m.protection.forListener("http"),
		MaxConnections: httpConnections(m.config), Hosts: m.config.HTTPHosts, Requests: m.memory.Requests, Responses: m.memory.Responses,
		Notes:  func() []string { return slices.Concat(m.notes(), storeNotes(m), backupNotes(m)) },
		Routes: func(mux *nethttp.ServeMux, who http.Who) { m.mountRoutes(mux, who, port) },
	}
	_ = m.lock.Note(httpNote + m.http.listens) // on a full disk HTTPDoorOf knows nothing, and that is all
	o.Security = m.probes.AddListener(probe.HTTP, "", l, o.Security)
	m.serve(m.http, "http", func(ctx context.Context) error { return http.Serve(ctx, l, port, o) })
	return nil
}

// portWhenReady returns what gives the guarded port, and nil while the member starts.
func (m *Member) portWhenReady() func() broker.Port {
	guarded := sync.OnceValue(func() broker.Port { return m.protection.guard(m.port()) })
	return func() broker.Port {
		if !m.ready.Load() {
			return nil
		}
		return guarded()
	}
}

// unhealthy says why the member can do nothing more until it is started again.
func (m *Member) unhealthy() []string {
	if err := m.fenced.Load(); err != nil {
		return []string{fmt.Sprintf("the store is fenced, nothing more is written: %v", *err)}
	}
	if m.ready.Load() {
		if stalled := m.store.Stalled(); stalled >= hungDisk {
			return []string{fmt.Sprintf("the disk has not finished a write for %s", stalled.Round(time.Second))}
		}
	}
	return nil
}

// hungDisk is how long the disk may owe a write before the member asks to be restarted.
const hungDisk = time.Minute

// maxUnready bounds the replicas that one question asks, and so the reasons that it gives.
const maxUnready = 10

// unready says why the member should get no traffic now. A replica that is not at work is asked, which gives
// one that has only just been placed here the time to begin.
func (m *Member) unready(ctx context.Context) []string {
	reasons := m.unhealthy()
	switch {
	case m.closing():
		return append(reasons, "the member is closing")
	case !m.ready.Load():
		return append(reasons, "the member is starting: "+*m.stage.Load())
	}
	for _, p := range m.probes.Problems() {
		reasons = append(reasons, p.Cause+health.BeforeRemedy+p.Remedy)
	}
	here := m.directory.here.Load()
	if err := m.awaitPlaced(ctx, here.at[record.TopicPartition{}]); err != nil {
		reasons = append(reasons, fmt.Sprintf("the metadata log does not answer: %v", err))
	}
	for _, p := range here.byID {
		if p.readOnly.Load() && len(reasons) < maxUnready {
			reasons = append(reasons, fmt.Sprintf("partition %s/%d takes no writes: %v",
				p.topicName(), p.tp.Partition, *p.failed.Load()))
		}
		if p.serving() || !here.serves(p) || m.incoming(p) {
			continue
		}
		if err := m.awaitPlaced(ctx, p); err != nil && m.directory.here.Load().byID[p.id] == p {
			reasons = append(reasons, fmt.Sprintf("partition %s/%d does not answer: %v",
				p.topicName(), p.tp.Partition, err))
		}
		if len(reasons) >= maxUnready {
			return append(reasons, "there may be more")
		}
	}
	return append(reasons, m.catchingUp()...)
}

// incoming reports whether a replica is new here, and does not vote yet.
func (m *Member) incoming(p *placed) bool {
	_, where, _ := m.table.Load().Partition(p.tp)
	return slices.ContainsFunc(where.Incoming(), func(r placement.Replica) bool { return r.ID == p.id })
}

// catchingUp holds readiness back after a start, until the leaders say that the replicas here keep up: a StatefulSet stops the
// next node as soon as this one is ready. Later it says nothing, so that a slow node keeps its clients.
func (m *Member) catchingUp() []string {
	if m.peers == nil || m.inSync.Load() {
		return nil
	}
	var behind []string
	here := m.directory.here.Load()
	for _, p := range here.at {
		v := p.view.Load()
		if v == nil || len(v.Voters) < 2 || !slices.Contains(v.Voters, p.id) || v.Leader || v.Damaged {
			continue
		}
		// A leader of release 0.2.0 does not tell who keeps up with the metadata.
		lead, known := m.directory.Elsewhere(p.tp)
		if (known || v.LeaderReplica != 0) && !slices.Contains(lead.InSync, m.id.member) && (p.topic != nil || lead.InSync != nil) {
			behind = append(behind, p.name())
		}
	}
	if len(behind) > 0 {
		return []string{fmt.Sprintf("%d replicas are catching up, such as %s", len(behind), slices.Min(behind))}
	}
	for _, p := range here.at {
		if !p.serving() && p.failed.Load() == nil && !m.incoming(p) {
			return nil // nobody can say yet
		}
	}
	m.inSync.Store(true)
	return nil
}

// awaitPlaced waits until a replica answers.
func (m *Member) awaitPlaced(ctx context.Context, p *placed) error {
	ref := p.ref.Load()
	if ref == nil {
		return errNoActor
	}
	return m.awaitRef(ctx, *ref)
}

var errNoActor = errors.New("its actor was not started")

// serving reports whether a replica knows who leads, and has committed in that one's epoch if it is itself.
func (p *placed) serving() bool {
	v := p.view.Load()
	return v != nil && v.LeaderReplica != 0 && (!v.Leader || v.Ready)
}

// metadataName is what the metadata log is called where partitions are listed. No topic may have this name.
const metadataName = "__cluster_metadata"

func (p *placed) topicName() string {
	if p.topic == nil {
		return metadataName
	}
	return p.topic.Name
}

// snapshot is what metrics tell of this moment.
func (m *Member) snapshot() observe.Snapshot {
	s := observe.Snapshot{Fenced: m.fenced.Load() != nil, Started: m.ready.Load()}
	if !s.Started {
		return s
	}
	table := m.table.Load()
	s.Ready = !m.closing()
	s.Cluster, s.Member = m.id.cluster, m.id.member
	s.NowMs = m.clocks.middle(m.config.Now()).UnixMilli()
	s.Topics, s.Tasks = len(table.Topics), len(placement.TasksOf(table, m.id.member))
	s.FreeBytes, s.WaitingJobs = m.store.Free(), m.jobs.Waiting()
	for _, d := range m.store.Damaged() {
		s.LostClasses = append(s.LostClasses, d.Class.String())
	}
	s.DamagedRanges, s.Connectors = m.damage.total(), connectorTasks(m.connect)
	s.Health, s.StalledFor = m.healthNow(), m.store.Stalled()
	s.ScrubbedBytes, s.ScrubbedMs = m.scrubbed.bytes.Load(), m.scrubbed.passMs.Load()
	s.Backups.Interval = m.config.Backup.Interval
	s.Backups.Last, s.Backups.Failures = m.backups.Status()
	s.Apps, s.Lags = m.apps.Apps(localWho), m.sampler.OwnLags()
	s.Workers, s.Calls = m.workerApps.Local(), m.calls.Stats()
	s.Partitions = func(yield func(observe.Partition) bool) {
		for _, p := range m.directory.here.Load().at {
			o := p.observed()
			o.DamagedRanges = m.damage.count(p.id)
			if !yield(o) {
				return
			}
		}
	}
	s.States = func(yield func(observe.State) bool) {
		for _, d := range m.states.InMemory() {
			if !yield(observe.State{App: appOf(d.Task), Bytes: d.MemTable + d.CacheBytes, AtRest: d.AtRest}) {
				return
			}
		}
	}
	return s
}

// appOf is the application that a task belongs to, by the name of the task.
func appOf(name string) string {
	if strings.HasPrefix(name, streams.CachePrefix) {
		return streamsApp
	} else if strings.HasPrefix(name, scan.DatabasePrefix) {
		return "(sql-indexes)"
	}
	if of, _, ok := task.ParseGlobalName(name); ok {
		return of
	}
	id, err := task.ParseID(name)
	must(err == nil, "task %q", name)
	return id.App
}

func (p *placed) observed() observe.Partition {
	o := observe.Partition{
		Replica: p.id, Topic: p.topicName(), Partition: p.tp.Partition, Serving: p.serving(), ReadOnly: p.readOnly.Load(),
	}
	if v := p.view.Load(); v != nil {
		o.Leader, o.Epoch = v.Leader, v.Epoch
		o.LogStart, o.HighWatermark, o.LastStable, o.LogEnd = v.Earliest(), v.HighWatermark, v.LastStable, v.LogEnd
		o.OpenTransactions, o.AbortedTransactions = v.Open, v.Aborts.Len()
		o.Erasures = v.Erasures
	}
	return o
}
