package metasync

// The coordinator does not know of every early start (see early_start.go): it may have restarted, or the consumer may have asked for all
// offsets, as a tool does. But such a consumer can only have skipped records that were here before its group's first offset:
//
//	the log here ends at 20, and the group's first copy is 5     the topic is stored as late
//	the group reaches 20 there                                   no longer late: an early consumer would only repeat records
//	members commit here, and nobody else has                     no longer late, unless nobody has ever joined it there
//	anybody else commits here while it is late                   a warning for an hour
//	it is late at the promotion, and nobody joins it there       the promotion names it, and late_watch.go takes over
//
// Those ends are kept only in memory. When they are lost, the present ones take their place, which are at least as high.

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// latePrefix precedes the topicMark of a late topic.
	latePrefix = "?"
	// lateShown is how long a group is named after its first commit in one.
	lateShown = time.Hour
)

const startedInTime = "if its consumers start from a checkpoint, or only after `millstream group lag GROUP` has shown the copied " +
	"offsets, nothing is wrong"

var copiedLate = issue{
	kind: kindGroup, what: "its offsets were first copied when later records were already here; a consumer that does not join it, such as " +
		"Flink, and was started here before that has begun by auto.offset.reset, and may have skipped records",
	remedy: startedInTime + ", and this warning ends within an hour; otherwise stop them, and give the group its offsets of the other " +
		"cluster with `millstream group reset`",
}

// lateGroup is what is known of a group's late topics beyond their marks.
type lateGroup struct {
	ends      map[partition]record.Offset // of the logs here at the first copy
	originals map[partition]record.Offset // its offsets in the other cluster that an early start keeps from being copied
	committed time.Time                   // when it was last seen to begin committing in one
	used      topicMarks                  // those in which it has committed
	unknown   topicMarks                  // the stored marks when this began; ends lacks their partitions
	simple    bool                        // nobody has ever joined it in the other cluster
}

func (g *groupPass) lateGroup(name string) *lateGroup {
	l := g.after.late[name]
	if l == nil {
		if l = g.before.late[name]; l == nil {
			l = &lateGroup{ends: map[partition]record.Offset{}, used: topicMarks{}, unknown: maps.Clone(g.copiedTopics[name])}
		}
		g.after.late[name] = l
	}
	return l
}

// noteLate follows the copy of a group's offsets.
func (g *groupPass) noteLate(d dueGroup, copied []mirror.OffsetCopy, ranges map[partition]bounds) {
	for _, o := range copied {
		p := partition{o.Topic, o.Number}
		if end := ranges[p].here.end; o.Seen < 0 && o.Offset < end && !d.share {
			l := g.lateGroup(d.name)
			l.ends[p], l.simple = end, d.simple
			g.copiedTopics[d.name][latePrefix+topicMark(o.ID)] = true
			if g.final && d.simple {
				g.warnOfStart(copiedLate, d.name, topicMark(o.ID))
			}
		}
	}
}

// checkLate follows checkStart.
func (g *groupPass) checkLate(ctx context.Context, there sourceGroup, here mirror.Group) {
	marks := g.copiedTopics[here.Name]
	for stored := range marks {
		mark, isLate := strings.CutPrefix(stored, latePrefix)
		if !isLate || !g.followedMarks[mark] {
			continue
		}
		l, now := g.lateGroup(here.Name), g.env.Task.Now()
		l.simple = there.simple
		isOwn := func(o mirror.GroupOffset) bool { return !o.Copied && g.marks[o.Topic] == mark }
		if !l.used[mark] && slices.ContainsFunc(here.Offsets, isOwn) {
			l.used[mark], l.committed = true, now
		}
		hasEnds := slices.ContainsFunc(slices.Collect(maps.Keys(l.ends)), func(p partition) bool { return g.marks[p.topic] == mark })
		if (l.unknown[stored] || !hasEnds) && !l.used[mark] && g.readEnds(ctx, there, mark, l.ends) {
			delete(l.unknown, stored)
		}
		isOver := l.used[mark] && now.Sub(l.committed) >= lateShown
		isHarmless := !l.used[mark] && !l.unknown[stored] && g.hasPassed(there, mark, l.ends)
		membersContinue := here.OnlyMembersCommit && l.used[mark] && !l.simple
		switch {
		case len(here.Offsets) == 0: // it was deleted, and is about to be copied again
			delete(marks, stored)
			delete(l.used, mark)
			delete(l.unknown, stored)
		case membersContinue || here.Reserved || isOver || isHarmless:
			delete(marks, stored)
		case marks[earlyPrefix+mark]: // it has the graver warning
		case l.used[mark] || g.final && there.simple:
			g.warnOfStart(copiedLate, here.Name, mark)
		}
	}
}

// hasPassed reports whether a group is known to have read, in the other cluster, all that was here of a topic at its first copy.
func (g *groupPass) hasPassed(there sourceGroup, mark string, ends map[partition]record.Offset) (known bool) {
	for p, end := range ends {
		if g.marks[p.topic] != mark {
			continue
		}
		if known = there.offsets[p].offset >= end; !known {
			break
		}
	}
	return known
}

// readEnds adds the present ends here of the partitions of a topic that a group reads. It reports whether it has got all.
func (g *groupPass) readEnds(ctx context.Context, there sourceGroup, mark string, ends map[partition]record.Offset) bool {
	var parts []mirror.Partition
	for p := range there.offsets {
		if g.marks[p.topic] == mark {
			parts = append(parts, g.followed[p.topic].Partition(int(p.number)))
		}
	}
	for i, r := range g.env.Target.Logs.Ranges(ctx, parts) {
		if r.Err != nil {
			return false
		}
		ends[partition{parts[i].Topic, parts[i].Number}] = r.End
	}
	return there.err == nil
}

// warnOfStart adds copiedLate or startedEarly for a group in the topic with a mark. A promotion puts the offsets into the remedy, because
// those of the other cluster may then be lost, or be replaced by the way back.
func (g *groupPass) warnOfStart(i issue, group, mark string) {
	if g.final {
		s := suspect{copies: copies{}}
		for p, there := range g.offsetsThere[group] {
			if g.marks[p.topic] == mark {
				s.topic, s.copies[p.number] = g.followed[p.topic], there.offset
			}
		}
		if len(s.copies) > 0 {
			i = withReset(i, s)
		}
	}
	g.issues.add(i, group)
}

func withReset(i issue, s suspect) issue {
	harmless := "if it is meant to begin anew here, nothing is wrong"
	if i == copiedLate {
		harmless = startedInTime
	}
	i.remedy = harmless + "; otherwise " + s.restart()
	return i
}

// nameStoredStarts is for a promotion without the other cluster. It repeats what the last refresh has stored of a group.
func (g *groupPass) nameStoredStarts(here mirror.Group) {
	marks := strings.Fields(g.memory.note(groupKey(here.Name)))
	if !slices.ContainsFunc(marks, isSuspicion) || here.Reserved {
		return
	}
	offsets := offsetsByTopic(here)
	for name, t := range g.followed {
		mark := topicMark(t.ID)
		s := storedSuspect(t, g.memory.note(copiesKey(mark, here.Name)))
		switch s.observe(offsets[name]); {
		case slices.Contains(marks, earlyPrefix+mark):
			g.issues.add(withReset(startedEarly, s), here.Name)
		case slices.Contains(marks, latePrefix+mark) && len(offsets[name]) > 0 && !s.membersContinue(here):
			g.issues.add(withReset(copiedLate, s), here.Name)
		}
	}
}
