package partition

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/millstream-io/millstream/partition/compaction"
	"github.com/millstream-io/millstream/partition/raftlog"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// ErrRemoved is in Effects.Stop when the raft group has removed this replica, and needs none of its data.
var ErrRemoved = errors.New("the replica was removed from its group")

// members is the leader's state for changing the raft membership to the requested one. The log holds only the single steps: a new
// leader completes a half-done step, and gets the request for the rest again.
type members struct {
	wanted desiredMembers // the requested membership; zero for none
	asked  []asked
	cancel bool // set wanted to the current voters, as soon as those are certain
	pace   pace
	sole   bool            // this incarnation began as the only replica, and leads as soon as that is written
	index  uint64          // changes through here are in Replica.conf
	coming state.EntryType // the change in flight through the log; 0 for none
	at     uint64          // its index; 0 until it has one
	mark   uint64          // a learner that holds the log through this index has caught up
	known  uint64          // a majority durably knows the membership before this entry; see settled
}

// desiredMembers is a requested membership, both lists ascending. Learners replicate the log but do not vote.
type desiredMembers struct{ voters, learners []uint64 }

func (w desiredMembers) equal(o desiredMembers) bool {
	return slices.Equal(w.voters, o.voters) && slices.Equal(w.learners, o.learners)
}

// asked is a request that waits for the membership change.
type asked struct {
	req      ReqID
	deadline time.Time
}

func (r *Replica) onChangeMembers(in ChangeMembers) {
	wanted := desiredMembers{sortedIDs(in.Voters), sortedIDs(in.Learners)}
	all := slices.Sorted(slices.Values(slices.Concat(wanted.voters, wanted.learners)))
	switch m := &r.members; {
	case !in.Cancel && (len(wanted.voters) == 0 || all[0] == 0 || len(slices.Compact(slices.Clone(all))) < len(all)):
		r.refuse(in.Req, fault.New(fault.InvalidReplicaAssignment, "replicas %v and learners %v of %s: none, one twice, or one without an id",
			in.Voters, in.Learners, r.cfg.Name).WithHint("name each replica once"))
	case len(wanted.voters) == 2:
		r.refuse(in.Req, fault.New(fault.InvalidReplicationFactor, "%s with two replicas would stand still when either is away",
			r.cfg.Name).WithHint("take one replica, or three"))
	case !r.ready:
		r.refuse(in.Req, r.notLeader())
	default:
		if !m.wanted.equal(wanted) || in.Cancel {
			r.refuseAsked(fault.New(fault.InvalidRequest, "other replicas were requested for %s meanwhile", r.cfg.Name))
			m.wanted, m.mark = wanted, r.commit
		}
		m.cancel = in.Cancel
		if !in.Cancel { // the learners of a cancelled move stay throttled until they are removed
			m.pace.rate, m.pace.awaitRateUntil = in.Rate, time.Time{}
		}
		m.asked = append(m.asked, asked{in.Req, in.Deadline})
		r.due(in.Deadline)
		r.stepMembers()
	}
}

func sortedIDs(ids []record.ReplicaID) []uint64 {
	sorted := make([]uint64, len(ids))
	for i, id := range ids {
		sorted[i] = uint64(id)
	}
	slices.Sort(sorted)
	return sorted
}

func (r *Replica) refuseAsked(err error) {
	for _, a := range r.members.asked {
		r.refuse(a.req, err)
	}
	r.members.asked = nil
}

// stepMembers takes the next step towards the requested voters. First it adds learners. Once they hold the log, one joint
// consensus change promotes them and removes the other replicas. Only a leader that stays may leave the joint configuration. Any
// other leader transfers its leadership first; otherwise no replica would tell the rest that the change is over.
func (r *Replica) stepMembers() {
	m := &r.members
	if !r.ready || m.coming != 0 || r.stopped != nil {
		return
	}
	if len(r.conf.VotersOutgoing) > 0 {
		if slices.Contains(r.conf.Voters, uint64(r.cfg.ID)) {
			r.proposeMembers(raftpb.ConfChangeV2{})
		} else if !r.transfers() {
			r.onTransferLeader(TransferLeader{To: cmp.Or(r.successor(r.fit), r.successor(anybody)), Reason: "reassignment"})
		}
		return
	}
	if m.cancel {
		m.cancel, m.wanted = false, desiredMembers{voters: slices.Sorted(slices.Values(r.conf.Voters))}
	}
	if m.wanted.voters == nil {
		return
	}
	progress := r.node.Status().Progress
	change, reached := nextMembers(r.conf, m.wanted, func(id uint64) bool {
		p := progress[id]
		return r.answers(id) && p.State == tracker.StateReplicate && p.Match >= max(m.mark, 1)
	})
	if len(change.Changes) > 0 {
		r.proposeMembers(change)
	}
	if reached && r.settled() {
		voters, _, _ := r.Members()
		for _, a := range m.asked {
			r.reply(Reply{Req: a.req, Base: segment.NoOffset, AppendTimeMs: -1, Voters: voters})
		}
		m.wanted, m.asked = desiredMembers{}, nil
	}
}

// nextMembers returns the next change from conf, which is not joint, towards wanted. It is empty while a learner has to catch up,
// and once wanted is reached.
func nextMembers(conf raftpb.ConfState, wanted desiredMembers, caughtUp func(uint64) bool) (c raftpb.ConfChangeV2, reached bool) {
	add := func(t raftpb.ConfChangeType, id uint64) {
		c.Changes = append(c.Changes, raftpb.ConfChangeSingle{Type: t, NodeID: id})
	}
	for _, id := range slices.Concat(wanted.voters, wanted.learners) {
		if !slices.Contains(conf.Voters, id) && !slices.Contains(conf.Learners, id) {
			add(raftpb.ConfChangeAddLearnerNode, id)
			return c, false
		}
	}
	for _, id := range conf.Learners {
		if !slices.Contains(wanted.voters, id) && !slices.Contains(wanted.learners, id) {
			add(raftpb.ConfChangeRemoveNode, id)
			return c, false
		}
	}
	for _, id := range conf.Learners {
		if slices.Contains(wanted.voters, id) {
			if !caughtUp(id) {
				return raftpb.ConfChangeV2{}, false
			}
			add(raftpb.ConfChangeAddNode, id)
		}
	}
	for _, id := range conf.Voters {
		switch {
		case slices.Contains(wanted.learners, id):
			add(raftpb.ConfChangeAddLearnerNode, id)
		case !slices.Contains(wanted.voters, id):
			add(raftpb.ConfChangeRemoveNode, id)
		}
	}
	// Leave the joint configuration explicitly: raft would append its own change at an index that may already be assigned to
	// another entry.
	c.Transition = raftpb.ConfChangeTransitionJointExplicit
	return c, len(c.Changes) == 0
}

// settled reports whether the group no longer needs its former members. Each replica stores its commit index only with the next
// entry, and derives the membership from it. After a crash of all replicas, the group could therefore still need the votes of
// those that left. So one more entry must be committed, proposed after the change was committed: every replica that holds it
// knows the change.
func (r *Replica) settled() bool {
	m := &r.members
	if m.known <= m.index && m.coming == 0 {
		r.proposeEntry(state.EntryClean, compaction.Clean{}.Append(nil)) // has no effect, but is not empty: see raftlog.Roll
	}
	return m.known > m.index
}

func (r *Replica) proposeMembers(c raftpb.ConfChangeV2) {
	b, err := c.Marshal()
	must(err == nil, "encode a change of the membership: %v", err)
	r.proposeEntry(state.EntryConf, b)
}

// proposeEntry queues an entry for the log.
func (r *Replica) proposeEntry(t state.EntryType, b []byte) {
	before := len(r.intake.queue)
	r.enqueue(pending{
		acks: noReply, epoch: record.NoEpoch, entry: t, frame: append(make([]byte, state.FrameRoom), b...),
	}, nil)
	if len(r.intake.queue) > before {
		r.members.coming, r.members.at = t, 0
	}
}

// commitMembers keeps the membership in the tail row consistent with the commit index.
func (r *Replica) commitMembers(e state.Entry) {
	if e.Index <= r.tail.ConfIndex {
		return // already included in the log start that began this log
	}
	var conf raftpb.ConfState
	err := conf.Unmarshal(r.tail.Conf)
	must(err == nil, "membership in the tail row: %v", err)
	conf, err = raftlog.Changed(conf, e.Payload())
	if err != nil && r.witness {
		return // this replica has missed a change
	}
	must(err == nil, "committed entry %d: %v", e.Index, err)
	r.tail.Conf, err = conf.Marshal()
	must(err == nil, "encode membership: %v", err)
	r.tail.ConfIndex = e.Index
}

// applyMembers lets a committed change take effect.
func (r *Replica) applyMembers(e state.Entry) {
	if m := &r.members; m.at != 0 && e.Index >= m.at {
		must(e.Type != state.EntryControl, "raft refused the change of the membership at entry %d", e.Index)
		m.coming, m.at = 0, 0
		if e.Type == state.EntryClean {
			m.known = e.Index
		}
	}
	// Other replicas may commit an entry before the local disk has it. It is then applied in a later Step, which changes nothing
	// else in the view.
	r.viewStale = r.viewStale || e.Index == r.members.index+1 // see votersSettled
	if e.Type != state.EntryConf || e.Index <= r.members.index {
		return
	}
	var change raftpb.ConfChangeV2
	err := change.Unmarshal(e.Payload())
	must(err == nil, "applied entry %d: %v", e.Index, err)
	conf, err := raftlog.Changed(r.conf, e.Payload())
	if err != nil && r.witness {
		return
	}
	must(err == nil, "applied entry %d: %v", e.Index, err)
	r.conf, r.members.index, r.members.sole, r.voters = conf, e.Index, false, nil
	r.log.SetConf(conf) // first, because raft may start sending to the new replicas
	got := r.node.ApplyConfChange(change)
	must(got.Equivalent(conf) == nil, "entry %d makes the membership %v, raft says %v", e.Index, conf, *got)
	r.viewStale = true
	r.askAnew()
	if r.left() {
		r.awaitLeader()
	}
	r.cfg.Logger.Info("replicas changed", "partition", r.cfg.Name, "index", e.Index, "voters", conf.Voters,
		"outgoing", conf.VotersOutgoing, "learners", conf.Learners)
}

// votersSettled reports whether the voters no longer need any former voter. The leader is the first to know that a change is
// over; other replicas know once a later entry is committed.
func (r *Replica) votersSettled() bool {
	return len(r.conf.VotersOutgoing) == 0 && (!r.leading || r.applied > r.members.index)
}

// left reports whether this replica knows that it is no longer a member of the raft group.
func (r *Replica) left() bool { return len(r.conf.Voters) > 0 && !r.member(uint64(r.cfg.ID)) }

// requestDismissal makes the voters dismiss this removed replica. It sends them a pre-vote, as a replica would that does not know
// of its removal.
func (r *Replica) requestDismissal() {
	if !r.left() {
		return
	}
	end := r.log.End()
	for _, id := range r.conf.Voters {
		r.eff.Send = append(r.eff.Send, raftpb.Message{
			Type: raftpb.MsgPreVote, From: uint64(r.cfg.ID), To: id, Term: r.term + 1, Index: end.Index, LogTerm: end.Term,
		})
	}
}

func (r *Replica) member(id uint64) bool {
	c := &r.conf
	return slices.Contains(c.Voters, id) || slices.Contains(c.Learners, id) || slices.Contains(c.VotersOutgoing, id)
}

// Members returns the raft membership that this replica has applied: the voters, the outgoing voters during a joint consensus
// change, and the learners.
func (r *Replica) Members() (voters, outgoing, learners []record.ReplicaID) {
	ids := func(from []uint64) (to []record.ReplicaID) {
		for _, id := range from {
			to = append(to, record.ReplicaID(id))
		}
		return to
	}
	return ids(r.conf.Voters), ids(r.conf.VotersOutgoing), ids(r.conf.Learners)
}

// joins reports whether a replica that was told to join has no entries yet.
func (r *Replica) joins() bool { return r.tail.First == 1 }

// dismisses reports whether a message comes from a removed replica, and dismisses that replica once the group no longer needs it.
// Until then the replica keeps requesting votes: usually the others stopped sending to it before it could learn of its removal. A
// leader does not know members that joined in a later term than its own, but their messages carry that term.
func (r *Replica) dismisses(m raftpb.Message) bool {
	if m.Type != raftpb.MsgPreVote || !r.ready || m.Term > r.term+1 || r.member(m.From) {
		return false
	}
	if len(r.conf.VotersOutgoing) == 0 && r.settled() {
		r.eff.Dismiss = append(r.eff.Dismiss, record.ReplicaID(m.From))
	}
	return true
}
