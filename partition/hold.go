package partition

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

const (
	maxHolds    = 10_000           // producers whose batches wait for their coordinator
	maxHoldTime = 30 * time.Second // timeout of that wait, if the request has no deadline
)

// hold is the first batch of a transaction in this partition and the producer's later batches, held while the transaction
// coordinator is queried. None of them has an offset yet.
type hold struct {
	Enlist
	waiting intake
}

// holds is all batches that wait for coordinators. Only a leader has any.
type holds struct {
	list  []*hold // oldest first
	of    map[record.ProducerID]*hold
	bytes int
	asked uint32
}

// enlist holds a batch and queries its coordinator.
func (r *Replica) enlist(p pending, b record.Batch) error {
	hs := &r.holds
	if len(hs.list) >= maxHolds {
		return fault.New(fault.ThrottlingQuotaExceeded, "%d producers wait for their coordinators in front of %s already",
			len(hs.list), r.cfg.Name).WithHint("try again in a moment")
	}
	// The id includes the term, so a response to an earlier leadership or incarnation cannot match.
	hs.asked++
	h := &hold{Enlist: Enlist{
		Token: r.term<<32 | uint64(hs.asked), Transaction: p.txn.Transaction,
		Producer: b.ProducerID(), Epoch: b.ProducerEpoch(), Deadline: p.deadline,
	}}
	if h.Deadline.IsZero() {
		h.Deadline = r.now.Add(maxHoldTime)
	}
	if err := r.holdBack(h, p); err != nil {
		return err
	}
	if hs.of == nil {
		hs.of = map[record.ProducerID]*hold{}
	}
	hs.list, hs.of[h.Producer] = append(hs.list, h), h
	r.due(h.Deadline)
	r.eff.Enlist = append(r.eff.Enlist, h.Enlist)
	return nil
}

// holdBack adds a batch to a hold. Held bytes are counted separately from the intake, so that they cannot block a marker.
func (r *Replica) holdBack(h *hold, p pending) error {
	if r.holds.bytes > r.cfg.MaxIntakeBytes {
		return fault.New(fault.ThrottlingQuotaExceeded, "%d bytes wait for coordinators in front of %s already", r.holds.bytes,
			r.cfg.Name).WithHint("slow down and try again")
	}
	if p.txn != nil {
		p.txn.enlisted = false
	}
	h.waiting.push(p)
	r.holds.bytes += len(p.frame)
	return nil
}

func (r *Replica) onEnlisted(in Enlisted) {
	i := slices.IndexFunc(r.holds.list, func(h *hold) bool { return h.Token == in.Token })
	if i < 0 {
		r.cfg.Observer.dropped("answer of a coordinator that nobody waits for")
		return
	}
	r.endHold(r.holds.list[i], in.Err)
}

// endHold ends a hold. The batches that the query was about are rejected with err, or may begin their transaction; other batches
// are checked again.
//
// Invariant: they go to the front of the intake, so no marker is appended between the coordinator's response and them.
func (r *Replica) endHold(h *hold, err error) {
	hs := &r.holds
	hs.list = slices.DeleteFunc(hs.list, func(other *hold) bool { return other == h })
	delete(hs.of, h.Producer)
	hs.bytes -= h.waiting.bytes
	back := slices.DeleteFunc(h.waiting.drop(), func(p pending) bool {
		b := record.Batch(p.frame[state.FrameRoom:])
		switch {
		case !b.Transactional() || b.ProducerEpoch() != h.Epoch:
		case err != nil:
			r.refusePending(p, err)
			return true
		default:
			p.txn.enlisted = true
		}
		return false
	})
	r.intake.pushFront(back)
}

// rejectEnded rejects the held batches of a transaction that a marker ends: the coordinator's response is stale, and no further
// marker would come. The batches of the next transaction keep waiting.
func (r *Replica) rejectEnded(m record.Marker) {
	switch h := r.holds.of[m.Producer]; {
	case h == nil:
	case h.Epoch < m.Epoch:
		r.endHold(h, fault.New(fault.InvalidProducerEpoch, "producer %d epoch %d, epoch %d has taken over in %s",
			h.Producer, h.Epoch, m.Epoch, r.cfg.Name).WithHint("its transaction has ended: it timed out, or a newer instance took over"))
	case h.Epoch == m.Epoch && !m.Bumped:
		r.endHold(h, fault.New(fault.InvalidTransactionState, "the transaction of producer %d ended while its batch was on the way to %s",
			h.Producer, r.cfg.Name).WithHint("wait for the responses to all batches before a transaction is ended"))
	}
}

// expireHolds fails the holds that have timed out, so that a lost response does not block the producer's retries forever.
func (r *Replica) expireHolds(over func(time.Time) bool) {
	for _, h := range slices.Clone(r.holds.list) {
		if over(h.Deadline) {
			r.endHold(h, r.notEnlisted(h))
			continue
		}
		r.holds.bytes -= h.waiting.bytes
		h.waiting.expire(over, func(p pending) { r.refuse(p.req, r.notEnlisted(h)) })
		r.holds.bytes += h.waiting.bytes
	}
}

func (r *Replica) notEnlisted(h *hold) error {
	return fault.New(fault.RequestTimedOut, "the coordinator of %q did not respond in time; the batch was not appended to %s",
		h.ID, r.cfg.Name).WithHint("try again")
}

// dropHolds rejects all held batches.
func (r *Replica) dropHolds(err error) {
	for _, h := range r.holds.list {
		for _, p := range h.waiting.drop() {
			r.refusePending(p, err)
		}
	}
	r.holds = holds{asked: r.holds.asked}
}
