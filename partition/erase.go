package partition

import (
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// An erasure order is a control entry in a log that has no Machine. Builds that do not know it skip it. Each replica executes it
// independently: the store rewrites the span that holds the record.

const (
	maxErasures   = 250_000 // pending on the leader
	erasureChecks = 10      // a log with pending orders is checked this many times more often
)

// erasing is the erasure orders that this replica has yet to execute.
type erasing struct {
	waiting erasure.List
	through uint64 // the orders through this entry are in waiting, or done
	unsaved bool   // the carried row is out of date
	urgent  bool   // and a replay would not restore the difference

	at       time.Time // earliest next rewrite
	underWay *Rewrite
	told     bool // the failure of a rewrite was logged

	// The applied index when the spans were requested: they are valid up to there. 0 if they were not requested.
	measured uint64
	end      record.Offset
}

func (r *Replica) onErase(in Erase) {
	o := erasure.Order{Offset: in.Offset, Tombstone: r.cfg.Settings.Compact}
	p := pending{
		req: in.Req, acks: -1, epoch: record.NoEpoch, entry: state.EntryControl, deadline: in.Deadline,
		frame: o.Append(make([]byte, state.FrameRoom, state.FrameRoom+16)),
	}
	var err error
	switch {
	case r.cfg.Machine != nil:
		err = fault.New(fault.InvalidRequest, "%s is internal: none of its records can be erased", r.cfg.Name)
	case !r.ready:
	case in.Offset < 0 || in.Offset >= r.commitEnd:
		err = fault.New(fault.RecordNotFound, "%s has no record at offset %d: it ends before %d", r.cfg.Name, in.Offset, r.commitEnd)
	case len(r.erase.waiting) >= maxErasures:
		err = fault.New(fault.ThrottlingQuotaExceeded, "%d records of %s wait to be erased already", maxErasures, r.cfg.Name).
			WithHint("try again in some minutes, or delete without erasing")
	case r.remote != nil && len(r.remote.Erasures) >= tiered.MaxErasures:
		err = fault.New(fault.ThrottlingQuotaExceeded, "%d records of %s wait to be erased from the object store already",
			tiered.MaxErasures, r.cfg.Name).WithHint("try again in some minutes, or delete without erasing")
	}
	r.enqueue(p, err)
}

// checkOrder rejects an order that follows a log start past its record: a replica may have released that record, and cannot
// rewrite it.
func (r *Replica) checkOrder(payload []byte) error {
	o, err := erasure.Decode(payload)
	must(err == nil, "a proposed order: %v", err)
	if start := max(r.earliest(), r.trim.proposed); o.Offset < start {
		return fault.New(fault.RecordNotFound, "%s has no record at offset %d: it begins at %d", r.cfg.Name, o.Offset, start)
	}
	return nil
}

// commitOrder records a control entry if it is a new order. The entry may be a command instead, because tools that only inspect a
// log open it without its machine.
func (r *Replica) commitOrder(e state.Entry) {
	x := &r.erase
	if r.cfg.Machine != nil || e.Index <= x.through {
		return
	}
	o, err := erasure.Decode(e.Payload())
	if err != nil {
		return
	}
	r.setRemote(r.remote.Erase(e.Index, o.Offset))
	x.waiting, x.through, x.unsaved = x.waiting.Add(o), e.Index, true
	r.viewStale = true
	if r.node != nil {
		x.urgent = x.urgent || e.Index <= r.snapped.producers // the snapshot came from a replica that was ahead
		r.lookLater()
	}
}

// carryErasures adds the pending orders to the next write, unless an earlier write has them.
func (r *Replica) carryErasures() {
	if x := &r.erase; x.unsaved {
		r.write.row(RowErasures, x.waiting.Append(nil, x.through))
		r.write.dirty, x.unsaved, x.urgent = true, false, false
	}
}

// keepFrom is the offset from which the store must keep the log. Released records may stay in the store's files for long and
// cannot be rewritten, so a pending order holds the offset back. So does a backup's pin.
func (r *Replica) keepFrom() record.Offset {
	from := r.tail.LogStart
	if r.cut != nil {
		from = r.cut.from
	}
	if w := r.erase.waiting; len(w) > 0 {
		return min(w[0].Offset, from)
	}
	return from
}

// erasureAt is when to check the log for pending orders; the zero time for never.
func (r *Replica) erasureAt() time.Time {
	x := &r.erase
	if len(x.waiting) == 0 || x.underWay != nil {
		return time.Time{}
	}
	if soon := r.now.Add(r.cfg.TickInterval); soon.After(x.at) {
		return soon
	}
	return x.at
}

// measuring records that the spans were requested.
func (r *Replica) measuring() {
	end, ok := r.log.At(r.applied)
	must(ok, "the applied entry %d is not in memory", r.applied)
	r.erase.measured, r.erase.end = r.applied, end.Next()
}

// planErasure requests the rewrite of the span that holds the oldest pending record.
func (r *Replica) planErasure(spans []state.Span) {
	x := &r.erase
	through, end := x.measured, x.end
	x.measured = 0
	if through == 0 || len(spans) == 0 || len(x.waiting) == 0 || x.underWay != nil || r.now.Before(x.at) || r.cut != nil {
		return
	}
	for len(spans) > 1 && spans[1].First <= through && spans[1].Base <= x.waiting[0].Offset {
		spans = spans[1:]
	}
	if len(spans) > 1 && spans[1].First <= through {
		through, end = spans[0].Last, spans[1].Base
	}
	if n := x.waiting.Below(end); n > 0 && through >= r.tail.First {
		x.underWay = &Rewrite{From: spans[0].First, Through: through, Orders: slices.Clone(x.waiting[:n])}
		r.eff.Rewrite = x.underWay
	}
}

// onRewritten handles the result of a rewrite.
func (r *Replica) onRewritten(in Rewritten) {
	x := &r.erase
	if in.By != r.cfg.Incarnation || x.underWay == nil {
		r.cfg.Observer.dropped("rewritten by an older incarnation")
		return
	}
	k := x.underWay
	x.underWay = nil
	switch {
	case in.Err != nil:
		x.at = r.now.Add(r.cfg.RetentionCheck)
		r.erasureFailed(in.Err)
	case in.Through < k.Through: // the store is not ready to seal its active bucket
		x.at = r.now.Add(r.cfg.RetentionCheck / erasureChecks)
	default:
		r.cfg.Logger.Info("records erased", "partition", r.cfg.Name, "records", len(k.Orders),
			"from", k.Orders[0].Offset, "offset", k.Orders[len(k.Orders)-1].Offset)
		x.told = false
		r.forgetOrders(k.Orders)
		r.clean.changed = max(r.clean.changed, k.Through)
		r.log.Reread(k.Through)
		r.reread()
		r.noteTombstone(in.Tombstone)
	}
	r.lookLater()
}

// forgetOrders removes completed orders from the pending list.
func (r *Replica) forgetOrders(done erasure.List) {
	r.erase.waiting, r.erase.unsaved = r.erase.waiting.Without(done), true
	r.viewStale = true
	r.carryErasures()
}

// erasureFailed logs, once, that a rewrite did not finish. On a full disk, orders must not prevent the log from freeing space.
func (r *Replica) erasureFailed(err error) {
	x := &r.erase
	if errors.Is(err, fault.CorruptRecord) {
		r.spoil(err)
	}
	if n := x.waiting.Below(r.tail.LogStart); n > 0 && errors.Is(err, fault.DiskFull) {
		r.cfg.Logger.Error("no room to erase records below the log start, they go with their bucket", "partition", r.cfg.Name,
			"records", n, "from", x.waiting[0].Offset, "offset", x.waiting[n-1].Offset)
		r.forgetOrders(slices.Clone(x.waiting[:n]))
	}
	if !x.told && len(x.waiting) > 0 {
		x.told = true
		r.cfg.Logger.Warn("records were not erased, it will be tried again", "partition", r.cfg.Name, "err", err)
	}
}

// noteTombstone informs compaction of a new tombstone in the part that it has already cleaned, so that the key is removed in
// time.
func (r *Replica) noteTombstone(index uint64) {
	if c := &r.clean; index > 0 && index <= c.cleaned && (c.waiting == 0 || index < c.waiting) {
		c.waiting = index
		r.carryClean()
	}
}
