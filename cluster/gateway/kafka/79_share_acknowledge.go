package kafka

// ShareAcknowledge, versions 1 and 2.
//
// v2 renewals, and the lock duration in the response (KIP-1222).

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
)

func (c *conn) shareAcknowledge(k *call, body []byte) error {
	req := kmsg.NewPtrShareAcknowledgeRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	sc := newShareCall(k, req.IsRenewAck)
	k.answer = func(o *output) {
		sc.encode(o, cmp.Or(sc.acknowledged.Err, sc.err), sc.acknowledged.LockDuration, func(p *sharePartition) {
			sc.encodeError(o, p.ackErr)
			sc.encodeLeader(o, p)
		})
	}
	for _, t := range req.Topics {
		for _, rp := range t.Partitions {
			p := sc.partition(partitionOfID(t.TopicID, rp.Partition))
			for _, b := range rp.AcknowledgementBatches {
				sc.addBatch(p, b.FirstOffset, b.LastOffset, b.AcknowledgeTypes)
			}
		}
	}
	s, err := c.shareSessionFor(k, req.GroupID, req.MemberID, req.ShareSessionEpoch)
	if sc.err = err; err == nil {
		sc.acknowledge(s, req.ShareSessionEpoch == epochFinal)
	} else if fault.CodeOf(err) != fault.InvalidRequest { // as in Kafka, a denied group comes before errors of the session
		sc.topics = nil
		sc.acknowledge(&shareSession{ShareMember: broker.ShareMember{Who: k.who, Group: *req.GroupID}}, false)
	}
	return nil
}
