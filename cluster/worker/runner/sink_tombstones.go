package runner

// A target keeps a deleted row if the sink has delivered the row, and compaction removes its tombstone before the sink gets there. Whatever
// has held the sink up, one of its fetches then has a gap below the offset up to which tombstones have expired. As for the queries of SQL,
// such a gap is harmless if compaction had removed the rows before the sink began with an empty target. So each partition commits how far
// it was compacted then, before its first records are delivered. delete.retention.ms plays no part, since it may have changed.
//
// A target counts as empty if a reset or a user has put the sink at the partition's start, with two exceptions: the plugin knows better,
// or the partition was added after the sink had begun, so that its tombstones may be for rows of the others.
//
// An empty target is no help if the topic has grown: compaction works within a partition, so a key's row from before the growth outlives
// its tombstone in another one. That has a warning of its own, since a rebuild brings the row back.
//
// A backup does not keep the offset up to which tombstones have expired, nor does a mirror copy it. Among such records, each missing one
// may have been a tombstone; see unmarkedLoss. Replicas, snapshots and tiered storage keep that offset.
//
// A warning lasts until the user resets or sets the partition's offset; see lineageNote.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
)

// tombstoneNote says which expired tombstones of a partition are no news.
type tombstoneNote struct {
	beganWith    int           // the topic's partitions at the first delivery; 0: there was none, or the topic was not compacted
	cleaned      uint64        // broker.Removals.Cleaned before that
	expired      record.Offset // the tombstones below it had expired by then, or have been warned of
	lacksDeletes bool          // the target may keep deleted rows
	hasReturned  bool          // it may have got a deleted row from another partition
	assumesEmpty bool          // cleaned, expired or start was taken for an empty target
	start        record.Offset // of the log, when the sink began without an offset
}

// deletesRows is false for a sink that only appends.
func (k *sink) deletesRows() bool { return k.Copied != nil }

// resumeTombstones sets the notes of the partitions that begin anew. It must precede their first fetch.
func (k *sink) resumeTombstones(ctx context.Context) error {
	if !k.deletesRows() {
		return nil
	}
	return each(len(k.parts), func(i int) error {
		p := k.parts[i]
		_, ours := noteOf(p.stored)
		if !ours {
			p.assumesEmpty, p.start = false, 0
		}
		if p.stored.Offset < 0 {
			p.start = p.next
		}
		if continues := ours && !p.atStart || p.beganWith > 0 && (ours || !p.atStart); continues {
			if p.hasForked {
				return k.checkUnmarkedLoss(ctx, p)
			}
			return nil
		}
		if p.tombstoneNote = (tombstoneNote{start: p.start}); p.end == 0 {
			return nil
		}
		added, err := k.wasAddedLater(ctx, p)
		if err != nil {
			return err
		}
		if added {
			return k.checkUnmarkedLoss(ctx, p)
		}
		return k.beginTombstones(ctx, p)
	})
}

func (k *sink) beginTombstones(ctx context.Context, p *part) error {
	removals, err := k.removals(ctx, p)
	if err != nil {
		return err
	}
	if !removals.Known || removals.Tombstones > 0 {
		is, err := k.look(ctx, p.topic, p.number)
		if err != nil {
			return err
		}
		if is.Tombstones > is.Start {
			p.expired = is.Tombstones
		}
	}
	if !p.atStart { // a tool or a mirror has erased the note, and the target may have rows
		return k.checkUnmarkedLoss(ctx, p)
	}
	var unmarked record.Offset
	if isRowKeeper := k.Plugin.Name == iceberg.SinkName; isRowKeeper || len(p.topic.GrownFrom) > 0 {
		if unmarked, err = k.unmarkedLoss(ctx, p); err != nil {
			return err
		}
	}
	if unmarked > 0 { // for noteKeptRows. A higher offset would hide the restored tombstones that are yet to expire.
		p.expired = max(p.expired, 1)
	}
	p.cleaned = removals.Cleaned
	p.assumesEmpty = p.cleaned > 0 || p.expired > 0 || p.start > 0
	return k.checkReturnedRows(ctx, p, max(p.expired, unmarked))
}

// unmarkedLoss returns where the restored or mirrored records of a compacted partition end, if some that the sink has yet to read are
// missing, or else 0. It reads up to the first gap. The leader epochs do not tell a recovery from a restore, so that counts too.
func (k *sink) unmarkedLoss(ctx context.Context, p *part) (end record.Offset, _ error) {
	// The topic may have been compacted earlier. A sink that ran then knows, and a new one is only at risk if the topic has grown.
	if !p.topic.Config.Compact && p.beganWith == 0 && len(p.topic.GrownFrom) == 0 {
		return 0, nil
	}
	switch m := p.topic.Mirror; {
	case m == nil || !p.topic.Config.Compact: // the gaps of such a copy are from transactions
	case m.Promotion == nil:
		end = p.end
	case p.number < len(m.Promotion.Cut):
		end = min(p.end, m.Promotion.Cut[p.number])
	}
	if p.leaderEpoch >= history.Gap {
		restored, err := k.epochEnd(ctx, p.topic, p.number, p.leaderEpoch-history.MinGap, p.end)
		if err != nil {
			return 0, err
		}
		end = max(end, restored.End)
	}
	next, errGap := p.next, errors.New("gap")
	_, err := k.scan(ctx, p.topic, p.number, next, func(record.Offset) record.Offset { return end }, func(b record.Batch) error {
		if next < end && host.FirstGap(next, [][]byte{b}) >= 0 {
			return errGap
		}
		next = b.LastOffset() + 1
		return nil
	})
	if errors.Is(err, errGap) {
		return end, nil
	}
	return 0, err
}

// checkUnmarkedLoss is for a sink whose target may have rows that the partition's unread tombstones delete.
func (k *sink) checkUnmarkedLoss(ctx context.Context, p *part) error {
	end, err := k.unmarkedLoss(ctx, p)
	if err != nil || end == 0 {
		return err
	}
	k.noteMissedTombstones(p, p.next)
	return k.checkReturnedRows(ctx, p, end)
}

func (k *sink) noteMissedTombstones(p *part, from record.Offset) {
	k.log.Warn("tombstones may have expired before the sink read them", "topic", p.topic.Name, "partition", p.number, "offset", from)
	p.beganWith, p.lacksDeletes = cmp.Or(p.beganWith, len(p.topic.Partitions)), true
}

// checkReturnedRows is for a partition whose tombstones below an offset the sink will not get. It matters if some may have followed the
// topic's first growth, and another partition still has a row from before the last one.
func (k *sink) checkReturnedRows(ctx context.Context, p *part, expired record.Offset) error {
	if expired == 0 || p.hasReturned {
		return nil
	}
	t := p.topic
	counts := placement.EarlierCounts(t.GrownFrom, t.Partitions, k.table.NodesEver())
	if len(counts) == 0 || slices.ContainsFunc(t.Ends, func(e placement.Ends) bool {
		return len(e.Before) <= int(counts[0]) && p.number < len(e.Before) && expired <= e.Before[p.number]
	}) {
		return nil
	}
	for other := range int(slices.Max(counts)) {
		if other == p.number {
			continue
		}
		found, err := k.hasRowBeforeGrowth(ctx, t, other)
		if p.hasReturned = found; found || err != nil {
			return err
		}
	}
	return nil
}

// hasRowBeforeGrowth reads a partition up to its first row.
func (k *sink) hasRowBeforeGrowth(ctx context.Context, t *placement.Topic, number int) (found bool, _ error) {
	is, err := k.look(ctx, t, number)
	if err != nil {
		return false, err
	}
	end := is.End
	if all := growthsOf(t); len(all) > 0 && number < len(all[len(all)-1].After) {
		end = min(end, all[len(all)-1].After[number])
	}
	errFound := errors.New("found")
	_, err = k.visit(ctx, t, number, is.Start, end, func(f *fetched, damage error) error {
		if found = damage != nil || f.Value != nil; found {
			return errFound
		}
		return nil
	})
	if found {
		return true, nil
	}
	return false, err
}

// wasAddedLater reports whether the sink had delivered records of a topic before that got a partition.
func (k *sink) wasAddedLater(ctx context.Context, p *part) (bool, error) {
	if len(p.topic.GrownFrom) == 0 || p.number < int(p.topic.GrownFrom[0]) {
		return false, nil
	}
	earlier := make([]broker.CommitOffset, p.number)
	for i := range earlier {
		earlier[i] = offsetOf((&part{topic: p.topic, number: i}).name(), -1)
	}
	stored, err := k.committed(ctx, Group(k.name), earlier)
	return slices.ContainsFunc(stored, func(o broker.CommitOffset) bool {
		n, ours := noteOf(o)
		return ours && n.topic == p.topic.ID.String() && 0 < n.beganWith && n.beganWith <= p.number
	}), err
}

func (k *sink) removals(ctx context.Context, p *part) (broker.Removals, error) {
	q := latestOf(p.topic, p.number)
	q.ReadCommitted = true
	removals, err := request(ctx, k.taskEnv, func(deadline time.Time, done func(broker.Removals, error)) {
		k.Port.ListOffsets(k.who, []broker.OffsetQuery{q}, deadline, func(a []broker.OffsetAnswer) {
			done(a[0].Removals, k.unlessGone(p.topic, a[0].Err))
		})
	})
	if err != nil {
		return removals, fmt.Errorf("find how far %s/%d is compacted: %w", p.topic.Name, p.number, err)
	}
	return removals, nil
}

// noteKeptRows withdraws the assumption of an empty target where the plugin knows better. It may learn that only from a record, in any
// later attempt.
func (k *sink) noteKeptRows() {
	keeper, ok := k.plugin.(history.RowKeeper)
	for _, p := range k.parts {
		if !ok || !p.assumesEmpty {
			continue
		}
		if former := keeper.FormerEnd(p.name()); former > 0 {
			p.lacksDeletes = p.lacksDeletes || p.expired > 0 || p.start > former
			p.beganWith, p.cleaned, p.assumesEmpty = len(p.topic.Partitions), 0, false
		}
	}
}

// checkTombstones must precede the delivery of results.
func (k *sink) checkTombstones(results []fetchResult) error {
	if !k.deletesRows() {
		return nil
	}
	begins := false
	for _, h := range results {
		p := h.part
		if isWatched := p.topic.Config.Compact || p.cleaned > 0 || p.expired > 0; isWatched && p.beganWith == 0 && len(h.batches) > 0 {
			p.beganWith, begins = len(p.topic.Partitions), true
		}
		if at := host.FirstGap(h.from, h.batches); at >= 0 {
			if err := k.checkCompactedGap(p, at); err != nil {
				if _, there := k.Port.Table().TopicByID(p.topic.ID); !there || k.attemptCtx.Err() != nil {
					return errReopen
				}
				return err
			}
		}
	}
	if begins { // after a crash, the next attempt must not take the target for empty
		return k.commitPaced(true)
	}
	return nil
}

// checkCompactedGap is for a fetch that may lack records from an offset on.
func (k *sink) checkCompactedGap(p *part, at record.Offset) error {
	is, err := k.look(k.attemptCtx, p.topic, p.number)
	if err != nil || is.Tombstones <= max(at, is.Start, p.expired) {
		return err
	}
	removals, err := k.removals(k.attemptCtx, p)
	if err == nil {
		err = k.checkReturnedRows(k.attemptCtx, p, is.Tombstones)
	}
	if err != nil {
		return err
	}
	p.expired = is.Tombstones
	if !removals.Known || removals.Tombstones > p.cleaned {
		k.noteMissedTombstones(p, at)
	}
	return nil
}

// RebuildAdvice says how to give a sink's target a new copy of some topics, and leave the others alone.
func RebuildAdvice(plugin, connector string, topics ...string) string {
	empty, others := "empty the topic's part of the target", ""
	if plugin == iceberg.SinkName {
		empty, others = "drop the topic's tables (`millstream iceberg rm`, or in their catalog)", ", with each other topic of those tables too,"
	}
	return fmt.Sprintf("run `millstream connect stop %s`, %s, and run `millstream connect offsets %[1]s --reset --topic %[3]s --yes`%[4]s "+
		"and `millstream connect resume %[1]s`", connector, empty, strings.Join(topics, " --topic "), others)
}

func (k *sink) tombstoneWarnings() (all []string) {
	for _, p := range k.parts {
		name := p.topic.Name
		if p.hasReturned {
			all = append(all, fmt.Sprintf("topic %s has got more partitions, and tombstones have expired before the sink read them, so the "+
				"target may have deleted rows that another partition still has, also after a rebuild: set delete.retention.ms to %d on the "+
				"topic, and delete such rows again. Then stop the sink, and set its offsets of the topic unchanged, which ends this warning",
				name, sqlsource.LastingTombstonesMs))
		}
		if p.lacksDeletes { // also beside that one, since setting the offsets ends both
			text := fmt.Sprintf("retention or compaction may have removed tombstones of topic %s before the sink read them, so the "+
				"target may keep deleted rows: raise delete.retention.ms or retention.ms, %s. To accept the target as it is, set those offsets "+
				"unchanged instead", name, RebuildAdvice(k.Plugin.Name, k.name, name))
			if p.topic.Mirror != nil {
				text += ". Transactions leave the same gaps in a mirrored topic, so do that if the sink was less than delete.retention.ms behind"
			}
			all = append(all, text)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}
