package reverse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/metasync"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// groupsAtOnce limits the groups whose offsets are in memory together.
const groupsAtOnce = 200

// groupRound is the result of copying all groups once. It is immutable.
type groupRound struct {
	began      time.Time
	partitions map[mirror.Partition]groupStanding
	warnings   []string
	active     []string // the quoted names of the groups that have members here
	incomplete bool     // a group here could not be read
}

// groupStanding says how many offsets of a partition were not copied back. checked is zero if that is unknown.
type groupStanding struct {
	checked time.Time
	behind  int64
}

func (r *groupRound) covers(parts []partition) bool {
	for i := range parts {
		if _, ok := r.partitions[parts[i].Partition]; parts[i].mappable && !ok {
			return false
		}
	}
	return true
}

// groupCopier copies the offsets of groups back. It is not safe for concurrent use.
type groupCopier struct {
	env        *site.Env
	translator translator
	stored     map[string]connect.Position // by groupKey
}

func newGroupCopier(env *site.Env) *groupCopier {
	c := &groupCopier{env: env, stored: map[string]connect.Position{}}
	c.translator = translator{env.Target.Logs, map[mirror.Partition][]mark{}}
	for where, p := range env.Stored {
		if strings.HasPrefix(where, groupPrefix) {
			c.stored[where] = p
		}
	}
	return c
}

type partitionName struct {
	topic  string
	number record.Partition
}

// groupOffset is the offset of a group in one partition, on its way back.
type groupOffset struct {
	of              *partition
	key             string
	metadata        string
	last            *copiedOffset
	now             copiedOffset
	ahead           bool // the group has read records that are not copied yet
	done            bool // now is to be remembered
	behind          bool
	suspected, kept bool // see uncopied.go
}

// returning is a group with offsets to copy back.
type returning struct {
	name     string
	share    bool
	offsets  []groupOffset
	warnings []string
}

// pass is one run over all groups.
type pass struct {
	*groupCopier
	round   *groupRound
	parts   map[partitionName]*partition
	seen    map[string]bool // by groupKey
	changes []connect.Position
	marks   map[string]connect.Position // the source offsets of all tasks
}

// copy copies all groups once. Only an error of Env.Store is returned.
func (c *groupCopier) copy(ctx context.Context, parts []partition) (*groupRound, error) {
	round := &groupRound{began: c.env.Task.Now(), partitions: map[mirror.Partition]groupStanding{}}
	s := pass{groupCopier: c, round: round, parts: map[partitionName]*partition{}, seen: map[string]bool{}}
	for i := range parts {
		if p := &parts[i]; p.mappable {
			s.parts[partitionName{p.Topic, p.Number}], round.partitions[p.Partition] = p, groupStanding{}
		}
	}
	maps.DeleteFunc(c.translator.hints, func(p mirror.Partition, _ []mark) bool { return s.parts[partitionName{p.Topic, p.Number}] == nil })
	if len(s.parts) == 0 {
		return round, nil
	}
	names, err := c.env.Target.Groups.List(ctx)
	if err != nil {
		s.unreadable("the groups", err)
	}
	if s.marks, err = c.env.Target.Offsets.Stored(ctx); err != nil {
		s.unreadable("what the mirror has stored", err)
		names = nil
	}
	for some := range slices.Chunk(slices.DeleteFunc(names, func(name string) bool { return !c.env.HasGroup(name) }), groupsAtOnce) {
		if err := s.copySome(ctx, some); err != nil {
			return round, err
		}
	}
	if !round.incomplete {
		for p, standing := range round.partitions {
			round.partitions[p] = groupStanding{round.began, standing.behind}
		}
		s.forgetUnseen()
	}
	return round, s.store(ctx)
}

func (s *pass) unreadable(what string, err error) {
	s.round.incomplete = true
	s.round.warnings = append(s.round.warnings, fmt.Sprintf("%s cannot be read in this cluster, so no offsets are copied back: %v", what, err))
}

func (s *pass) copySome(ctx context.Context, names []string) error {
	var groups []*returning
	for _, g := range s.env.Target.Groups.Describe(ctx, names) {
		if g.Err != nil {
			s.unreadable(fmt.Sprintf("group %q", g.Name), g.Err)
		} else if r := s.translated(ctx, g); len(r.offsets) > 0 {
			if groups = append(groups, r); g.HasMembers {
				s.round.active = append(s.round.active, fmt.Sprintf("%q", g.Name))
			}
		}
	}
	s.excuseBeyondTheEnd(ctx, groups)
	fetched := fetchOffsets(ctx, s.env.Source, groups)
	for i, g := range groups {
		s.holdUncopied(g, fetched[i])
		keepSuspected(g, fetched[i])
	}
	if err := s.store(ctx); err != nil {
		return err
	}
	site.Each(len(groups), parallel, func(i int) { groups[i].merge(ctx, s.env, fetched[i]) })
	for _, g := range groups {
		s.round.warnings = append(s.round.warnings, g.warnings...)
		for _, o := range g.offsets {
			s.account(g.name, o)
		}
	}
	return nil
}

// excuseBeyondTheEnd keeps an offset that a tool has set beyond the end of its log from being ahead for ever. The ends are read anew,
// because a consumer may have seen a later one than the task.
func (s *pass) excuseBeyondTheEnd(ctx context.Context, groups []*returning) {
	ahead := map[mirror.Partition][]*groupOffset{}
	for _, g := range groups {
		for i := range g.offsets {
			if o := &g.offsets[i]; o.ahead && o.of.lag() == 0 {
				ahead[o.of.Partition] = append(ahead[o.of.Partition], o)
			}
		}
	}
	if len(ahead) == 0 {
		return
	}
	parts := slices.Collect(maps.Keys(ahead))
	for i, r := range s.env.Target.Logs.Ranges(ctx, parts) {
		for _, o := range ahead[parts[i]] {
			o.ahead = r.Err != nil || r.End > o.of.Next
		}
	}
}

// translated returns the offsets that the group has committed here in reversed partitions.
func (s *pass) translated(ctx context.Context, g mirror.Group) *returning {
	r := &returning{name: g.Name, share: g.Share}
	for _, here := range g.Offsets {
		p := s.parts[partitionName{here.Topic, here.Partition}]
		if p == nil || g.Reserved || here.Copied || here.Offset < 0 {
			continue
		}
		o := groupOffset{of: p, key: groupKey(p.Partition, g.Name), metadata: here.Metadata, ahead: here.Offset > p.Next}
		o.suspected = metasync.MayHaveSkipped(s.marks, g, p.Partition)
		s.seen[o.key], o.last = true, parseCopied(s.stored[o.key].Note, p.Partition)
		if err := s.translate(ctx, &o, here.Offset); err != nil {
			r.warnings, o.behind = append(r.warnings, fmt.Sprintf("the offsets of group %q cannot be copied back: %v", g.Name, err)), true
		}
		r.offsets = append(r.offsets, o)
	}
	return r
}

func (s *pass) translate(ctx context.Context, o *groupOffset, offset record.Offset) error {
	clamped := min(offset, o.of.Next)
	// After a restart, Next may be older than an offset that was copied before.
	if o.last != nil && clamped <= o.last.Here && o.last.Here <= offset {
		o.now = *o.last
		o.now.Metadata = messages.Hash(o.metadata)
		return nil
	}
	b, err := s.translator.translate(ctx, o.of, clamped)
	if o.last != nil && o.last.Here < clamped { // compaction lowers the bound, but the group has only moved on
		b.low = max(b.low, o.last.There)
	}
	o.now = copiedOffset{mark{clamped, b.low}, messages.Hash(o.metadata), int64(max(0, b.high-b.low))}
	return err
}

// merge commits what has changed here. The coordinator there rejects that while the group has members.
func (g *returning) merge(ctx context.Context, env *site.Env, there fetchedOffsets) {
	var changed []*groupOffset
	for i := range g.offsets {
		o := &g.offsets[i]
		if o.behind = o.behind || there.err != nil; o.behind || o.kept {
			continue
		}
		switch decide(o.last, o.now, there.of(o.of)) {
		case leave, remember:
			o.done = true
		case commit:
			changed = append(changed, o)
		case conflict:
			if !o.ahead {
				g.warnings = append(g.warnings, fmt.Sprintf("group %q has committed offsets of topic %s in both clusters, and keeps the later "+
					"ones of the other cluster: if it has moved back, delete it here; if not, stop it there and reset its offsets there",
					g.name, o.of.Topic))
			}
		}
	}
	err := there.err
	for i, failure := range commitOffsets(ctx, env.Source, g, changed) {
		changed[i].done, changed[i].behind, err = failure == nil, failure != nil, cmp.Or(err, failure)
	}
	if err != nil {
		g.warnings = append(g.warnings, commitFailure(g.name, err))
	}
}

func commitFailure(group string, err error) string {
	is := func(codes ...error) bool {
		return slices.ContainsFunc(codes, func(code error) bool { return errors.Is(err, code) })
	}
	switch {
	case is(kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.RebalanceInProgress, kerr.StaleMemberEpoch, kerr.NonEmptyGroup):
		return fmt.Sprintf("group %q has members in the other cluster, so the offsets that it has committed here are not copied back: "+
			"stop its consumers in one of the clusters", group)
	case is(kerr.GroupAuthorizationFailed, kerr.TopicAuthorizationFailed):
		return fmt.Sprintf("the offsets of group %q are not copied back: allow the mirror's user to read the group and its topics in the "+
			"other cluster", group)
	}
	return fmt.Sprintf("the offsets of group %q cannot be copied back: %v; if the group need not move back, use --exclude-groups",
		group, err)
}

func (s *pass) account(group string, o groupOffset) {
	if o.behind || o.ahead {
		s.round.partitions[o.of.Partition] = groupStanding{behind: s.round.partitions[o.of.Partition].behind + 1}
	}
	if !o.done {
		return
	}
	if o.last == nil || *o.last != o.now {
		s.changes = append(s.changes, nextVersion(o.key, s.stored[o.key], groupNote{o.of.ID.String(), o.now}))
	}
	if o.now.Repeats > 0 {
		s.round.warnings = append(s.round.warnings, fmt.Sprintf("group %q would read up to %s of %s/%d again in the other cluster, "+
			"because records near its offset have been removed here: let it catch up before it moves back",
			group, site.Count(o.now.Repeats, "record"), o.of.Topic, o.of.Number))
	}
}

// forgetUnseen drops what is stored about offsets that have been deleted here.
func (s *pass) forgetUnseen() {
	prefixes := make(map[string]bool, len(s.parts))
	for _, p := range s.parts {
		prefixes[groupKey(p.Partition, "")] = true
	}
	const beforeGroup = 4 // parts of a groupKey
	for key, p := range s.stored {
		if parts := strings.SplitAfterN(key, "/", beforeGroup+1); len(parts) > beforeGroup && !s.seen[key] {
			if prefixes[strings.TrimSuffix(key, parts[beforeGroup])] {
				s.changes = append(s.changes, connect.Position{Where: key, At: p.At, Gone: true})
			}
		}
	}
}

func (s *pass) store(ctx context.Context) error {
	if isRequest := s.env.Store == nil; isRequest || len(s.changes) == 0 {
		return nil
	}
	if err := s.env.Store(ctx, s.changes...); err != nil {
		return fmt.Errorf("store the offsets of groups that were copied back: %w", err)
	}
	for _, p := range s.changes {
		if s.stored[p.Where] = p; p.Gone {
			delete(s.stored, p.Where)
		}
	}
	s.changes = nil
	return nil
}
