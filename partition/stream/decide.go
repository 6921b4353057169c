package stream

import (
	"bytes"

	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// draft is an append that is being assembled.
type draft struct {
	*flight
	batch record.Builder

	// What its records add to the index, if it is guarded.
	subjects map[string]drafted
	bytes    int64
	lastID   string
	sweeps   bool // they may remove the newest record of a subject
}

// drafted is a draft's records of one subject.
type drafted struct {
	records int64
	last    record.Offset
}

// proposed is a proposal as the stream sees it.
type proposed struct {
	*Proposal
	id      []byte // nil where none is remembered
	rollup  []byte
	subject string // these two only for a guarded draft
	bytes   int64
}

// decide decides the next proposal of p, after the records already in the draft. It returns false if the proposal has to wait.
func (c *Core) decide(d *draft, p *publishing) bool {
	r := proposed{Proposal: &p.proposals[p.next]}
	if r.Record.TimestampMs <= 0 {
		r.Record.TimestampMs = c.wall.UnixMilli()
	}
	c.raiseTTL(&r.Record)
	if c.settings.Limits.DuplicateWindow > 0 {
		r.id = header(&r.Record, nats.HeaderMsgID)
	}
	if c.rules().Sealed {
		c.attach(d, p, Receipt{Verdict: Sealed}, -1)
		return true
	}
	if d.records > 0 && d.batch.Size()+record.RecordSize(&r.Record) > min(batchBytes, c.settings.MaxBatchBytes) || !c.prepare(d, p, &r) {
		return false
	}
	if d.guarded {
		r.subject, r.rollup = string(nats.AppendSubject(nil, c.settings.Prefix, r.Record.Key)), header(&r.Record, nats.HeaderRollup)
		r.bytes = index.StoredBytes(len(r.subject), nats.HeaderBytes(r.Record.Headers), len(r.Record.Value))
	}
	if p.markers {
		c.decideMarker(d, p, &r)
		return true
	}
	// The checks run in the same order as in a NATS server.
	receipt := c.checkSequences(d, &r)
	if receipt.Verdict == Stored && len(r.id) > 0 && c.duplicate(d, p, r.id) {
		return true
	}
	if receipt.Verdict == Stored && r.LastID != "" && r.LastID != c.lastID(d) {
		receipt = Receipt{Verdict: WrongLastID, LastID: c.lastID(d)}
	}
	if s := &c.settings; s.Shortage != nil && receipt.Verdict == Stored && len(r.id) > 0 && c.index.IDs() >= s.ShortageIDs {
		receipt = Receipt{Verdict: Failed, Err: s.Shortage}
	}
	if receipt.Verdict == Stored && c.discardsNew() {
		receipt.Verdict = c.checkLimits(d, &r)
		if receipt.Verdict != Stored && d.records > 0 {
			return false // the draft may displace records, which only the index can determine
		}
	}
	if receipt.Verdict == Stored {
		c.store(d, p, &r)
	} else {
		c.attach(d, p, receipt, -1)
	}
	return true
}

// prepare reports whether everything that a proposal depends on is known, and guards the draft if the proposal needs that.
func (c *Core) prepare(d *draft, p *publishing, r *proposed) bool {
	conditional := r.LastSequence != nil || r.SubjectSequence != nil || r.LastID != "" || c.discardsNew()
	d.guarded = d.guarded && d.records > 0
	if pub := &c.pub; conditional || len(r.id) > 0 && (!pub.bounded || d.guarded) {
		if !c.ready() || len(pub.flights) > 0 || d.records > 0 && !d.guarded || c.index.End() < max(p.view.End, pub.end, c.wholeAt) {
			return false
		}
		if d.records == 0 {
			d.guarded, d.base = true, c.index.End()
		}
		return r.SubjectSequence == nil || !d.sweeps || p.markers
	}
	return len(r.id) == 0 || c.serving && c.index.End() >= max(p.view.LastStable, c.pub.boundedAt) && len(c.pub.ids) < maxUnreadIDs
}

func (c *Core) discardsNew() bool {
	s := c.rules()
	return s.DiscardNew && (s.MaxRecords > 0 || s.MaxBytes > 0 || s.DiscardNewPerSubject && s.MaxPerSubject > 0)
}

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

func (c *Core) subjectSequence(d *draft, r *proposed, filter *index.Filter) (last uint64) {
	if r.Subject == "" {
		if in, ok := d.subjects[r.subject]; ok {
			return sequence(in.last)
		}
		if records, offset := c.index.Subject(r.subject); records > 0 {
			return sequence(offset)
		}
		return 0
	}
	for subject, in := range d.subjects {
		if filter.Match(subject) {
			last = max(last, sequence(in.last))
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
	first, ok := c.pub.ids[string(id)]
	if !ok || first.timeMs <= c.wall.Add(-c.settings.Limits.DuplicateWindow).UnixMilli() {
		offset, ok := c.index.Duplicate(c.wall, id)
		if ok {
			c.attach(d, p, Receipt{Verdict: Duplicate, Sequence: sequence(offset)}, -1)
		}
		return ok
	}
	if f := first.flight; f.landed {
		c.attach(d, p, Receipt{Verdict: Duplicate, Sequence: sequence(f.base + record.Offset(first.place))}, -1)
	} else {
		p.receipts[p.next] = Receipt{Verdict: Duplicate}
		f.dependents = append(f.dependents, dependent{p, p.next, first.place})
	}
	return true
}

func (c *Core) lastID(d *draft) string {
	if d.records > 0 {
		return d.lastID
	}
	return c.index.LastID()
}

// checkLimits is exact for an empty draft. For another it counts all as added and nothing as displaced.
func (c *Core) checkLimits(d *draft, r *proposed) Verdict {
	s, replaces := c.rules(), false
	if s.MaxPerSubject > 0 {
		records, _ := c.index.Subject(r.subject)
		full := records+d.subjects[r.subject].records >= s.MaxPerSubject
		if full && s.DiscardNewPerSubject && len(r.rollup) == 0 {
			return TooManyOfSubject
		}
		replaces = full && d.records == 0
	}
	switch {
	case s.MaxRecords > 0 && c.index.Records()+int64(d.records) >= s.MaxRecords && !replaces:
		return TooManyRecords
	case s.MaxBytes > 0 && c.index.Bytes()+d.bytes+r.bytes > s.MaxBytes && (!replaces || c.index.OldestBytes(r.subject) < r.bytes):
		return TooManyBytes
	}
	return Stored
}

// store puts the next proposal of p into the draft.
func (c *Core) store(d *draft, p *publishing, r *proposed) {
	if d.records == 0 {
		d.batch.Reserve(state.FrameRoom)
	}
	if err := d.batch.Append(&r.Record); err != nil {
		c.attach(d, p, Receipt{Verdict: Failed, Err: err}, -1)
		return
	}
	place := d.records
	d.records++
	c.attach(d, p, Receipt{}, place)
	if len(r.id) > 0 {
		id := string(r.id)
		d.ids, c.pub.ids[id] = append(d.ids, id), idPlace{d.flight, place, r.Record.TimestampMs}
	}
	if !d.guarded {
		return
	}
	if d.subjects == nil {
		d.subjects = map[string]drafted{}
	}
	d.subjects[r.subject] = drafted{d.subjects[r.subject].records + 1, d.base + record.Offset(place)}
	d.bytes, d.lastID = d.bytes+r.bytes, string(header(&r.Record, nats.HeaderMsgID))
	l := &c.settings.Limits
	d.sweeps = d.sweeps || c.interested() || bytes.EqualFold(r.rollup, []byte("all")) ||
		l.MaxRecords > 0 && c.index.Records()+int64(d.records) > l.MaxRecords || l.MaxBytes > 0 && c.index.Bytes()+d.bytes > l.MaxBytes
}

// attach gives the next proposal of p its receipt. A receipt that was decided after records of a guarded draft is valid only if
// those are committed.
func (c *Core) attach(d *draft, p *publishing, receipt Receipt, place int) {
	p.receipts[p.next] = receipt
	if place >= 0 || d.guarded && d.records > 0 {
		d.dependents = append(d.dependents, dependent{p, p.next, place})
	} else {
		c.conclude(p, p.next)
	}
}

// header returns the first value of a name, as the index reads it.
func header(r *record.Record, name string) []byte {
	for i := range r.Headers {
		if r.Headers[i].Key == name {
			return r.Headers[i].Value
		}
	}
	return nil
}
