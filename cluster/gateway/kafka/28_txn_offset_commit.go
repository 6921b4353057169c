package kafka

// TxnOffsetCommit, versions 0 to 6 (KIP-98).
//
// It commits offsets that take effect when their transaction commits, and is sent to the group coordinator. v2 leader epochs
// (KIP-320) · v3 flexible, with the member ID and generation, so that the group fences a member that has lost its partitions
// (KIP-447) · v4 TRANSACTION_ABORTABLE · v5 the request adds the group to the transaction (both KIP-890) · v6 topic IDs, and
// STALE_MEMBER_EPOCH instead of ILLEGAL_GENERATION.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	txnOffsetCommitEnlists  int16 = 5
	txnOffsetCommitTopicIDs int16 = 6
)

func (c *conn) txnOffsetCommit(k *call, body []byte) error {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	m := broker.CommitGroup{
		Who: k.who, Group: req.Group, Generation: req.Generation, Deadline: c.after(coordinatorTimeoutMs),
		Member: identityOf(req.MemberID, req.InstanceID),
		Within: &broker.Within{
			Transactor: transactor(req.TransactionalID, req.ProducerID, req.ProducerEpoch),
			Enlist:     k.version >= txnOffsetCommitEnlists,
		},
	}
	r := kmsg.NewPtrTxnOffsetCommitResponse()
	r.Topics = make([]kmsg.TxnOffsetCommitResponseTopic, len(req.Topics))
	var codes []*int16 // the response's error code for each of m.Offsets
	for i, t := range req.Topics {
		rt := &r.Topics[i]
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		rt.Partitions = make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		name, err := k.offsetTopic(txnOffsetCommitTopicIDs, t.Topic, t.TopicID)
		for j, p := range t.Partitions {
			rp := &rt.Partitions[j]
			rp.Partition, rp.ErrorCode = p.Partition, k.code(err)
			if err != nil {
				continue
			}
			codes = append(codes, &rp.ErrorCode)
			m.Offsets = append(m.Offsets, broker.CommitOffset{
				Topic: name, Partition: record.Partition(p.Partition), Offset: record.Offset(p.Offset),
				LeaderEpoch: record.Epoch(p.LeaderEpoch), Metadata: orEmpty(p.Metadata),
			})
		}
	}
	k.answer = func(o *output) { o.message(r) }
	k.commitOffsets(m, codes)
	return nil
}
