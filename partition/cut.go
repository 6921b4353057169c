package partition

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// MaxCutHold is how long a BeginCut may delay appends.
const MaxCutHold = 2 * time.Second

// A backup cuts all logs at one instant (docs/design/backups.md). These are the questions of its Query inputs, in order. All but
// BeginCut fail with fault.ConditionFailed if the replica has lost the cut of that ID.
type (
	// BeginCut makes a leader queue new requests instead of appending them, and pins its log: the store keeps it from the present
	// log start, and no compaction or erasure begins. It replaces an earlier cut. Error: fault.NotLeader.
	BeginCut struct {
		ID       uint64
		Snapshot bool // fill Cut.Machine
	}

	// TakeCut lets appends continue. The response is a *Cut, once a majority has confirmed that this replica still leads.
	TakeCut struct{ ID uint64 }

	// CheckCut returns the CutState of the pinned log. The replica need not lead any more.
	CheckCut struct{ ID uint64 }

	// EndCut removes the pin. Success proves that it has held throughout.
	EndCut struct{ ID uint64 }
)

// Cut is a log as it was between BeginCut and TakeCut. Its entries are committed, and durable in this replica. It is immutable.
type Cut struct {
	View     *segment.View
	Erasures erasure.List // acknowledged, but perhaps still in the stored entries
	Machine  []byte       // a snapshot
}

// CutState describes a pinned log.
type CutState struct {
	// Rewriting means that a compaction or erasure from before the pin is still running. A reader that it overtakes could see a
	// record, and miss its tombstone or marker.
	Rewriting bool
	Revision  Revision
}

// Revision is equal for two cuts only if the offsets that both have hold the same batches, after Cut.Erasures.
type Revision struct {
	replica                  record.ReplicaID
	term, passes, lastErased uint64
}

// cutting is the cut in progress.
type cutting struct {
	BeginCut
	from      record.Offset
	revision  Revision
	holdUntil time.Time // zero once appends continue
	take      *Query    // waits until the entries in flight are applied
}

func (c *cutting) holds() bool { return c != nil && !c.holdUntil.IsZero() }

// onCutQuery reports false for a query that is not about a cut.
func (r *Replica) onCutQuery(in Query) bool {
	switch q := in.Question.(type) {
	case BeginCut:
		if !r.ready {
			r.refuse(in.Req, r.notLeader())
			break
		}
		r.dropCut()
		r.cut = &cutting{
			BeginCut: q, from: r.tail.LogStart, revision: Revision{replica: r.cfg.ID, term: r.term}, holdUntil: r.now.Add(MaxCutHold),
		}
		r.reply(Reply{Req: in.Req})
	case TakeCut:
		if r.cut.holds() && r.cut.ID == q.ID && r.cut.take == nil {
			r.cut.take = &in
		} else {
			r.refuse(in.Req, r.lostCut())
		}
	case CheckCut:
		if r.hasCut(in.Req, q.ID) {
			s := CutState{Rewriting: r.clean.underWay || r.erase.underWay != nil, Revision: r.cut.revision}
			s.Revision.passes = r.clean.passes
			r.reply(Reply{Req: in.Req, Answer: s})
		}
	case EndCut:
		if r.hasCut(in.Req, q.ID) {
			r.dropCut()
			r.reply(Reply{Req: in.Req})
		}
	default:
		return false
	}
	return true
}

// hasCut refuses the request unless the replica has that cut.
func (r *Replica) hasCut(req ReqID, id uint64) bool {
	if r.cut == nil || r.cut.ID != id {
		r.refuse(req, r.lostCut())
		return false
	}
	return true
}

func (r *Replica) lostCut() error {
	return fault.New(fault.ConditionFailed, "%s has lost the backup's cut: it took too long, or the leader changed", r.cfg.Name)
}

func (r *Replica) dropCut() {
	if r.cut != nil && r.cut.take != nil {
		r.refuse(r.cut.take.Req, r.lostCut())
	}
	r.cut, r.viewStale = nil, true
}

// stepCut ends the hold when the cut is complete or lost, and then reports true.
func (r *Replica) stepCut() bool {
	c := r.cut
	switch {
	case !c.holds():
		return false
	case !r.ready || r.term != c.revision.term || !r.now.Before(c.holdUntil):
		r.dropCut()
		return true
	case c.take == nil || len(r.gather.parts) > 0 || r.applied < r.log.End().Index:
		return false
	}
	r.viewStale = true
	r.publish()
	cut := &Cut{View: segment.New(*r.view, r.applied, nil), Erasures: slices.Clone(r.erase.waiting)}
	if c.Snapshot && r.cfg.Machine != nil {
		cut.Machine = r.cfg.Machine.Snapshot()
	}
	c.take.Question = cut
	r.confirm(query{Query: *c.take})
	c.take, c.holdUntil, c.revision.lastErased = nil, time.Time{}, r.erase.through
	return true
}
