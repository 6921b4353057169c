package metasync

// The removal of a finished mirror forgets which groups it has copied. If it is added again, a group that has moved in order looks like
// one that began by auto.offset.reset: both are further ahead here than there. Their offsets in the other cluster are the only evidence
// and the remedy, and a way back replaces them. So the dry run prints them.

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/mirror"
)

const (
	mostMovedGroups = 20
	saveOffsets     = "save the groups' offsets in the other cluster before `promote --reverse` replaces them, and reset a group to " +
		"them if it has moved here without offsets"
)

// nameMovedGroups reports the groups that a finished mirror would not judge after a removal.
func (p *pass) nameMovedGroups(ctx context.Context) {
	own := p.env.Target.Logs.Topics()
	if !allPromoted(own) {
		return
	}
	byName, named := map[string]mirror.Topic{}, 0
	for _, t := range own {
		byName[t.Name] = t
	}
	names, unread := p.env.Target.Groups.List(ctx)
	names = slices.DeleteFunc(names, func(name string) bool { return !p.env.HasGroup(name) })
	for some := range slices.Chunk(names, groupsInStep) {
		groups := slices.DeleteFunc(p.env.Target.Groups.Describe(ctx, some), func(g mirror.Group) bool { return g.Share || g.Reserved })
		there := make([]sourceGroup, len(groups))
		for i, g := range groups {
			there[i].name = g.Name
		}
		readOffsets(ctx, p.env.Source, there, byName, false)
		for i, g := range groups {
			unread = cmp.Or(unread, g.Err, there[i].err)
			for _, s := range furtherHere(g, there[i], byName) {
				if named++; named <= mostMovedGroups {
					p.issues.add(s.moved(), g.Name)
				}
			}
		}
	}
	if named > mostMovedGroups {
		p.issues.addGeneral(issue{what: "more groups are further ahead here than in the other cluster", remedy: saveOffsets})
	}
	if unread != nil {
		p.issues.addGeneral(issue{what: "the groups of the promoted topics cannot be compared: " + unread.Error(), remedy: saveOffsets})
	}
}

// furtherHere returns the topics in which a group has committed beyond its offsets in the other cluster.
func furtherHere(here mirror.Group, there sourceGroup, topics map[string]mirror.Topic) (all []suspect) {
	for name, offsets := range offsetsByTopic(here) {
		t, isOwn := topics[name]
		if !isOwn {
			continue
		}
		s := storedSuspect(t, "")
		s.observe(offsets)
		if s.takeOriginals(there); s.used && s.early && !s.isBack() {
			all = append(all, s)
		}
	}
	return all
}

func (s *suspect) moved() issue {
	return issue{
		kind: kindGroup, what: fmt.Sprintf("it is further ahead in topic %s here than in the other cluster; a mirror that is added again "+
			"cannot tell whether it has skipped records, and `promote --reverse` replaces its offsets there", s.topic.Name),
		remedy: "if it had its offsets here when it moved, as after a promotion that copied them, nothing is wrong; otherwise " + s.restart(),
	}
}
