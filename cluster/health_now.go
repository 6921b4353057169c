package cluster

import (
	"log/slog"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/health"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/probe"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// overviewNow is the cluster's state according to the controller's last response. It sends no request, so it may be a second old.
func (m *Member) overviewNow() broker.Overview {
	var heard controller.MembersListed
	var err error
	if m.peers != nil {
		last := m.peers.listed.Load()
		if heard = last.MembersListed; m.config.Now().Sub(last.at) >= placement.Quiet {
			err = fault.New(fault.NotController, "the controller does not answer")
		}
	}
	return m.broker.OverviewBy(localWho, heard, err, m.probed(controller.Probe{}))
}

// healthNow is the cluster's health for metrics.
func (m *Member) healthNow() observe.Health {
	o := m.overviewNow()
	h := observe.Health{
		Level: int(health.Worst(health.Judge(o))), Offline: o.Offline, UnderReplicated: o.UnderReplicated, Damaged: o.Damaged,
		Moving: o.Moving, Stuck: o.StalledTotal + o.BlockedTotal, UpgradeHeld: o.Upgrade.Held(m.id.member),
	}
	for _, s := range m.probes.Statuses() {
		h.Probes = append(h.Probes, observe.Probe{Name: s.Name, Failing: s.Problem != probe.Problem{}, Answered: s.Answered})
	}
	return h
}

// warnings is the cluster's health for the live feed. All viewers get the same, so it names no topic.
func (m *Member) warnings() (all []string) {
	o := m.overviewNow()
	o.Only(func(string) bool { return false })
	for _, c := range health.Judge(o) {
		if c.Level != health.Well {
			all = append(all, c.Says)
		}
	}
	return all
}

// newProber watches the memory for which clients wait. The pools come before the listeners, which may fail for lack of it.
func newProber(log *slog.Logger, b *memory.Budget) *probe.Prober {
	p := probe.New(log)
	p.AddPool("requests", b.Requests)
	p.AddPool("responses", b.Responses)
	return p
}

// backupReport is this node's view of the scheduled backups. Heartbeats begin before there is a schedule.
func backupReport(m *Member) placement.BackupReport {
	if !m.ready.Load() {
		return placement.BackupReport{}
	}
	return m.backups.Report()
}

// backupNotes tells doctor of the cluster's backups at any node, although only the controller sees them fail.
func backupNotes(m *Member) (notes []string) {
	reports := []placement.BackupReport{backupReport(m)}
	if m.ready.Load() && m.peers != nil {
		for id, n := range m.peers.listed.Load().nodes {
			if id != m.id.member && n.Silent < placement.Quiet {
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

// storeNotes tells doctor of an outage of the object store, whichever node has met it.
func storeNotes(m *Member) []string {
	if !m.ready.Load() {
		return nil
	}
	nodes := m.tieringNodes()
	for _, id := range slices.Sorted(maps.Keys(nodes)) {
		n := nodes[id]
		if id == m.id.member {
			m.reportRemoteReads(&n.Report)
		}
		if c, found := health.Store(&n.Report); found && n.Silent < placement.Quiet {
			return []string{c.Name + ": " + c.Says + health.BeforeRemedy + c.Remedy}
		}
	}
	return nil
}

func backupsInStore(c Config) bool { return sameStore(c.ObjectStore.URL, c.Backup.URL) }

// sameStore reports whether backups go to the bucket of tiered topics, or into their folder, so that both fail together.
func sameStore(tieringURL, backupURL string) bool {
	a, errA := url.Parse(tieringURL)
	b, errB := url.Parse(backupURL)
	if errA != nil || errB != nil || a.Host != b.Host || a.RawQuery != b.RawQuery {
		return false
	}
	return a.Host != "" || strings.HasPrefix(path.Clean(b.Path)+"/", path.Clean(a.Path)+"/")
}
