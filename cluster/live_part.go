package cluster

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
	"github.com/millstream-io/millstream/cluster/live"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// maxNameBytes bounds the names of actors, and maxErrorBytes the errors of connectors, where they are shown.
const (
	maxNameBytes  = 300
	maxErrorBytes = 1000
)

// part is what this member knows by itself. It waits for samplePatience at most.
func (l *lookout) part(ctx context.Context) *live.Part {
	m := l.m
	ctx, cancel := context.WithTimeout(ctx, samplePatience)
	defer cancel()
	groups, leftOut := l.storedGroups(ctx)
	p := &live.Part{Groups: l.withAwake(ctx, groups), FreeBytes: m.store.Free(), Reasons: m.unhealthy(), Notes: m.notes()}
	if leftOut > 0 {
		p.Notes = append(p.Notes, fmt.Sprintf("the live feed has no room for %d groups", leftOut))
	}
	d := m.Damage()
	p.Damaged = int64(len(d.Lost) + len(d.ReadOnly) + len(d.Ranges) + d.Unlisted)
	// What is counted comes last and together, so that it belongs to the time.
	p.Apps, p.Connectors, p.Flows = l.apps(), l.connectors(), m.traffic.Flows()
	p.Logs, p.Troubled = l.logs()
	p.Uptime = time.Since(l.began)
	return p
}

// lagsPart is as much of part as lags need. While no group commits, it sends no message.
func (l *lookout) lagsPart(ctx context.Context) *live.Part {
	p := &live.Part{}
	p.Groups, _ = l.storedGroups(ctx)
	p.Logs, _ = l.logs()
	return p
}

// logs reads the views of the replicas that lead here.
func (l *lookout) logs() (all []live.Log, troubled int64) {
	table, here := l.m.table.Load(), l.layouts.ofResidents(l.m.directory.here.Load())
	all, bounds := make([]live.Log, 0, len(here.topics)), make([][3]int64, 0, len(here.of.byID))
	for _, replicas := range here.topics {
		t := table.ByID[replicas[0].tp.Topic]
		if t == nil {
			continue
		}
		from := len(bounds)
		for _, p := range replicas {
			v := p.view.Load()
			if v == nil || !v.Leader || !v.Ready || int(p.tp.Partition) >= len(t.Partitions) {
				continue
			}
			bounds = append(bounds, [3]int64{int64(p.tp.Partition), int64(v.LogStart), int64(v.HighWatermark)})
			if at := &t.Partitions[p.tp.Partition]; len(at.Next) > 0 || v.InSync != nil && len(v.InSync) < len(at.Replicas) {
				troubled++
			}
		}
		if len(bounds) > from {
			all = append(all, live.Log{Topic: t.Name, Life: lifeOf(t.ID), Bounds: slices.Clip(bounds[from:])})
		}
	}
	return all, troubled
}

func lifeOf(id record.TopicID) uint64 {
	return binary.BigEndian.Uint64(id[:8]) ^ binary.BigEndian.Uint64(id[8:])
}

func (l *lookout) apps() (all []live.AppPart) {
	for _, r := range l.m.apps.Apps(localWho) {
		a := live.AppPart{
			Name: r.Name, Paused: r.Paused, CPUSeconds: r.Usage.CPUSeconds, MemoryBytes: r.Usage.MemoryBytes, DiskBytes: r.Usage.DiskBytes,
			Inputs: topicParts(r.Inputs), Outputs: topicParts(r.Outputs),
		}
		for _, o := range r.Operators {
			a.Operators = append(a.Operators, live.OperatorPart{Node: o.Node, In: o.In, Out: o.Out})
		}
		for _, t := range r.Tasks {
			if t.Member != 0 && t.Member != l.m.id.member {
				continue
			}
			switch a.Tasks++; t.State {
			case app.TaskRunning, app.TaskPaused:
				a.Running++
			case app.TaskFailed:
				a.Failed++
			}
		}
		all = append(all, a)
	}
	return all
}

// topicParts sums up what several nodes read of one topic. all ascends by topic.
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

func (l *lookout) connectors() (all []live.ConnectorPart) {
	if l.m.connect == nil {
		return nil
	}
	for _, t := range worker.Tallies(l.m.connect) {
		c := live.ConnectorPart{
			Name: t.Name, Type: t.Type, Class: t.Plugin, Group: t.Group, Wish: string(t.Wish), Tasks: int64(t.Tasks), Records: t.Records,
		}
		for _, task := range t.Here {
			switch {
			case task.State == report.Failed:
				c.Failed++
				c.Error = l.trouble(task.ID, "has failed", task.Trace)
			case task.State == report.Paused && task.Reason != "":
				c.Held++
				c.Error = cmp.Or(c.Error, l.trouble(task.ID, "waits for a right", task.Reason))
			case !task.FailingSince.IsZero():
				c.Error = cmp.Or(c.Error, l.trouble(task.ID, "is tried again", task.LastError))
			}
		}
		all = append(all, c)
	}
	return all
}

// trouble leaves out why where there are logins: that is for the connector's owner, and one feed serves all viewers.
func (l *lookout) trouble(task int, what, why string) string {
	if l.m.config.asksLogins() {
		why = "see its status"
	}
	return fmt.Sprintf("task %d %s: %s", task, what, validName(why[:min(len(why), maxErrorBytes)]))
}

// validName is a name as JSON will show it.
func validName(name string) string { return strings.ToValidUTF8(name, "\uFFFD") }

// layouts keeps what follows from the metadata alone, until that changes. It is safe for concurrent use.
type layouts struct {
	table     atomic.Pointer[tableLayout]
	residents atomic.Pointer[residentsLayout]
}

type tableLayout struct {
	of       *placement.Table
	shapes   []live.Shape
	replicas map[record.MemberID]int
}

type residentsLayout struct {
	of     *residents
	topics [][]*placed // ascending by name, and each by partition
}

func (l *layouts) ofTable(table *placement.Table) *tableLayout {
	if is := l.table.Load(); is != nil && is.of == table {
		return is
	}
	is := &tableLayout{of: table, replicas: map[record.MemberID]int{}}
	for _, t := range table.TopicsByName() {
		is.shapes = append(is.shapes, live.Shape{
			Name: t.Name, Life: lifeOf(t.ID), Partitions: len(t.Partitions), Replicas: t.Replicas(), Internal: t.Internal,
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

func (l *layouts) ofResidents(here *residents) *residentsLayout {
	if is := l.residents.Load(); is != nil && is.of == here {
		return is
	}
	byTopic := map[record.TopicID][]*placed{}
	for _, p := range here.byID {
		if p.topic != nil {
			byTopic[p.tp.Topic] = append(byTopic[p.tp.Topic], p)
		}
	}
	is := &residentsLayout{of: here}
	for _, replicas := range byTopic {
		slices.SortFunc(replicas, func(a, b *placed) int { return cmp.Compare(a.tp.Partition, b.tp.Partition) })
		is.topics = append(is.topics, replicas)
	}
	slices.SortFunc(is.topics, func(a, b []*placed) int { return cmp.Compare(a[0].topic.Name, b[0].topic.Name) })
	l.residents.Store(is)
	return is
}
