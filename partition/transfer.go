package partition

// A leadership transfer leaves no append in doubt. Raft alone would step down with entries that are proposed but not known to be
// committed, so the leader drains them first:
//
//	requested ── permit ──▶ draining ── all appends have their response ──▶ electing ── the successor asks for votes ──▶ follower
//	                                                                           └── an election timeout passes ──▶ leader as before
//
// From draining on, new appends wait in the intake. Say A is proposed when the transfer begins, and B and C arrive later. A is
// acknowledged. B and C are rejected as unapplied when the leader steps down, or appended in their order if it stays.

import (
	"cmp"
	"slices"
	"time"

	"go.etcd.io/raft/v3"

	"github.com/millstream-io/millstream/proto/record"
)

// TransferEffect reports the course of a leadership transfer, if Config.PreparesTransfer is set.
type TransferEffect uint8

// The effects. The zero value reports nothing.
const (
	TransferBegun     TransferEffect = iota + 1 // deliver TransferPrepared when what runs beside the leader has saved its state
	TransferAbandoned                           // this replica stays the leader
)

// drainTimeouts is how many election timeouts a leader drains at most. Without enough followers it would never finish.
const drainTimeouts = 2

type transferPhase uint8

const (
	transferNone transferPhase = iota
	transferDraining
	transferElecting
)

// transfer is the state of a leader's transfer.
type transfer struct {
	wanted  bool // request waits for a permit; writes go on meanwhile
	request TransferLeader

	phase      transferPhase
	running    TransferLeader // with the chosen successor
	preparing  bool           // TransferPrepared has not arrived
	drainUntil time.Time
}

func (r *Replica) onTransferLeader(in TransferLeader) {
	if r.node == nil || !r.leading {
		r.cfg.Observer.dropped("leadership to hand on that is not here")
		return
	}
	r.transfer.wanted, r.transfer.request = true, in
}

// handOn begins the requested transfer, or gives a running one another successor.
func (r *Replica) handOn() {
	t := &r.transfer
	in := t.request
	if t.wanted = false; in.To == 0 {
		in.To = r.successor(r.fit)
	}
	if !r.maySucceed(in.To) {
		return
	}
	if t.phase == transferNone {
		t.drainUntil, t.preparing = r.now.Add(drainTimeouts*r.timeout()), r.cfg.PreparesTransfer
		r.reportTransfer(TransferBegun)
	}
	t.phase, t.running = transferDraining, in
}

func (r *Replica) maySucceed(id record.ReplicaID) bool {
	return id != r.cfg.ID && slices.Contains(r.eligibleSuccessors(), uint64(id))
}

// transfers reports whether a transfer is running. Nothing leaves the intake then.
func (r *Replica) transfers() bool { return r.transfer.phase != transferNone }

// stepTransfer moves a transfer to its next phase, and reports whether it did.
func (r *Replica) stepTransfer() bool {
	switch t := &r.transfer; {
	case t.phase == transferDraining && (r.drained() || r.cannotDrain()):
		t.phase = transferElecting
		if r.maySucceed(t.running.To) { // a drained entry may have changed the voters
			r.node.TransferLeader(uint64(t.running.To))
		}
	case t.phase == transferElecting && r.node.BasicStatus().LeadTransferee == raft.None:
		t.phase = transferNone
		r.reportTransfer(TransferAbandoned)
	default:
		return false
	}
	return true
}

func (r *Replica) drained() bool {
	waiting := slices.ContainsFunc(r.waits[:], func(list []waiter) bool { return len(list) > 0 })
	return !waiting && !r.transfer.preparing && len(r.gather.parts) == 0
}

// cannotDrain reports whether waiting would only prolong an outage.
func (r *Replica) cannotDrain() bool {
	return r.full != nil || r.stalled() || !r.now.Before(r.transfer.drainUntil)
}

func (r *Replica) reportTransfer(e TransferEffect) {
	if r.cfg.PreparesTransfer {
		r.eff.Transfer = e
	}
}

// logLeaderChange says why the leader changes, before the replica takes its new role. The old leader knows the reason for a
// transfer. After a failure it may be gone, so the winner of the election logs that.
func (r *Replica) logLeaderChange(term uint64, lost, won bool) {
	moved := func(from, to record.ReplicaID, reason string) {
		r.cfg.Logger.Info("leader moved", "partition", r.cfg.Name, "epoch", term, "from", r.nodeOf(from), "to", r.nodeOf(to), "reason", reason)
	}
	switch t := r.transfer.running; {
	case lost && r.transfer.phase == transferElecting && term > r.term:
		moved(r.cfg.ID, t.To, cmp.Or(t.Reason, "requested by a node of an earlier release"))
	case lost && term > r.term:
		r.cfg.Logger.Info("leader stepped down", "partition", r.cfg.Name, "epoch", r.term, "reason", "another replica began an election")
	case lost:
		r.cfg.Logger.Info("leader stepped down", "partition", r.cfg.Name, "epoch", r.term, "reason", "no contact with a majority")
	case won && r.election.tries > 0 && r.lastLead != raft.None && r.lastLead != uint64(r.cfg.ID):
		moved(record.ReplicaID(r.lastLead), r.cfg.ID, "the leader stopped or was unreachable")
	}
}

func (r *Replica) nodeOf(id record.ReplicaID) uint64 {
	if r.cfg.NodeOf == nil {
		return 0
	}
	return uint64(r.cfg.NodeOf(id))
}
