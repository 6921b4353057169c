package kafka

// EndTxn, versions 0 to 5 (KIP-98).
//
// v2 PRODUCER_FENCED (KIP-588) · v3 flexible · v4 TRANSACTION_ABORTABLE · v5 the producer epoch is bumped at the end of every
// transaction, and the response has the producer ID and epoch for the next one (both KIP-890).

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
)

const endTxnBumps int16 = 5

func (c *conn) endTxn(k *call, body []byte) error {
	req := kmsg.NewPtrEndTxnRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrEndTxnResponse()
	k.answer = func(o *output) { o.message(r) }
	k.owe()
	c.s.port.EndTransaction(broker.EndTransaction{
		Who: k.who, Transactor: transactor(req.TransactionalID, req.ProducerID, req.ProducerEpoch),
		Commit: req.Commit, Bump: k.version >= endTxnBumps, Deadline: c.after(coordinatorTimeoutMs),
	}, func(e broker.EndedTransaction) {
		r.ErrorCode = k.code(e.Err)
		if e.Err == nil {
			r.ProducerID, r.ProducerEpoch = int64(e.Producer), int16(e.Epoch)
		}
		k.done()
	})
	return nil
}
