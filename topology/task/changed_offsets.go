package task

// A job's offsets are those of an ordinary consumer group. While the job is stopped, Kafka's tools can move or delete them, and they can
// expire. Its state then has records that lie after its offsets.
//
// A task whose local state is complete resumes at the offsets in its mark. Any other task cannot know where it was, and reports the
// records that it may count twice or skip.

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

// IsOwnNote reports whether a task has written commit metadata. Kafka's tools commit none, and a skip is added to whatever is there.
func IsOwnNote(note string) bool {
	note, _, _ = strings.Cut(note, skipNote)
	return strings.HasPrefix(note, notePrefix) || strings.HasPrefix(note, " ")
}

// NamesTopic reports whether commit metadata has the id of its topic. That of release 0.3.0 has none.
func NamesTopic(note string) bool { return topicField(note) != "" }

// StateTopics returns the internal topics through which a sub-topology's input reaches state: its own changelogs, and the repartition
// topics that lead to other stores. If input is not "", it omits those that the records of this topic do not reach.
func StateTopics(g *plan.Graph, sub *plan.Sub, input string) (changelogs, repartitions []string) {
	reaches := func(n *plan.Node) bool { return input == "" || slices.Contains(sub.Feeds(&plan.Store{Node: n}), input) }
	for _, s := range sub.Stores {
		feeds := func(n *plan.Node) bool { return (n == s.Node || slices.Contains(n.Stores, s)) && reaches(n) }
		if s.Changelog != "" && slices.ContainsFunc(sub.Nodes, feeds) {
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
	hasRewound := slices.ContainsFunc(located, func(p Position) bool { return ReadDrops(p.Note).Reason == whyLost })
	for i := range located {
		p, input := &located[i], c.inputOf(located[i].Topic)
		if input < 0 {
			continue
		}
		in, at := c.inputs[input], c.loaded.inputs[p.Topic]
		isMarked := isExact && bytes.Equal(c.loaded.ids[p.Topic], p.TopicID[:])
		isBehind := isMarked && p.Committed < at && at <= p.End
		if IsOwnNote(p.Note) {
			// The task may have gone back on another host, after a truncation, and the mark would then skip new records. Without
			// transactions, any crash can leave the mark ahead. After a replay, the state is at the mark or later.
			isBeforeMark := len(changelogs) > 0 && bytes.Equal(c.loaded.ids[p.Topic], p.TopicID[:]) && p.Committed < at && at <= p.End
			if isBeforeMark && c.transacts && !hasRewound {
				c.reportDoubted(in, *p, int64(at-p.Committed))
			}
			continue
		}
		if in.mustCommit = true; isBehind {
			guard.Corrected(c.cfg.ID, p.Topic, p.Committed, at)
			p.Committed = at
		}
		// Another instance may have gone on to repartition records without changing this task's own state.
		if !isMarked || p.Committed < at || len(repartitions) > 0 {
			c.reportDoubted(in, *p, guard.Doubted(p.Topic, c.cfg.ID.Partition))
		}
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

// reportDoubted counts offsets of an input that resumes at p, and has the count committed.
func (c *Core) reportDoubted(in *inputPartition, p Position, offsets int64) {
	if offsets <= 0 {
		return
	}
	id := c.cfg.ID
	reset := fmt.Sprintf("reset it (millstream app reset %s --execute, or Host.Reset), unless that input is new", id.App)
	place := fmt.Sprintf("the state may count records of %s/%d twice: stop the job and %s or its offset was moved forward",
		p.Topic, id.Partition, reset)
	if p.Committed == NotCommitted && in.source.Start == plan.StartLatest {
		place = fmt.Sprintf("the task may have skipped records of %s/%d before offset %d: stop the job, remove FromLatest and %s",
			p.Topic, id.Partition, p.End-p.Pending, reset)
	}
	in.mustCommit = true
	c.addDrops(Drops{Records: offsets, AtMs: c.wall().UnixMilli(), Reason: whyOffsetChanged, Place: place})
}
