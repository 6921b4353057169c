package runner

// A target keeps a deleted row if the sink has delivered the row, and compaction removes its tombstone before the sink gets there. Whatever
// has held the sink up, one of its fetches then has a gap below the offset up to which tombstones have expired. As for the queries of SQL,
// such a gap is harmless if compaction had removed the rows before the sink began with an empty target. So each partition commits how far
// it was compacted then, before its first records are delivered. delete.retention.ms plays no part, since it may have changed.
//
// A target counts as empty if a reset or a user has put the sink at the partition's start, with two exceptions: the plugin knows better,
// or the partition was added after the sink had begun, so that its tombstones may be for rows of the others.
//
// The warning lasts until the user resets or sets the partition's offset; see lineageNote.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/record"
)

// tombstoneNote says which expired tombstones of a partition are no news.
type tombstoneNote struct {
	beganWith    int           // the topic's partitions at the first delivery; 0: there was none, or the topic was not compacted
	cleaned      uint64        // broker.Removals.Cleaned before that
	expired      record.Offset // the tombstones below it had expired by then, or have been warned of
	lacksDeletes bool          // the target may keep deleted rows
}

// resumeTombstones sets the notes of the partitions that begin anew. It must precede their first fetch.
func (k *sink) resumeTombstones(ctx context.Context) error {
	return each(len(k.parts), func(i int) error {
		p := k.parts[i]
		_, ours := noteOf(p.stored)
		if continues := ours && !p.atStart || p.beganWith > 0 && (ours || !p.atStart); continues {
			return nil
		}
		if p.tombstoneNote = (tombstoneNote{}); p.end == 0 {
			return nil
		}
		added, err := k.wasAddedLater(ctx, p)
		if err != nil || added {
			return err
		}
		removals, err := k.removals(ctx, p)
		if p.atStart { // otherwise a tool has erased the note, and the target may have rows
			p.cleaned, p.assumesEmpty = removals.Cleaned, true
		}
		if err != nil || removals.Known && removals.Tombstones == 0 {
			return err
		}
		is, err := k.look(ctx, p.topic, p.number)
		if is.Tombstones > is.Start {
			p.expired = is.Tombstones
		}
		return err
	})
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

// noteKeptRows withdraws the assumption of an empty target where the plugin knows better. It may learn that only from a record.
func (k *sink) noteKeptRows() {
	keeper, ok := k.plugin.(history.RowKeeper)
	for _, p := range k.parts {
		if ok && p.assumesEmpty && (p.cleaned > 0 || p.expired > 0) && keeper.KeepsRowsOf(p.name()) {
			p.assumesEmpty = false
			p.tombstoneNote = tombstoneNote{beganWith: len(p.topic.Partitions), expired: p.expired, lacksDeletes: p.lacksDeletes || p.expired > 0}
		}
	}
}

// checkTombstones must precede the delivery of results.
func (k *sink) checkTombstones(results []fetchResult) error {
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
	if err != nil {
		return err
	}
	p.expired = is.Tombstones
	if !removals.Known || removals.Tombstones > p.cleaned {
		k.log.Warn("tombstones may have expired before the sink read them", "topic", p.topic.Name, "partition", p.number, "offset", at)
		p.beganWith, p.lacksDeletes = cmp.Or(p.beganWith, len(p.topic.Partitions)), true
	}
	return nil
}

func (k *sink) tombstoneWarnings() (all []string) {
	empty := "empty the topic's part of the target"
	if k.Plugin.Name == iceberg.SinkName {
		empty = "drop the topic's tables (`millstream iceberg rm`, or in their catalog)"
	}
	for _, p := range k.parts {
		if p.lacksDeletes {
			all = append(all, fmt.Sprintf("compaction may have removed tombstones of topic %s before the sink read them, so the target may "+
				"keep deleted rows: raise delete.retention.ms, stop the sink, %s, run `millstream connect offsets %s --reset --topic %[1]s "+
				"--yes`, and resume it. To accept the target as it is, set those offsets unchanged instead", p.topic.Name, empty, k.name))
		}
	}
	return slices.Compact(all)
}
