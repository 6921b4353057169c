package cluster

import (
	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/health"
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
	return observe.Health{
		Level: int(health.Worst(health.Judge(o))), Offline: o.Offline, UnderReplicated: o.UnderReplicated, Damaged: o.Damaged,
		Moving: o.Moving, Stuck: o.StalledTotal + o.BlockedTotal,
	}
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
