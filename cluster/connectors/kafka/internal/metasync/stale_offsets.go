package metasync

// A copied offset that no longer follows the other cluster looks like one that does, and a consumer that resumes at it repeats records.
//
//	in the other cluster                   the copied offset
//	it is deleted, or has expired          stays, and a promotion names it: without it, a consumer that moves late would skip records
//	the mirror may not read the group      stays, and blocks a promotion
//	the settings do not select the group   stays, and blocks a promotion: it may have been excluded in order to move it
//
// A group that has committed in a topic here has moved, and the copies in the topic's other partitions are where it goes on. A promotion
// still names it, because a tool or a trial run may have made that commit.

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
)

const deleteCopies = "delete them with `millstream group delete GROUP`, after you have excluded and deleted its changelogs if it has any"

var (
	unselectedCopies = issue{
		kind: kindGroup, what: "the settings no longer select it, so the offsets that were copied earlier may be outdated",
		remedy: deleteCopies + ". Or select it again before the promotion: `millstream mirror alter NAME --groups RE --exclude-groups ''`",
		blocks: true,
	}
	deletedCopies = issue{
		kind: kindGroup, what: "the other cluster has deleted offsets of it, or they have expired, and their last copies stay here",
		remedy: "if it is meant to begin anew, " + deleteCopies, quiet: true,
	}
	droppedCopies = issue{
		kind: kindGroup, what: "its SQL query or application is gone in the other cluster, and its last copied offsets stay here",
		remedy: "if it was dropped on purpose, nothing is wrong, and `millstream group delete GROUP` removes them", quiet: true,
	}
	keptCopies = issue{
		kind: kindGroup, what: "it is in use here, and also has copied offsets that no longer follow the other cluster",
		remedy: "check them with `millstream group lag GROUP`", quiet: true,
	}
	unselectedCopy = issue{
		kind: kindTopic, what: "the settings no longer select it, so its settings and its groups' offsets may be outdated",
		remedy: "select it again before the promotion, or delete it here", blocks: true,
	}
)

// unusedCopies returns a group's copied offsets in those of some topics in which it has not committed here.
func unusedCopies(g mirror.Group, topics map[string]mirror.Topic) []mirror.GroupOffset {
	used := map[string]bool{}
	for _, o := range g.Offsets {
		used[o.Topic] = used[o.Topic] || !o.Copied
	}
	return slices.DeleteFunc(slices.Clone(g.Offsets), func(o mirror.GroupOffset) bool {
		t, ok := topics[o.Topic]
		return !ok || used[o.Topic] || o.Offset < 0 || int(o.Partition) >= t.Partitions
	})
}

// strays reads the groups here that are not among the examined ones, and returns the selected ones that have copied offsets.
func (g *groupPass) strays(ctx context.Context, examined []sourceGroup) (unlisted []sourceGroup) {
	names, err := g.env.Target.Groups.List(ctx)
	if err != nil {
		g.issues.addGeneral(issue{what: fmt.Sprintf("the groups here cannot be listed (%v)", err), blocks: true, retriable: isRetriable(err)})
	}
	isExamined, mirrored := map[string]bool{}, map[string]mirror.Topic{}
	for _, s := range examined {
		isExamined[s.name] = true
	}
	for _, t := range g.env.Target.Logs.Topics() {
		if t.Mirrored() {
			mirrored[t.Name] = t
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		g.after.uncopied[name] = g.before.uncopied[name] && !isExamined[name]
		return isExamined[name] || g.after.uncopied[name]
	})
	for some := range slices.Chunk(names, groupsInStep) {
		for _, here := range g.env.Target.Groups.Describe(ctx, some) {
			if g.withoutSource {
				g.nameStoredStarts(here)
			}
			switch {
			case here.Err != nil:
				what := fmt.Sprintf("whether it has outdated copies of offsets here is unknown (%v)", here.Err)
				g.issues.add(issue{kind: kindGroup, what: what, quiet: true}, here.Name)
			case len(unusedCopies(here, g.followed)) == 0:
				g.after.uncopied[here.Name] = len(unusedCopies(here, mirrored)) == 0
				if !g.env.HasGroup(here.Name) && slices.ContainsFunc(here.Offsets, g.isFollowedCopy) {
					g.issues.add(keptCopies, here.Name)
				}
			case g.env.HasGroup(here.Name):
				unlisted = append(unlisted, sourceGroup{name: here.Name, share: here.Share, unlisted: true})
			case here.HasMembers || here.Reserved:
				g.issues.add(keptCopies, here.Name)
			default:
				g.issues.add(unselectedCopies, here.Name)
			}
		}
	}
	return unlisted
}

func (g *groupPass) isFollowedCopy(o mirror.GroupOffset) bool {
	_, followed := g.followed[o.Topic]
	return followed && o.Copied && o.Offset >= 0
}

// Doubts is the part of Finish that needs no other cluster. It warns of those of some mirrored topics that have grown, and of the groups
// that have copied offsets in them, and are no longer selected or may have started early.
func Doubts(ctx context.Context, env *site.Env, topics []mirror.Topic) []string {
	g := groupPass{pass: newPass(env, newMemory(env), nil), withoutSource: true, after: groupMemory{uncopied: map[string]bool{}}}
	for _, t := range topics {
		g.followed[t.Name] = t
	}
	g.nameGrowths(ctx, topics, endGrowthWarning)
	g.strays(ctx, nil)
	return limited(g.lines(everyIssue))
}

// checkUnselectedTopics is for a promotion. The status shows those topics as stopped.
func (p *pass) checkUnselectedTopics() {
	for _, t := range p.env.Target.Logs.Topics() {
		if t.Mirrored() && !p.env.HasTopic(t.Name) && (len(p.named) == 0 || slices.Contains(p.named, t.Name)) {
			p.issues.add(unselectedCopy, t.Name)
		}
	}
}

// hasDeletedCopies reports whether a group has unused copies of offsets that it no longer has in the other cluster.
func (g *groupPass) hasDeletedCopies(there sourceGroup, here mirror.Group) bool {
	if there.err != nil || here.Err != nil || g.dry {
		return false
	}
	hasTopic := map[string]bool{}
	for p := range there.offsets {
		hasTopic[p.topic] = true
	}
	return slices.ContainsFunc(unusedCopies(here, g.followed), func(o mirror.GroupOffset) bool {
		_, has := there.offsets[partition{o.Topic, o.Partition}]
		return !has && (!here.Share || !hasTopic[o.Topic]) // start offsets are deleted by topic
	})
}
