package stream

// The records of a source are one publish that ends at its first rejection. They are decided like records with message ids: on an
// index that has every earlier copy, where the position tells which of them are duplicates.

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// maxCopiedBytes bounds the copies of a round, which their subjects and headers can make much larger than the originals.
const maxCopiedBytes = 16 << 20

// queueCopies proposes the records of a round, up to the first that cannot be converted or does not fit.
func (c *Core) queueCopies(r *copyRound) {
	name, filters, destinations := r.feed.source.Identity()
	proposals := make([]Proposal, 0, len(r.Records))
	for i, size := 0, 0; i < len(r.Records) && size < maxCopiedBytes; i++ {
		from := &r.Records[i]
		subject := nats.AppendSubject(nil, r.Prefix, from.Key)
		key, err := c.keyOfCopy(r.feed, subject)
		if err != nil && i == 0 {
			c.endRound(r, 0, err)
			return
		} else if err != nil {
			break
		}
		origin := nats.StreamSource{
			Stream: name, Sequence: sequence(from.Offset), Filters: filters, Destinations: destinations, Subject: string(nats.Shorten(subject)),
			Tag: r.position.Tag + r.position.proof(sequence(from.Offset)),
		}
		headers := append(slices.DeleteFunc(slices.Clone(from.Headers), concernsOnlyOrigin),
			record.Header{Key: nats.HeaderStreamSource, Value: origin.Append(nil)})
		proposals = append(proposals, Proposal{Record: record.Record{Key: key, Value: from.Value, Headers: headers}})
		size += record.RecordSize(&proposals[i].Record)
	}
	c.enqueue(&publishing{copies: r, coupling: UntilRejected, view: c.view, proposals: proposals}, c.now.Add(roundTimeout))
}

func concernsOnlyOrigin(h record.Header) bool {
	return h.Key == nats.HeaderStreamSource || strings.HasPrefix(h.Key, "Nats-Expected-") || strings.HasPrefix(h.Key, "Nats-Batch-")
}

// keyOfCopy applies the first transform of the source that matches, and then the stream's own.
func (c *Core) keyOfCopy(f *feed, subject []byte) ([]byte, error) {
	if len(f.transforms) == 0 && c.mappings.transform == nil {
		return nats.KeyOf(c.settings.Prefix, subject), nil
	}
	mapped, ok := string(subject), false
	for _, m := range f.transforms {
		if to, matches := m.Map(mapped, c.random().IntN); matches {
			mapped, ok = to, true
			break
		}
	}
	if m := c.mappings.transform; m != nil && nats.ValidSubject(mapped) {
		if to, matches := m.Map(mapped, c.random().IntN); matches {
			mapped, ok = to, true
		}
	}
	if ok && !nats.ValidSubject(mapped) {
		return nil, fault.New(fault.InvalidRecord, "a transform gives it an invalid subject, or the subject has over %d bytes",
			nats.MaxLineBytes).
			WithHint("delete the message in the origin, or replace the transform")
	}
	return nats.KeyOf(c.settings.Prefix, []byte(mapped)), nil
}

// checkCopy makes the checks that the gateways and the broker make for the records of clients.
func (c *Core) checkCopy(r *record.Record) error {
	size, most := nats.HeaderBytes(r.Headers)+len(r.Value), int(c.rules().MaxRecordBytes)
	switch stored := record.HeaderSize + record.RecordSize(r); {
	case most > 0 && size > most:
		return fault.New(fault.RecordTooLarge, "it has %d bytes with its headers, and max_msg_size is %d", size, most).
			WithHint("raise max_msg_size, or delete the message in the origin")
	case stored > c.settings.MaxBatchBytes:
		return fault.New(fault.RecordTooLarge, "it takes %d bytes, and max.message.bytes is %d", stored, c.settings.MaxBatchBytes).
			WithHint("raise that setting of the topic, or delete the message in the origin")
	case r.Key == nil && c.settings.Compacted:
		return fault.New(fault.InvalidRecord, "it has no key, and the topic is compacted").
			WithHint("give the source a filter that excludes it, or delete the message in the origin")
	}
	return nil
}

// decideCopy is decideOne for the next record of a round.
func (c *Core) decideCopy(d *draft, p *publishing, r *proposed) bool {
	if r.copied, r.scheduler = true, nil; !c.rules().AllowCounter {
		r.increment = nil
	}
	if c.isFull(d, r) || !c.prepare(d, p, c.needsOf(r)) {
		return false
	}
	if p.copies.Records[p.next].Offset < p.copies.position.Next {
		c.attach(d, p, Receipt{Verdict: Duplicate}, -1)
		return true
	}
	err := c.checkCopy(&r.Record)
	if err == nil && len(c.rollupOf(&r.Record)) > 0 {
		err = p.copies.noRollups
	}
	if err != nil {
		c.attach(d, p, Receipt{Verdict: Failed, Err: err}, -1)
		return true
	}
	before := d.records
	decided := c.decideOne(d, p, r)
	if d.records > before {
		d.copies = true
		p.copies.written += record.RecordSize(&r.Record)
	}
	return decided
}

// onCopied ends a round whose records all have their receipts.
func (c *Core) onCopied(p *publishing) {
	for i, r := range p.receipts {
		if r.Verdict == Stored {
			c.positions.copiedEnd = record.Offset(r.Sequence)
		}
		if r.Verdict != Stored && r.Verdict != Duplicate {
			c.endRound(p.copies, i, refusalOf(r))
			return
		}
	}
	c.endRound(p.copies, len(p.receipts), nil)
}

func refusalOf(r Receipt) error {
	why, hint := "", "consume or purge messages, or raise the limit"
	switch r.Verdict {
	case TooManyRecords:
		why = "maximum messages exceeded"
	case TooManyBytes:
		why = "maximum bytes exceeded"
	case TooManyOfSubject:
		why = "maximum messages per subject exceeded"
	case Sealed:
		why, hint = "the stream is sealed", "copy into another stream"
	case NotACounter:
		why, hint = "it, or the last message of its subject here, is no counter", "delete that message"
	default:
		return r.Err
	}
	return fault.New(fault.PolicyViolation, "%s", why).WithHint("%s", hint)
}
