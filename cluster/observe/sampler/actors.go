package sampler

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/actors/replica"
	taskactor "github.com/millstream-io/millstream/actors/task"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/proto/record"
)

// Actors lists the actors of all nodes, ascending by node. The result is read-only. Error: the end of ctx.
func (l *Sampler) Actors(ctx context.Context) (all []live.Actors, err error) {
	err = l.actors.use(ctx, l.askActors, func(newest *[]live.Actors) bool {
		all = *newest
		return true
	})
	return all, err
}

func (l *Sampler) askActors(ctx context.Context, into *[]live.Actors) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	var all []live.Actors
	for _, a := range l.c.Fanout.Ask(ctx, l.others(), ActorsReport, nil) {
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

// ownActors lists this node's actors under the names that users know.
func (l *Sampler) ownActors() live.Actors {
	here := l.c.Replicas()
	restarts := map[[2]string]int{} // of tasks, by kind and name: each attempt is a separate activation
	for _, r := range l.c.Apps() {
		for _, t := range r.Tasks {
			restarts[[2]string{taskactor.KindName, r.Name + "/" + t.Task}] = t.Restarts
		}
	}
	if l.c.Connect != nil {
		for _, c := range l.c.Connect.Here() {
			for _, t := range c.Tasks {
				restarts[[2]string{connector.TaskKindName, connector.TaskActorName(c.Name, t.ID)}] = int(t.Retries)
			}
		}
	}
	census := l.c.System.Census()
	all := make([]live.Actor, len(census))
	for i, r := range census {
		a := live.Actor{
			Kind: r.Kind, Name: validName(r.Name[:min(len(r.Name), maxNameBytes)]), Mailbox: r.Mailbox, Restarts: r.Restarts,
			SinceMs: r.Since.UnixMilli(),
		}
		a.Restarts = max(a.Restarts, restarts[[2]string{r.Kind, r.Name}])
		if slices.Contains(l.c.ReplicaKinds, r.Kind) {
			id, _ := strconv.ParseUint(r.Name, 10, 64) // no replica has the id 0
			if p := here.ByID(record.ReplicaID(id)); p != nil {
				a.Name, a.Role = p.TopicName()+"/"+strconv.Itoa(int(p.Partition().Partition)), roleOf(r.Kind, p)
			}
		}
		all[i] = a
	}
	totals := map[string]live.Kind{}
	for kind, t := range l.c.Metrics.ActorTotals() {
		totals[kind] = live.Kind{Received: t.Received, Restarts: t.Restarts}
	}
	return live.ListActors(int64(l.c.Self), all, totals, live.MaxActors)
}

func roleOf(kind string, p broker.LocalReplica) string {
	switch v := p.View(); {
	case kind != replica.KindName || v == nil:
		return ""
	case v.Leader:
		return "leader"
	}
	return "follower"
}
