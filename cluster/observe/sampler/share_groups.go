package sampler

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// shareRefresh is the least time between two queries of a share group's queues.
	shareRefresh = cacheTime / 2
	// shareWait is how long a sample waits for those queries, so that an unavailable partition does not make the node's report late.
	shareWait = sampleTimeout / 2
	// shareTimeout bounds a query. A partition without a leader delays the group's other partitions for that long.
	shareTimeout = 3 * time.Second
)

// shareCache has the progress of the share groups that this node coordinates. Their queues have it, next to the partition leaders.
type shareCache struct {
	mu sync.Mutex
	of map[string]*shareProgress
}

// shareProgress is the last known progress of one group. Its fields change under shareCache.mu.
type shareProgress struct {
	// reached is the end offset minus the lag. Like a committed offset, it stays valid when the log grows.
	reached map[group.TopicPartition]int64
	queried time.Time
	pending chan struct{} // closed with the response; nil: no query is in flight
}

// addShareProgress fills in the offsets of the share groups. A partition that does not respond keeps its last known value.
func (l *Sampler) addShareProgress(ctx context.Context, groups []live.GroupPart) {
	shares := map[string]*live.GroupPart{}
	var pending []<-chan struct{}
	for i, g := range groups {
		if g.Kind == group.KindShare.String() && len(g.Topics) > 0 {
			shares[g.Name] = &groups[i]
			if query := l.queryShare(g); query != nil {
				pending = append(pending, query)
			}
		}
	}
	if len(pending) > 0 {
		ctx, cancel := context.WithTimeout(ctx, shareWait)
		defer cancel()
		for _, query := range pending {
			receive(ctx, query)
		}
	}
	l.shareCache.mu.Lock()
	defer l.shareCache.mu.Unlock()
	maps.DeleteFunc(l.shareCache.of, func(name string, _ *shareProgress) bool { return shares[name] == nil })
	for name, progress := range l.shareCache.of {
		shares[name].Topics = progress.fill(shares[name].Topics)
	}
}

// queryShare starts a query if one is due, and returns the one in flight, or nil.
func (l *Sampler) queryShare(g live.GroupPart) <-chan struct{} {
	cache := &l.shareCache
	cache.mu.Lock()
	p := cache.of[g.Name]
	if p == nil {
		p = &shareProgress{}
		cache.of[g.Name] = p
	}
	if p.pending != nil || time.Since(p.queried) < shareRefresh {
		defer cache.mu.Unlock()
		return p.pending
	}
	pending := make(chan struct{})
	p.pending, p.queried = pending, time.Now()
	cache.mu.Unlock()

	var partitions []group.TopicPartition
	for _, t := range g.Topics {
		for _, at := range t.At {
			partitions = append(partitions, group.TopicPartition{Topic: t.Topic, Partition: record.Partition(at[0])})
		}
	}
	l.c.Cluster.DescribeShareOffsets(l.c.Caller, g.Name, partitions, l.c.Now().Add(shareTimeout), func(all []broker.ShareOffset, err error) {
		cache.mu.Lock()
		defer cache.mu.Unlock()
		if err == nil {
			p.update(all)
		}
		p.pending = nil
		close(pending)
	})
	return pending
}

func (p *shareProgress) update(offsets []broker.ShareOffset) {
	reached := make(map[group.TopicPartition]int64, len(offsets))
	for _, o := range offsets {
		tp := group.TopicPartition{Topic: o.Topic, Partition: o.Partition}
		if was, known := p.reached[tp]; o.Err != nil && known {
			reached[tp] = was
		} else if o.Err == nil && o.Start >= 0 {
			reached[tp] = int64(o.End) - o.Lag
		}
	}
	p.reached = reached
}

// fill returns a copy of topics, which the group cache owns, with the known offsets.
func (p *shareProgress) fill(topics []live.Positions) []live.Positions {
	filled := make([]live.Positions, len(topics))
	for i, t := range topics {
		filled[i] = live.Positions{Topic: t.Topic, At: slices.Clone(t.At)}
		for j, at := range t.At {
			if offset, ok := p.reached[group.TopicPartition{Topic: t.Topic, Partition: record.Partition(at[0])}]; ok {
				filled[i].At[j] = [3]int64{at[0], offset, p.queried.UnixMilli()}
			}
		}
	}
	return filled
}
