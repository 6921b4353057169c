package worker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/runner"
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

// lastWarnings returns the warnings that would vanish with a mirror. It takes the name of any connector, and may wait for other nodes and
// for the source.
func (a requester) lastWarnings(ctx context.Context, name string) (warnings []string) {
	d := a.w.catalog().byName[name]
	if !d.isMirror() || !a.sees(d) {
		return nil
	}
	m := knownMirror{defined: d, topics: topicsByMirror(a.w.ports.Port.Table())[name]}
	in := a.w.mirrorInput(m, a.w.gatherProgress([]knownMirror{m}))
	hasPromoted := slices.ContainsFunc(m.topics, func(t mirror.Topic) bool { return t.Promotion != nil })
	var err error
	if hasPromoted {
		warnings, err = a.lastLook(ctx, m)
	}
	if !hasPromoted || err != nil && len(warnings) == 0 {
		warnings = a.unwatchedWarnings(ctx, m)
	}
	found := warnings
	// The watch says that its warnings end with the removal. A complete look has found them again if they still hold.
	endsNow, looked := "`millstream mirror rm "+name+"`", hasPromoted && err == nil
	for _, p := range mirrorstatus.Sum(in).Problems {
		isRechecked := looked && strings.Contains(p.What, endsNow)
		switch {
		case p.Kind == mirror.ProblemBeyondCut:
			warnings = append(warnings, p.What+", and is no longer watched: "+p.Remedy)
		case p.Kind == mirror.ProblemStopped, p.Kind == mirror.ProblemWaiting && hasPromoted,
			p.Kind == mirror.ProblemWarning && !isRechecked:
			// A task may add when its warning ends.
			if !slices.ContainsFunc(found, func(text string) bool { return strings.HasPrefix(p.What, text) }) {
				warnings = append(warnings, p.What)
			}
		}
	}
	idle := in.Halted != "" || slices.ContainsFunc(in.Tasks, func(t mirrorstatus.Task) bool { return t.Report == nil })
	switch {
	case err != nil && idle:
		warnings = append(warnings, "nobody has looked for records beyond the cut since the mirror was paused or has stopped running, and a "+
			"last look has failed: "+err.Error())
	case err != nil:
		warnings = append(warnings, "a last look for records beyond the cut has failed: "+err.Error())
	case idle && hasPromoted:
		warnings = append(warnings, "the mirror was not running, so its topics were checked for a last time, but not its groups and schemas")
	}
	return warnings
}

// lastLook asks the plugin, because tasks may not run, and know nothing of the time since their last refresh.
func (a requester) lastLook(ctx context.Context, m knownMirror) (warnings []string, _ error) {
	ctx, cancel := a.w.request(ctx, requestTime)
	defer cancel()
	attempt, s, err := a.operatorAttempt(m)
	if err != nil {
		return nil, err
	}
	stored, err := a.w.storedOffsets(ctx, m.defined)
	if err == nil {
		err = runner.Operate(ctx, attempt, func(ctx context.Context, o mirror.Operator) (err error) {
			warnings, err = o.LastLook(ctx, stored)
			return err
		})
	}
	r := mirrorRequest{setup: s} // the log gets all names, and the deletion hides them from the caller
	for i, text := range warnings {
		warnings[i] = r.clean(text)
	}
	if err != nil {
		return warnings, errors.New(r.clean(err.Error()))
	}
	return warnings, nil
}
