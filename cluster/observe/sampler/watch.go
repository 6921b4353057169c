package sampler

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// sampleTimeout is how long a sample waits for a response. A later one goes into the next sample.
const sampleTimeout = 200 * time.Millisecond

// watch samples the cluster for the viewers of this node.
type watch struct {
	l      *Sampler
	core   live.Core
	asked  map[record.MemberID]chan live.NodeSample // one request at a time is in flight to each node
	asking sync.WaitGroup
	heard  atomic.Pointer[map[record.MemberID]int64] // each node's last heartbeat at the controller, in milliseconds
}

// Watch starts a series of samples. It does not block.
func (l *Sampler) Watch() live.Watch {
	l.hourMu.Lock()
	defer l.hourMu.Unlock()
	return &watch{l: l, core: l.hour.Fork(), asked: map[record.MemberID]chan live.NodeSample{}}
}

// Close implements live.Watch.
func (w *watch) Close() { w.asking.Wait() }

// Sample implements live.Watch.
func (w *watch) Sample(ctx context.Context) *live.State {
	soon, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	s := w.sampleOf(w.gather(ctx, soon))
	s.Warnings = w.l.c.Warnings()
	return w.core.Step(s)
}

// sampleOf adds the metadata to the nodes' reports.
func (w *watch) sampleOf(reports map[record.MemberID]live.NodeSample) live.Sample {
	table := w.l.c.Table()
	layout := w.l.layouts.ofTable(table)
	s := live.Sample{
		AtMs: w.l.c.Now().UnixMilli(), Cluster: w.l.c.ClusterID, Self: w.l.c.Self, Controller: w.controller(table),
		Topics: layout.shapes, Apps: map[string]live.Placed{}, Leader: w.leader,
	}
	for _, is := range table.MembersByID() {
		report := reports[is.ID]
		report.ID, report.Address, report.Replicas = is.ID, cmp.Or(is.Address, is.GRPC, is.Link), layout.replicas[is.ID]
		if heard := w.heard.Load(); heard != nil && is.Away {
			report.HeardMs = (*heard)[is.ID]
		}
		s.Seats = append(s.Seats, report)
	}
	for name, a := range table.Apps {
		if _, connector := placement.ConnectorOf(name); len(a.Hosts) > 0 && !connector {
			s.Apps[name] = live.Placed{Tasks: len(a.Tasks), Paused: a.Paused}
		}
	}
	return s
}

// gather collects the nodes' reports since the last sample. It waits until soon ends, but not for nodes with an older request in
// flight.
func (w *watch) gather(ctx, soon context.Context) map[record.MemberID]live.NodeSample {
	reports, awaited, away := map[record.MemberID]live.NodeSample{}, []record.MemberID(nil), false
	for _, is := range w.l.c.Table().MembersByID() {
		if is.ID == w.l.c.Self {
			continue
		}
		away = away || is.Away
		late, open := w.asked[is.ID]
		if open {
			select {
			case reports[is.ID] = <-late:
			default:
				continue
			}
		}
		if !open || reports[is.ID].Part != nil {
			awaited = append(awaited, is.ID)
		}
		answer := make(chan live.NodeSample, 1)
		w.asked[is.ID] = answer
		w.asking.Go(func() { answer <- w.ask(ctx, is.ID) })
	}
	reports[w.l.c.Self] = live.NodeSample{Part: w.l.part(soon)}
	if away {
		w.askController(soon)
	}
	for _, id := range awaited {
		if report, ok := receive(soon, w.asked[id]); ok {
			reports[id] = report
			delete(w.asked, id)
		}
	}
	return reports
}

// receive prefers an available value to the end of ctx.
func receive[T any](ctx context.Context, from <-chan T) (v T, ok bool) {
	select {
	case v = <-from:
		return v, true
	case <-ctx.Done():
	}
	select {
	case v = <-from:
		return v, true
	default:
		return v, false
	}
}

func (w *watch) ask(ctx context.Context, id record.MemberID) live.NodeSample {
	p := new(live.Part)
	err := readReport(w.l.c.Fanout.Ask(ctx, []record.MemberID{id}, LiveReport, nil)[0], p)
	switch code := fault.CodeOf(err); {
	case err == nil:
		return live.NodeSample{Part: p}
	case code == fault.RequestTimedOut:
		return live.NodeSample{}
	case code == fault.Unreachable || code == fault.Closing:
		return live.NodeSample{Lost: true}
	}
	return live.NodeSample{Mute: err.Error()}
}

// askController learns since when nodes have been silent: they may have failed before the first viewer came.
func (w *watch) askController(soon context.Context) {
	answered := make(chan struct{})
	deadline := w.l.c.Now().Add(reportTimeout)
	broker.AskController(w.l.c.Directory, deadline, controller.ListMembers{}, func(a controller.MembersListed, _ error) {
		defer close(answered)
		heard := map[record.MemberID]int64{}
		for _, is := range a.Members {
			heard[is.Member] = w.l.c.Now().Add(-is.Silent).UnixMilli()
		}
		w.heard.Store(&heard)
	})
	receive(soon, answered)
}

// controller is the node that leads the metadata, or 0.
func (w *watch) controller(table *placement.Table) record.MemberID {
	v := w.l.c.Replicas().ByID(w.l.c.Metadata).View()
	switch {
	case v == nil || v.LeaderReplica == 0:
		return 0
	case v.Leader:
		return w.l.c.Self
	}
	for id, is := range table.Members {
		if is.Metadata == v.LeaderReplica {
			return id
		}
	}
	return 0
}

func (w *watch) leader(topic string, p record.Partition) record.MemberID {
	if lead := w.l.c.Broker.Leader(w.l.c.Caller, broker.TopicRef{Name: topic}, p); lead.Known && lead.Epoch != record.NoEpoch {
		return lead.Member
	}
	return 0
}
