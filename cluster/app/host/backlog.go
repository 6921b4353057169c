package host

import (
	"context"
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// Backlog reports whether an application has records to read, and gives its committed offsets as text that changes with every commit of
// a new offset. The application need not run. It blocks on the coordinator of the offsets.
func (h *Host) Backlog(ctx context.Context, who caller.Who, g *plan.Graph) (waiting bool, offsets string, err error) {
	var parts []Partition
	var latest []bool
	for _, sub := range g.Subs {
		for _, n := range sub.Sources {
			for p := range record.Partition(h.partitions(n.Topic)) {
				parts, latest = append(parts, Partition{n.Topic, p}), append(latest, n.Start == plan.StartLatest)
			}
		}
	}
	committed, bounds, err := h.positions(ctx, who, g.App, parts)
	if err != nil {
		return false, "", fmt.Errorf("read the offsets of application %s: %w", g.App, err)
	}
	var text strings.Builder
	for i, at := range committed {
		b := bounds[i]
		if at.Offset > 0 { // a first commit of offset 0 is not progress
			fmt.Fprintf(&text, "%s/%d@%d ", parts[i].Topic, parts[i].Number, at.Offset)
		}
		if b.Err == nil && (at.Offset >= 0 || !latest[i]) && lagOf(at.Note, at.Offset, b) > 0 {
			waiting = true
		}
	}
	return waiting, text.String(), nil
}

// Lag sums the records that an application has yet to read in some topics. The application need not run. It blocks on the coordinator of
// the offsets.
func (h *Host) Lag(ctx context.Context, who caller.Who, name string, topics []string) (records int64, err error) {
	var parts []Partition
	for _, topic := range topics {
		for p := range record.Partition(h.partitions(topic)) {
			parts = append(parts, Partition{topic, p})
		}
	}
	committed, bounds, err := h.positions(ctx, who, name, parts)
	if err != nil {
		return 0, fmt.Errorf("read the offsets of application %s: %w", name, err)
	}
	for i, at := range committed {
		if b := bounds[i]; b.Err == nil {
			records += lagOf(at.Note, at.Offset, b)
		}
	}
	return records, nil
}

// lagOf counts the offsets from a task's oldest unfinished record on. That one is in a store, so it counts even if its topic is trimmed.
func lagOf(note string, committed record.Offset, b Bounds) int64 {
	from := task.Finished(note, committed)
	if from == committed {
		from = max(from, b.Start)
	}
	return int64(max(0, b.End-from))
}
