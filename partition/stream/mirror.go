package stream

// A mirror appends the records of its origin at their offsets, and nothing else writes to its log. Each append names the end that the
// log must have, so a repeated or late one fails.

import (
	"errors"

	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// BlockBytes is the memory that a stream takes for a record that lies far from all others.
const BlockBytes = index.BlockBytes

// Kept is the response to Effects.Keep, with the errors of Appended.
type Kept struct{ Err error }

func (Kept) input() {}

// appendMirrored appends the records of a round, up to the first that the stream rejects.
func (c *Core) appendMirrored(r *copyRound) {
	end := c.index.End()
	if r.appending > 0 || end < max(c.view.End, c.pub.end) {
		return
	}
	frame, run := make([]byte, state.FrameRoom), record.Builder{} // run has consecutive offsets, the last of them before r.appending
	closeRun := func() {
		if run.Count() > 0 {
			b := record.Batch(run.Frame())
			b.SetBaseOffset(r.appending - record.Offset(run.Count()))
			frame = append(frame, b...)
			run.Reset()
		}
	}
	var added additions
	var err error
	for r.count = 0; r.count < len(r.Records); r.count++ {
		copied := proposed{Proposal: Proposal{Record: r.Records[r.count]}}
		if copied.Record.Offset < end {
			continue
		}
		skipped := index.GapBytes(max(end, r.appending), copied.Record.Offset)
		if err = c.admitMirrored(r, &copied, &added); err == nil && skipped > 0 {
			err = c.settings.Shortage
		}
		if err != nil {
			break
		}
		if copied.Record.Offset != r.appending || run.Size()+record.RecordSize(&copied.Record) > c.batchBytes() {
			closeRun()
		}
		must(run.Append(&copied.Record) == nil, "a record within max.message.bytes does not fit a batch")
		r.appending = copied.Record.Offset + 1
		r.written += record.RecordSize(&copied.Record) + skipped
	}
	if closeRun(); r.appending == 0 {
		c.endRound(r, r.count, err)
		return
	}
	c.out.Keep = &Append{Frame: frame, ExpectEnd: &end} // a rejected record begins the next round, where the limits are exact
}

// admitMirrored gives a record its key, and checks it after the earlier records of its append.
func (c *Core) admitMirrored(r *copyRound, copied *proposed, added *additions) (err error) {
	if c.rules().Sealed {
		return refusalOf(Receipt{Verdict: Sealed})
	}
	if copied.Record.Key, err = c.keyOfCopy(r.feed, nats.AppendSubject(nil, r.Prefix, copied.Record.Key)); err != nil {
		return err
	}
	if err := c.checkCopy(&copied.Record); err != nil || !c.discardsNew() {
		return err
	}
	c.measure(copied)
	if verdict := c.checkLimits(&draft{}, added, copied); verdict != Stored {
		return refusalOf(Receipt{Verdict: verdict})
	}
	added.add(copied, 0)
	return nil
}

func (c *Core) onKept(err error) {
	r := c.sourcing.round
	must(r != nil && r.appending > 0, "an answer to an append of a mirror that is not under way")
	switch code, end := fault.CodeOf(err), record.EndsAt(0); {
	case err == nil:
		c.pub.end, c.positions.copiedEnd = max(c.pub.end, r.appending), r.appending
		c.out.Counts.Stored += r.count
		c.endRound(r, r.count, nil)
	case errors.As(err, &end): // an earlier append has arrived after all
		c.pub.end = max(c.pub.end, record.Offset(end))
		c.endRound(r, 0, nil)
	case code == fault.NotLeader || code == fault.FencedLeaderEpoch:
		c.stop(err)
	default:
		c.endRound(r, 0, err)
	}
}
