package sampler

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/cluster/observe/usage"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// maxNameBytes bounds the names of actors, and maxErrorBytes the errors of connectors, where they are shown.
const (
	maxNameBytes  = 300
	maxErrorBytes = 1000
)

// part is this node's own report. It waits for sampleTimeout at most.
func (l *Sampler) part(ctx context.Context) *live.Part {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	groups, leftOut := l.storedGroups(ctx)
	groups = l.withRunning(ctx, groups)
	l.addHosts(groups)
	p := l.c.Status()
	p.Groups = groups
	if leftOut > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("the live feed has no room for %d groups", leftOut))
	}
	// Counters are read last and together, so that they match the uptime.
	p.Apps, p.Connectors, p.Flows = l.apps(), l.connectors(), l.c.Traffic.Flows()
	p.Logs, p.Troubled = l.logs()
	used := usage.Read()
	p.CPUSeconds, p.MemoryBytes = used.CPU.Seconds(), used.ResidentBytes
	p.Uptime = time.Since(l.began)
	return p
}

// lagsPart is the subset of part that lags need. While no group commits, it sends no message.
func (l *Sampler) lagsPart(ctx context.Context) *live.Part {
	p := &live.Part{}
	p.Groups, _ = l.storedGroups(ctx)
	l.addHosts(p.Groups)
	p.Logs, _ = l.logs()
	return p
}

// logs reads the views of the replicas that lead here.
func (l *Sampler) logs() (all []live.Log, troubled int64) {
	here := l.layouts.ofReplicas(l.c.Table(), l.c.Replicas())
	all, bounds := make([]live.Log, 0, len(here.topics)), make([][3]int64, 0, len(here.replicas))
	// This walk is bound by cache misses. In a short loop of their own, many of these loads overlap.
	views := make([]*segment.View, len(here.replicas))
	for i := range views {
		views[i] = here.replicas[i].replica.View()
	}
	i, measured := 0, l.sizes.last.Load()
	due := time.Now().After(measured.next)
	for _, t := range here.topics {
		from, log := len(bounds), live.Log{Topic: t.name, Life: t.incarnation, Bytes: new(int64)}
		for ; i < t.end; i++ {
			v, r := views[i], &here.replicas[i]
			if v == nil || !v.Leader || !v.Ready {
				continue
			}
			bounds = append(bounds, [3]int64{int64(r.partition), int64(v.Earliest()), int64(v.HighWatermark)})
			due = measured.addTo(&log, v) || due
			if r.moves || v.InSync != nil && len(v.InSync) < r.copies {
				troubled++
			}
		}
		if len(bounds) > from {
			log.Bounds = slices.Clip(bounds[from:])
			all = append(all, log)
		}
	}
	if due {
		l.sizes.request()
	}
	return all, troubled
}

func incarnationOf(id record.TopicID) uint64 {
	return binary.BigEndian.Uint64(id[:8]) ^ binary.BigEndian.Uint64(id[8:])
}

func (l *Sampler) apps() (all []live.AppPart) {
	for _, r := range l.c.Apps() {
		all = append(all, l.appPart(r))
	}
	for _, j := range l.c.Jobs() {
		a := l.appPart(j.Report)
		a.Job = &live.JobPart{State: j.Job.State, Instances: int64(j.Job.Instances), Globals: j.Globals}
		all = append(all, a)
	}
	return all
}

func (l *Sampler) appPart(r app.Report) live.AppPart {
	a := live.AppPart{
		Name: r.Name, Paused: r.Paused, CPUSeconds: r.Usage.CPUSeconds, MemoryBytes: r.Usage.MemoryBytes, DiskBytes: r.Usage.DiskBytes,
		Inputs: topicParts(r.Inputs), Outputs: topicParts(r.Outputs), Degraded: r.Degraded.Public(),
	}
	for _, o := range r.Operators {
		a.Operators = append(a.Operators, live.OperatorPart{Node: o.Node, In: o.In, Out: o.Out})
	}
	for _, t := range r.Tasks {
		if r.Job == nil && t.Member != 0 && t.Member != l.c.Self {
			continue
		}
		a.Tasks, a.BlockedActors = a.Tasks+1, a.BlockedActors+t.BlockedActors
		switch t.State {
		case app.TaskRunning, app.TaskPaused:
			a.Running++
		case app.TaskFailed:
			a.Failed++
		}
	}
	return a
}

// topicParts sums up what several source operators read of one topic. all ascends by topic.
func topicParts(all []app.Traffic) (parts []live.TopicPart) {
	for _, t := range all {
		if n := len(parts); n > 0 && parts[n-1].Topic == t.Topic {
			parts[n-1].Records += t.Records
		} else {
			parts = append(parts, live.TopicPart{Topic: t.Topic, Records: t.Records, Internal: t.Internal})
		}
	}
	return parts
}

func (l *Sampler) connectors() (all []live.ConnectorPart) {
	if l.c.Connect == nil {
		return nil
	}
	for _, t := range worker.Tallies(l.c.Connect) {
		c := live.ConnectorPart{
			Name: t.Name, Type: t.Type, Class: t.Plugin, Group: t.Group, Wish: string(t.Target), Tasks: int64(t.Tasks), Records: t.Records,
		}
		for _, task := range t.Here {
			c.Degraded = c.Degraded.Plus(task.Degraded.Public())
			switch {
			case task.State == report.Failed:
				c.Failed++
				c.Error = l.taskError(task.ID, "has failed", task.Trace)
			case task.State == report.Paused && task.Reason != "":
				c.Held++
				c.Error = cmp.Or(c.Error, l.taskError(task.ID, "is held back", task.Reason))
			case !task.FailingSince.IsZero():
				c.Error = cmp.Or(c.Error, l.taskError(task.ID, "is tried again", task.LastError))
			}
		}
		all = append(all, c)
	}
	return all
}

// taskError hides the error if authentication is on: only the connector's owner may see it, and one feed serves all viewers.
func (l *Sampler) taskError(task int, what, why string) string {
	if l.c.HideErrors {
		why = "see its status"
	}
	return fmt.Sprintf("task %d %s: %s", task, what, validName(why[:min(len(why), maxErrorBytes)]))
}

// validName is a name as JSON will show it.
func validName(name string) string { return strings.ToValidUTF8(name, "\uFFFD") }

// layouts caches what follows from the metadata alone, until that changes. It is safe for concurrent use.
type layouts struct {
	table atomic.Pointer[tableLayout]
	local atomic.Pointer[replicasLayout]
}

type tableLayout struct {
	of       *placement.Table
	shapes   []live.Shape
	replicas map[record.MemberID]int
}

// replicasLayout is the local replicas in contiguous memory, with all that logs needs of the table.
type replicasLayout struct {
	table    *placement.Table
	of       broker.LocalReplicas
	topics   []localTopic   // ascending by name
	replicas []localReplica // by topic and partition
}

type localTopic struct {
	name        string
	incarnation uint64
	end         int // of its replicas
}

type localReplica struct {
	replica   broker.LocalReplica
	copies    int // the replication factor
	partition record.Partition
	moves     bool
}

func (l *layouts) ofTable(table *placement.Table) *tableLayout {
	if is := l.table.Load(); is != nil && is.of == table {
		return is
	}
	is := &tableLayout{of: table, replicas: map[record.MemberID]int{}}
	for _, t := range table.TopicsByName() {
		is.shapes = append(is.shapes, live.Shape{
			Name: t.Name, Life: incarnationOf(t.ID), Partitions: len(t.Partitions), Replicas: t.Replicas(), Internal: t.Internal,
			Retention: live.Retention{RetentionMs: t.Config.RetentionMs, RetentionBytes: t.Config.RetentionBytes, Compacted: t.Config.Compact},
			Mirror:    t.MirroredBy(),
		})
		for _, p := range t.Partitions {
			for _, r := range p.All() {
				is.replicas[r.Member]++
			}
		}
	}
	l.table.Store(is)
	return is
}

func (l *layouts) ofReplicas(table *placement.Table, here broker.LocalReplicas) *replicasLayout {
	if is := l.local.Load(); is != nil && is.table == table && is.of == here {
		return is
	}
	is := &replicasLayout{table: table, of: here}
	for _, shape := range l.ofTable(table).shapes {
		t := table.Topics[shape.Name]
		for n := range record.Partition(len(t.Partitions)) {
			if p, at := here.Serving(record.TopicPartition{Topic: t.ID, Partition: n}), &t.Partitions[n]; p != nil {
				is.replicas = append(is.replicas, localReplica{p, len(at.Replicas), n, len(at.Next) > 0})
			}
		}
		is.topics = append(is.topics, localTopic{shape.Name, shape.Life, len(is.replicas)})
	}
	l.local.Store(is)
	return is
}
