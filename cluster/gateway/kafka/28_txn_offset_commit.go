package kafka

// TxnOffsetCommit, versions 0 to 6 (KIP-98).
//
// It commits offsets that take effect when their transaction commits, and is sent to the group coordinator. v2 leader epochs
// (KIP-320) · v3 flexible, with the member ID and generation, so that the group fences a member that has lost its partitions
// (KIP-447) · v4 TRANSACTION_ABORTABLE · v5 the request adds the group to the transaction (both KIP-890) · v6 topic IDs.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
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
		name, err := c.committedTopic(k, &t)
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
	if len(codes) == 0 {
		return nil
	}
	k.owe()
	c.s.port.CommitGroup(m, func(errs []error) {
		for i, code := range codes {
			*code = k.code(errs[i])
		}
		k.done()
	})
	return nil
}

// committedTopic resolves a topic of the request to its name, because groups store offsets by topic name.
func (c *conn) committedTopic(k *call, t *kmsg.TxnOffsetCommitRequestTopic) (string, error) {
	if k.version < txnOffsetCommitTopicIDs {
		return t.Topic, nil
	}
	id := record.TopicID(t.TopicID)
	if id.IsZero() { // the broker would read this as a topic without a name
		return "", fault.New(fault.UnknownTopicID, "no topic has the id %s", id)
	}
	topic, err := c.s.port.Topic(k.who, broker.TopicRef{ID: id})
	return topic.Name, err
}
