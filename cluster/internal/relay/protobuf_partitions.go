package relay

// The second form of the messages about the offsets and producers of partitions; see protobuf.go.

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

func listOffsetsToProto(q listOffsets, now time.Time) *peerv1.ListOffsetsRequest {
	return &peerv1.ListOffsetsRequest{
		Caller: whoToProto(q.Who), TimeoutNs: deadlineToProto(q.Deadline, now), TopicIds: mapped(q.TopicIDs, topicIDToProto),
		Items: mapped(q.Queries, func(o broker.OffsetQuery) *peerv1.ListOffsetsRequest_Item {
			return &peerv1.ListOffsetsRequest_Item{
				Topic: o.Topic, Partition: int32(o.Partition), Epoch: int32(o.Epoch), TimestampMs: o.TimestampMs,
				ReadCommitted: o.ReadCommitted, TimeOnly: o.TimeOnly, WithTiering: o.WithTiering,
			}
		}),
	}
}

func listOffsetsFromProto(p *peerv1.ListOffsetsRequest, now time.Time) listOffsets {
	return listOffsets{
		Who: whoFromProto(p.Caller), Deadline: deadlineFromProto(p.TimeoutNs, now), TopicIDs: mapped(p.TopicIds, topicIDFromProto),
		Queries: mapped(p.Items, func(o *peerv1.ListOffsetsRequest_Item) broker.OffsetQuery {
			return broker.OffsetQuery{
				Topic: o.Topic, Partition: record.Partition(o.Partition), Epoch: record.Epoch(o.Epoch), TimestampMs: o.TimestampMs,
				ReadCommitted: o.ReadCommitted, TimeOnly: o.TimeOnly, WithTiering: o.WithTiering,
			}
		}),
	}
}

func listedOffsetsToProto(a responses[broker.OffsetAnswer], _ time.Time) *peerv1.ListOffsetsResponse {
	return &peerv1.ListOffsetsResponse{Items: mapped(a.All, func(o broker.OffsetAnswer) *peerv1.ListOffsetsResponse_Item {
		return &peerv1.ListOffsetsResponse_Item{
			Error: errorToProto(o.Err), Offset: int64(o.Offset), TimestampMs: o.TimestampMs, Epoch: int32(o.Epoch),
			Tiering: tieringToProto(o.Tiering), CompactionEnd: (*int64)(o.CompactionEnd), Removals: removalsToProto(o.Removals),
			EndUnknown: o.EndUnknown, Uncommitted: o.Uncommitted,
		}
	})}
}

func listedOffsetsFromProto(p *peerv1.ListOffsetsResponse, _ time.Time) responses[broker.OffsetAnswer] {
	return responses[broker.OffsetAnswer]{mapped(p.Items, func(o *peerv1.ListOffsetsResponse_Item) broker.OffsetAnswer {
		return broker.OffsetAnswer{
			Err: errorFromProto(o.Error), Offset: record.Offset(o.Offset), TimestampMs: o.TimestampMs, Epoch: record.Epoch(o.Epoch),
			Tiering: tieringFromProto(o.Tiering), CompactionEnd: (*record.Offset)(o.CompactionEnd), Removals: removalsFromProto(o.Removals),
			EndUnknown: o.EndUnknown, Uncommitted: o.Uncommitted,
		}
	})}
}

func tieringToProto(t *broker.Tiering) *peerv1.ListOffsetsResponse_Tiering {
	if t == nil {
		return nil
	}
	return &peerv1.ListOffsetsResponse_Tiering{
		LocalStart: int64(t.LocalStart), RemoteEnd: int64(t.RemoteEnd), RemoteBytes: t.RemoteBytes, RemoteSegments: t.RemoteSegments,
		UploadLagBytes: t.UploadLagBytes, UploadLagMs: t.UploadLagMs, UploadError: t.UploadError,
	}
}

func tieringFromProto(p *peerv1.ListOffsetsResponse_Tiering) *broker.Tiering {
	if p == nil {
		return nil
	}
	return &broker.Tiering{
		LocalStart: record.Offset(p.LocalStart), RemoteEnd: record.Offset(p.RemoteEnd),
		RemoteBytes: p.RemoteBytes, RemoteSegments: p.RemoteSegments,
		UploadLagBytes: p.UploadLagBytes, UploadLagMs: p.UploadLagMs, UploadError: p.UploadError,
	}
}

func removalsToProto(r broker.Removals) *peerv1.ListOffsetsResponse_Removals {
	if r == (broker.Removals{}) { // most responses have none
		return nil
	}
	return &peerv1.ListOffsetsResponse_Removals{
		Known: r.Known, Erasing: r.Erasing, LastErasure: r.LastErasure, Tombstones: r.Tombstones, Cleaned: r.Cleaned,
	}
}

func removalsFromProto(p *peerv1.ListOffsetsResponse_Removals) broker.Removals {
	return broker.Removals{
		Known: p.GetKnown(), Erasing: p.GetErasing(), LastErasure: p.GetLastErasure(), Tombstones: p.GetTombstones(), Cleaned: p.GetCleaned(),
	}
}

func deleteRecordsToProto(q deleteRecords, now time.Time) *peerv1.DeleteRecordsRequest {
	return &peerv1.DeleteRecordsRequest{
		Caller: whoToProto(q.Who), TimeoutNs: deadlineToProto(q.Deadline, now), TopicIds: mapped(q.TopicIDs, topicIDToProto),
		Items: mapped(q.Records, func(d broker.DeleteRecords) *peerv1.DeleteRecordsRequest_Item {
			return &peerv1.DeleteRecordsRequest_Item{Topic: d.Topic, Partition: int32(d.Partition), To: int64(d.To)}
		}),
	}
}

func deleteRecordsFromProto(p *peerv1.DeleteRecordsRequest, now time.Time) deleteRecords {
	return deleteRecords{
		Who: whoFromProto(p.Caller), Deadline: deadlineFromProto(p.TimeoutNs, now), TopicIDs: mapped(p.TopicIds, topicIDFromProto),
		Records: mapped(p.Items, func(d *peerv1.DeleteRecordsRequest_Item) broker.DeleteRecords {
			return broker.DeleteRecords{Topic: d.Topic, Partition: record.Partition(d.Partition), To: record.Offset(d.To)}
		}),
	}
}

func deletedRecordsToProto(a responses[broker.DeletedRecords], _ time.Time) *peerv1.DeleteRecordsResponse {
	return &peerv1.DeleteRecordsResponse{Items: mapped(a.All, func(d broker.DeletedRecords) *peerv1.DeleteRecordsResponse_Item {
		return &peerv1.DeleteRecordsResponse_Item{
			Error: errorToProto(d.Err), Topic: d.Topic, Partition: int32(d.Partition), LogStart: int64(d.LogStart),
		}
	})}
}

func deletedRecordsFromProto(p *peerv1.DeleteRecordsResponse, _ time.Time) responses[broker.DeletedRecords] {
	return responses[broker.DeletedRecords]{mapped(p.Items, func(d *peerv1.DeleteRecordsResponse_Item) broker.DeletedRecords {
		return broker.DeletedRecords{
			Err: errorFromProto(d.Error), Topic: d.Topic, Partition: record.Partition(d.Partition), LogStart: record.Offset(d.LogStart),
		}
	})}
}

func fenceToProto(q fence, now time.Time) *peerv1.FenceRequest {
	f := q.Fence
	return &peerv1.FenceRequest{
		Caller: whoToProto(f.Who), TimeoutNs: deadlineToProto(f.Deadline, now), TopicIds: mapped(q.TopicIDs, topicIDToProto),
		Topic: f.Topic, Partition: int32(f.Partition), Producer: int64(f.Producer), Epoch: int32(f.Epoch), OnlyLook: f.OnlyLook,
	}
}

func fenceFromProto(p *peerv1.FenceRequest, now time.Time) fence {
	f := broker.Fence{
		Who: whoFromProto(p.Caller), Deadline: deadlineFromProto(p.TimeoutNs, now), Topic: p.Topic, Partition: record.Partition(p.Partition),
		Producer: record.ProducerID(p.Producer), Epoch: record.ProducerEpoch(p.Epoch), OnlyLook: p.OnlyLook,
	}
	return fence{Fence: f, TopicIDs: mapped(p.TopicIds, topicIDFromProto)}
}

func fencedToProto(a responses[broker.Fenced], _ time.Time) *peerv1.FenceResponse {
	return &peerv1.FenceResponse{Items: mapped(a.All, func(f broker.Fenced) *peerv1.FenceResponse_Item {
		return &peerv1.FenceResponse_Item{
			Error: errorToProto(f.Err), End: int64(f.End), Start: int64(f.Start), Tombstones: int64(f.Tombstones),
			TopicId: topicIDToProto(f.Topic),
		}
	})}
}

func fencedFromProto(p *peerv1.FenceResponse, _ time.Time) responses[broker.Fenced] {
	return responses[broker.Fenced]{mapped(p.Items, func(f *peerv1.FenceResponse_Item) broker.Fenced {
		return broker.Fenced{
			Err: errorFromProto(f.Error), End: record.Offset(f.End), Start: record.Offset(f.Start), Tombstones: record.Offset(f.Tombstones),
			Topic: topicIDFromProto(f.TopicId),
		}
	})}
}
