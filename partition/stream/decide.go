package stream

import (
	"bytes"
	"math/big"

	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Publishes are decided in their order, each against the index and the records that the draft already has. What a
// publish needs decides how long it waits (see prepare):
//
//	nothing        it joins any draft at once
//	a message id   the index must have what was stable when it arrived; the ids in flight are in publisher.ids
//	a condition    the index must have the whole log, and no append may be in flight. The draft is then guarded: the log accepts it
//	               only at the end offset that the index had
//
// For example, the last sequence is 10, and three publishes expect the last sequences 10, 10 and 11:
//
//	the first    guards the draft, and is stored as 11
//	the second   gets WrongLastSequence with 11, but only when the draft is committed, because that verdict rests on the first
//	the third    is stored as 12, in the same append
//
// If another gateway has written meanwhile, the log rejects the append, and all three are decided again.
//
// Special cases:
//   - On a stream that discards new records at its limits, every publish has a condition. So has an increment of a counter.
//   - While an append without a response may have stored ids, a publish with an id is guarded too.
//   - Only the index knows which older records a draft displaces. So a publish waits for the next draft if the verdict
//     may depend on that: when it seems to exceed a limit, or expects the sequence of a subject.

// draft is an append that is being assembled.
type draft struct {
	*flight
	batch record.Builder
	full  []byte // the frame's room and the batches before that one; only an atomic batch may need several

	// What its records add to the index, if it is guarded.
	additions
	lastID    string
	displaces bool // they may remove the newest record of a subject
}

// frame returns the draft as Append.Frame.
func (d *draft) frame() []byte {
	if d.full == nil {
		return state.ShrinkFrame(d.batch.Frame())
	}
	return state.ShrinkFrame(append(d.full, d.batch.Frame()[state.FrameRoom:]...))
}

// proposed is a proposal as the stream sees it.
type proposed struct {
	Proposal
	id        []byte // nil where none is remembered
	increment []byte
	scheduler []byte // the subject of a schedule that it ends
	copied    bool   // from a source

	// Only for a guarded draft.
	rollup  []byte
	subject string
	bytes   int64
	total   *big.Int // with the increment
	shares  []byte   // its nats.HeaderCounterSources
}

// needs is what must be known to decide a proposal.
type needs uint8

const (
	needsIDs needs = 1 << iota
	needsLog
	needsSubject // the newest record of a subject, which the draft must not displace
)

// decide decides the next proposal of p, or all of an atomic batch, after the records already in the draft. It returns false if they
// have to wait.
func (c *Core) decide(d *draft, p *publishing) (decided bool) {
	switch fires := p.firings != nil; {
	case d.records > 0 && d.fires != fires, c.shieldsCopies(d, p):
	case fires:
		decided = c.decideFiring(d, p)
	case p.coupling == Atomic:
		return c.decideAtomic(d, p)
	case p.coupling == UntilRejected:
		decided = c.decideInTurn(d, p)
	default:
		r := c.propose(&p.proposals[p.next])
		decided = c.decideOne(d, p, &r)
	}
	if decided {
		p.next++
	}
	return decided
}

func (c *Core) propose(p *Proposal) proposed {
	r := proposed{Proposal: *p}
	if r.Record.TimestampMs <= 0 {
		r.Record.TimestampMs = c.wall.UnixMilli()
	}
	c.raiseTTL(&r.Record)
	if c.settings.Limits.DuplicateWindow > 0 {
		r.id = header(&r.Record, nats.HeaderMsgID)
	}
	r.increment, r.scheduler = header(&r.Record, nats.HeaderIncrement), header(&r.Record, nats.HeaderScheduler)
	return r
}

// measure completes a proposal for a guarded draft.
func (c *Core) measure(r *proposed) {
	r.subject, r.rollup = c.subjectOf(&r.Record), c.rollupOf(&r.Record)
	r.bytes = index.StoredBytes(len(r.subject), nats.HeaderBytes(r.Record.Headers), len(r.Record.Value))
}

// rollupOf returns a record's rollup header, if the index will obey it.
func (c *Core) rollupOf(r *record.Record) []byte {
	value := header(r, nats.HeaderRollup)
	if c.rules().AllowRollup && (bytes.EqualFold(value, []byte("sub")) || bytes.EqualFold(value, []byte("all"))) {
		return value
	}
	return nil
}

func (c *Core) subjectOf(r *record.Record) string {
	return string(nats.AppendSubject(nil, c.settings.Prefix, r.Key))
}

func (c *Core) batchBytes() int { return min(batchBytes, c.settings.MaxBatchBytes) }

// isFull reports whether a record has to begin another record batch.
func (c *Core) isFull(d *draft, r *proposed) bool {
	return d.records > 0 && d.batch.Size()+record.RecordSize(&r.Record) > c.batchBytes()
}

// decideOne decides the next proposal of p, which is r.
func (c *Core) decideOne(d *draft, p *publishing, r *proposed) bool {
	if c.rules().Sealed {
		c.attach(d, p, Receipt{Verdict: Sealed}, -1)
		return true
	}
	if c.isFull(d, r) || !c.prepare(d, p, c.needsOf(r)) {
		return false
	}
	if d.guarded {
		c.measure(r)
	}
	if p.markers {
		c.decideMarker(d, p, r)
		return true
	}
	// The checks run in the same order as in a NATS server.
	receipt := c.checkSequences(d, r)
	if receipt.Verdict == Stored && c.duplicate(d, p, r.id) {
		return true
	}
	if receipt.Verdict == Stored && r.LastID != "" && r.LastID != c.lastID(d) {
		receipt = Receipt{Verdict: WrongLastID, LastID: c.lastID(d)}
	}
	if receipt.Verdict == Stored {
		receipt = c.checkShortage(r)
	}
	if receipt.Verdict == Stored {
		var decided bool
		if receipt, decided = c.checkContent(d, &additions{}, r); !decided {
			return false
		}
	}
	if receipt.Verdict == Stored && c.discardsNew() {
		receipt.Verdict = c.checkLimits(d, &additions{}, r)
		if receipt.Verdict != Stored && d.records > 0 {
			return false // the draft may displace records, which only the index can determine
		}
	}
	if receipt.Verdict == Stored {
		c.store(d, p, r)
	} else {
		c.attach(d, p, receipt, -1)
	}
	return true
}

// checkShortage rejects a message id or a schedule for which there is no memory.
func (c *Core) checkShortage(r *proposed) Receipt {
	if s := &c.settings; len(r.id) > 0 && s.Shortage != nil && c.index.IDs() >= s.ShortageIDs {
		return Receipt{Verdict: Failed, Err: s.Shortage}
	}
	if c.serving && isSchedule(&r.Record) {
		if err := c.index.SubjectsErr(); err != nil {
			return Receipt{Verdict: Failed, Err: err}
		}
	}
	return Receipt{}
}

// counts reports whether a proposal is an increment. Its header decides too, because the gateway's settings may be newer.
func (c *Core) counts(r *proposed) bool { return len(r.increment) > 0 || c.rules().AllowCounter }

// checkContent checks what depends on the content of a subject's newest record. batch has the earlier records of an atomic batch.
func (c *Core) checkContent(d *draft, batch *additions, r *proposed) (receipt Receipt, decided bool) {
	switch {
	case c.counts(r):
		return c.count(d, batch, r)
	case len(r.scheduler) > 0:
		return c.checkScheduler(d, batch, r), true
	}
	return Receipt{}, true
}

func (c *Core) needsOf(r *proposed) (n needs) {
	if len(r.id) > 0 || r.copied {
		n |= needsIDs
	}
	if r.LastSequence != nil || r.LastID != "" || c.discardsNew() || c.counts(r) || len(r.scheduler) > 0 {
		n |= needsLog
	}
	if r.SubjectSequence != nil {
		n |= needsLog | needsSubject
	}
	return n
}

// prepare reports whether everything that a proposal depends on is known, and guards the draft if the proposal needs that.
func (c *Core) prepare(d *draft, p *publishing, n needs) bool {
	d.guarded = d.guarded && d.records > 0 // the guard of a proposal that was rejected binds no other
	hasID := n&needsIDs != 0
	idNeedsGuard := hasID && (!c.pub.bounded || d.guarded)
	switch rules := c.rules(); {
	case !c.serving && (rules.Republish != nil || rules.FirstSequence > 0): // it would not be republished, or precede the skip
		return false
	case n&needsLog != 0 || idNeedsGuard:
		return c.guard(d, p, n)
	case hasID:
		indexHasStable := c.serving && c.index.End() >= max(p.view.LastStable, c.pub.boundedAt)
		return indexHasStable && len(c.pub.ids) < maxUnreadIDs
	}
	return true
}

// guard is prepare for a proposal that must be decided on the whole log.
func (c *Core) guard(d *draft, p *publishing, n needs) bool {
	hasUnknownOffsets := len(c.pub.flights) > 0 || d.records > 0 && !d.guarded // of the records that would precede it
	if !c.ready() || hasUnknownOffsets {
		return false
	}
	if indexIsBehind := c.index.End() < max(p.view.End, c.pub.end, c.wholeAt); indexIsBehind {
		return false
	}
	if d.records == 0 {
		d.guarded = true
		d.base = c.index.End()
	}
	subjectInDoubt := n&needsSubject != 0 && d.displaces
	return !subjectInDoubt || p.markers
}

// discardsNew reports whether the stream has a limit at which it rejects new records.
func (c *Core) discardsNew() bool {
	s := c.rules()
	if !s.DiscardNew {
		return false
	}
	limitsSubjects := s.DiscardNewPerSubject && s.MaxPerSubject > 0
	return s.MaxRecords > 0 || s.MaxBytes > 0 || limitsSubjects
}

// checkSequences checks the sequences that a proposal expects. A sequence is an offset plus one, so the last one equals
// the end offset.
func (c *Core) checkSequences(d *draft, r *proposed) Receipt {
	if r.SubjectSequence != nil {
		filter, err := filterOf(r.Subject)
		if err == nil && (r.Subject == "" || nats.Literal(r.Subject)) {
			err = c.index.SubjectsErr()
		}
		if err != nil {
			return Receipt{Verdict: Failed, Err: err}
		}
		if last := c.subjectSequence(d, r, filter); last != *r.SubjectSequence {
			return Receipt{Verdict: WrongSubjectSequence, Sequence: last}
		}
	}
	if last := uint64(d.base) + uint64(d.records); r.LastSequence != nil && last != *r.LastSequence {
		return Receipt{Verdict: WrongLastSequence, Sequence: last}
	}
	return Receipt{}
}

// subjectSequence returns the newest sequence of the proposal's own subject, or of the subjects that it names; 0 if
// there is none.
func (c *Core) subjectSequence(d *draft, r *proposed, filter *index.Filter) (last uint64) {
	if r.Subject == "" {
		if in, ok := d.subjects[r.subject]; ok {
			return in.sequence
		}
		if records, offset := c.index.Subject(r.subject); records > 0 {
			return sequence(offset)
		}
		return 0
	}
	for subject, in := range d.subjects {
		if filter.Match(subject) {
			last = max(last, in.sequence)
		}
	}
	if offset, ok := c.index.Last(filter); ok {
		last = max(last, sequence(offset))
	}
	return last
}

// duplicate handles the next proposal of p if its message id is in the duplicate window. It gets its response when the first copy
// is committed.
func (c *Core) duplicate(d *draft, p *publishing, id []byte) bool {
	first, ok := c.firstCopy(id)
	if !ok {
		return false
	}
	if f := first.flight; f.landed {
		c.attach(d, p, Receipt{Verdict: Duplicate, Sequence: sequence(f.base + record.Offset(first.place))}, -1)
	} else {
		p.receipts[p.next] = Receipt{Verdict: Duplicate}
		f.dependents = append(f.dependents, dependent{p, p.next, first.place})
	}
	return true
}

// firstCopy returns where the record with a message id is, if that is in the duplicate window. The id may be empty.
func (c *Core) firstCopy(id []byte) (idPlace, bool) {
	if len(id) == 0 {
		return idPlace{}, false
	}
	first, unindexed := c.pub.ids[string(id)]
	if unindexed && first.timeMs > c.wall.Add(-c.settings.Limits.DuplicateWindow).UnixMilli() {
		return first, true
	}
	if offset, ok := c.index.Duplicate(c.wall, id); ok {
		return idPlace{flight: &flight{base: offset, landed: true}}, true
	}
	return idPlace{}, false
}

func (c *Core) lastID(d *draft) string {
	if d.records > 0 {
		return d.lastID
	}
	return c.index.LastID()
}

// checkLimits is exact for an empty draft and batch. Otherwise it counts all as added and nothing as displaced.
func (c *Core) checkLimits(d *draft, batch *additions, r *proposed) Verdict {
	s := c.rules()
	replaces := false // the record displaces the oldest of its subject, so the count does not grow
	if s.MaxPerSubject > 0 {
		records, _ := c.index.Subject(r.subject)
		full := records+d.subjects[r.subject].records+batch.subjects[r.subject].records >= s.MaxPerSubject
		if full && s.DiscardNewPerSubject && len(r.rollup) == 0 { // a rollup makes room
			return TooManyOfSubject
		}
		replaces = full && d.count+batch.count == 0
	}
	atMaxRecords := s.MaxRecords > 0 && c.index.Records()+d.count+batch.count >= s.MaxRecords
	overMaxBytes := s.MaxBytes > 0 && c.index.Bytes()+d.bytes+batch.bytes+r.bytes > s.MaxBytes
	switch {
	case atMaxRecords && !replaces:
		return TooManyRecords
	case overMaxBytes && (!replaces || c.index.OldestBytes(r.subject) < r.bytes):
		return TooManyBytes
	}
	return Stored
}

// store puts the next proposal of p into the draft.
func (c *Core) store(d *draft, p *publishing, r *proposed) {
	if d.records == 0 {
		d.batch.Reserve(state.FrameRoom)
	} else if c.isFull(d, r) {
		if d.full == nil {
			d.full = make([]byte, state.FrameRoom)
		}
		d.full = append(d.full, d.batch.Frame()[state.FrameRoom:]...)
		d.batch.Reset()
	}
	if err := d.batch.Append(&r.Record); err != nil {
		c.attach(d, p, Receipt{Verdict: Failed, Err: err}, -1)
		return
	}
	place := d.records
	d.records++
	c.attach(d, p, Receipt{}, place)
	if r.total != nil {
		p.receipts[p.next].Total = r.total.String()
	}
	if len(r.id) > 0 {
		id := string(r.id)
		d.ids = append(d.ids, id)
		c.pub.ids[id] = idPlace{d.flight, place, r.Record.TimestampMs}
	}
	if !d.guarded {
		return
	}
	d.add(r, sequence(d.base+record.Offset(place)))
	d.lastID = string(header(&r.Record, nats.HeaderMsgID))
	d.displaces = d.displaces || c.mayDisplace(d, r)
}

// mayDisplace reports whether the record that was just stored may remove the newest record of a subject. With interest
// retention, that may be the record itself.
func (c *Core) mayDisplace(d *draft, r *proposed) bool {
	l := &c.settings.Limits
	rollsUpAll := bytes.EqualFold(r.rollup, []byte("all"))
	overMaxRecords := l.MaxRecords > 0 && c.index.Records()+int64(d.records) > l.MaxRecords
	overMaxBytes := l.MaxBytes > 0 && c.index.Bytes()+d.bytes > l.MaxBytes
	return c.interested() || rollsUpAll || overMaxRecords || overMaxBytes
}

// attach gives the next proposal of p its receipt. A receipt that was decided after records of a guarded draft is valid only if
// those are committed.
func (c *Core) attach(d *draft, p *publishing, receipt Receipt, place int) {
	p.receipts[p.next] = receipt
	isStored := place >= 0
	restsOnDraft := d.guarded && d.records > 0
	if isStored || restsOnDraft {
		d.dependents = append(d.dependents, dependent{p, p.next, place})
	} else {
		c.conclude(p, p.next)
	}
}

// header returns the first value of a name, as the index reads it.
func header(r *record.Record, name string) []byte { return nats.HeaderValue(r.Headers, name) }
