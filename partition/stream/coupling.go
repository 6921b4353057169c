package stream

// The records of a Publish may depend on each other. An atomic batch is checked as a whole, against the stream and the draft before
// it, and then joins the draft as a whole. One append is one entry of the log, so a crash or a change of leader leaves all or nothing.

import (
	"slices"
)

// Coupling says what the rejection of one record of a Publish means for the others.
type Coupling uint8

// The couplings. Records that share a rejection share its receipt.
const (
	Independent   Coupling = iota
	UntilRejected          // the later records are rejected too; a Duplicate is no rejection

	// Atomic rejects all records. Their conditions refer to the stream before the first of them, and LastID is ignored. Their message
	// ids must differ.
	Atomic
)

// Sift removes the records that check rejects, and those that are coupled with them. merge turns the response to the admitted
// records into that to p.
func (p Publish) Sift(check func(*Proposal) error) (admitted Publish, merge func(Published) Published) {
	var receipts []Receipt // nil while all are admitted
	for i := range p.Records {
		err := check(&p.Records[i])
		if err == nil {
			continue
		}
		if receipts == nil {
			receipts = make([]Receipt, len(p.Records))
		}
		receipts[i] = Receipt{Verdict: Failed, Err: err}
		if p.Coupling == Independent {
			continue
		}
		for j := range receipts {
			if j > i || p.Coupling == Atomic {
				receipts[j] = receipts[i]
			}
		}
		break
	}
	if receipts == nil {
		return p, func(a Published) Published { return a }
	}
	admitted.Coupling = p.Coupling
	for i := range receipts {
		if receipts[i].Verdict != Failed {
			admitted.Records = append(admitted.Records, p.Records[i])
		}
	}
	return admitted, func(a Published) Published {
		for i := range receipts {
			if receipts[i].Verdict != Failed {
				receipts[i], a.Receipts = a.Receipts[0], a.Receipts[1:]
			}
		}
		return Published{Receipts: receipts}
	}
}

// decideInTurn is decide for UntilRejected. A record waits while the fate of an earlier one rests on another append.
func (c *Core) decideInTurn(d *draft, p *publishing) bool {
	if undecided := len(p.proposals) - p.next; p.open > undecided && p.lastFlight != d.flight {
		return false
	}
	p.lastFlight = d.flight
	if p.next > 0 {
		if before := p.receipts[p.next-1]; before.Verdict != Stored && before.Verdict != Duplicate {
			c.attach(d, p, before, -1)
			return true
		}
	}
	r := c.propose(&p.proposals[p.next])
	if f := c.uncommittedWith(r.id); f != nil && f != d.flight {
		return false
	}
	if p.copies != nil {
		return c.decideCopy(d, p, &r)
	}
	return c.decideOne(d, p, &r)
}

// uncommittedWith returns the draft or the append in flight that has a message id, or nil.
func (c *Core) uncommittedWith(id []byte) *flight {
	if first, ok := c.pub.ids[string(id)]; ok && !first.flight.landed {
		return first.flight
	}
	return nil
}

// decideAtomic decides all proposals of p. It returns false if they have to wait.
func (c *Core) decideAtomic(d *draft, p *publishing) bool {
	if d.records > 0 && d.batch.Size()+p.bytes > c.batchBytes() {
		return false
	}
	batch := make([]proposed, len(p.proposals))
	var all needs
	for i := range batch {
		batch[i] = c.propose(&p.proposals[i])
		all |= c.needsOf(&batch[i])
	}
	if !c.prepare(d, p, all) {
		return false
	}
	receipt, decided := c.checkAtomic(d, batch)
	if !decided {
		return false
	}
	for ; p.next < len(batch); p.next++ {
		if receipt.Verdict == Stored {
			c.store(d, p, &batch[p.next])
		} else {
			c.attach(d, p, receipt, -1)
		}
	}
	return true
}

// checkAtomic returns the first rejection among the records of an atomic batch. It leaves the draft as it is.
func (c *Core) checkAtomic(d *draft, batch []proposed) (receipt Receipt, decided bool) {
	if c.rules().Sealed {
		return Receipt{Verdict: Sealed}, true
	}
	// A client that repeats a batch takes DuplicateInBatch as proof that it is stored.
	if slices.ContainsFunc(batch, func(r proposed) bool { return c.uncommittedWith(r.id) != nil }) {
		return receipt, false
	}
	earlier := additions{} // of the batch
	for i := range batch {
		r := &batch[i]
		if _, duplicate := c.firstCopy(r.id); duplicate {
			return Receipt{Verdict: DuplicateInBatch}, true
		}
		if receipt = c.checkShortage(r); receipt.Verdict != Stored {
			return receipt, true
		}
		if !d.guarded {
			continue
		}
		c.measure(r)
		if receipt = c.checkSequences(d, r); receipt.Verdict == Stored {
			receipt, decided = c.checkContent(d, &earlier, r)
			if !decided {
				return receipt, false
			}
		}
		if receipt.Verdict == Stored && c.discardsNew() {
			receipt.Verdict = c.checkLimits(d, &earlier, r)
			if receipt.Verdict != Stored && d.records > 0 {
				return receipt, false // the draft may displace records
			}
		}
		if receipt.Verdict != Stored {
			return receipt, true
		}
		earlier.add(r, 0)
	}
	return receipt, true
}

// additions is what some records that are not appended yet add to the index.
type additions struct {
	subjects map[string]drafted
	count    int64
	bytes    int64
}

// drafted is the records of one subject among additions.
type drafted struct {
	records  int64
	sequence uint64  // of the last
	counter  counter // of the last, if it is an increment
	schedule bool    // the last is one
}

func (a *additions) add(r *proposed, sequence uint64) {
	if a.subjects == nil {
		a.subjects = map[string]drafted{}
	}
	a.subjects[r.subject] = drafted{a.subjects[r.subject].records + 1, sequence, counter{r.total, r.shares}, isSchedule(&r.Record)}
	a.count++
	a.bytes += r.bytes
}

// newest returns the records of a subject in an atomic batch so far, or else in the draft.
func newest(d *draft, batch *additions, subject string) (drafted, bool) {
	if in, ok := batch.subjects[subject]; ok {
		return in, true
	}
	in, ok := d.subjects[subject]
	return in, ok
}
