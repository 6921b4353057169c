package status

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// overviewNow is the cluster's state according to the controller's last response. It sends no request, so it may be a second old.
func (r *Reporter) overviewNow() broker.Overview {
	var heard controller.MembersListed
	var err error
	if r.parts.Peers != nil {
		last := r.parts.Peers.LastResponse()
		if heard = last.MembersListed; r.c.Now().Sub(last.At) >= placement.Quiet {
			err = fault.New(fault.NotController, "the controller does not answer")
		}
	}
	return r.services.Load().Broker.OverviewBy(own.Who, heard, err, r.Probed(controller.Probe{}))
}

// Health is the cluster's health for metrics.
func (r *Reporter) Health() observe.Health {
	o := r.overviewNow()
	h := observe.Health{
		Level: int(health.Worst(health.Judge(o))), Offline: o.Offline, UnderReplicated: o.UnderReplicated, Damaged: o.Damaged,
		Moving: o.Moving, Stuck: o.StalledTotal + o.BlockedTotal, UpgradeHeld: o.Upgrade.Held(r.parts.Self),
	}
	for _, s := range r.parts.Probes.Statuses() {
		h.Probes = append(h.Probes, observe.Probe{Name: s.Name, Failing: s.Problem != probe.Problem{}, Answered: s.Answered})
	}
	return h
}

// Warnings is the cluster's health for the live feed. All viewers get the same, so it names no topic.
func (r *Reporter) Warnings() (all []string) {
	if !r.Ready() {
		return nil
	}
	o := r.overviewNow()
	o.Only(func(string) bool { return false })
	for _, c := range health.Judge(o) {
		if c.Level != health.Well {
			all = append(all, c.Says)
		}
	}
	return all
}

// backupReport is this node's view of the scheduled backups. Heartbeats begin before there is a schedule.
func (r *Reporter) backupReport() placement.BackupReport {
	if !r.Ready() {
		return placement.BackupReport{}
	}
	return r.services.Load().Backups.Report()
}

// BackupNotes tells doctor of the cluster's backups at any node, although only the controller sees them fail.
func (r *Reporter) BackupNotes() (notes []string) {
	reports := []placement.BackupReport{r.backupReport()}
	if r.Ready() && r.parts.Peers != nil {
		for id, n := range r.parts.Peers.LastResponse().Nodes {
			if id != r.parts.Self && n.Silent < placement.Quiet {
				reports = append(reports, n.Backup)
			}
		}
	}
	for _, judge := range []func([]placement.BackupReport) (health.Check, bool){health.UnrestorableBackup, health.Backup} {
		if c, found := judge(reports); found {
			notes = append(notes, c.Name+": "+c.Says+health.BeforeRemedy+c.Remedy)
		}
	}
	return notes
}

// StoreNotes tells doctor of an outage of the object store, whichever node has met it.
func (r *Reporter) StoreNotes() []string {
	if !r.Ready() {
		return nil
	}
	nodes := r.parts.Remote.Nodes()
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		n := nodes[id]
		if id == r.parts.Self {
			r.parts.Remote.ReportReads(&n.Report)
		}
		if c, found := health.Store(&n.Report); found && n.Silent < placement.Quiet {
			return []string{c.Name + ": " + c.Says + health.BeforeRemedy + c.Remedy}
		}
	}
	return nil
}
