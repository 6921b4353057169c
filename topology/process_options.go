package topology

import "time"

// processOptions holds the options that make a processor behave like a built-in operator.
type processOptions struct {
	timers StoreHandle // nil: it has none
	delay  time.Duration
	table  *node // the writer of the stores that it looks records up in
}

// Transparent declares that a processor forwards records only while it processes one, with that record's time or a later one, and
// that they belong to the same partition. Its inputs then do not hold the watermark back, and no repartition topic follows it.
func Transparent() Option { return specialOption(optTransparent, func(*nodeOptions) {}) }

// LooksUp makes a Transparent processor the stream side of a join with TableFirst. writer is the output of the processor that
// keeps the table, in stores that both are Using.
func LooksUp[K, V any](writer Stream[K, V]) Option {
	must(writer.stream != nil, "LooksUp is given a Stream that no source made")
	return specialOption(optTransparent, func(o *nodeOptions) { o.process.table = writer.from })
}

// makeTransparent applies the options to the node of a processor.
func (b *Builder) makeTransparent(n *node, o processOptions) {
	n.Timing.UsesStreamTime, n.Timing.Retimes = o.timers != nil, false
	if o.timers != nil {
		n.timers = b.own(n, o.timers, 0).Store
	}
	if o.delay > 0 {
		n.deferBy(o.delay)
	}
	if o.table != nil && !b.built {
		b.connect(o.table, n)
		n.meets, n.Timing.Table, n.Timing.TableFirst = true, o.table.Node, true
	}
}

// CountLate counts the current record as late in the application's status.
func (c *ProcessorContext[K, V]) CountLate() { c.in.rt.CountLate(c.node) }

// CountSkipped counts the current record as skipped. why is a constant, such as "null key".
func (c *ProcessorContext[K, V]) CountSkipped(why string) { c.in.rt.CountSkipped(c.node, why) }

// CountUnmatched counts the current record as one that has found no match in a join.
func (c *ProcessorContext[K, V]) CountUnmatched() { c.in.unmatched(c.node) }

// Failed returns the error of an operator after the processor, once Forward has met one. The processor need not go on then.
func (c *ProcessorContext[K, V]) Failed() error { return c.in.failed }
