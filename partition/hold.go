package partition

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

const (
	maxHolds   = 10_000           // producers whose batches wait for their coordinator
	longestAsk = 30 * time.Second // and how long, where the request has no deadline
)

// hold is the batch that would begin a transaction here, and what its producer has sent behind it, while the coordinator is
// asked. None of it has a place in the log yet.
type hold struct {
	Enlist
	waiting intake
}

// holds is all that waits for coordinators. Only a leader has any.
type holds struct {
	list  []*hold // oldest first
	of    map[record.ProducerID]*hold
	bytes int
	asked uint32
}

// enlist holds a batch and asks its coordinator.
func (r *Replica) enlist(p pending, b record.Batch) error {
	hs := &r.holds
	if len(hs.list) >= maxHolds {
		return fault.New(fault.ThrottlingQuotaExceeded, "%d producers wait for their coordinators in front of %s already",
			len(hs.list), r.cfg.Name).WithHint("try again in a moment")
	}
	// With the term in it, no answer to an earlier leadership or life is taken for this one.
	hs.asked++
	h := &hold{Enlist: Enlist{
		Token: r.term<<32 | uint64(hs.asked), Transaction: p.txn.Transaction,
		Producer: b.ProducerID(), Epoch: b.ProducerEpoch(), Deadline: p.deadline,
	}}
	if h.Deadline.IsZero() {
		h.Deadline = r.now.Add(longestAsk)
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

// holdBack lets a batch wait. What waits is counted apart from the intake, so that it keeps no marker out.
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
	r.letGo(r.holds.list[i], in.Err)
}

// letGo ends a hold. The batches that it was asked for are refused with err, or may begin their transaction; any other has its
// turn anew.
//
// Invariant: they go to the front of the intake, so no marker takes its place between the answer and them.
func (r *Replica) letGo(h *hold, err error) {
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

// void refuses what waits for a transaction that a marker ends: whatever the coordinator has said is out of date, and no
// further marker would come. The next transaction's batches wait on.
func (r *Replica) void(m record.Marker) {
	switch h := r.holds.of[m.Producer]; {
	case h == nil:
	case h.Epoch < m.Epoch:
		r.letGo(h, fault.New(fault.InvalidProducerEpoch, "producer %d epoch %d, epoch %d has taken over in %s",
			h.Producer, h.Epoch, m.Epoch, r.cfg.Name).WithHint("its transaction has ended: it timed out, or a newer instance took over"))
	case h.Epoch == m.Epoch && !m.Bumped:
		r.letGo(h, fault.New(fault.InvalidTransactionState, "the transaction of producer %d ended while its batch was on the way to %s",
			h.Producer, r.cfg.Name).WithHint("wait for the answers to all batches before a transaction is ended"))
	}
}

// expireHolds answers what has waited too long. An answer that never comes does not hold the producer's retries for ever.
func (r *Replica) expireHolds(over func(time.Time) bool) {
	for _, h := range slices.Clone(r.holds.list) {
		if over(h.Deadline) {
			r.letGo(h, r.notEnlisted(h))
			continue
		}
		r.holds.bytes -= h.waiting.bytes
		h.waiting.expire(over, func(p pending) { r.refuse(p.req, r.notEnlisted(h)) })
		r.holds.bytes += h.waiting.bytes
	}
}

func (r *Replica) notEnlisted(h *hold) error {
	return fault.New(fault.RequestTimedOut, "the coordinator of %q did not answer in time; the batch was not appended to %s",
		h.ID, r.cfg.Name).WithHint("try again")
}

// dropHolds refuses all that waits.
func (r *Replica) dropHolds(err error) {
	for _, h := range r.holds.list {
		for _, p := range h.waiting.drop() {
			r.refusePending(p, err)
		}
	}
	r.holds = holds{asked: r.holds.asked}
}
