package health

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

type (
	ids    = []record.MemberID
	change = func(*broker.Overview)
)

// out gives an overview what the broker derives from nodes that store nothing: six partitions of three replicas miss them.
func out(nodes ...record.MemberID) change {
	return func(o *broker.Overview) {
		for range 6 {
			troubled(1, nodes, nil)(o)
		}
		for _, id := range nodes {
			if o.States[id-1].InSync = false; len(nodes) > 1 {
				o.Unwritable, o.States[id-1].Unwritable = 6, 6
			}
		}
	}
}

func onNodes(set func(*broker.MemberState), nodes ...record.MemberID) change {
	return func(o *broker.Overview) {
		for _, id := range nodes {
			set(&o.States[id-1])
		}
	}
}

func free(bytes int64, nodes ...record.MemberID) change {
	return onNodes(func(is *broker.MemberState) { is.FreeBytes = bytes }, nodes...)
}

func reporting(r placement.Report, nodes ...record.MemberID) change {
	return onNodes(func(is *broker.MemberState) { is.Report = &r }, nodes...)
}

func killed(nodes ...record.MemberID) change {
	return onNodes(func(is *broker.MemberState) { is.Unanswered = true }, nodes...)
}

func blocked(reason string, from record.MemberID, to ...record.MemberID) change {
	return func(o *broker.Overview) {
		o.BlockedTotal, o.Blocked = 6, []broker.Move{
			{PartitionName: broker.PartitionName{Topic: "t"}, From: ids{from}, To: to, Reason: reason, Waits: "no room"},
		}
	}
}

func noController(o *broker.Overview) {
	o.Controller, o.Err = 0, fault.New(fault.NotController, "nobody")
}

func onlyReplicaOn3(o *broker.Overview) {
	o.Count(broker.PartitionState{PartitionName: broker.PartitionName{Topic: "single"}, Replicas: ids{3}})
}

func backupsInStore(o *broker.Overview) { o.BackupsInStore = true }

func storeJustFailed(o *broker.Overview) { o.StoreProblem = "connection refused" }

var (
	uploadsWait   = placement.TieringReport{Probe: "p", Problem: "connection refused", Waiting: 2, LagBytes: 1 << 20}
	backupsFail   = placement.BackupReport{Failures: 9, Problem: "read-only file system"}
	backupOverdue = placement.BackupReport{Overdue: 3 * time.Hour, Interval: time.Hour}
	unserved      = []placement.Unserved{{Cause: "no memory", Remedy: "stop that client"}, {Cause: "no answer", Remedy: "restart"}}
)

func changed(size int, changes []change) broker.Overview {
	o := well(size)
	for _, c := range changes {
		c(&o)
	}
	return o
}

func failed(o broker.Overview) []Check {
	return slices.DeleteFunc(Judge(o), func(c Check) bool { return c.Level == Well })
}

// oneCause has clusters of three with a single cause. says has parts of the one line, separated by "…".
var oneCause = map[string]struct {
	changes      []change
	level        Level
	says, remedy string
}{
	"killed": {[]change{killed(3), out(3)}, Warning, "node 3 is silent…no voter to spare…6 partitions with", "cluster replace 3"},
	"killed long ago": {
		[]change{killed(3), out(3), blocked(placement.ForRepair, 3)}, Warning, "node 3 is silent…6 moves that cannot begin", "cluster replace 3",
	},
	"killed with an only replica": {
		[]change{killed(3), out(3), onlyReplicaOn3, reporting(placement.Report{Backup: backupsFail}, 1)},
		Bad, "node 3 is silent…1 partition without a leader: single/0…backups fail", "topic recover",
	},
	"killed while it reported trouble": {
		[]change{killed(3), out(3), free(0, 3), reporting(placement.Report{Unserved: unserved, Tiering: uploadsWait}, 3)},
		Warning, "node 3 is silent", "start it again",
	},
	"two killed": {
		[]change{killed(2, 3), noController, troubled(0, nil, nil)},
		Bad, "no node leads the metadata…no response from nodes 2 3…1 partition without a leader", "millstream recover",
	},
	"stopping":  {[]change{reporting(placement.Report{Stopping: true}, 2), out(2)}, Warning, "node 2 is stopping", "start it again"},
	"hung disk": {[]change{reporting(placement.Report{Stalled: time.Minute}, 2), out(2)}, Warning, "disk of node 2…to spare", "its disk"},
	"one full":  {[]change{free(0, 2), out(2)}, Warning, "the disk of node 2 is full…6 partitions with", spaceRemedy},
	"two full": {
		[]change{free(0, 1, 2), free(9<<20, 3), out(1, 2)}, Bad, "nodes 1 2 are full; node 3 takes 9MiB more…writes fail in 6", spaceRemedy,
	},
	"all full": {
		[]change{free(1<<19, 1, 2, 3), out(1, 2, 3), reporting(placement.Report{Tiering: placement.TieringReport{Problem: "x", InLog: true}}, 1)},
		Bad, "the disks of nodes 1 2 3 are full…writes fail in 6 partitions…uploads wait", spaceRemedy,
	},
	"too full to elect": {[]change{free(0, 1, 2, 3), noController}, Bad, "are full; no node leads the metadata", spaceRemedy},
	"all low":           {[]change{free(90<<20, 1, 2, 3)}, Warning, "node 1 takes 90MiB…node 3 takes 90MiB", spaceRemedy},
	"backups fail": {
		[]change{reporting(placement.Report{Backup: backupsFail}, 1), reporting(placement.Report{Backup: backupOverdue}, 2, 3)},
		Warning, "no backup was completed for 3h0m0s…scheduled backups fail (9 in a row): read-only", "backup create",
	},
	"backup overdue":   {[]change{reporting(placement.Report{Backup: backupOverdue}, 1, 2, 3)}, Warning, "due every 1h", "backup.interval"},
	"balancer blocked": {[]change{blocked(placement.ForCount, 1, 3)}, Warning, "6 moves that cannot begin: t/0 (no room)", "volume of node 3"},
	"balancer blocked by a low disk": {
		[]change{blocked(placement.ForCount, 1, 3), free(90<<20, 3)}, Warning, "node 3 takes 90MiB…6 moves that cannot begin", spaceRemedy,
	},
	"store just failed": {[]change{storeJustFailed}, Warning, "the object store fails on node 1: connection refused", "object store"},
	"store outage": {
		[]change{storeJustFailed, backupsInStore, reporting(placement.Report{Tiering: uploadsWait, Backup: backupsFail}, 1, 2, 3)},
		Warning, "fails on nodes 1 2 3: connection refused…6 partitions (3.0MiB not uploaded)…backups fail…read-only", "object store",
	},
	"store outage with readers": {
		[]change{reporting(placement.Report{Tiering: uploadsWait}, 1, 3), reporting(placement.Report{RemoteRead: "refused"}, 2)},
		Bad, "fails on nodes 1 2 3…remote reads fail on node 2", "object store",
	},
	"damaged object": {[]change{reporting(placement.Report{RemoteDamage: []string{"object o"}}, 1, 2)}, Bad, "object o", "topic trim"},
	"expired certificate": {
		[]change{reporting(placement.Report{InvalidCertificates: []string{"expired"}}, 1, 2, 3)}, Bad, "nodes 1 2 3: expired", "reloads",
	},
	"not served": {
		[]change{reporting(placement.Report{Unserved: unserved}, 2)}, Bad, "node 2 does not serve…no memory; no answer", "stop that client",
	},
}

// Goal: one cause is one finding, with the level that its consequences have and its own remedy. Method: the overviews of oneCause.
func TestOneCauseIsOneLine(t *testing.T) {
	for name, c := range oneCause {
		found := failed(changed(3, c.changes))
		if len(found) != 1 || found[0].Level != c.level || !strings.Contains(found[0].Remedy, c.remedy) {
			t.Errorf("%s: %+v", name, found)
			continue
		}
		for part := range strings.SplitSeq(c.says, "…") {
			if !strings.Contains(found[0].Says, part) {
				t.Errorf("%s: %q lacks %q", name, found[0].Says, part)
			}
		}
	}
}

// Goal: a cause does not swallow what it does not explain. This is the control of folding. Method: a killed node, and one more fault.
func TestTwoCausesAreTwoLines(t *testing.T) {
	for second, c := range map[string]change{
		"replicas":   troubled(1, ids{2}, nil),
		"metadata":   func(o *broker.Overview) { o.States[1].InSync = false },
		"leaders":    func(o *broker.Overview) { o.Count(broker.PartitionState{Replicas: ids{2}}) },
		"free space": free(90<<20, 1),
		"moves":      blocked(placement.ForDamage, 2),
		"backup":     reporting(placement.Report{Backup: backupsFail}, 1),
	} {
		var names []string
		for _, found := range failed(changed(3, []change{killed(3), out(3), c})) {
			names = append(names, found.Name)
		}
		if len(names) != 2 || !slices.Contains(names, "members") || !slices.Contains(names, second) {
			t.Errorf("%s: %v", second, names)
		}
	}
}

// Goal: a standalone node is unavailable when its disk is full, and a node that reports nothing is well. Method: both overviews.
func TestStandaloneAndUnreported(t *testing.T) {
	if found := failed(changed(1, []change{free(0, 1)})); len(found) != 1 || found[0].Level != Bad {
		t.Errorf("full: %+v", found)
	}
	if found := failed(changed(3, []change{onNodes(func(is *broker.MemberState) { is.Report = nil }, 2, 3)})); len(found) > 0 {
		t.Errorf("without reports: %+v", found)
	}
}

// Goal: a node is needed while its streams or its clients would not be served elsewhere, and only then. Method: ask about node 1.
func TestNeededForStreamsAndClients(t *testing.T) {
	streams := reporting(placement.Report{Tiering: placement.TieringReport{Streams: 2}}, 1)
	leads := onNodes(func(is *broker.MemberState) { is.Leads = 2 }, 1)
	for name, c := range map[string]struct {
		changes []change
		reason  string
	}{
		"streams":                  {[]change{streams}, ""},
		"outage without streams":   {[]change{storeJustFailed, reporting(placement.Report{Tiering: uploadsWait}, 1, 2, 3)}, ""},
		"streams, fresh outage":    {[]change{streams, storeJustFailed}, "2 tiered partitions would stall"},
		"streams, successor's":     {[]change{streams, reporting(placement.Report{Tiering: uploadsWait}, 2)}, "connection refused"},
		"another does not serve":   {[]change{leads, reporting(placement.Report{Unserved: unserved}, 2)}, "may move to node 2"},
		"it does not serve either": {[]change{leads, reporting(placement.Report{Unserved: unserved}, 1, 2)}, ""},
	} {
		got := strings.Join(Needed(changed(3, c.changes), 1), "; ")
		if (got == "") != (c.reason == "") || !strings.Contains(got, c.reason) {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// Goal: disks that cost the metadata its majority are named at every node, and nobody is told to empty one. Method: two broken disks of
// three, with and without that of the node that is asked.
func TestBrokenDisksWithoutController(t *testing.T) {
	for _, broken := range []ids{{1, 2}, {2, 3}} {
		found := failed(changed(3, []change{noController, reporting(placement.Report{Broken: "I/O error"}, broken...)}))
		disks := slices.DeleteFunc(slices.Clone(found), func(c Check) bool { return c.Name != "disk" || strings.Contains(c.Remedy, "empty") })
		if len(disks) != 2 || Worst(found) != Bad {
			t.Errorf("nodes %v: %+v", broken, found)
		}
	}
}

// Goal: a node is told to replace itself only while the others are whole. Method: one, two and three nodes have lost writes.
func TestOnlyOneBrokenNodeIsEmptied(t *testing.T) {
	for _, broken := range []ids{{1}, {1, 2}, {1, 2, 3}} {
		found := failed(changed(3, []change{reporting(placement.Report{Broken: "lost writes"}, broken...)}))
		emptied := slices.ContainsFunc(found, func(c Check) bool { return strings.Contains(c.Remedy, "empty") })
		if emptied != (len(broken) == 1) {
			t.Errorf("nodes %v: %+v", broken, found)
		}
	}
}

// Goal: backups that go elsewhere keep their own error and remedy in an outage of the store. Method: both fail on one node.
func TestSeparateBackupLocation(t *testing.T) {
	found := failed(changed(3, []change{reporting(placement.Report{Tiering: uploadsWait, Backup: backupsFail}, 1)}))
	if len(found) != 2 || !strings.Contains(found[1].Says, backupsFail.Problem) || !strings.Contains(found[1].Remedy, "backup create") {
		t.Errorf("%+v", found)
	}
}
