package raftlog

import (
	"fmt"

	"go.etcd.io/raft/v3/confchange"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/millstream-io/millstream/proto/fault"
)

// Changed returns the membership after applying one committed change, the payload of a state.EntryConf, to conf. Raft computes
// the same when the entry is applied; the tail row needs it already when the entry is committed. Error: fault.CorruptRecord for a
// payload that is not a change, or not a valid one for conf.
func Changed(conf raftpb.ConfState, payload []byte) (raftpb.ConfState, error) {
	var change raftpb.ConfChangeV2
	if err := change.Unmarshal(payload); err != nil {
		return conf, fault.New(fault.CorruptRecord, "a change of the membership in %d bytes: %w", len(payload), err)
	}
	now := confchange.Changer{Tracker: tracker.MakeProgressTracker(1, 0)}
	var err error
	if now.Tracker.Config, now.Tracker.Progress, err = confchange.Restore(now, conf); err != nil {
		return conf, fault.New(fault.CorruptRecord, "membership %v: %w", conf, err)
	}
	if autoLeave, joint := change.EnterJoint(); change.LeaveJoint() {
		now.Tracker.Config, now.Tracker.Progress, err = now.LeaveJoint()
	} else if joint {
		now.Tracker.Config, now.Tracker.Progress, err = now.EnterJoint(autoLeave, change.Changes...)
	} else {
		now.Tracker.Config, now.Tracker.Progress, err = now.Simple(change.Changes...)
	}
	if err != nil {
		return conf, fault.New(fault.CorruptRecord, "a change of the membership %s that can't follow: %w", describe(conf), err)
	}
	return now.Tracker.ConfState(), nil
}

func describe(c raftpb.ConfState) string {
	return fmt.Sprintf("voters %v, outgoing %v, learners %v", c.Voters, c.VotersOutgoing, c.Learners)
}
