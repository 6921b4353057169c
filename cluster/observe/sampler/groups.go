package sampler

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// groupLimits bound what the feed takes of one partition of the offsets topic.
var groupLimits = group.Standings{MaxGroups: 1000, MaxPositions: 20_000}

// groupCache caches the group summaries of the offsets topic's partitions. A partition is queried again only when its log has
// grown. The log's state machine responds, so no group coordinator is started.
type groupCache struct {
	mu sync.Mutex
	of map[record.Partition]*cachedGroups
}

// cachedGroups is the cache of one partition in one term. Its fields change under groupCache.mu.
type cachedGroups struct {
	epoch   record.Epoch
	end     record.Offset // the high watermark that groups is valid for
	groups  []live.GroupPart
	leftOut int
	asked   chan struct{} // closed with the response; nil: no query is in flight
}

// storedGroups lists the groups that this node coordinates, as the log has them, ascending. A partition that has not responded
// when ctx ends is reported from the cache.
func (l *Sampler) storedGroups(ctx context.Context) (all []live.GroupPart, leftOut int) {
	t := l.c.Table().Topics[config.OffsetsTopic]
	if t == nil {
		return nil, 0
	}
	var led []*cachedGroups
	var open []<-chan struct{}
	here := l.c.Replicas()
	for n := range record.Partition(len(t.Partitions)) {
		if s, asked := l.refresh(n, here.Serving(record.TopicPartition{Topic: t.ID, Partition: n})); s != nil {
			led, open = append(led, s), append(open, asked)
		}
	}
	for _, asked := range open {
		if asked != nil {
			receive(ctx, asked)
		}
	}
	l.groupCache.mu.Lock()
	for _, s := range led {
		all, leftOut = append(all, s.groups...), leftOut+s.leftOut
	}
	l.groupCache.mu.Unlock()
	slices.SortFunc(all, groupsByName)
	l.addShareProgress(ctx, all)
	return all, leftOut
}

func groupsByName(a, b live.GroupPart) int { return cmp.Compare(a.Name, b.Name) }

// refresh queries a partition whose log has grown. s is nil if it is not led here; asked is nil if there is nothing to wait for.
func (l *Sampler) refresh(n record.Partition, p broker.LocalReplica) (s *cachedGroups, asked <-chan struct{}) {
	all := &l.groupCache
	var v *segment.View
	if p != nil && p.Ref() != nil {
		v = p.View()
	}
	all.mu.Lock()
	if v == nil || !v.Leader || !v.Ready {
		delete(all.of, n)
		all.mu.Unlock()
		return nil, nil
	}
	if all.of == nil {
		all.of = map[record.Partition]*cachedGroups{}
	}
	if s = all.of[n]; s == nil || s.epoch != v.Epoch {
		s = &cachedGroups{epoch: v.Epoch}
		all.of[n] = s
	}
	if asked = s.asked; asked != nil || s.end == v.HighWatermark {
		all.mu.Unlock()
		return s, asked
	}
	answered := make(chan struct{})
	s.asked = answered
	all.mu.Unlock()
	query := groupLimits
	query.Table = l.c.Table()
	broker.QueryMachine(*p.Ref(), query, l.c.Now().Add(queryTimeout), func(a group.Stood, err error) {
		groups := groupParts(a.Groups)
		all.mu.Lock()
		defer all.mu.Unlock()
		if err == nil {
			s.end, s.groups, s.leftOut = v.HighWatermark, groups, a.LeftOut
		}
		s.asked = nil
		close(answered)
	})
	return s, answered
}

func groupParts(stood []group.Standing) []live.GroupPart {
	all := make([]live.GroupPart, len(stood))
	for i, s := range stood {
		g := live.GroupPart{Name: validName(s.Group), Kind: s.Kind.String(), State: group.Empty.String(), Members: int64(s.Members)}
		if s.Members > 0 {
			g.State = group.Stable.String()
		}
		for _, p := range s.Positions {
			// A sink's history group has no lag. A share group has no offsets here either, but addShareProgress fills them in.
			if onlyMetadata := p.Offset < 0 && p.Generation <= 0 && s.Kind != group.KindShare; onlyMetadata {
				continue
			}
			if n := len(g.Topics); n == 0 || g.Topics[n-1].Topic != p.Topic {
				g.Topics = append(g.Topics, live.Positions{Topic: p.Topic})
			}
			if p.Generation > 0 { // committed by a stream task
				p.Offset = task.Finished(p.Metadata, p.Offset)
			}
			t := &g.Topics[len(g.Topics)-1]
			t.At = append(t.At, [3]int64{int64(p.Partition), int64(p.Offset), p.TimeMs})
		}
		all[i] = g
	}
	return all
}

// withRunning adds the state of the groups that have a running coordinator. It takes ownership of groups.
func (l *Sampler) withRunning(ctx context.Context, groups []live.GroupPart) []live.GroupPart {
	if l.c.Table().Topics[config.OffsetsTopic] == nil {
		return groups
	}
	answer := make(chan map[string]group.Summary, 1)
	l.c.Directory.Groups(l.c.Now().Add(reportTimeout), func(awake map[string]group.Summary, _ error) { answer <- awake })
	awake, _ := receive(ctx, answer)
	stored := len(groups)
	for name, s := range awake {
		is := live.GroupPart{Name: validName(name), Kind: s.Kind.String(), State: s.State.String(), Members: int64(s.Members)}
		switch i, ok := slices.BinarySearchFunc(groups[:stored], is, groupsByName); {
		case s.State == group.Dead:
		case ok:
			groups[i].State, groups[i].Members = is.State, is.Members
		default:
			groups = append(groups, is)
		}
	}
	if len(groups) > stored {
		slices.SortFunc(groups, groupsByName)
	}
	return groups
}

// addHosts shows the groups of running applications and sinks as a listing of groups does.
func (l *Sampler) addHosts(groups []live.GroupPart) {
	for i, g := range groups {
		if g.Members > 0 || g.Kind != group.KindClassic.String() {
			continue
		}
		if nodes := l.c.Broker.HostsOf(g.Name); len(nodes) > 0 {
			groups[i].State, groups[i].Members = group.Stable.String(), int64(len(nodes))
		}
	}
}
