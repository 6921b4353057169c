package topology

import (
	"time"

	"github.com/millstream-io/millstream/topology/plan"
)

// WrittenBy declares that other applications write a source's topic. Its records are then not in time order, so the source
// follows those applications' watermarks, and a join waits until they have processed their input. Only their plans are used: they
// may run anywhere on the same cluster, and they hold the watermark back for as long as they have lag. A node of the cluster
// already knows which topics its SQL queries write.
func WrittenBy(writers ...*Topology) SourceOption {
	return sourceOption(func(o *nodeOptions) {
		for _, w := range writers {
			if w == nil {
				o.faults = append(o.faults, "WrittenBy is given a nil topology")
				continue
			}
			o.writtenBy = append(o.writtenBy, w.graph)
		}
	})
}

// TableFirst makes a stream-table join read the table to its end first: a record finds every row that was acknowledged before the
// record was read, whatever their event times. The times of such a table do not advance stream time.
func TableFirst() Option { return specialOption(optTableFirst, func(*nodeOptions) {}) }

// IdleInputsAfter sets how long a fully read partition must be silent before it is idle and no longer holds watermarks back. The
// default is 3 seconds, or IdleAfter if that is less. It should be longer than any pause of the producers while they still have
// older records to send. d must be at least a millisecond.
func IdleInputsAfter(d time.Duration) BuilderOption {
	return builderOption(func(b *Builder) {
		b.idleInputs = d
		if d < time.Millisecond {
			b.fault(b.at, "IdleInputsAfter is %s, a millisecond is the least", d)
		}
	})
}

// timing is how a node relates in event time to the nodes upstream and downstream in its task.
type timing struct {
	delay time.Duration // how long it may delay a record, in stream time
	span  time.Duration // size and grace of the windows of the table that it emits
	// awaitsWindows marks a node whose delay is the span of its table.
	awaitsWindows bool
	timers        *plan.Store // of a processor WithTimers

	behind  time.Duration // the sum of upstream delays: its windows stay open that much longer
	retimed bool          // records may have a changed time when they leave it
	toSink  bool          // its output may reach a sink
}

// calendarSlack exceeds what a daylight saving change adds to a day.
const calendarSlack = 3 * time.Hour

// spanOf is the longest time from the start of a window until it closes.
func spanOf(w Windows) time.Duration {
	if w.Calendar() != "" {
		return w.Size() + w.Wait() + calendarSlack
	}
	return w.Size() + w.Wait()
}

// deferBy records that n may delay a record by d.
func (n *node) deferBy(d time.Duration) { n.delay, n.Timing.Defers = d, true }

// settleTiming propagates delays and time changes along the edges. A node has a higher ID than all its parents.
func (b *Builder) settleTiming() {
	for _, n := range b.nodes {
		if n.awaitsWindows {
			n.deferBy(n.span)
		}
		n.retimed = n.retimed || n.Timing.Retimes && n.Kind != kindSource
		b.chained = b.chained || n.behind > 0 && n.Timing.UsesStreamTime && (n.Kind != "process" || n.timers != nil) && n.Kind != "suppress"
		for _, next := range b.fedBy(n) {
			next.behind, next.retimed = max(next.behind, n.behind+n.delay), next.retimed || n.retimed
			next.span = max(next.span, n.span)
		}
	}
	for i := len(b.nodes) - 1; i >= 0; i-- {
		n := b.nodes[i]
		n.toSink = n.Kind == kindSink
		for _, next := range b.fedBy(n) {
			n.toSink = n.toSink || next.toSink
		}
	}
}

// fedBy lists the nodes that get records from n.
func (b *Builder) fedBy(n *node) (all []*node) {
	for _, next := range n.Next {
		if next.Timing.Table != n.Node {
			all = append(all, b.nodes[next.ID])
		}
	}
	return all
}

// unmatched counts a record that has found no match at n.
func (in *instance) unmatched(n *plan.Node) {
	if in.joins != nil {
		in.joins.CountUnmatched(n)
	}
}
