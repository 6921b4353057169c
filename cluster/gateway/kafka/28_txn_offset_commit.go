package kafka

// TxnOffsetCommit, versions 0 to 6.
//
// Positions that count when their transaction commits; the request goes to the group's coordinator. v2 leader epochs · v3
// flexible, and the member with its generation, so that the group fences who has lost its partitions (KIP-447) · v4
// TRANSACTION_ABORTABLE · v5 the request adds the group to the transaction (KIP-890) · v6 topics by id.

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
	var codes []*int16 // where the answer to each of m.Offsets belongs
	for i, t := range req.Topics {
		rt := &r.Topics[i]
		rt.Topic, rt.TopicID = t.Topic, t.TopicID
		rt.Partitions = make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		name, err := c.committedTopic(k, &t)
		for j, p := range t.Partitions {
			rp := &rt.Partitions[j]
			if rp.Partition, rp.ErrorCode = p.Partition, k.code(err); err != nil {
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

// committedTopic is the name of a topic of the request: groups keep their positions by name.
func (c *conn) committedTopic(k *call, t *kmsg.TxnOffsetCommitRequestTopic) (string, error) {
	if k.version < txnOffsetCommitTopicIDs {
		return t.Topic, nil
	}
	id := record.TopicID(t.TopicID)
	if id.IsZero() { // to the port it would be a topic without a name
		return "", fault.New(fault.UnknownTopicID, "no topic has the id %s", id)
	}
	topic, err := c.s.port.Topic(k.who, broker.TopicRef{ID: id})
	return topic.Name, err
}
