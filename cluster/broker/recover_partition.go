package broker

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// ExaminedLog is a replica's log after it was verified, and repaired from the other replicas. Field names are wire format.
type ExaminedLog struct {
	Replica        record.ReplicaID
	Term, LastTerm uint64 // the newest known raft term, and that of the last entry
	Last           uint64 // the index of the last entry
	End            record.Offset
	Gaps           int    // how many damaged ranges are left
	LastLost       uint64 // the index of an entry in the last of them
	Running        bool   // the replica votes

	Lost    []meta.LostRange // the offsets of the gaps
	GivenUp string           // the gaps in words
}

// RecoverPartition implements Port. Errors: fault.InvalidRequest if the partition needs no recovery, or if a node with a replica does
// not respond but is not yet marked away; fault.RequestTimedOut while its replicas are being verified.
func (b *Broker) RecoverPartition(_ Who, name PartitionName, execute bool, deadline time.Time, done func(Recovered)) {
	tp, p, err := b.partition(name)
	if err != nil {
		done(Recovered{Err: err})
		return
	}
	b.examine(tp, p, deadline, func(logs []ExaminedLog, err error) {
		leader, _ := b.LeaderOfLog(tp)
		if err == nil {
			err = needsRecovery(name, p, leader, logs)
		}
		if err != nil {
			done(Recovered{Err: err})
			return
		}
		r, s := survivor(p, leader, b.c.Self, logs)
		if !execute {
			done(r)
			return
		}
		s.Term = max(s.Term, uint64(max(0, b.leadership(tp, p.All()).Epoch)))
		s.Term = TermBeforeRecovery(b.Table(), tp, s, b.c.Now())
		loss := lossOf(p, leader, logs, r, s)
		loss.Topic, loss.Partition, loss.TimeMs = tp.Topic, tp.Partition, b.c.Now().UnixMilli()
		// The record comes first, so every table that drops the replicas also tells their nodes to set them aside.
		b.recordLoss(loss, deadline, func(err error) {
			if err != nil {
				done(Recovered{Err: err})
				return
			}
			ask(b, deadline, controller.RecoverPartition{Partition: tp, Survivor: s, Deadline: deadline}, func(_ controller.Done, err error) {
				r.Err = err
				done(r)
			})
		})
	})
}

// examine finds the logs that a partition could continue with. It fails if there is a leader that knows of no damage.
func (b *Broker) examine(tp record.TopicPartition, p placement.Partition, deadline time.Time, done func([]ExaminedLog, error)) {
	holders := slices.DeleteFunc(b.Table().MembersByID(), func(m *placement.Member) bool { _, has := p.On(m.ID); return !has })
	b.probeAll(holders, controller.Probe{Log: &tp}, Halfway(b.c.Now(), deadline), func(probes map[record.MemberID]probed) {
		damaged := func(r placement.Replica) bool { return slices.Contains(probes[r.Member].Report.Damaged, r.ID) }
		leader, _ := b.LeaderOfLog(tp)
		if leader != 0 && !slices.ContainsFunc(p.All(), func(r placement.Replica) bool { return r.Member == leader && damaged(r) }) {
			done(nil, errLed(leader))
			return
		}
		reported, err := reportedLogs(holders, probes)
		if err != nil || b.c.Examine == nil {
			done(reported, err)
			return
		}
		b.c.Examine(p.All(), deadline.Sub(b.c.Now()), func(logs []ExaminedLog, err error) {
			switch {
			case fault.CodeOf(err) != fault.UnsupportedVersion && (err != nil || len(logs) > 0):
				done(logs, err)
			case len(reported) == 0 || slices.ContainsFunc(reported, func(l ExaminedLog) bool { return l.Gaps == 0 }):
				done(slices.DeleteFunc(reported, func(l ExaminedLog) bool { return l.Gaps > 0 }), nil)
			default:
				done(nil, fault.New(fault.InvalidRequest, "all reachable replicas are damaged, and their nodes cannot repair them").
					WithHint("upgrade the nodes that run an earlier release; the logs of the others say why"))
			}
		})
	})
}

// reportedLogs is what nodes know of their logs without reading them. Those of 0.3.0 can say no more.
func reportedLogs(holders []*placement.Member, probes map[record.MemberID]probed) (logs []ExaminedLog, _ error) {
	for _, m := range holders {
		a := probes[m.ID]
		if a.err != nil {
			return nil, fault.New(fault.InvalidRequest, "node %d has a replica and does not respond: %v", m.ID, a.err).
				WithHint("wait until it is back, or counts as away")
		}
		if l := a.Log; l != nil {
			logs = append(logs, ExaminedLog{Replica: l.Replica, Term: l.Term, LastTerm: l.LastTerm, End: l.End})
			if l.Damaged || slices.Contains(a.Report.Damaged, l.Replica) {
				logs[len(logs)-1].Gaps = 1
			}
		}
	}
	return logs, nil
}

func errLed(leader record.MemberID) error {
	return fault.New(fault.InvalidRequest, "node %d leads the partition: there is nothing to recover", leader).
		WithHint("a partition with a majority heals by itself")
}

// needsRecovery rejects the recovery of a partition that heals by itself.
func needsRecovery(name PartitionName, p placement.Partition, leader record.MemberID, logs []ExaminedLog) error {
	majority := func(voters []placement.Replica) bool {
		voting := slices.DeleteFunc(slices.Clone(logs), func(l ExaminedLog) bool { return !l.Running || nodeOf(voters, l) == 0 })
		return len(voting) > len(voters)/2
	}
	// An intact log that lags may end before the damage, and then cannot catch up.
	healing := slices.ContainsFunc(logs, func(l ExaminedLog) bool {
		return l.Gaps == 0 && l.Running && l.Last >= slices.MaxFunc(logs, compareLogs).LastLost
	})
	switch {
	case leader != 0 && (len(logs) == 0 || healing):
		return errLed(leader)
	case majority(p.Replicas) && majority(p.Wished()) && healing && slices.MaxFunc(logs, compareLogs).Gaps == 0:
		return fault.New(fault.InvalidRequest, "%s/%d has a majority and an intact replica: there is nothing to recover", name.Topic,
			name.Partition).WithHint("it elects a leader by itself; millstream cluster health says what keeps it from that")
	}
	return nil
}

func nodeOf(replicas []placement.Replica, l ExaminedLog) record.MemberID {
	if at := slices.IndexFunc(replicas, func(r placement.Replica) bool { return r.ID == l.Replica }); at >= 0 {
		return replicas[at].Member
	}
	return 0
}

// compareLogs prefers the more advanced log even if it is damaged: it has been repaired with all that the others could supply.
func compareLogs(a, b ExaminedLog) int {
	return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.Last, b.Last), cmp.Compare(a.End, b.End), cmp.Compare(b.Gaps, a.Gaps))
}

// survivor chooses the leader's log, which may still grow, or else the best. Without a log the partition starts empty on self.
func survivor(p placement.Partition, leader, self record.MemberID, logs []ExaminedLog) (Recovered, meta.Survivor) {
	r, s := Recovered{Member: self, Empty: true}, meta.Survivor{Member: self}
	for _, l := range logs {
		s.Term = max(s.Term, l.Term)
	}
	for _, replica := range p.All() {
		if !slices.ContainsFunc(logs, func(l ExaminedLog) bool { return l.Replica == replica.ID }) {
			r.Unread = append(r.Unread, replica.Member)
		}
	}
	if led := slices.DeleteFunc(slices.Clone(logs), func(l ExaminedLog) bool { return nodeOf(p.All(), l) != leader }); len(led) > 0 {
		logs = led
	}
	if len(logs) > 0 {
		best := slices.MaxFunc(logs, compareLogs)
		s.Replica, s.Member = best.Replica, nodeOf(p.All(), best)
		r = Recovered{Member: s.Member, End: best.End, Damaged: best.Gaps > 0, GivenUp: best.GivenUp, Unread: r.Unread}
	}
	for _, replica := range p.All() {
		if replica.ID != s.Replica {
			r.Dropped = append(r.Dropped, replica.Member)
		}
	}
	return r, s
}
