package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/record"
)

// degradedReport is what nodes ask of each other for the cluster's health: a list of app.DegradedEntry.
const degradedReport = "degraded"

// degradedHere lists the applications and the tasks of connectors that have lately dropped records on this node.
func (m *Member) degradedHere() (all []app.DegradedEntry) {
	for _, r := range m.apps.Reports() {
		all = append(all, app.DegradedEntry{Kind: app.KindApplication, Name: r.Name, Degraded: r.Degraded.Public()})
	}
	for _, t := range m.connectorTasks() {
		all = append(all, app.DegradedEntry{Kind: app.KindConnector, Name: t.Connector, Degraded: t.Degraded.Public()})
	}
	return slices.DeleteFunc(all, func(e app.DegradedEntry) bool { return !e.Degraded.Any() })
}

// degraded adds up degradedHere of the nodes that answer, by kind and name.
func (m *Member) degraded(ctx context.Context) (sums []app.DegradedEntry) {
	if !m.ready.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reportPatience)
	defer cancel()
	var present []record.MemberID
	for _, other := range m.table.Load().MembersByID() {
		if other.ID != m.id.member && !other.Away {
			present = append(present, other.ID)
		}
	}
	all := m.degradedHere()
	for _, a := range m.inquiry.Ask(ctx, present, degradedReport, nil) {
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
		} else {
			sums = append(sums, e)
		}
	}
	return sums
}

func (m *Member) offerDegraded() {
	m.inquiry.Offer(degradedReport, func(context.Context, []byte) ([]byte, error) { return json.Marshal(m.degradedHere()) })
}
