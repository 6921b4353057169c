package kafka

// DescribeTransactions, version 0, flexible (KIP-664).
//
// It returns the coordinator's state of transactional IDs. The partitions listed are those that still wait for a marker. An ID
// that appears twice gets one result.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

func (c *conn) describeTransactions(k *call, body []byte) error {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	ids := once(req.TransactionalIDs)
	r := kmsg.NewPtrDescribeTransactionsResponse()
	k.answer = func(o *output) { o.message(r) }
	k.owe()
	c.s.port.DescribeTransactions(k.who, ids, c.after(coordinatorTimeoutMs), func(list []broker.DescribedTransaction) {
		n := 0
		for i := range list {
			n += len(list[i].Partitions) * elementBytes
			r.TransactionStates = append(r.TransactionStates, describedTransaction(k, ids[i], &list[i]))
		}
		k.force(n)
		k.done()
	})
	return nil
}

func describedTransaction(k *call, id string, d *broker.DescribedTransaction) kmsg.DescribeTransactionsResponseTransactionState {
	s := kmsg.NewDescribeTransactionsResponseTransactionState()
	s.TransactionalID, s.ErrorCode = id, k.code(d.Err)
	if d.Err != nil {
		s.StartTimestamp, s.ProducerID, s.ProducerEpoch = -1, int64(record.NoProducer), -1
		return s
	}
	s.State, s.TimeoutMillis, s.StartTimestamp = d.State, int32(d.Timeout.Milliseconds()), d.StartMs
	s.ProducerID, s.ProducerEpoch = int64(d.Producer), int16(d.Epoch)
	at := map[string]int{}
	for _, p := range d.Partitions {
		i, ok := at[p.Topic]
		if !ok {
			i, at[p.Topic] = len(s.Topics), len(s.Topics)
			s.Topics = append(s.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: p.Topic})
		}
		s.Topics[i].Partitions = append(s.Topics[i].Partitions, int32(p.Partition))
	}
	return s
}
