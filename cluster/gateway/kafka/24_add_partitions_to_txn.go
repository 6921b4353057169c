package kafka

// AddPartitionsToTxn, versions 0 to 3 (KIP-98). Later versions are used only between Kafka's brokers.
//
// v2 PRODUCER_FENCED (KIP-588) · v3 flexible. Either all partitions are added or none. A partition that the client may not write
// to, or that does not exist, gets its own error, and the others get OPERATION_NOT_ATTEMPTED. Clients of transaction version 2
// (KIP-890) do not send this request.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// coordinatorTimeoutMs bounds a request to the transaction coordinator, since such requests have no timeout field. It is shorter
// than any client's request timeout, so that the client receives the error and keeps its connection.
const coordinatorTimeoutMs = 8_000

func (c *conn) addPartitionsToTxn(k *call, body []byte) error {
	req := kmsg.NewPtrAddPartitionsToTxnRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	add := broker.AddToTransaction{
		Who: k.who, Transactor: transactor(req.TransactionalID, req.ProducerID, req.ProducerEpoch),
		Deadline: c.after(coordinatorTimeoutMs),
	}
	if err := k.may(access.Write, access.TransactionalID, req.TransactionalID); err != nil {
		k.answer = func(o *output) { o.message(addedPartitions(req, nil, k.code(err))) }
		return nil
	}
	refused := map[partitionName]int16{}
	for _, t := range req.Topics {
		topic, err := k.topicUnless(k.may(access.Write, access.Topic, t.Topic), t.Topic)
		for _, p := range t.Partitions {
			if err := partitionIn(topic, err, p); err != nil {
				refused[partitionName{t.Topic, p}] = k.code(err)
			}
			add.Partitions = append(add.Partitions, broker.PartitionName{Topic: t.Topic, Partition: record.Partition(p)})
		}
	}
	code := fault.OperationNotAttempted.Kafka()
	k.answer = func(o *output) { o.message(addedPartitions(req, refused, code)) }
	if len(refused) > 0 || len(add.Partitions) == 0 {
		return nil
	}
	k.owe()
	c.s.port.AddToTransaction(add, func(err error) {
		code = k.code(err)
		k.done()
	})
	return nil
}

// addedPartitions builds a response with the partitions of the request. code is the error code of those that are not in refused.
func addedPartitions(req *kmsg.AddPartitionsToTxnRequest, refused map[partitionName]int16, code int16) kmsg.Response {
	r := kmsg.NewPtrAddPartitionsToTxnResponse()
	for _, t := range req.Topics {
		rt := kmsg.NewAddPartitionsToTxnResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewAddPartitionsToTxnResponseTopicPartition()
			rp.Partition, rp.ErrorCode = p, code
			if own, ok := refused[partitionName{t.Topic, p}]; ok {
				rp.ErrorCode = own
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		r.Topics = append(r.Topics, rt)
	}
	return r
}

// transactor converts the fields by which a request identifies a transactional producer.
func transactor(id string, producer int64, epoch int16) broker.Transactor {
	return broker.Transactor{ID: id, Producer: record.ProducerID(producer), Epoch: record.ProducerEpoch(epoch)}
}
