package status

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Probe requests the state of any node. It implements broker.Config.Probe.
func (r *Reporter) Probe(id record.MemberID, p controller.Probe, deadline time.Time, done func(controller.Probed, error)) {
	if id == r.parts.Self {
		done(r.Probed(p), nil)
		return
	}
	broker.Ask(r.parts.System.On(id, controller.PresenceKind, controller.PresenceName, actors.AnyEpoch), deadline, p, done)
}

// Probed reports this node's state to the controller. It does not touch the disk, which may hang.
func (r *Reporter) Probed(p controller.Probe) controller.Probed {
	node := &r.parts
	log := node.Storage.Log
	report := placement.Report{
		TotalBytes: node.Storage.VolumeBytes(), Stalled: log.Stalled(), Stopping: r.c.Closing(), Peers: node.Peers.Reached(),
		Tiering: node.Remote.Report(), Unserved: node.Probes.Problems(), Backup: r.backupReport(),
		InvalidCertificates: node.Protection.InvalidCertificates(), PendingLosses: len(node.Repairs.Pending()),
	}
	if err := r.fenced(); err != nil {
		report.Broken = fmt.Sprintf("a disk error has stopped all writes (%v)", err)
	} else if lost := log.Damaged(); len(lost) > 0 {
		report.Broken = fmt.Sprintf("class %s of its log has lost durable writes", lost[0].Class)
	}
	report.Damaged, report.Failed = node.Directory.Damaged()
	node.Remote.ReportReads(&report)
	a := controller.Probed{FreeBytes: log.Free(), Report: report}
	if p.Log != nil {
		a.Log = node.Directory.LogState(*p.Log)
	}
	return a
}
