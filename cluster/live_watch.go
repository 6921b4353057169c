package cluster

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/http/api"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// samplePatience is how long a sample waits for an answer. One that comes later goes into the next.
const samplePatience = 200 * time.Millisecond

// watch samples the cluster for the viewers of this member.
type watch struct {
	l      *lookout
	core   live.Core
	asked  map[record.MemberID]chan live.Seat // one question at a time is open at each
	asking sync.WaitGroup
	heard  atomic.Pointer[map[record.MemberID]int64] // when the controller heard of members last, in milliseconds
}

// Watch implements api.Source.
func (l *lookout) Watch() api.Watch {
	return &watch{l: l, asked: map[record.MemberID]chan live.Seat{}}
}

// Close implements api.Watch.
func (w *watch) Close() { w.asking.Wait() }

// Sample implements api.Watch.
func (w *watch) Sample(ctx context.Context) *live.State {
	m := w.l.m
	soon, cancel := context.WithTimeout(ctx, samplePatience)
	defer cancel()
	seats := w.gather(ctx, soon)
	table := m.table.Load()
	layout := w.l.layouts.ofTable(table)
	s := live.Sample{
		AtMs: m.config.Now().UnixMilli(), Cluster: m.id.cluster, Self: m.id.member, Controller: w.controller(table),
		Topics: layout.shapes, Apps: map[string]live.Placed{}, Leader: w.leader, Warnings: m.warnings(),
	}
	for _, is := range table.MembersByID() {
		seat := seats[is.ID]
		seat.ID, seat.Address, seat.Replicas = is.ID, cmp.Or(is.Address, is.GRPC, is.Link), layout.replicas[is.ID]
		if heard := w.heard.Load(); heard != nil && is.Away {
			seat.HeardMs = (*heard)[is.ID]
		}
		s.Seats = append(s.Seats, seat)
	}
	for name, a := range table.Apps {
		if _, connector := placement.ConnectorOf(name); len(a.Hosts) > 0 && !connector {
			s.Apps[name] = live.Placed{Tasks: len(a.Tasks), Paused: a.Paused}
		}
	}
	return w.core.Step(s)
}

// gather has what members have said since the last sample. It waits until soon ends, but not for those who owe an older answer.
func (w *watch) gather(ctx, soon context.Context) map[record.MemberID]live.Seat {
	seats, awaited, away := map[record.MemberID]live.Seat{}, []record.MemberID(nil), false
	for _, is := range w.l.m.table.Load().MembersByID() {
		if is.ID == w.l.m.id.member {
			continue
		}
		away = away || is.Away
		late, open := w.asked[is.ID]
		if open {
			select {
			case seats[is.ID] = <-late:
			default:
				continue
			}
		}
		if !open || seats[is.ID].Part != nil {
			awaited = append(awaited, is.ID)
		}
		answer := make(chan live.Seat, 1)
		w.asked[is.ID] = answer
		w.asking.Go(func() { answer <- w.ask(ctx, is.ID) })
	}
	seats[w.l.m.id.member] = live.Seat{Part: w.l.part(soon)}
	if away {
		w.askController(soon)
	}
	for _, id := range awaited {
		if seat, ok := receive(soon, w.asked[id]); ok {
			seats[id] = seat
			delete(w.asked, id)
		}
	}
	return seats
}

// receive prefers what is there to the end of ctx.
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

func (w *watch) ask(ctx context.Context, id record.MemberID) live.Seat {
	p := new(live.Part)
	err := readReport(w.l.m.inquiry.Ask(ctx, []record.MemberID{id}, liveReport, nil)[0], p)
	switch code := fault.CodeOf(err); {
	case err == nil:
		return live.Seat{Part: p}
	case code == fault.RequestTimedOut:
		return live.Seat{}
	case code == fault.Unreachable || code == fault.Closing:
		return live.Seat{Lost: true}
	}
	return live.Seat{Mute: err.Error()}
}

// askController learns since when members are silent: they may have gone before anybody watched.
func (w *watch) askController(soon context.Context) {
	m, answered := w.l.m, make(chan struct{})
	broker.AskController(m.directory, m.config.Now().Add(reportPatience), controller.ListMembers{}, func(a controller.MembersListed, _ error) {
		defer close(answered)
		heard := map[record.MemberID]int64{}
		for _, is := range a.Members {
			heard[is.Member] = m.config.Now().Add(-is.Silent).UnixMilli()
		}
		w.heard.Store(&heard)
	})
	receive(soon, answered)
}

// controller is the member that leads the metadata, or 0.
func (w *watch) controller(table *placement.Table) record.MemberID {
	m := w.l.m
	v := m.directory.here.Load().byID[m.id.metadata].view.Load()
	switch {
	case v == nil || v.LeaderReplica == 0:
		return 0
	case v.Leader:
		return m.id.member
	}
	for id, is := range table.Members {
		if is.Metadata == v.LeaderReplica {
			return id
		}
	}
	return 0
}

func (w *watch) leader(topic string, p record.Partition) record.MemberID {
	if lead := w.l.m.broker.Leader(localWho, broker.TopicRef{Name: topic}, p); lead.Known && lead.Epoch != record.NoEpoch {
		return lead.Member
	}
	return 0
}
