package runner

// Added partitions move keys, so a key's older records may be in one partition and its newer ones in another. A sink therefore delivers
// nothing from after a growth until it has delivered all of that topic from before it; see placement.Ends. A task knows that of its own
// partitions, and reads the committed offsets of the others.
//
// Invariant: no partition is held below the offset that others wait for, so tasks never wait for each other in a cycle.

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// growthWarnTime is how long the earlier records make no progress before the status says so.
	growthWarnTime = 10 * time.Second
	// growthProbeInterval is how often such a partition is asked whether it still has them.
	growthProbeInterval = 2 * time.Second
)

// grownTopic is a topic whose records from before a growth may not all be delivered.
type grownTopic struct {
	topic   *placement.Topic
	parts   map[int]*part         // this task's, by number
	growths []placement.Ends      // that are not passed, oldest first
	awaited map[int]record.Offset // the ends at the first of them that are not reached, by partition

	remaining          record.Offset // the sum of the distances to those ends
	progressed, probed time.Time
}

// growthsOf omits the ends that were recorded without adding partitions.
func growthsOf(t *placement.Topic) (growths []placement.Ends) {
	for i, e := range t.Ends {
		next := len(t.Partitions)
		if i+1 < len(t.Ends) {
			next = len(t.Ends[i+1].Before)
		}
		if len(e.Before) < next {
			growths = append(growths, e)
		}
	}
	return growths
}

// beginGrowths must precede the first fetch. A later growth reopens the sink.
func (k *sink) beginGrowths() error {
	if k.Unordered {
		return nil
	}
	byTopic := map[*placement.Topic]*grownTopic{}
	for _, p := range k.parts {
		if byTopic[p.topic] == nil {
			byTopic[p.topic] = &grownTopic{topic: p.topic, parts: map[int]*part{}}
			k.grown = append(k.grown, byTopic[p.topic])
		}
		byTopic[p.topic].parts[p.number] = p
	}
	for _, g := range k.grown {
		g.await(growthsOf(g.topic))
	}
	return k.checkGrowths()
}

// await holds the task's partitions at the first of some growths, or releases them if there is none.
func (g *grownTopic) await(growths []placement.Ends) {
	g.growths, g.awaited, g.progressed = growths, map[int]record.Offset{}, time.Now()
	if len(growths) > 0 {
		maps.Insert(g.awaited, slices.All(growths[0].Before))
	}
	for n, p := range g.parts {
		p.limited, p.limit = len(growths) > 0, math.MaxInt64
		for _, e := range growths { // the first may not know the partition's end
			if n < len(e.After) {
				p.limit = min(p.limit, max(e.After[n], g.awaited[n]))
			} else {
				p.limit = 0
			}
		}
	}
}

// holdsBack reports whether the record at an offset waits for those from before a growth.
func (p *part) holdsBack(at record.Offset) bool { return p.limited && at >= p.limit }

// checkGrowths releases the records whose turn has come.
func (k *sink) checkGrowths() error {
	for _, g := range k.grown {
		for len(g.growths) > 0 {
			if err := k.checkAwaited(g); err != nil {
				return err
			}
			if len(g.awaited) > 0 {
				k.probeAwaited(g)
				break
			}
			g.await(g.growths[1:])
		}
	}
	k.grown = slices.DeleteFunc(k.grown, func(g *grownTopic) bool { return len(g.growths) == 0 })
	return nil
}

// checkAwaited forgets the ends that are reached.
func (k *sink) checkAwaited(g *grownTopic) error {
	reached := map[int]record.Offset{}
	var others []broker.CommitOffset
	for n := range g.awaited {
		if p := g.parts[n]; p != nil {
			reached[n] = p.done
		} else {
			others = append(others, offsetOf(connect.Partition{Topic: g.topic.Name, Number: record.Partition(n)}, -1))
		}
	}
	if len(others) > 0 {
		stored, err := k.committed(k.calls, Group(k.name), others)
		if err != nil {
			return err
		}
		for i, o := range stored {
			reached[int(others[i].Partition)] = max(o.Offset, 0)
		}
	}
	maps.DeleteFunc(g.awaited, func(n int, end record.Offset) bool { return reached[n] >= end })
	var remaining record.Offset
	for n, end := range g.awaited {
		remaining += end - reached[n]
	}
	if remaining != g.remaining {
		g.remaining, g.progressed = remaining, time.Now()
	}
	return nil
}

// probeAwaited ends the wait for records that a trim or a power cut has taken. After an error, the next probe asks again.
func (k *sink) probeAwaited(g *grownTopic) {
	if min(time.Since(g.progressed), time.Since(g.probed)) < growthProbeInterval {
		return
	}
	ctx, cancel := context.WithTimeout(k.attemptCtx, growthProbeInterval/4)
	defer cancel()
	for n, end := range g.awaited {
		if l, err := k.look(ctx, g.topic, n); err == nil {
			if g.awaited[n] = min(end, l.End); l.Start >= g.awaited[n] {
				g.awaited[n] = 0
			}
		}
	}
	g.probed = time.Now()
}

func (k *sink) growthWarnings() (all []string) {
	for _, g := range k.grown {
		waits := func(p *part) bool { return p.topic == g.topic && p.holdsBack(p.done) && p.done < p.end }
		if len(g.awaited) == 0 || time.Since(g.progressed) < growthWarnTime || !slices.ContainsFunc(k.parts, waits) {
			continue
		}
		n := slices.Min(slices.Collect(maps.Keys(g.awaited)))
		remedy := "look for an open transaction, a missing leader or a rejected change there"
		if g.parts[n] == nil {
			remedy += ", repair the task that reads it, or set tasks.max=1"
		}
		all = append(all, fmt.Sprintf("topic %s got more partitions, so its later records wait until partition %d is delivered up to "+
			"offset %d, which makes no progress: %s", g.topic.Name, n, g.awaited[n], remedy))
	}
	return all
}

// awaitsGrowth reports whether a queued record is held back. A single task has a better order for captured changes: their source's.
func (m *merger) awaitsGrowth(r *queued) bool {
	return r.part.holdsBack(r.Offset) && (m.Task.Count > 1 || r.at == connect.Mark{})
}

// isSetAside reports whether the other queues continue without a queue.
func (m *merger) isSetAside(q *queue) bool {
	return q.suppressed || len(q.records) > 0 && m.awaitsGrowth(&q.records[0])
}
