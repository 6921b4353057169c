package metasync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// groupsInStep bounds the offsets that are in memory together.
	groupsInStep = 500
	// maxGroups bounds the work of a refresh, since clients with random group IDs leave any number of groups behind.
	maxGroups = 50_000
	// advanceShown is the least time for which a group that has advanced on both sides is named.
	advanceShown = time.Minute
)

const (
	excludeGroup = "leave the group out with `millstream mirror alter NAME --exclude-groups RE`"
	copyAgain    = "if it was only tried here, stop its consumers and run `millstream group delete GROUP`, and its offsets are copied again " +
		"until the promotion"
	// resetAfterPromotion takes the place of copyAgain when nothing will be copied any more.
	resetAfterPromotion = "if it was only tried here, stop its consumers, and give it those offsets with `millstream group reset`"
)

var (
	bothSides = issue{
		kind: kindGroup, what: "it is in use here and still advances in the other cluster, so records are processed on both sides",
		remedy: "stop its consumers on one side; " + copyAgain,
	}
	furtherThere = issue{
		kind: kindGroup, what: "it has been used here, so its offsets in the other cluster, which are further ahead, are not copied",
		remedy: "it repeats the records between them; " + copyAgain,
	}
	reservedHere = issue{
		kind: kindGroup, what: "its offsets are not copied, because an application or a sink connector of that name has its own here",
		remedy: "if that is intended, " + excludeGroup,
	}
	otherType = issue{
		kind: kindGroup, what: "its offsets are not copied, because it is a share group in one cluster and a consumer group in the other",
		remedy: "delete it here with `millstream group delete GROUP`, or " + excludeGroup, blocks: true,
	}
	hiddenGroups = issue{
		what:   "the mirror's user may not describe all groups of the other cluster, and the offsets of the others are not copied",
		remedy: "allow it Describe on the groups there",
	}
	misfits = map[fit]issue{
		fitBehind: {
			kind: kindGroup, what: "it is beyond the records that are copied so far", remedy: "wait until the mirror has caught up",
			blocks: true, behind: true, quiet: true,
		},
		fitMissing: {
			kind: kindGroup, what: "it has yet to read records that this cluster has already deleted, and would skip them here",
			remedy: "let it catch up in the other cluster before it moves",
		},
		fitBeyondEnd: {
			kind: kindGroup, what: "it has an offset beyond the end of its partition in the other cluster, and gets the end here",
			remedy: "reset it there, or " + excludeGroup,
		},
		fitOtherLog: {
			kind: kindGroup, what: "its offsets are not copied, because the other cluster has fewer records than this one has copied",
			remedy: replacement.remedy, blocks: true, retriable: true, quiet: true,
		},
	}
)

// groupMemory is what one refresh leaves to the next. It only serves warnings, and spares requests.
type groupMemory struct {
	sightings map[string]sighting
	// starts has the start offsets that were last given to share groups. One moves on by itself where the log has a gap.
	starts map[groupPartition]record.Offset
	// uncopied is true for the groups here that are not examined and have no copied offset, and so cannot get one.
	uncopied map[string]bool
	late     map[string]*lateGroup
}

type groupPartition struct {
	group string
	partition
}

// groupPass copies the groups in one pass.
type groupPass struct {
	*pass
	final, renew, dry bool
	withoutSource     bool
	before, after     groupMemory

	copiedTopics map[string]topicMarks // by the groups that were read in both clusters
	listed       map[string]bool       // the groupKey of each group there; nil unless the listing is known to have some and lack none
	unplaced     map[string]bool       // the topics of which some offset was not copied for lack of a partition's bounds

	offsetsThere map[string]map[partition]committed // of the groups that were last examined together

	marks         map[string]string // the topicMark of each followed topic
	followedMarks topicMarks
}

// run returns how many groups the other cluster lists, selected or not.
func (g *groupPass) run(ctx context.Context) (listed int, err error) {
	g.after = groupMemory{map[string]sighting{}, map[groupPartition]record.Offset{}, map[string]bool{}, map[string]*lateGroup{}}
	g.unplaced, g.marks, g.followedMarks = map[string]bool{}, map[string]string{}, topicMarks{}
	for name, t := range g.followed {
		mark := topicMark(t.ID)
		g.marks[name], g.followedMarks[mark] = mark, true
	}
	groups, err := listGroups(ctx, g.env.Source)
	if g.copiedTopics = map[string]topicMarks{}; err == nil && len(groups) > 0 {
		g.listed = make(map[string]bool, len(groups))
		for _, s := range groups {
			g.listed[groupKey(s.name)] = true
		}
	}
	if listed = len(groups); err != nil {
		g.issues.addGeneral(unreadable("", "the list of groups", "Describe on the groups", err).blocking())
	}
	for _, s := range groups {
		if g.dry && !g.env.HasGroup(s.name) {
			g.unselectedGroups = append(g.unselectedGroups, s.name)
		}
	}
	if groups = slices.DeleteFunc(groups, func(s sourceGroup) bool { return !g.env.HasGroup(s.name) }); len(groups) > maxGroups {
		g.issues.addGeneral(issue{
			what:   fmt.Sprintf("%d groups of the other cluster are selected, and only the first %d are copied", len(groups), maxGroups),
			remedy: "narrow groups.regex, or use --exclude-groups", blocks: true,
		})
		groups = groups[:maxGroups]
	} else if err == nil && !g.dry {
		groups = append(groups, g.strays(ctx, groups)...)
	}
	for some := range slices.Chunk(groups, groupsInStep) {
		if due := g.examine(ctx, slices.Clone(some)); len(due) > 0 && !g.dry {
			if err := g.copy(ctx, due); err != nil {
				return listed, err
			}
		}
	}
	return listed, nil
}

// groupsFailed reports whether a retry may copy some group that this pass could not.
func (p *pass) groupsFailed() bool {
	return p.issues.any(func(i issue) bool { return i.blocks && i.retriable && (i.kind == kindGroup || i.kind == "") })
}

// settledTopics follows run, and returns the topics of which a retry would copy no more groups. A group that could not be read may have
// offsets in any.
func (g *groupPass) settledTopics() (settled []mirror.Topic) {
	if g.groupsFailed() {
		return nil
	}
	for name, t := range g.followed {
		if !g.unplaced[name] {
			settled = append(settled, t)
		}
	}
	return settled
}

// dueGroup is a group with offsets that may be copied.
type dueGroup struct {
	name    string
	share   bool
	simple  bool
	pending []pendingOffset
}

// examine reads groups in both clusters, this one first.
func (g *groupPass) examine(ctx context.Context, groups []sourceGroup) (due []dueGroup) {
	names := make([]string, len(groups))
	for i := range groups {
		names[i] = groups[i].name
	}
	local := g.env.Target.Groups.Describe(ctx, names)
	readOffsets(ctx, g.env.Source, groups, g.followed, g.final)
	g.offsetsThere = make(map[string]map[partition]committed, len(groups))
	for i, there := range groups {
		here := local[i]
		g.offsetsThere[there.name] = there.offsets
		if there.err != nil {
			i := unreadable(kindGroup, "its offsets", "Describe on the group", there.err).blocking()
			if there.unlisted && isDenied(there.err) {
				i.what, i.remedy = i.what+", so those that were copied earlier may be outdated", i.remedy+", or "+deleteCopies
			}
			g.issues.add(i, there.name)
		}
		if deleted := g.hasDeletedCopies(there, here); deleted && len(there.offsets) == 0 && isOfTasks(here) {
			g.issues.add(droppedCopies, there.name)
		} else if deleted {
			g.issues.add(deletedCopies, there.name)
		}
		switch {
		case len(there.offsets) == 0:
			continue
		case here.Err != nil:
			g.issues.add(uncopyable(here.Err), there.name)
			continue
		case here.Share != there.share && (here.Share || here.HasMembers || len(here.Offsets) > 0):
			g.issues.add(otherType, there.name)
			continue
		}
		c := compare(there, here, g.renew)
		g.watch(here, c)
		g.checkStart(here, c)
		g.checkLate(ctx, there, here)
		if c.inStep {
			g.copied[countedAs(there)]++
		}
		if g.dry && c.inStep && there.simple {
			g.issues.add(withoutMembership, there.name)
		}
		if len(c.pending) > 0 {
			due = append(due, dueGroup{there.name, there.share, there.simple, c.pending})
		}
	}
	return due
}

func countedAs(g sourceGroup) string {
	if g.share {
		return "share groups"
	}
	return "groups"
}

func uncopyable(err error) issue {
	return issue{kind: kindGroup, what: fmt.Sprintf("its offsets cannot be stored here (%v)", err), blocks: true, retriable: isRetriable(err)}
}

// watch warns about a group that is in use here.
func (g *groupPass) watch(here mirror.Group, c comparison) {
	if len(c.used) == 0 {
		return
	}
	now := g.env.Task.Now()
	s := g.before.sightings[here.Name].next(c.used, now)
	g.after.sightings[here.Name] = s
	shownFor := max(advanceShown, 3*g.env.Task.Config.Duration(site.KeyRefresh))
	switch {
	case !s.advanced.IsZero() && now.Sub(s.advanced) < shownFor:
		g.issues.add(bothSides, here.Name)
	case c.further && here.Reserved:
		i := reservedHere
		i.quiet = here.HasMembers
		g.issues.add(i, here.Name)
	case c.further:
		i := furtherThere
		i.quiet = here.HasMembers // it has just moved, and is about to pass those offsets
		if g.final {
			i.remedy = strings.Replace(i.remedy, copyAgain, resetAfterPromotion, 1)
		}
		g.issues.add(i, here.Name)
	}
}

// bounds holds a partition's offsets in both clusters.
type bounds struct {
	here, there span
	err         error
}

// readBounds reads this cluster first, so that a lower end in the other one proves a loss.
func (g *groupPass) readBounds(ctx context.Context, due []dueGroup) (map[partition]bounds, error) {
	all, topics := map[partition]bounds{}, map[string]bool{}
	var parts []mirror.Partition
	for _, d := range due {
		for _, o := range d.pending {
			if _, seen := all[o.partition]; !seen {
				all[o.partition], topics[o.topic] = bounds{}, true
				parts = append(parts, g.followed[o.topic].Partition(int(o.number)))
			}
		}
	}
	here := g.env.Target.Logs.Ranges(ctx, parts)
	there := site.ListOffsets(ctx, g.env.Source, parts)
	same, err := g.unchanged(ctx, slices.Sorted(maps.Keys(topics)))
	for i, p := range parts {
		key := partition{p.Topic, p.Number}
		all[key] = bounds{span{here[i].Start, here[i].End}, span{there[i].Start, there[i].End}, cmp.Or(here[i].Err, there[i].Err)}
		if !same[p.Topic] {
			delete(all, key)
		}
	}
	return all, err
}

func (g *groupPass) copy(ctx context.Context, due []dueGroup) error {
	ranges, err := g.readBounds(ctx, due)
	if err != nil {
		return err
	}
	var copies []mirror.GroupCopy
	var placed []dueGroup
	for _, d := range due {
		if offsets := g.place(d, ranges); len(offsets) > 0 {
			copies = append(copies, mirror.GroupCopy{Name: d.name, Share: d.share, Offsets: offsets})
			placed = append(placed, d)
		}
	}
	if len(copies) == 0 {
		return nil
	}
	for i, err := range g.env.Target.Groups.Copy(ctx, copies) {
		switch c := copies[i]; {
		case errors.Is(err, mirror.ErrGroupInUse): // it has moved since it was read
			g.issues.add(issue{kind: kindGroup, what: "its consumers have started here before its last offsets were copied", quiet: true}, c.Name)
		case err != nil:
			g.issues.add(uncopyable(err), c.Name)
		default:
			g.noteLate(placed[i], c.Offsets, ranges)
			for _, o := range c.Offsets {
				if g.copiedTopics[c.Name][topicMark(o.ID)] = true; c.Share {
					g.after.starts[groupPartition{c.Name, partition{o.Topic, o.Number}}] = o.Offset
				}
			}
		}
	}
	g.checkFirstCopies(ctx, copies)
	return nil
}

// place returns the offsets to store for a group.
func (g *groupPass) place(d dueGroup, ranges map[partition]bounds) (offsets []mirror.OffsetCopy) {
	for _, o := range d.pending {
		b, known := ranges[o.partition]
		if b.err != nil {
			g.issues.add(issue{
				kind: kindTopic, what: "its groups' offsets are not copied while a partition's end is unknown in one of the clusters",
				remedy: "`millstream mirror status` says why", blocks: true, retriable: true, quiet: true,
			}, o.topic)
		}
		if !known || b.err != nil {
			g.unplaced[o.topic] = true
			continue
		}
		target, how := clamp(o.committed, b.here, b.there)
		if how == fitExpired && d.share { // a share group is never out of range
			target.offset = b.there.start
		}
		if i, named := misfits[how]; named {
			g.issues.add(i, d.name)
		}
		key := groupPartition{d.name, o.partition}
		if start, given := g.before.starts[key]; given && start == target.offset && o.here.offset >= start {
			g.after.starts[key] = start
			continue
		}
		if how != fitOtherLog && (target != o.here || o.renew) {
			offsets = append(offsets, mirror.OffsetCopy{
				Partition: g.followed[o.topic].Partition(int(o.number)), Offset: target.offset, Metadata: target.metadata, Seen: o.here.offset,
			})
		}
	}
	return offsets
}
