package kafka

// AddOffsetsToTxn, versions 0 to 4 (KIP-98).
//
// It adds the partition that stores a group's committed offsets to the transaction. v2 PRODUCER_FENCED (KIP-588) · v3 flexible ·
// v4 TRANSACTION_ABORTABLE (KIP-890). Clients of transaction version 2 do not send this request.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
)

func (c *conn) addOffsetsToTxn(k *call, body []byte) error {
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrAddOffsetsToTxnResponse()
	k.answer = func(o *output) { o.message(r) }
	if req.Group == "" { // the broker would read this as a transaction without a group
		r.ErrorCode = fault.InvalidGroupID.Kafka()
		return nil
	}
	k.owe()
	c.s.port.AddToTransaction(broker.AddToTransaction{
		Who: k.who, Transactor: transactor(req.TransactionalID, req.ProducerID, req.ProducerEpoch),
		Group: req.Group, Deadline: c.after(coordinatorTimeoutMs),
	}, func(err error) {
		r.ErrorCode = k.code(err)
		k.done()
	})
	return nil
}
