package worker

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// missedCounts caches how many offsets promoted topics have missed. No task reports that, it does not change any more, and reading it
// takes all source offsets of the mirror. The zero value is ready. A concurrent update may be lost, and is then read again.
type missedCounts struct {
	byTopic atomic.Pointer[map[record.TopicID]int64]
}

// load returns a read-only map.
func (c *missedCounts) load() map[record.TopicID]int64 {
	if counts := c.byTopic.Load(); counts != nil {
		return *counts
	}
	return nil
}

func (c *missedCounts) lacksAny(topics []mirror.Topic) bool {
	counts := c.load()
	return slices.ContainsFunc(topics, func(t mirror.Topic) bool {
		_, known := counts[t.ID]
		return !known && !t.Mirrored()
	})
}

// learn also forgets the topics that have been deleted.
func (c *missedCounts) learn(table *placement.Table, stored connect.Resume, topics []mirror.Topic) {
	counts := map[record.TopicID]int64{}
	maps.Copy(counts, c.load())
	maps.DeleteFunc(counts, func(id record.TopicID, _ int64) bool {
		_, exists := table.TopicByID(id)
		return !exists
	})
	for _, t := range topics {
		if !t.Mirrored() {
			counts[t.ID] = mirrorstatus.LossesOf(stored.Positions, t).Missed
		}
	}
	c.byTopic.Store(&counts)
}

// lastLosses names and logs the losses of a mirror whose source offsets, the only record of them, are about to be deleted.
func (w *Worker) lastLosses(ctx context.Context, d *defined, topics []mirror.Topic) []string {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	stored, err := w.storedOffsets(ctx, d)
	warnings := mirrorstatus.LossWarnings(stored.Positions, topics)
	if err != nil {
		warnings = append(warnings, "whether its topics have missed records cannot be read: "+clip(err.Error()))
	}
	w.logLosses(d.name, warnings)
	return warnings
}

func (w *Worker) logLosses(name string, warnings []string) {
	for _, text := range warnings {
		w.ports.Logger.Warn("removed mirror had not copied everything", "connector", name, "err", text)
	}
}

// beyondCut warns of the records that the source of a mirror has got after a promotion, before that mirror is removed. It takes the
// name of any connector, and may wait for other nodes.
func (a requester) beyondCut(name string) (warnings []string) {
	d := a.w.catalog().byName[name]
	if !d.isMirror() || !a.sees(d) {
		return nil
	}
	m := knownMirror{defined: d, topics: topicsByMirror(a.w.ports.Port.Table())[name]}
	for _, p := range mirrorstatus.Sum(a.w.mirrorInput(m, a.w.gatherProgress([]knownMirror{m}))).Problems {
		if p.Kind == mirror.ProblemBeyondCut {
			warnings = append(warnings, p.What+", and is no longer watched: "+p.Remedy)
		}
	}
	return warnings
}
