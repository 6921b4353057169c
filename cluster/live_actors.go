package cluster

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	groupactor "github.com/millstream-io/millstream/actors/group"
	"github.com/millstream-io/millstream/actors/replica"
	streamactor "github.com/millstream-io/millstream/actors/stream"
	taskactor "github.com/millstream-io/millstream/actors/task"
	txnactor "github.com/millstream-io/millstream/actors/txn"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/proto/record"
)

// Actors implements api.Source.
func (l *lookout) Actors(ctx context.Context) (all []live.Actors, err error) {
	err = l.actors.use(ctx, l.askActors, func(newest *[]live.Actors) bool {
		all = *newest
		return true
	})
	return all, err
}

func (l *lookout) askActors(ctx context.Context, into *[]live.Actors) {
	ctx, cancel := context.WithTimeout(ctx, reportPatience)
	defer cancel()
	var all []live.Actors
	for _, a := range l.m.inquiry.Ask(ctx, l.others(), actorsReport, nil) {
		var of live.Actors
		if err := readReport(a, &of); err != nil {
			of = live.ListActors(int64(a.Member), nil, nil, 0)
			of.Error = err.Error()
		}
		all = append(all, of)
	}
	all = append(all, l.ownActors())
	slices.SortFunc(all, func(a, b live.Actors) int { return cmp.Compare(a.Member, b.Member) })
	*into = all
}

// ownActors names those of this member as their users know them.
func (l *lookout) ownActors() live.Actors {
	m, here := l.m, l.m.directory.here.Load()
	restarts := map[string]int{} // of tasks: each life is an activation of its own
	for _, r := range m.apps.Reports() {
		for _, t := range r.Tasks {
			restarts[r.Name+"/"+t.Task] = t.Restarts
		}
	}
	census := m.system.Census()
	all := make([]live.Actor, len(census))
	for i, r := range census {
		a := live.Actor{
			Kind: r.Kind, Name: validName(r.Name[:min(len(r.Name), maxNameBytes)]), Mailbox: r.Mailbox, Restarts: r.Restarts,
			SinceMs: r.Since.UnixMilli(),
		}
		switch r.Kind {
		case taskactor.KindName:
			a.Restarts = max(a.Restarts, restarts[r.Name])
		case replica.KindName, readOnlyKind, streamactor.KindName, streamWakerKind, groupactor.WakerKind, txnactor.WakerKind:
			id, _ := strconv.ParseUint(r.Name, 10, 64) // no replica has the id 0
			if p := here.byID[record.ReplicaID(id)]; p != nil {
				a.Name, a.Role = p.topicName()+"/"+strconv.Itoa(int(p.tp.Partition)), roleOf(r.Kind, p)
			}
		}
		all[i] = a
	}
	totals := map[string]live.Kind{}
	for kind, t := range m.metrics.ActorTotals() {
		totals[kind] = live.Kind{Received: t.Received, Restarts: t.Restarts}
	}
	return live.ListActors(int64(m.id.member), all, totals, live.MaxActors)
}

func roleOf(kind string, p *placed) string {
	switch v := p.view.Load(); {
	case kind != replica.KindName || v == nil:
		return ""
	case v.Leader:
		return "leader"
	}
	return "follower"
}
