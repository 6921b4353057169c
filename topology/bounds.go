package topology

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/internal/nodeclock"
	"github.com/millstream-io/millstream/topology/plan"
)

// Bound is an offset in each partition of a topic, at which a bounded run starts or ends.
type Bound = plan.Bound

// AtStart is the oldest record that is still retained.
func AtStart() Bound { return Bound{Kind: plan.BoundStart} }

// AtEnd is the offset after the newest record that a read_committed consumer can see when the run starts.
func AtEnd() Bound { return Bound{Kind: plan.BoundEnd} }

// AtOffset is the same offset in every partition.
func AtOffset(o record.Offset) Bound { return Bound{Kind: plan.BoundOffset, Offset: o} }

// AtOffsets is an offset for each partition. A partition that is not listed is read from its start, or to its end.
func AtOffsets(by map[record.Partition]record.Offset) Bound {
	return Bound{Kind: plan.BoundOffsets, Offsets: maps.Clone(by)}
}

// AtTime is, in each partition, the first record whose timestamp is t or later. It uses the record timestamps in the log, not
// Topic.EventTime.
func AtTime(t time.Time) Bound {
	return Bound{Kind: plan.BoundTime, Time: t.Truncate(time.Millisecond)}
}

// BoundsOption is the result of Between. Pass it to NewBuilder to bound all sources, or to a source to bound only that one.
type BoundsOption interface {
	BuilderOption
	SourceOption
}

// Between makes a run bounded, like a batch job: it reads from from (inclusive) to to (exclusive), and returns nil once all
// results of those records are committed. Open windows, joins and suppressed rows are flushed first. Sources without their own
// bounds use the builder's, or else are read to their ends.
//
// No bound lies beyond a partition's end at the start of the run. An interrupted run resumes with the same bounds. An application
// never rewinds: if it has committed an offset beyond from, it starts there.
func Between(from, to Bound) BoundsOption { return boundsOption{From: from, To: to} }

// UntilEnd is Between(AtStart(), AtEnd()): each run reads the records that have arrived since the previous run.
func UntilEnd() BoundsOption { return Between(AtStart(), AtEnd()) }

type boundsOption plan.Bounds

func (o boundsOption) applyBuilder(b *Builder) {
	b.bounds = (*plan.Bounds)(&o)
	if o.fault() != "" {
		b.fault(b.at, "%s", o.fault())
	}
}

func (o boundsOption) applySource(n *nodeOptions) {
	n.bounds = (*plan.Bounds)(&o)
	if o.fault() != "" {
		n.faults = append(n.faults, o.fault())
	}
}

// fault returns what is wrong with the bounds, or "".
func (o boundsOption) fault() string {
	from, to := o.From, o.To
	backwards := from.Kind == plan.BoundEnd || to.Kind == plan.BoundStart ||
		from.Kind == to.Kind && (from.Offset > to.Offset || from.Time.After(to.Time))
	negative := func(b Bound) bool {
		for p, o := range b.Offsets {
			if p < 0 || o < 0 {
				return true
			}
		}
		return b.Offset < 0 || b.Kind == plan.BoundTime && b.Time.UnixMilli() < 0
	}
	for p, end := range to.Offsets {
		backwards = backwards || max(from.Offset, from.Offsets[p]) > end
	}
	for _, start := range from.Offsets {
		backwards = backwards || to.Kind == plan.BoundOffset && start > to.Offset
	}
	switch {
	case negative(from) || negative(to):
		return "the bounds " + plan.Bounds(o).String() + " name a negative offset or partition, or a time before 1970"
	case backwards:
		return "the bounds " + plan.Bounds(o).String() + " end before they begin"
	}
	return ""
}

// settleBounds gives every source of a bounded topology its bounds. A source whose topic the topology itself writes has none: it
// is read for as long as it is written.
func (b *Builder) settleBounds() {
	if b.bounds == nil && slices.ContainsFunc(b.nodes, func(n *node) bool { return n.Bounds != nil }) {
		b.bounds = &plan.Bounds{To: AtEnd()}
	}
	for _, n := range b.nodes {
		if b.bounds == nil || n.Kind != kindSource {
			continue
		}
		if n.Bounds == nil && !slices.ContainsFunc(b.nodes, func(to *node) bool { return to.Kind == kindSink && to.Topic == n.Topic }) {
			n.Bounds = b.bounds
		}
		if n.Bounds != nil && n.Start == plan.StartLatest {
			b.faults = append(b.faults, refused(n.at, "%s begins after the newest record, where a bounded run ends", n.Name).
				WithHint("leave FromLatest out: Between says where it begins"))
		}
	}
}

// Finish implements plan.Finishing. Stream time advances from one pending timer to the next, so that no operator's output is late
// for another.
func (in *instance) Finish(lastTurns bool) (did bool, err error) {
	if in.within {
		if err := in.undo(); err != nil {
			return false, err
		}
		in.within = false
	}
	if !in.finishing && lastTurns {
		in.planFinalPunctuations()
	}
	in.finishing = true
	for _, s := range in.schedules { // including those that a final punctuation has added
		s.cancelled = s.cancelled || !s.last
	}
	if at := in.NextPunctuation(); !at.IsZero() {
		in.within = true
		err := in.Punctuate(nodeclock.Now(in.rt))
		in.within = err != nil
		return true, err
	}
	at, waits, err := in.Due()
	if err != nil || !waits {
		return false, err
	}
	if !at.After(in.streamTime) && in.timersAt >= in.streamMs() { // operators are called once for each stream time
		at = in.streamTime.Add(time.Millisecond)
	}
	return true, in.Advance(at)
}

// planFinalPunctuations schedules one final call of every schedule: at once, or when stream time reaches it.
func (in *instance) planFinalPunctuations() {
	for _, s := range in.schedules {
		switch s.last = true; {
		case s.by == WallClockTime:
			s.due = nodeclock.Now(in.rt)
		case s.due.IsZero() && !in.streamTime.IsZero(): // no record has arrived in this task attempt
			s.due = in.streamTime.Add(s.every)
		}
	}
}

var _ plan.Finishing = (*instance)(nil)
