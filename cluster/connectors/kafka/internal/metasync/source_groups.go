package metasync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const probeName = site.ProbeName

// listGroups returns the groups of all brokers that respond, ascending and without offsets, and the error of one that does not.
func listGroups(ctx context.Context, source *kgo.Client) ([]sourceGroup, error) {
	found := map[string]sourceGroup{}
	var first error
	for _, shard := range source.RequestSharded(ctx, kmsg.NewPtrListGroupsRequest()) {
		resp, ok := shard.Resp.(*kmsg.ListGroupsResponse)
		if first = cmp.Or(first, shard.Err); !ok || shard.Err != nil {
			continue
		}
		first = cmp.Or(first, kerr.ErrorForCode(resp.ErrorCode))
		for _, g := range resp.Groups {
			share := g.ProtocolType == "share" || g.GroupType == "share"
			found[g.Group] = sourceGroup{name: g.Group, share: share, simple: !share && g.ProtocolType == ""}
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b sourceGroup) int { return cmp.Compare(a.name, b.name) }), first
}

// hidesGroups reports whether a listing may omit groups. It omits those that the user may not describe, without an error.
func hidesGroups(ctx context.Context, source *kgo.Client) bool {
	probe := []sourceGroup{{name: probeName}}
	readOffsets(ctx, source, probe, nil, false)
	return isDenied(probe[0].err)
}

// offsetReader collects the offsets of some groups.
type offsetReader struct {
	groups map[string]*sourceGroup
	topics map[string]mirror.Topic
	names  map[record.TopicID]string // of those topics, by their IDs in the other cluster
}

// readOffsets fills in the groups' offsets in some topics, with one request to each coordinator for each type of group. With stable, an
// offset that an open transaction is about to move is an error (KIP-447).
func readOffsets(ctx context.Context, source *kgo.Client, groups []sourceGroup, topics map[string]mirror.Topic, stable bool) {
	r := offsetReader{groups: make(map[string]*sourceGroup, len(groups)), topics: topics, names: map[record.TopicID]string{}}
	for name, t := range topics {
		r.names[t.Origin.Topic] = name
	}
	consumers, shares := kmsg.NewPtrOffsetFetchRequest(), kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	consumers.RequireStable = stable
	for i := range groups {
		g := &groups[i]
		g.offsets, g.err, r.groups[g.name] = map[partition]committed{}, site.ErrOmitted, g
		if g.share {
			shares.Groups = append(shares.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: g.name})
		} else {
			consumers.Groups = append(consumers.Groups, kmsg.OffsetFetchRequestGroup{Group: g.name, MemberEpoch: -1})
		}
	}
	if len(consumers.Groups) > 0 {
		for _, shard := range source.RequestSharded(ctx, consumers) {
			r.takeCommitted(shard)
		}
	}
	if len(shares.Groups) > 0 {
		for _, shard := range source.RequestSharded(ctx, shares) {
			r.takeStarts(shard)
		}
	}
}

func (r offsetReader) takeCommitted(shard kgo.ResponseShard) {
	if req, ok := shard.Req.(*kmsg.OffsetFetchRequest); ok && shard.Err != nil {
		r.end(req.Group, shard.Err) // before version 8
		for _, g := range req.Groups {
			r.end(g.Group, shard.Err)
		}
	}
	resp, ok := shard.Resp.(*kmsg.OffsetFetchResponse)
	if !ok || resp == nil {
		return
	}
	for _, g := range resp.Groups {
		r.end(g.Group, kerr.ErrorForCode(g.ErrorCode))
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				c := committed{record.Offset(p.Offset), *cmp.Or(p.Metadata, new(""))}
				r.add(g.Group, partition{cmp.Or(t.Topic, r.names[t.TopicID]), record.Partition(p.Partition)}, c, p.ErrorCode)
			}
		}
	}
}

func (r offsetReader) takeStarts(shard kgo.ResponseShard) {
	if req, ok := shard.Req.(*kmsg.DescribeShareGroupOffsetsRequest); ok && shard.Err != nil {
		for _, g := range req.Groups {
			r.end(g.GroupID, shard.Err)
		}
	}
	resp, ok := shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse)
	if !ok || resp == nil {
		return
	}
	for _, g := range resp.Groups {
		r.end(g.GroupID, kerr.ErrorForCode(g.ErrorCode))
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				r.add(g.GroupID, partition{t.Topic, record.Partition(p.Partition)}, committed{offset: record.Offset(p.StartOffset)}, p.ErrorCode)
			}
		}
	}
}

// end sets the result of a group's request. A group that has been deleted since the listing has no offsets.
func (r offsetReader) end(group string, err error) {
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	if g := r.groups[group]; g != nil {
		g.err = err
	}
}

func (r offsetReader) add(group string, p partition, c committed, code int16) {
	g := r.groups[group]
	t, mirrored := r.topics[p.topic]
	switch {
	case g == nil || !mirrored || p.number < 0:
	case code != 0:
		g.err = cmp.Or(g.err, kerr.ErrorForCode(code))
	case c.offset >= 0 && int(p.number) < t.Partitions: // a new partition follows at the next refresh
		g.offsets[p] = c
	}
}
