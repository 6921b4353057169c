package topology

import (
	"slices"

	"github.com/millstream-io/millstream/topology/plan"
)

// outlet lists the readers of a stream or of a table's changes, while the topology is being built.
type outlet struct {
	readers []*plan.Node
	of      *outlet // this outlet is that one with other serdes, and is counted there
}

func (o *outlet) add(reader *node) {
	for o.of != nil {
		o = o.of
	}
	o.readers = append(o.readers, reader.Node)
}

// gauge counts the records that leave a node by one outlet, in one instance.
type gauge struct {
	from    *plan.Node
	readers []*plan.Node
	records *int64 // since they were last taken; nil: equal to the input count of from
}

// counts holds the record counters of an instance.
type counts struct {
	gauges  []gauge        // by the ID of from, once the instance is open
	own     map[int]*int64 // of the nodes that count themselves
	given   []int64        // by ID: scratch
	onTimer func()
}

var _ plan.Counting = (*instance)(nil)

// passesAll reports whether nodes of a kind emit exactly one record per input, and so need no counter.
func passesAll(kind string) bool {
	switch kind {
	case "map", "mapValues", "selectKey", "groupBy", "selectId", "peek", "merge", "toStream", "cogroup":
		return true
	}
	return false
}

// countsItself reports whether nodes of a kind count their own output in emitted, which saves a call per record.
func countsItself(kind string) bool {
	return kind == kindSource || kind == "filter" || kind == "filterNot"
}

// emitted is the counter of a node that counts itself.
func (c *counts) emitted(n *plan.Node) *int64 {
	if c.own[n.ID] == nil {
		c.own[n.ID] = new(int64)
	}
	return c.own[n.ID]
}

// counter returns a new counter of the records that from gives to readers.
func (c *counts) counter(from *plan.Node, readers ...*plan.Node) *int64 {
	records := new(int64)
	c.gauges = append(c.gauges, gauge{from, readers, records})
	return records
}

// counted wraps next with a counter, unless the outlet has no readers.
func counted[R any](in *instance, from *node, o *outlet, next func(*R) error) func(*R) error {
	if len(o.readers) == 0 {
		return next
	}
	records := in.counter(from.Node, o.readers...)
	return func(r *R) error {
		*records++
		return next(r)
	}
}

// countedStream is counted for a stream, where most kinds of nodes need no wrapper.
func countedStream[R any](in *instance, from *node, o *outlet, next func(*R) error) func(*R) error {
	switch {
	case len(o.readers) == 0:
	case passesAll(from.Kind):
		in.gauges = append(in.gauges, gauge{from: from.Node, readers: o.readers})
	case countsItself(from.Kind):
		in.gauges = append(in.gauges, gauge{from.Node, o.readers, in.emitted(from.Node)})
	default:
		return counted(in, from, o, next)
	}
	return next
}

// TakeCounts implements plan.Counting.
//
// Invariant: a node has a higher ID than all its parents, so its input count is known when its gauge is read.
func (c *counts) TakeCounts(into []plan.Count) {
	clear(c.given)
	for _, g := range c.gauges {
		n := c.given[g.from.ID]
		if g.records != nil {
			n, *g.records = *g.records, 0
		}
		into[g.from.ID].Out += n
		for _, to := range g.readers {
			c.given[to.ID] += n
			into[to.ID].In += n
		}
	}
}

// Emits implements plan.Counting.
func (c *counts) Emits(n *plan.Node) bool {
	return slices.ContainsFunc(c.gauges, func(g gauge) bool { return g.from == n })
}

// BeforeTimers implements plan.Counting.
func (c *counts) BeforeTimers(f func()) { c.onTimer = f }

func (c *counts) timersBegin() {
	if c.onTimer != nil {
		c.onTimer()
	}
}
