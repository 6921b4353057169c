package runner

// Added partitions move keys, so a key's older records may be in one partition and its newer ones in another. A sink therefore delivers
// nothing from after a growth until it has delivered all of that topic from before it; see placement.Ends. A task knows that of its own
// partitions, and reads the committed offsets of the others.
//
// For example, a topic grows from two partitions to three, with the ends Before [10, 7] and After [12, 7]:
//
//	partition   awaited up to   held from
//	0           10              12
//	1           7               7
//	2           nothing         0
//
// All three are released when partition 0 is delivered up to 10 and partition 1 up to 7. Offsets 10 and 11 of partition
// 0 may be from either side of the growth, so they are neither awaited nor held. Several growths are passed one at a
// time, oldest first.
//
// Invariant: no partition is held below the offset that others wait for, so tasks never wait for each other in a cycle.

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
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

	remaining  record.Offset // the sum of the distances to those ends
	progressed time.Time
}

func growthsOf(t *placement.Topic) []placement.Ends {
	return placement.Growths(t.Ends, len(t.Partitions))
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
	g.growths = growths
	g.awaited = map[int]record.Offset{}
	g.progressed = time.Now()
	if len(growths) > 0 {
		maps.Insert(g.awaited, slices.All(growths[0].Before))
	}
	for n, p := range g.parts {
		p.limited = len(growths) > 0
		p.limit = math.MaxInt64
		for _, e := range growths { // the first may not know the partition's end
			if n < len(e.After) {
				p.limit = min(p.limit, max(e.After[n], g.awaited[n]))
			} else {
				p.limit = 0 // the partition was added later, so all its records are from after the growth
			}
		}
	}
}

// limitCommits keeps the records after a growth uncommitted while a connect.Holder buffers some from before it. The next attempt would
// otherwise repeat only the earlier ones. held is the result of Held, which it does not change.
func (k *sink) limitCommits(held map[connect.Partition]record.Offset) map[connect.Partition]record.Offset {
	if len(held) == 0 || k.Unordered {
		return held
	}
	open := map[*placement.Topic]placement.Ends{} // the first such growth
	for _, p := range k.parts {
		first, holds := held[p.name()]
		for _, e := range growthsOf(p.topic) {
			was, found := open[p.topic]
			buffersEarlier := holds && p.number < len(e.Before) && first < e.Before[p.number]
			isOldest := !found || len(e.Before) < len(was.Before) // an older growth began with fewer partitions
			if buffersEarlier && isOldest {
				open[p.topic] = e
			}
		}
	}
	held = maps.Clone(held)
	for _, p := range k.parts {
		if e, found := open[p.topic]; found {
			var limit record.Offset
			if p.number < len(e.After) {
				limit = e.After[p.number]
			}
			if first, holds := held[p.name()]; !holds || limit < first {
				held[p.name()] = limit
			}
		}
	}
	return held
}

// holdsBack reports whether the record at an offset waits for those from before a growth.
func (p *part) holdsBack(at record.Offset) bool { return p.limited && at >= p.limit }

// checkGrowths releases the records whose turn has come.
func (k *sink) checkGrowths() error {
	k.probeAwaited()
	committed, err := k.committedByOthers()
	if err != nil {
		return err
	}
	for _, g := range k.grown {
		for len(g.growths) > 0 && g.checkAwaited(committed) {
			g.await(g.growths[1:])
		}
	}
	k.grown = slices.DeleteFunc(k.grown, func(g *grownTopic) bool { return len(g.growths) == 0 })
	return nil
}

// committedByOthers reads the offsets of the other tasks in all grown topics, with at most one request.
func (k *sink) committedByOthers() (map[connect.Partition]record.Offset, error) {
	var others []broker.CommitOffset
	for _, g := range k.grown {
		for n := range g.topic.Partitions {
			if len(g.growths) > 0 && g.parts[n] == nil {
				others = append(others, offsetOf(g.partition(n), -1))
			}
		}
	}
	if len(others) == 0 {
		return nil, nil
	}
	stored, err := k.committed(k.calls, Group(k.name), others)
	committed := map[connect.Partition]record.Offset{}
	for i, o := range stored {
		committed[connect.Partition{Topic: others[i].Topic, Number: others[i].Partition}] = max(o.Offset, 0)
	}
	return committed, err
}

func (g *grownTopic) partition(n int) connect.Partition {
	return connect.Partition{Topic: g.topic.Name, Number: record.Partition(n)}
}

// checkAwaited forgets the ends that are reached, and reports whether all are.
func (g *grownTopic) checkAwaited(committed map[connect.Partition]record.Offset) bool {
	var remaining record.Offset
	for n, end := range g.awaited {
		reached := committed[g.partition(n)]
		if p := g.parts[n]; p != nil {
			reached = p.done // not durable, since a connect.Holder may need later records to fill its buffer
		}
		if reached >= end {
			delete(g.awaited, n)
		} else {
			remaining += end - reached
		}
	}
	if remaining != g.remaining {
		g.remaining = remaining
		g.progressed = time.Now()
	}
	return remaining == 0
}

// probeAwaited ends the wait for records that a trim or a power cut has taken. After an error, the next probe asks again. All topics
// share one timeout, since the task delivers nothing meanwhile. Their order is random, so that a missing leader starves no other.
func (k *sink) probeAwaited() {
	if len(k.grown) == 0 || time.Since(k.growthsProbed) < growthProbeInterval {
		return
	}
	ctx, cancel := context.WithTimeout(k.attemptCtx, growthProbeInterval/4)
	defer cancel()
	for _, i := range rand.Perm(len(k.grown)) {
		g := k.grown[i]
		if time.Since(g.progressed) < growthProbeInterval || !k.waitsFor(g) {
			continue
		}
		for n, end := range g.awaited {
			if l, err := k.look(ctx, g.topic, n); err == nil {
				g.awaited[n] = min(end, l.End) // after a power cut, the log may end earlier
				if trimmed := l.Start >= g.awaited[n]; trimmed {
					g.awaited[n] = 0
				}
			}
		}
	}
	k.growthsProbed = time.Now()
}

// waitsFor reports whether the next record of one of a topic's partitions is held back.
func (k *sink) waitsFor(g *grownTopic) bool {
	for _, p := range g.parts {
		if k.nextIsHeld(p) {
			return true
		}
	}
	return false
}

func (k *sink) nextIsHeld(p *part) bool {
	if m := k.merger; m != nil {
		return m.startsAfterGrowth(m.queues[p])
	}
	return p.holdsBack(p.done) && p.done < p.end
}

func (k *sink) growthWarnings() (all []string) {
	for _, g := range k.grown {
		if len(g.awaited) == 0 || time.Since(g.progressed) < growthWarnTime || !k.waitsFor(g) {
			continue
		}
		n := slices.Min(slices.Collect(maps.Keys(g.awaited)))
		remedy := "unless the sink is busy with other topics, look for an open transaction, a missing leader or a rejected change there"
		if g.parts[n] == nil {
			remedy += ". If the task that reads it has failed, repair it; if it commits rarely, set tasks.max=1"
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
func (m *merger) isSetAside(q *queue) bool { return q.suppressed || m.startsAfterGrowth(q) }

func (m *merger) startsAfterGrowth(q *queue) bool {
	return len(q.records) > 0 && m.awaitsGrowth(&q.records[0])
}
