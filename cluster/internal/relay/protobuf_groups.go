package relay

// The second form of the messages about committed offsets; see protobuf.go.

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

func commitToProto(q commit, now time.Time) *peerv1.CommitRequest {
	c := q.Commit
	return &peerv1.CommitRequest{
		Caller: whoToProto(c.Who), TimeoutNs: deadlineToProto(c.Deadline, now),
		Group: c.Group, Generation: c.Generation, Offsets: mapped(c.Offsets, offsetToProto), Within: withinToProto(c.Within),
	}
}

func commitFromProto(p *peerv1.CommitRequest, now time.Time) commit {
	return commit{broker.Commit{
		Who: whoFromProto(p.Caller), Deadline: deadlineFromProto(p.TimeoutNs, now),
		Group: p.Group, Generation: p.Generation, Offsets: mapped(p.Offsets, offsetFromProto), Within: withinFromProto(p.Within),
	}}
}

func commitGroupToProto(q commitGroup, now time.Time) *peerv1.CommitGroupRequest {
	c := q.Commit
	return &peerv1.CommitGroupRequest{
		Caller: whoToProto(c.Who), TimeoutNs: deadlineToProto(c.Deadline, now),
		Group: c.Group, Generation: c.Generation, Offsets: mapped(c.Offsets, offsetToProto), Within: withinToProto(c.Within),
		MemberId: c.Member.ID, InstanceId: c.Member.Instance, ExpiresMs: c.ExpiresMs,
	}
}

func commitGroupFromProto(p *peerv1.CommitGroupRequest, now time.Time) commitGroup {
	return commitGroup{broker.CommitGroup{
		Who: whoFromProto(p.Caller), Deadline: deadlineFromProto(p.TimeoutNs, now),
		Group: p.Group, Generation: p.Generation, Offsets: mapped(p.Offsets, offsetFromProto), Within: withinFromProto(p.Within),
		Member: group.Identity{ID: p.MemberId, Instance: p.InstanceId}, ExpiresMs: p.ExpiresMs,
	}}
}

func committedToProto(q committed, now time.Time) *peerv1.CommittedRequest {
	c := q.Query
	return &peerv1.CommittedRequest{
		Caller: whoToProto(c.Who), TimeoutNs: deadlineToProto(c.Deadline, now),
		Group: c.Group, Partitions: mapped(c.Partitions, offsetToProto), AllPartitions: c.Partitions == nil,
		Stable: c.Stable, MemberId: c.Member, MemberEpoch: c.MemberEpoch, Starting: c.Starting,
	}
}

func committedFromProto(p *peerv1.CommittedRequest, now time.Time) committed {
	partitions := mapped(p.Partitions, offsetFromProto)
	if partitions == nil && !p.AllPartitions {
		partitions = []broker.CommitOffset{} // nil would ask for all
	}
	return committed{broker.CommittedQuery{
		Who: whoFromProto(p.Caller), Deadline: deadlineFromProto(p.TimeoutNs, now),
		Group: p.Group, Partitions: partitions, Stable: p.Stable, Member: p.MemberId, MemberEpoch: p.MemberEpoch, Starting: p.Starting,
	}}
}

func committedOffsetsToProto(a responses[broker.Committed], _ time.Time) *peerv1.CommittedResponse {
	return &peerv1.CommittedResponse{Items: mapped(a.All, func(c broker.Committed) *peerv1.CommittedResponse_Item {
		return &peerv1.CommittedResponse_Item{Error: errorToProto(c.Err), Offsets: mapped(c.Offsets, offsetToProto)}
	})}
}

func committedOffsetsFromProto(p *peerv1.CommittedResponse, _ time.Time) responses[broker.Committed] {
	return responses[broker.Committed]{mapped(p.Items, func(c *peerv1.CommittedResponse_Item) broker.Committed {
		return broker.Committed{Err: errorFromProto(c.Error), Offsets: mapped(c.Offsets, offsetFromProto)}
	})}
}

func offsetToProto(o broker.CommitOffset) *peerv1.GroupOffset {
	return &peerv1.GroupOffset{
		Topic: o.Topic, Partition: int32(o.Partition), Offset: int64(o.Offset), LeaderEpoch: int32(o.LeaderEpoch),
		Metadata: o.Metadata, Generation: o.Generation, Unstable: o.Unstable, Copied: o.Copied, Early: o.Early,
	}
}

func offsetFromProto(p *peerv1.GroupOffset) broker.CommitOffset {
	return broker.CommitOffset{
		Topic: p.Topic, Partition: record.Partition(p.Partition), Offset: record.Offset(p.Offset), LeaderEpoch: record.Epoch(p.LeaderEpoch),
		Metadata: p.Metadata, Generation: p.Generation, Unstable: p.Unstable, Copied: p.Copied, Early: p.Early,
	}
}

func withinToProto(w *broker.Within) *peerv1.WithinTransaction {
	if w == nil {
		return nil
	}
	return &peerv1.WithinTransaction{Transactor: transactorToProto(w.Transactor), Enlist: w.Enlist}
}

func withinFromProto(p *peerv1.WithinTransaction) *broker.Within {
	if p == nil {
		return nil
	}
	return &broker.Within{Transactor: transactorFromProto(p.Transactor), Enlist: p.Enlist}
}
