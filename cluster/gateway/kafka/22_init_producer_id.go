package kafka

// InitProducerId, versions 0 to 5.
//
// v2 flexible · v3 the producer says what id and epoch it has, to go on after an error · v4
// PRODUCER_FENCED, which is INVALID_PRODUCER_EPOCH to older clients · v5 TRANSACTION_ABORTABLE. With a
// transactional id the request is for its coordinator; without, any member answers, and sends nobody elsewhere.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// initProducerTimeoutMs bounds a request that names no time.
const initProducerTimeoutMs = 30_000

func (c *conn) initProducerID(k *call, body []byte) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrInitProducerIDResponse()
	k.answer = func(o *output) { o.message(r) }
	timeoutMs := int32(initProducerTimeoutMs)
	if req.TransactionalID != nil {
		timeoutMs = coordinatorTimeoutMs
	}
	k.owe()
	c.s.port.InitProducer(broker.InitProducer{
		Who: k.who, TransactionalID: req.TransactionalID, ID: record.ProducerID(req.ProducerID),
		Epoch: record.ProducerEpoch(req.ProducerEpoch), Deadline: c.after(timeoutMs),
		Timeout: time.Duration(req.TransactionTimeoutMillis) * time.Millisecond,
	}, func(p broker.InitedProducer) {
		r.ErrorCode, r.ProducerID, r.ProducerEpoch = k.code(p.Err), int64(p.ID), int16(p.Epoch)
		if req.TransactionalID == nil && fault.CodeOf(p.Err).Retryable() {
			r.ErrorCode = fault.CoordinatorLoadInProgress.Kafka() // others send a producer off to find a coordinator
		}
		if p.Err != nil {
			r.ProducerID, r.ProducerEpoch = int64(record.NoProducer), -1
		}
		k.done()
	})
	return nil
}
