package task

// A job's offsets are those of an ordinary consumer group. While the job is stopped, Kafka's tools can move or delete them, and they can
// expire. Its state then has records that lie after its offsets.
//
// A task whose local state is complete resumes at the offsets in its mark. Any other task cannot know where it was, and reports the
// records that it may count twice.

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// OffsetGuard is the host of a task whose committed offsets other clients can change. Its methods must not block.
type OffsetGuard interface {
	// Doubted returns how many offsets of an input may already be in the application's state, although they lie after its offset.
	Doubted(topic string, partition record.Partition) int64
	// Corrected reports that the task ignores a committed offset, and resumes at that of its state.
	Corrected(id ID, topic string, committed, resumes record.Offset)
}

// IsOwnNote reports whether a task, or a skip, has written commit metadata. Kafka's tools commit none.
func IsOwnNote(note string) bool {
	return strings.HasPrefix(note, notePrefix) || strings.HasPrefix(note, " ")
}

// NamesTopic reports whether commit metadata has the id of its topic. That of release 0.3.0 has none.
func NamesTopic(note string) bool { return topicField(note) != "" }

// StateTopics returns the internal topics through which a sub-topology's input reaches state: its own changelogs, and the repartition
// topics that lead to other stores. If input is not "", it omits those that the records of this topic do not reach.
func StateTopics(g *plan.Graph, sub *plan.Sub, input string) (changelogs, repartitions []string) {
	reaches := func(n *plan.Node) bool { return input == "" || slices.Contains(sub.Feeds(&plan.Store{Node: n}), input) }
	for _, s := range sub.Stores {
		if s.Changelog != "" && reaches(s.Node) {
			changelogs = append(changelogs, s.Changelog)
		}
	}
	for _, n := range sub.Nodes {
		if !slices.Contains(sub.Sources, n) && leadsToStore(g, n.Topic) && reaches(n) {
			repartitions = append(repartitions, n.Topic)
		}
	}
	return changelogs, repartitions
}

// leadsToStore reports whether a topic is an internal one whose records reach a sub-topology with state. Only actors form cycles, and
// they have state.
func leadsToStore(g *plan.Graph, topic string) bool {
	for _, sub := range g.Subs {
		if slices.ContainsFunc(sub.Sources, func(n *plan.Node) bool { return n.Internal && n.Topic == topic }) {
			return len(sub.Stores) > 0 || slices.ContainsFunc(sub.SinkTopics(), func(next string) bool { return leadsToStore(g, next) })
		}
	}
	return false
}

// guardOffsets returns the positions at which the task resumes. It has every offset committed that lacks the task's metadata, also before
// the first record, so that the next start can tell a deleted offset from an idle input.
func (c *Core) guardOffsets(located []Position) []Position {
	guard := c.cfg.common.Offsets
	if guard == nil {
		return located
	}
	changelogs, repartitions := StateTopics(c.cfg.Graph, c.sub, "")
	if len(changelogs)+len(repartitions) == 0 {
		return located
	}
	isExact, located := len(changelogs) > 0 && c.markIsExact(), slices.Clone(located)
	for i := range located {
		p, input := &located[i], c.inputOf(located[i].Topic)
		if input < 0 {
			continue
		}
		isForeign, isBehind := !IsOwnNote(p.Note), isExact && c.isBehindMark(*p)
		if isBehind {
			guard.Corrected(c.cfg.ID, p.Topic, p.Committed, c.loaded.inputs[p.Topic])
			p.Committed = c.loaded.inputs[p.Topic]
		}
		// Another instance may have gone on to repartition records without changing this task's own state.
		if isForeign && (!isExact || len(repartitions) > 0) {
			c.reportDoubted(p.Topic, guard.Doubted(p.Topic, c.cfg.ID.Partition))
		}
		c.inputs[input].mustCommit = isForeign || isBehind
	}
	return located
}

// markIsExact reports whether the state has just the records before the mark's offsets. See restoredMark.
func (c *Core) markIsExact() bool {
	hasID := func(in *inputPartition) bool { return c.loaded.ids[in.source.Topic] != nil }
	onDisk := c.changelogs.every(func(l *changelog) bool { return !l.rows.plan.InMemory })
	return onDisk && slices.ContainsFunc(c.inputs, hasID) && !c.hasRestored()
}

func (c *Core) hasRestored() bool {
	return !c.changelogs.every(func(l *changelog) bool { return l.records == 0 })
}

// isBehindMark is false where the task itself has gone back, because its input was truncated or created again.
func (c *Core) isBehindMark(p Position) bool {
	at := c.loaded.inputs[p.Topic]
	return bytes.Equal(c.loaded.ids[p.Topic], p.TopicID[:]) && p.Committed < at && at <= p.End && ReadDrops(p.Note).Reason != whyLost
}

func (c *Core) reportDoubted(topic string, offsets int64) {
	if offsets > 0 {
		c.addDrops(Drops{
			Records: offsets, AtMs: c.wall().UnixMilli(), Reason: whyOffsetChanged,
			Place: fmt.Sprintf("the state may count records of %s/%d twice: stop the job and reset it (millstream app reset %s --execute, "+
				"or Host.Reset), unless that input is new or its offset was moved forward", topic, c.cfg.ID.Partition, c.cfg.ID.App),
		})
	}
}
