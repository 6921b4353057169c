package sampler

import (
	"cmp"
	"context"
	"slices"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/record"
)

// degradedReport is the fan-out report for the cluster's health: a list of app.DegradedEntry.
const degradedReport = "degraded"

// degradedHere lists the applications and the tasks of connectors that have lately dropped records on this node, and failed jobs.
func (l *Sampler) degradedHere() (all []app.DegradedEntry) {
	for _, r := range l.c.Apps() {
		all = append(all, app.DegradedEntry{
			Kind: app.KindApplication, Name: r.Name, Degraded: r.Degraded.Public(), BlockedActors: host.BlockedActors(r.Tasks),
		})
	}
	for _, j := range l.c.Jobs() {
		failed := j.Job.State == app.Failed || slices.ContainsFunc(j.Tasks, func(t app.Task) bool { return t.State == app.TaskFailed })
		all = append(all, app.DegradedEntry{
			Kind: app.KindApplication, Name: j.Name, Degraded: j.Degraded.Public(), Failed: failed, BlockedActors: host.BlockedActors(j.Tasks),
		})
	}
	if l.c.Connect != nil {
		for _, c := range l.c.Connect.Here() {
			for _, t := range c.Tasks {
				all = append(all, app.DegradedEntry{Kind: app.KindConnector, Name: c.Name, Degraded: t.Degraded.Public()})
			}
		}
	}
	return slices.DeleteFunc(all, func(e app.DegradedEntry) bool { return !e.Degraded.Any() && !e.Failed && e.BlockedActors == 0 })
}

// Degraded sums what the responding nodes have dropped lately, by kind and name. It returns nil before Start.
func (l *Sampler) Degraded(ctx context.Context) (sums []app.DegradedEntry) {
	if !l.started.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	all := l.degradedHere()
	for _, a := range l.c.Fanout.Ask(ctx, l.presentPeers(), degradedReport, nil) {
		if part := new([]app.DegradedEntry); readReport(a, part) == nil {
			all = append(all, *part...)
		}
	}
	byName := func(a, b app.DegradedEntry) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	}
	slices.SortFunc(all, byName)
	for _, e := range all {
		if n := len(sums); n > 0 && byName(sums[n-1], e) == 0 {
			sums[n-1].Degraded = sums[n-1].Degraded.Plus(e.Degraded)
			sums[n-1].BlockedActors += e.BlockedActors
		} else {
			sums = append(sums, e)
		}
	}
	return sums
}

func (l *Sampler) presentPeers() (present []record.MemberID) {
	for _, other := range l.c.Table().MembersByID() {
		if other.ID != l.c.Self && !other.Away {
			present = append(present, other.ID)
		}
	}
	return present
}
