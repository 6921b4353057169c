package stream

// A counter is the newest record of its subject, whose value has the total. An increment is a conditional publish: it is added to the
// total that the index and the draft have, and its append fails if anything else was written meanwhile. So the log alone holds the
// totals, and a new leader needs nothing from the old one.

import (
	"bytes"
	"math/big"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	maxTotals       = 100_000 // in memory, at about 100 bytes each
	maxShareBytes   = 32 << 20
	maxTotalsAtOnce = 4096 // increments whose totals are read together
)

// counter is what an increment needs of the record before it.
type counter struct {
	total  *big.Int // nil for a value that is no total
	shares []byte   // see counter_sources.go
}

// totals caches counters by the offsets of their records.
type totals struct {
	at         map[record.Offset]counter
	shareBytes int // that were learned since it was last empty
}

func (t *totals) learn(r *record.Record) {
	if t.at == nil || len(t.at) >= maxTotals || t.shareBytes > maxShareBytes {
		*t = totals{at: map[record.Offset]counter{}}
	}
	shares := bytes.Clone(header(r, nats.HeaderCounterSources))
	t.at[r.Offset], t.shareBytes = counter{nats.ParseCounterValue(r.Value), shares}, t.shareBytes+len(shares)
}

// count gives an increment its value. decided is false while the previous total has to be read.
func (c *Core) count(d *draft, batch *additions, r *proposed) (receipt Receipt, decided bool) {
	increment, ok := nats.ParseIncrement(r.increment)
	if !ok && !r.copied {
		return Receipt{Verdict: Failed, Err: fault.New(fault.InvalidRecord, "the stream of %s has only counters", c.name).
			WithHint("publish an empty message with a number in the header %s", nats.HeaderIncrement)}, true
	}
	if err := c.index.SubjectsErr(); err != nil {
		return Receipt{Verdict: Failed, Err: err}, true
	}
	if d.records == 0 && len(c.reads.wanted) > 0 { // otherwise each read would be followed by an append of its own
		return receipt, false
	}
	previous := counter{total: new(big.Int)}
	if in, ok := newest(d, batch, r.subject); ok {
		previous = in.counter
	} else if records, last := c.index.Subject(r.subject); records > 0 {
		if previous, ok = c.totals.at[last]; !ok {
			c.reads.want(last)
			c.wantTotals()
			return receipt, false
		}
	}
	if increment, ok = r.addShare(previous, increment); !ok || previous.total == nil {
		return Receipt{Verdict: NotACounter}, true
	}
	r.total = increment.Add(increment, previous.total)
	r.Record.Value = nats.CounterValue(r.total)
	c.measure(r)
	if most := int(c.rules().MaxRecordBytes); most > 0 && nats.HeaderBytes(r.Record.Headers)+len(r.Record.Value) > most {
		return Receipt{Verdict: Failed, Err: fault.New(fault.RecordTooLarge, "with its total, the message has over %d bytes", most)}, true
	}
	return receipt, true
}

// wantTotals requests the totals that the waiting increments need.
func (c *Core) wantTotals() {
	n := 0
	for _, p := range c.pub.line {
		for i := p.next; i < len(p.proposals); i++ {
			if n++; n > maxTotalsAtOnce {
				return
			}
			records, last := c.index.Subject(c.subjectOf(&p.proposals[i].Record))
			if _, known := c.totals.at[last]; records > 0 && !known {
				c.reads.want(last)
			}
		}
	}
}
