package relay

// The second form of the steps of a transaction; see protobuf.go.

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

func addToTransactionToProto(q addToTransaction, now time.Time) *peerv1.AddToTransactionRequest {
	a := q.Add
	return &peerv1.AddToTransactionRequest{
		Caller: whoToProto(a.Who), TimeoutNs: deadlineToProto(a.Deadline, now), Transactor: transactorToProto(a.Transactor),
		Partitions: mapped(a.Partitions, partitionToProto), Group: a.Group, OnlyVerify: a.OnlyVerify, Bump: a.Bump,
		Replica: q.Replica,
	}
}

func addToTransactionFromProto(p *peerv1.AddToTransactionRequest, now time.Time) addToTransaction {
	add := broker.AddToTransaction{
		Who: whoFromProto(p.Caller), Deadline: deadlineFromProto(p.TimeoutNs, now), Transactor: transactorFromProto(p.Transactor),
		Partitions: mapped(p.Partitions, partitionFromProto), Group: p.Group, OnlyVerify: p.OnlyVerify, Bump: p.Bump,
	}
	return addToTransaction{Add: add, Replica: p.Replica}
}

func endTransactionToProto(q endTransaction, now time.Time) *peerv1.EndTransactionRequest {
	e := q.End
	return &peerv1.EndTransactionRequest{
		Caller: whoToProto(e.Who), TimeoutNs: deadlineToProto(e.Deadline, now), Transactor: transactorToProto(e.Transactor),
		Commit: e.Commit, Bump: e.Bump, Await: e.Await,
	}
}

func endTransactionFromProto(p *peerv1.EndTransactionRequest, now time.Time) endTransaction {
	return endTransaction{broker.EndTransaction{
		Who: whoFromProto(p.Caller), Deadline: deadlineFromProto(p.TimeoutNs, now), Transactor: transactorFromProto(p.Transactor),
		Commit: p.Commit, Bump: p.Bump, Await: p.Await,
	}}
}

func endedTransactionsToProto(a responses[broker.EndedTransaction], _ time.Time) *peerv1.EndTransactionResponse {
	return &peerv1.EndTransactionResponse{Items: mapped(a.All, func(e broker.EndedTransaction) *peerv1.EndTransactionResponse_Item {
		return &peerv1.EndTransactionResponse_Item{Error: errorToProto(e.Err), Producer: int64(e.Producer), Epoch: int32(e.Epoch)}
	})}
}

func endedTransactionsFromProto(p *peerv1.EndTransactionResponse, _ time.Time) responses[broker.EndedTransaction] {
	return responses[broker.EndedTransaction]{mapped(p.Items, func(e *peerv1.EndTransactionResponse_Item) broker.EndedTransaction {
		return broker.EndedTransaction{
			Err: errorFromProto(e.Error), Producer: record.ProducerID(e.Producer), Epoch: record.ProducerEpoch(e.Epoch),
		}
	})}
}

func markToProto(q mark, now time.Time) *peerv1.MarkRequest {
	m := q.Mark.Marker
	return &peerv1.MarkRequest{
		Caller: whoToProto(q.Mark.Who), TimeoutNs: deadlineToProto(q.Mark.Deadline, now), Partition: partitionToProto(q.Mark.PartitionName),
		Producer: int64(m.Producer), Epoch: int32(m.Epoch), Commit: m.Commit, CoordinatorEpoch: int32(m.CoordinatorEpoch), Bumped: m.Bumped,
		ByHand: q.ByHand,
	}
}

func markFromProto(p *peerv1.MarkRequest, now time.Time) mark {
	m := broker.Mark{
		Who: whoFromProto(p.Caller), Deadline: deadlineFromProto(p.TimeoutNs, now), PartitionName: partitionFromProto(p.Partition),
		Marker: record.Marker{
			Producer: record.ProducerID(p.Producer), Epoch: record.ProducerEpoch(p.Epoch), Commit: p.Commit,
			CoordinatorEpoch: record.Epoch(p.CoordinatorEpoch), Bumped: p.Bumped,
		},
	}
	return mark{Mark: m, ByHand: p.ByHand}
}

func transactorToProto(t broker.Transactor) *peerv1.Transactor {
	return &peerv1.Transactor{Id: t.ID, Producer: int64(t.Producer), Epoch: int32(t.Epoch)}
}

func transactorFromProto(p *peerv1.Transactor) broker.Transactor {
	return broker.Transactor{ID: p.GetId(), Producer: record.ProducerID(p.GetProducer()), Epoch: record.ProducerEpoch(p.GetEpoch())}
}

func partitionToProto(n broker.PartitionName) *peerv1.PartitionName {
	return &peerv1.PartitionName{Topic: n.Topic, Partition: int32(n.Partition)}
}

func partitionFromProto(p *peerv1.PartitionName) broker.PartitionName {
	return broker.PartitionName{Topic: p.GetTopic(), Partition: record.Partition(p.GetPartition())}
}
