package metasync

// A consumer that starts here before its group has been copied begins by auto.offset.reset. Once it has committed, its offsets look like
// those of a group that has moved in order. So the mirror stores, for each group, the topics in which it has had a copied offset:
//
//	the group is in use here, and has offsets of orders there    stored    result
//	it lacks one of those offsets here                           any       a warning, and orders is no longer stored
//	it has committed one                                         orders    it has moved
//	it has committed one                                         nothing   a warning, until its offsets are copied again
//
// Each of those warnings stores the topic as early, so that it outlasts the other cluster and the promotion.
// That is stored after the copy, so a crash can cause a needless warning, and hides none.
//
// A consumer without membership is in use only from its first commit on, and the copy may fall between its start and that commit. The
// group's coordinator then shows the offset as Early. It keeps that only in memory, so the mirror looks right after a first copy, and
// stores the topic as early. That is a warning until the group has no offset of the topic here.

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

var startedEarly = issue{
	kind: kindGroup, what: "it was used here before its offsets were copied, so its consumers began by auto.offset.reset, and may have " +
		"skipped or repeated records",
	remedy: "stop them, run `millstream group delete GROUP`, and start them when `millstream group lag GROUP` shows the copied offsets; " +
		"but after a promotion or `mirror rm` nothing is copied, so make the reset that one of those has printed; " +
		"if it is meant to begin anew here, " + excludeGroup,
}

// withoutMembership is for the dry run.
var withoutMembership = issue{
	kind: kindGroup, what: "its consumers commit without joining it, as Flink does; one that starts here before its offsets are copied " +
		"begins by auto.offset.reset",
	remedy: "start them here only when `millstream group lag GROUP` shows the copied offsets",
}

// topicMark is short, since a group may read thousands of topics. A topic that is copied anew has another.
func topicMark(id record.TopicID) string { return digest(string(id[:]))[:8] }

// earlyPrefix precedes the topicMark of a topic in which a consumer has found no offset.
const earlyPrefix = "!"

func isEarlyMark(mark string) bool { return strings.HasPrefix(mark, earlyPrefix) }

type topicMarks map[string]bool

func groupKey(name string) string { return prefixGroup + digest(name) }

// checkStart warns about a group that was in use here before it had a copied offset of some topic.
func (g *groupPass) checkStart(here mirror.Group, c comparison) {
	marks, hasOffset := topicMarks{}, map[partition]bool{}
	for mark := range strings.FieldsSeq(g.memory.note(groupKey(here.Name))) {
		marks[mark] = true
	}
	for _, o := range here.Offsets {
		t, followed := g.followed[o.Topic]
		// A dry run has no memory, and names such a group in watch if it would repeat records.
		if hasOffset[partition{o.Topic, o.Partition}] = true; !followed || !o.Copied && !g.dry {
			continue
		}
		mark := topicMark(t.ID)
		// A crash has followed its first copy, or a promotion has just made it or raced with it.
		if isUnrecorded := !marks[mark] && !g.dry && !here.Share; isUnrecorded {
			marks[latePrefix+mark] = true
		}
		marks[mark] = true
	}
	for p := range c.used {
		mark := topicMark(g.followed[p.topic].ID)
		if !hasOffset[p] {
			delete(marks, mark)
		}
		if !marks[mark] && !here.Reserved {
			g.warnOfStart(startedEarly, here.Name, mark)
			if !here.Share {
				marks[earlyPrefix+mark] = true
			}
		}
	}
	if g.copiedTopics[here.Name] = marks; slices.ContainsFunc(slices.Collect(maps.Keys(marks)), isEarlyMark) {
		g.lateGroup(here.Name).originals = c.used
	}
	g.checkEarlyOffsets(here, c.used)
}

// checkEarlyOffsets warns about a group whose consumer has found no offset where the other cluster has one. It follows checkStart.
func (g *groupPass) checkEarlyOffsets(here mirror.Group, used map[partition]record.Offset) {
	marks, hasOffsets := g.copiedTopics[here.Name], topicMarks{}
	for _, o := range here.Offsets {
		mark, followed := g.marks[o.Topic]
		_, isUsed := used[partition{o.Topic, o.Partition}]
		if hasOffsets[mark] = true; followed && o.Early && (o.Copied || isUsed) {
			marks[earlyPrefix+mark] = true
		}
	}
	for p := range used { // its members may have yet to commit
		hasOffsets[g.marks[p.topic]] = true
	}
	for stored := range marks {
		switch mark, isEarly := strings.CutPrefix(stored, earlyPrefix); {
		case !isEarly || !g.followedMarks[mark]:
		case !hasOffsets[mark]: // the group was deleted
			delete(marks, stored)
		case !here.Reserved:
			g.warnOfStart(startedEarly, here.Name, mark)
		}
	}
}

// checkFirstCopies reads the groups again that have just got their first offset of some partition. A promotion has no next refresh.
func (g *groupPass) checkFirstCopies(ctx context.Context, copies []mirror.GroupCopy) {
	firsts := map[string]map[partition]record.Offset{}
	for _, c := range copies {
		offsets := map[partition]record.Offset{}
		for _, o := range c.Offsets {
			if o.Seen < 0 && !c.Share {
				offsets[partition{o.Topic, o.Number}], firsts[c.Name] = o.Offset, offsets
			}
		}
	}
	if len(firsts) == 0 {
		return
	}
	for _, here := range g.env.Target.Groups.Describe(ctx, slices.Sorted(maps.Keys(firsts))) {
		if here.Err != nil {
			g.issues.add(uncopyable(here.Err), here.Name)
		} else {
			g.checkEarlyOffsets(here, firsts[here.Name])
		}
	}
}

// rememberCopies follows run. It forgets the topics that are deleted, and the unsuspected groups that the other cluster no longer has.
func (g *groupPass) rememberCopies(ctx context.Context) error {
	exists := topicMarks{}
	for _, t := range g.env.Target.Logs.Topics() {
		exists[topicMark(t.ID)] = true
	}
	notes := map[string]string{}
	for name, marks := range g.copiedTopics {
		maps.DeleteFunc(marks, func(mark string, _ bool) bool { return !exists[strings.TrimLeft(mark, earlyPrefix+latePrefix)] })
		if key := groupKey(name); len(marks) > 0 || g.memory.has(key) {
			notes[key] = strings.Join(slices.Sorted(maps.Keys(marks)), " ")
		}
	}
	if err := g.memory.set(ctx, notes); err != nil || g.listed == nil {
		return err
	}
	return g.memory.keepOnly(ctx, prefixGroup, func(key string) bool { return g.listed[key] || hasSuspicion(g.memory.note(key)) })
}
