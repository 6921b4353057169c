package relay

// A pipeline carries one client's writes to one partition across a change of leader, in order and at most once.
//
// While the leader stays, each write is sent at once. When a write comes back unapplied, or another leader is known, new writes wait
// until all that are in flight have their response. Then the unapplied ones are sent again, followed by the new ones:
//
//	A B C → node 1    A is stored, B is unapplied; D arrives and waits; C is unapplied    B C D → node 2
//
// That keeps the order because a ready leader that has rejected one write rejects all later ones too. A leader that is not ready yet
// could reject B and store C, so it gets one write at a time. If a later write may have been stored all the same, the earlier one fails
// instead of being stored behind it.
//
// A write waits for at most maxHold, and three quarters of its time. What happens then depends on the write:
//   - One that was rejected before fails with that rejection, which says that nothing was written.
//   - One that was never sent, and is first in line, gets a single attempt: the leader may be ready without this node knowing it. The
//     writes before it are then not sent again, since they would be stored behind it.
//   - One that is not first in line fails, because it would overtake the others.

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// maxHold is how long a write waits for a leader. It is longer than a transfer or an election takes.
	maxHold = 5 * time.Second
	// drainHold replaces maxHold on a node that shuts down. Its transfers are over, and without a quorum no leader will come.
	drainHold = 500 * time.Millisecond
	// readyWait is how long a write waits for another node to announce that it leads, before it is sent there on a guess. A node of
	// 0.3.0 that is asked too early does not say that the write is unapplied.
	readyWait = time.Second
)

// writeBackoff is the delay before a write goes again to the leader that has rejected it.
var writeBackoff = backoff.Policy{Min: 10 * time.Millisecond, Max: 200 * time.Millisecond}

// destination is a partition's leader, as this node knows it.
type destination struct {
	node  record.MemberID
	epoch record.Epoch
	local bool
	ready bool // it has accepted writes in this epoch
}

// writeOutcome is what one attempt has done. Both fields are set if a publish was stored in part.
type writeOutcome struct {
	stored bool // records were appended, or may have been
	again  bool // records are unapplied, and the next leader may take them
}

// write is a produce or a publish in a pipeline.
type write struct {
	request  writeRequest
	deadline time.Time

	sequence uint64
	round    uint64 // of its latest attempt
	arrived  time.Time
	expires  time.Time // the end of its wait: before the deadline, so that the caller gets the cause rather than a timeout
	since    time.Time // its arrival, or its first rejection; readyWait counts from here
	rejected bool
	last     bool // its attempt is not repeated
}

// pipeline is the state of the writes that have no final response. It does no I/O and reads no clock.
type pipeline struct {
	waiting  []*write  // ascending by sequence
	soonest  time.Time // no waiting write expires earlier
	open     int       // waiting or in flight
	sequence uint64
	passed   uint64 // no write below this sequence is sent again

	// A round is writes that are in flight together, to one destination.
	round    uint64
	to       destination
	inFlight int

	rejections int       // rounds in a row that to has rejected
	broken     bool      // a write of this round was rejected; further responses of the round leave rejections as it is
	retryAt    time.Time // no round goes to the same destination earlier
}

func (p *pipeline) add(now time.Time, w *write) {
	p.sequence++
	p.open++
	w.sequence = p.sequence
	w.arrived = now
	w.since = now
	w.expires = now.Add(min(maxHold, w.deadline.Sub(now)/4*3))
	p.insert(len(p.waiting), w)
}

func (p *pipeline) insert(at int, w *write) {
	if len(p.waiting) == 0 || w.expires.Before(p.soonest) {
		p.soonest = w.expires
	}
	p.waiting = slices.Insert(p.waiting, at, w)
}

// next removes a waiting write whose turn has come or whose time is up, or returns nil. The write must be sent to the leader, or else
// fail. No write waits longer than hold.
func (p *pipeline) next(now time.Time, leader destination, hold time.Duration) (w *write, send bool) {
	if len(p.waiting) == 0 {
		return nil, false
	}
	w = p.waiting[0]
	expired := !now.Before(w.expires) || now.Sub(w.arrived) >= hold
	tooLate := now.After(w.arrived) && !now.Before(w.deadline) // an attempt could only time out, with an unknown outcome
	overtaken := w.sequence < p.passed
	switch {
	case tooLate, w.rejected && (expired || overtaken):
		p.open--
	case p.admits(now, w, leader):
		send = true
	case expired: // it gets its one attempt, without regard to writes that a hung leader keeps
		send = true
		w.last = true
		p.passed = w.sequence
		p.inFlight = 0
	default:
		return p.removeExpired(now), false
	}
	p.waiting[0] = nil
	if len(p.waiting) == 1 {
		p.waiting = p.waiting[:0] // the usual case reuses the array
	} else {
		p.waiting = p.waiting[1:]
	}
	if send {
		p.join(w, leader)
	}
	return w, send
}

// removeExpired removes a write that has expired behind one that still waits, or returns nil. To send it would change the order.
func (p *pipeline) removeExpired(now time.Time) *write {
	if now.Before(p.soonest) {
		return nil
	}
	at := slices.IndexFunc(p.waiting, func(w *write) bool { return !now.Before(w.expires) })
	if at < 0 {
		p.soonest = slices.MinFunc(p.waiting, func(a, b *write) int { return a.expires.Compare(b.expires) }).expires
		return nil
	}
	w := p.waiting[at]
	p.waiting = slices.Delete(p.waiting, at, at+1)
	p.open--
	return w
}

// admits reports whether w may be sent to the leader now.
func (p *pipeline) admits(now time.Time, w *write, leader destination) bool {
	if p.inFlight > 0 { // w would join the round, so it must not be stored if an earlier write of the round is rejected
		return leader == p.to && leader.ready && p.rejections == 0
	}
	announced := leader.ready || leader.local || now.Sub(w.since) >= readyWait
	inBackoff := leader == p.to && now.Before(p.retryAt)
	return announced && !inBackoff
}

// join adds a write to the round, or begins the next round with it.
func (p *pipeline) join(w *write, leader destination) {
	if leader != p.to {
		p.to = leader
		p.rejections = 0
		p.retryAt = time.Time{}
	}
	if p.inFlight == 0 {
		p.round++
		p.broken = false
	}
	p.inFlight++
	w.round = p.round
}

// responded takes the outcome of an attempt, and reports whether that is final.
func (p *pipeline) responded(now time.Time, w *write, o writeOutcome) (final bool) {
	if o.stored {
		p.passed = max(p.passed, w.sequence)
	}
	if w.round == p.round { // else an expired write has ended its round
		p.inFlight--
		switch {
		case p.broken:
		case o.again:
			p.broken = true
			p.retryAt = now.Add(writeBackoff.Delay(p.rejections))
			p.rejections++
		default:
			p.rejections = 0
		}
	}
	if !o.again || w.last {
		p.open--
		return true
	}
	if !w.rejected {
		w.rejected = true
		w.since = now
	}
	at, _ := slices.BinarySearchFunc(p.waiting, w, func(a, b *write) int { return cmp.Compare(a.sequence, b.sequence) })
	p.insert(at, w)
	return false
}
