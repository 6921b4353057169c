package topology

import (
	"time"

	"github.com/millstream-io/millstream/topology/plan"
)

// WrittenBy tells that other applications write the topic of a source. Its records are not in time order then, so the source follows
// the watermarks of these applications, and a join waits until they have processed their input. Only their plans are used: they may run
// anywhere on the same cluster, and hold time back for as long as they have lag. A node knows by itself what its SQL queries write.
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

// TableFirst lets a join of a stream and a table read the table to its end first: a record finds every row that was acknowledged before
// the record was read, whatever their event times are. The times of such a table do not move stream time.
func TableFirst() Option { return specialOption(optTableFirst, func(*nodeOptions) {}) }

// IdleInputsAfter is how long a partition that is read to its end has to be silent before it no longer holds watermarks back. The
// default is 3 seconds, or IdleAfter if that is less. It should be longer than the pauses of producers that still have older records to
// send. d is at least a millisecond.
func IdleInputsAfter(d time.Duration) BuilderOption {
	return builderOption(func(b *Builder) {
		if b.idleInputs = d; d < time.Millisecond {
			b.fault(b.at, "IdleInputsAfter is %s, a millisecond is the least", d)
		}
	})
}

// timing is what a node has to do with the nodes before and behind it in its task.
type timing struct {
	delay time.Duration // for how long it may keep a record, in stream time
	span  time.Duration // size and grace of the windows of the table that it emits
	// awaitsWindows marks a node whose delay is the span of its table.
	awaitsWindows bool

	behind  time.Duration // the delays before it: windows there stay open that much longer
	retimed bool          // records may have got another time before they leave it
	toSink  bool          // what it emits may be written
}

// calendarSlack is more than a change of the clocks adds to a day.
const calendarSlack = 3 * time.Hour

// spanOf is the longest time from the start of a window until it is over.
func spanOf(w Windows) time.Duration {
	if w.Calendar() != "" {
		return w.Size() + w.Wait() + calendarSlack
	}
	return w.Size() + w.Wait()
}

// deferBy notes that n may keep a record for a time.
func (n *node) deferBy(d time.Duration) { n.delay, n.Timing.Defers = d, true }

// settleTiming passes delays and changes of time along the edges. A node has a higher ID than all that feed it.
func (b *Builder) settleTiming() {
	for _, n := range b.nodes {
		if n.awaitsWindows {
			n.deferBy(n.span)
		}
		n.retimed = n.retimed || n.Timing.Retimes && n.Kind != kindSource
		b.chained = b.chained || n.behind > 0 && n.Timing.UsesStreamTime && n.Kind != "process" && n.Kind != "suppress"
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

// unmatched counts a record that has found no partner at n.
func (in *instance) unmatched(n *plan.Node) {
	if in.joins != nil {
		in.joins.CountUnmatched(n)
	}
}
