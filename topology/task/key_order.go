package task

// Added partitions move keys, so two tasks may each have records of one key. A task without state passes them on, to an actor, a
// repartition topic or an output, where the older ones must arrive first. Its ports see to that (Fetch.InKeyOrder):
//
//	partition 0   a=1 a=2 | b=7       task 0 stops at the bar, which is Fetched.Limit, and commits
//	partition 1           | a=3       task 1 is held until then
//
// Invariant: an input that others wait for waits for none of them. So it neither pauses for alignment, nor for a held input of its task.

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

// keyOrder is how an input stands to the growths of its topic.
type keyOrder struct {
	isKept     bool
	partitions int // that the topic is known to have
	limit      record.Offset
	isHeld     bool
	stale      StaleKeys
}

// PendingDeleteInfix is in the name of a store in which an input of actors notes its last delete. It has no state of any key.
const PendingDeleteInfix = ".deletes."

// keepKeyOrder leaves out inputs that only lead to windows. Event time assigns their records, and a held partition would keep all windows
// open. For actors, it also watches for keys that have moved at another offset than the recorded ones.
func (c *Core) keepKeyOrder(in *inputPartition, p Position) {
	feedsActors := c.feedsActors()
	hasState := slices.ContainsFunc(c.sub.Stores, func(s *plan.Store) bool {
		return !feedsActors || !strings.Contains(s.Name, PendingDeleteInfix)
	})
	if passesOn := c.cfg.common.WarnsOfGrowth && !hasState && !in.source.Internal && !in.source.Mailbox; !passesOn {
		return
	}
	in.order = keyOrder{isKept: !in.time.Aligned || !onlyFeedsWindows(c.cfg.Graph, c.sub), partitions: p.Partitions}
	in.growth = nil
	if start := max(in.position, p.GrownAt); feedsActors && p.Partitions > 1 && start < p.End {
		in.growth = &growthWatch{partition: uint32(c.cfg.ID.Partition), partitions: uint32(p.Partitions), start: start, end: p.End}
	}
}

func (c *Core) feedsActors() bool {
	return slices.ContainsFunc(c.sub.Nodes, func(n *plan.Node) bool { return n.Mailbox && !slices.Contains(c.sub.Sources, n) })
}

// onlyFeedsWindows reports whether all that a sub-topology writes goes to others whose state is that of windows.
func onlyFeedsWindows(g *plan.Graph, sub *plan.Sub) bool {
	isKeyValue := func(s *plan.Store) bool { return s.Kind == plan.StoreKeyValue }
	for _, topic := range sub.SinkTopics() {
		i := slices.IndexFunc(g.Subs, func(next *plan.Sub) bool { return slices.Contains(next.SourceTopics(), topic) })
		if i < 0 || len(g.Subs[i].Stores) == 0 || slices.ContainsFunc(g.Subs[i].Stores, isKeyValue) {
			return false
		}
	}
	return true
}

// takeOrder applies a successful response, and reports whether the input is held.
func (c *Core) takeOrder(in *inputPartition, a Fetched) bool {
	if in.order.limit, in.order.isHeld = a.Limit, a.Held; a.Limit > 0 {
		in.ahead = ahead{}
	}
	if a.Derived { // an application follows the count at once, and a view never does
		in.order.stale = StaleKeys{}
	} else if in.order.stale.To != a.GrownTo {
		in.order.stale = StaleKeys{Partition: int(c.cfg.ID.Partition), From: a.GrownFrom, To: a.GrownTo}
	}
	if a.Held {
		in.drop()
		in.end = max(in.end, a.End)
		in.pause.begin(c.now)
	}
	return a.Held
}

// stopsBefore reports whether a batch is from after the growth. Compaction may have removed the records just before it.
func (in *inputPartition) stopsBefore(b record.Batch) bool {
	if in.order.limit == 0 || b.BaseOffset() < in.order.limit {
		return false
	}
	if in.position < in.order.limit {
		in.passed(in.order.limit)
	}
	return true
}

// noticeGrowth ends a pause for alignment, since only a fetch can tell the input that others wait for it.
func (in *inputPartition) noticeGrowth(s *watermark.Survey) {
	if !in.order.isKept {
		return
	}
	if _, exists := s.Mark(in.source.Topic, record.Partition(in.order.partitions)); exists {
		in.order.partitions, in.ahead = in.order.partitions+1, ahead{}
	}
}
