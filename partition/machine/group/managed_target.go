package group

import (
	"encoding/binary"
	"hash/fnv"
	"time"

	"github.com/millstream-io/millstream/partition/assign"
	"github.com/millstream-io/millstream/proto/record"
)

// The names of the server-side assignors, as in Kafka.
const (
	assignorUniform = "uniform"
	assignorRange   = "range"
	assignorShare   = "simple"
)

var assignors = map[string]func([]assign.Member, map[string]assign.Shape) map[string][]assign.Partition{
	assignorUniform: assign.Target, assignorRange: assign.Range, assignorShare: assign.Overlap,
}

// plan brings the group epoch up to date with the metadata, and the target assignment with the group epoch.
func (g *Coordinator) plan() {
	s := g.managed
	if g.deleting {
		return
	}
	if g.reached(s.recheckAt) {
		s.recheck, s.recheckAt = true, time.Time{}
	}
	if s.recheck {
		s.recheck = false
		g.dropUnusedMatches()
		g.createQueues()
		if hash := hashOf(g.shapes()); hash != s.topicsHash {
			s.topicsHash = hash
			g.mark(rowGroup, "")
			g.outdateTarget("a subscribed topic was created, deleted or given partitions")
		}
	}
	outdated := s.epoch > s.targetEpoch
	unmatched := outdated && s.hasUnmatched() // assigning now would take that member's partitions away
	g.matchPatterns(unmatched)
	if outdated && !unmatched && (len(s.members) == 0 || !g.waitUntil(s.assignAt)) {
		g.computeTarget()
	}
}

// outdateTarget raises the group epoch, unless a new target is due anyway.
func (g *Coordinator) outdateTarget(why string) {
	if g.managed.epoch == g.managed.targetEpoch {
		g.raiseEpoch("", why)
	}
}

// subscribedTopics returns the topics that members name or that their patterns match.
func (s *managedGroup) subscribedTopics() map[string]bool {
	names := make(map[string]bool, len(s.named))
	for name := range s.named {
		names[name] = true
	}
	for _, match := range s.matches {
		for _, name := range match.topics {
			names[name] = true
		}
	}
	return names
}

// shapes returns the partitions to assign. In a share group those are the ones that have a queue.
func (g *Coordinator) shapes() map[string]assign.Shape {
	s, shapes := g.managed, map[string]assign.Shape{}
	for name := range s.subscribedTopics() {
		t, ok := g.table.Topic(name)
		switch {
		case !ok:
		case s.kind == KindConsumer:
			shapes[name] = assign.Shape{ID: t.ID, Partitions: len(t.Partitions)}
		case s.shareTopics[t.ID] != nil:
			shapes[name] = assign.Shape{ID: t.ID, Partitions: int(s.shareTopics[t.ID].ready)}
		}
	}
	return shapes
}

// hashOf returns a hash that does not depend on the order of the topics, and is 0 for none.
func hashOf(shapes map[string]assign.Shape) (sum uint64) {
	h := fnv.New64a()
	for _, shape := range shapes {
		h.Reset()
		h.Write(append(binary.BigEndian.AppendUint32(nil, uint32(shape.Partitions)), shape.ID[:]...))
		sum += h.Sum64()
	}
	return sum
}

// assignor returns the assignor that most members ask for.
func (s *managedGroup) assignor() string {
	if s.kind == KindShare {
		return assignorShare
	}
	votes := map[string]int{}
	for _, m := range s.members {
		votes[m.assignor]++
	}
	if votes[assignorRange] > votes[assignorUniform] {
		return assignorRange
	}
	return assignorUniform
}

// sortKey identifies a member to the assignors. Static members come first, and keep their place over a restart.
func (m *managedMember) sortKey() string {
	if m.instance != "" {
		return "i" + m.instance
	}
	return "m" + m.id
}

// computeTarget runs the assignor for the group epoch.
func (g *Coordinator) computeTarget() {
	s := g.managed
	members, assignor := s.sorted(), s.assignor()
	input := make([]assign.Member, len(members))
	for i, m := range members {
		input[i] = assign.Member{ID: m.sortKey(), Topics: s.topicsOf(m)}
		for p := range m.target {
			if t, ok := g.table.TopicByID(p.Topic); ok {
				input[i].Owned = append(input[i].Owned, assign.Partition{Topic: t.Name, ID: t.ID, Number: p.Partition})
			}
		}
	}
	targets := assignors[assignor](input, g.shapes())
	total, moved := 0, 0
	for _, m := range members {
		target := partitionSet{}
		for _, p := range targets[m.sortKey()] {
			target[record.TopicPartition{Topic: p.ID, Partition: p.Number}] = 0
		}
		total += len(target)
		if target.equal(m.target) {
			continue
		}
		moved += len(target.without(m.target))
		m.target = target
		g.markMember(m, rowTarget)
		if m.epoch == EpochAway { // it reads nothing, so others need not wait for its return
			g.revoke(m, partitionSet{})
		}
	}
	s.targetEpoch, s.changedAt, s.assignAt = s.epoch, g.now, time.Time{}
	g.mark(rowTargetEpoch, "")
	if total > 0 { // an empty target must not delay the first real one
		s.assignAt = g.now.Add(g.timing().AssignmentInterval)
		g.note("", "epoch %d of %d members, assignor %q: %d of %d assignments are new", s.epoch, len(members), assignor, moved, total)
	}
}
