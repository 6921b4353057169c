package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// Leader epochs show a lost end, but no hole in a log. The metadata records both as numbered losses, and each output stores the last number
// that it has dealt with. If a topic had loss 3 at the first write, and a recovery adds loss 7 with the offsets 10 to 19, the task fails.
// Nothing says whose records those were, so every source of the topic does.
//
// Setting the offsets accepts the losses so far, and the next comparison of each end. A task that then finds a gap only warns.

// maxGaps limits the accepted gaps that one output's row names.
const maxGaps = 20

// accept returns the rows that go with offsets that a user sets.
func (h *sourceHistory) accept(table *placement.Table) []origin.Row {
	for key, o := range h.outputs {
		if o.TopicID != "" {
			o.acceptTopic(table, key.topic)
		}
		for p, end := range o.Ends {
			end.Accepted = true
			o.Ends[p], o.changed = end, true
		}
	}
	rows := h.changedRows()
	if last := lastNumber(meta.Losses(table)); last > 0 {
		rows = append(rows, origin.Row{Key: []byte(acceptedKey), Value: strconv.AppendUint(nil, last, 10)})
	}
	if h.rewoundAt != 0 {
		rows = append(rows, origin.Row{Key: []byte(rewoundKey)})
	}
	return rows
}

func lastNumber(losses []meta.Loss) uint64 {
	if len(losses) == 0 {
		return 0
	}
	return losses[len(losses)-1].Number
}

// outputOf returns a task's output to a topic. A new one begins after the topic's losses so far.
func (h *sourceHistory) outputOf(key outputKey, table *placement.Table) *output {
	if h.outputs[key] == nil {
		h.outputs[key] = &output{Ends: map[uint]outputEnd{}, changed: true}
		if t, ok := table.Topic(key.topic); ok {
			h.outputs[key].Loss = lastNumber(meta.LossesOf(table, t.ID))
		}
	}
	return h.outputs[key]
}

// adoptOutputs adds what earlier attempts have written without a row: the topics in the settings of a source from 0.3.0, and the batches
// just before a crash.
func (w *writer) adoptOutputs(t *takeover) {
	if len(w.outputs) == 0 {
		var topics []string
		if w.Plugin.Writes != nil {
			topics = w.Plugin.Writes(w.Task.Config)
		}
		if len(topics) == 0 && len(t.book.Positions) > 0 {
			topics = prefixedTopics(w.Port.Table(), w.Task.Config, w.Plugin.Changes)
		}
		for _, topic := range topics {
			if o := w.outputOf(outputKey{w.Task.Number, topic}, w.Port.Table()); len(t.book.Positions) > 0 {
				o.Loss, o.Incomplete = 0, true
			}
		}
	}
	for p, end := range t.trailEnds {
		o := w.outputOf(outputKey{w.Task.Number, p.Topic}, w.Port.Table())
		if was, ok := o.Ends[uint(p.Number)]; !ok {
			o.Ends[uint(p.Number)], o.changed = end, true
		} else if was.TopicID == end.TopicID && was.Next < end.Next {
			was.Next = end.Next
			o.Ends[uint(p.Number)], o.changed = was, true
		}
	}
}

// prefixedTopics returns the topics that a source may have named after tables, collections or the topics of another cluster.
func prefixedTopics(table *placement.Table, c connect.Config, changes bool) (names []string) {
	prefix := c["topic.prefix"]
	if first := cmp.Or(prefix, c["database"]); changes && first != "" {
		prefix = change.Topic(first) + "."
	}
	for name, t := range table.Topics {
		if prefix != "" && !t.Internal && strings.HasPrefix(name, prefix) {
			names = append(names, name)
		}
	}
	return names
}

// noteTrail records the end of a batch if the trail's attempt has written it.
func (t *takeover) noteTrail(trail *origin.Trail, p record.Partition, b record.Batch) {
	at := connect.Partition{Topic: trail.Topic, Number: p}
	if b.ProducerID() == trail.Attempt.Producer && b.ProducerEpoch() == trail.Attempt.Epoch && b.LastOffset() >= t.trailEnds[at].Next {
		t.trailEnds[at] = outputEnd{TopicID: trail.ID, Epoch: b.LeaderEpoch(), Next: b.LastOffset() + 1}
	}
}

// gapOf describes what a loss may have taken of an output, or returns "". It leaves a known end to the exact comparison of leader epochs.
func (o *output) gapOf(l meta.Loss) string {
	_, known := o.Ends[uint(l.Partition)]
	ranges := slices.DeleteFunc(slices.Clone(l.Ranges), func(r meta.LostRange) bool {
		return r.To == meta.OpenEnd && (known || !o.Incomplete || l.Cause == meta.LostByPowerCut)
	})
	if len(ranges) == 0 || l.Number <= o.Loss {
		return ""
	}
	where, more := l.Name, ""
	if l.Partition != meta.AllPartitions {
		where = fmt.Sprintf("%s/%d", l.Name, l.Partition)
	}
	if len(ranges) > 1 {
		more = " and others"
	}
	return fmt.Sprintf("%s may lack records of the source at the offsets %v%s (number %d of `millstream cluster losses`)",
		where, ranges[0], more, l.Number)
}

// checkLosses fails at a loss of the output's topic that is new and not accepted.
func (w *writer) checkLosses(o *output, losses []meta.Loss) error {
	for _, l := range losses {
		if err := w.foundGap(o, o.gapOf(l), l.Number <= w.acceptedLoss); err != nil {
			return err
		}
		if l.Number > o.Loss {
			o.Loss, o.changed = l.Number, true
			for p, end := range o.Ends {
				if l.Number > w.acceptedLoss && (l.Partition == meta.AllPartitions || uint(l.Partition) == p) {
					end.Accepted = false // the offsets were set before this loss
					o.Ends[p] = end
				}
			}
		}
	}
	return nil
}

// foundGap fails, or adds a warning if the gap is accepted. It ignores "".
func (w *writer) foundGap(o *output, gap string, accepted bool) error {
	if gap == "" {
		return nil
	}
	if !accepted {
		return connect.Fatal(fmt.Errorf("%s; it would not read lost records again: %s", gap, w.offsetsAdvice()))
	}
	w.log.Warn("source continues after a gap, because its offsets were set", "gap", gap)
	if len(o.Gaps) < maxGaps {
		o.Gaps = append(o.Gaps, gap)
	} else {
		o.Gaps[maxGaps-1] = "more of one topic, which the node's log names"
	}
	o.GapsAt, o.changed = w.Task.Now().Unix(), true
	w.publishGaps()
	return nil
}

// publishGaps hands the warnings of recently accepted gaps to the reading goroutine, and drops older ones.
func (w *writer) publishGaps() {
	var warnings []string
	for _, o := range w.outputs {
		if o.GapsAt != 0 && w.Task.Now().Sub(time.Unix(o.GapsAt, 0)) >= forkWarningTime {
			o.Gaps, o.GapsAt, o.changed = nil, 0, true
		}
		for _, gap := range o.Gaps {
			warnings = append(warnings, "setting the offsets has accepted a gap, which stays unless they were set before it: "+gap)
		}
	}
	slices.Sort(warnings)
	w.gapWarnings.Store(&warnings)
}

func (r *source) warnings() []string {
	return slices.Concat(r.rewindWarnings(), *r.gapWarnings.Load(), r.earlierIncidents())
}

// confirmEpochs learns the leader epoch of recent writes that a power cut could take, since no produce response has it.
func (w *writer) confirmEpochs(ctx context.Context) {
	var (
		parts   []outputPart
		queries []broker.OffsetQuery
	)
	for key, o := range w.outputs {
		t, ok := w.Port.Table().Topic(key.topic)
		if !ok || !o.changed || o.checked == nil || t.Config.FlushMs == 0 {
			continue
		}
		for p, end := range o.Ends {
			if end.Confirmed < end.Next && !o.due[p] {
				parts, queries = append(parts, outputPart{o, t, p}), append(queries, latestOf(t, int(p)))
			}
		}
	}
	for i, epoch := range w.probeLeaders(ctx, queries, probeTimeout) {
		p := parts[i]
		if end := p.Ends[p.number]; epoch == end.Epoch {
			end.Confirmed = end.Next
			p.Ends[p.number] = end
		} else {
			p.due[p.number], w.probed = true, time.Time{}
		}
	}
}
