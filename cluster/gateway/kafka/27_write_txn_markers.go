package kafka

// WriteTxnMarkers, versions 0 to 2.
//
// Kafka's coordinators end transactions with this request; ours do not. It is served, by the leader of each partition, for tools
// that abort a hanging transaction (KIP-664). A commit marker is INVALID_REQUEST, because it would commit in one partition what
// may be aborted in the others. v1 flexible · v2 the transaction version, which is irrelevant to a manual abort.

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

func (c *conn) writeTxnMarkers(k *call, body []byte) error {
	req := kmsg.NewPtrWriteTxnMarkersRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrWriteTxnMarkersResponse()
	r.Markers = make([]kmsg.WriteTxnMarkersResponseMarker, len(req.Markers))
	k.answer = func(o *output) { o.message(r) }
	for i := range req.Markers {
		c.abortHanging(k, &req.Markers[i], &r.Markers[i])
	}
	return nil
}

// abortHanging writes one abort marker to each of its partitions, and puts the results into r.
func (c *conn) abortHanging(k *call, m *kmsg.WriteTxnMarkersRequestMarker, r *kmsg.WriteTxnMarkersResponseMarker) {
	mark := broker.Mark{Who: k.who, Deadline: c.after(leaderMs), Marker: record.Marker{
		Producer: record.ProducerID(m.ProducerID), Epoch: record.ProducerEpoch(m.ProducerEpoch),
		CoordinatorEpoch: record.Epoch(m.CoordinatorEpoch),
	}}
	r.ProducerID, r.Topics = m.ProducerID, make([]kmsg.WriteTxnMarkersResponseMarkerTopic, len(m.Topics))
	for i, t := range m.Topics {
		rt := &r.Topics[i]
		rt.Topic, rt.Partitions = t.Topic, make([]kmsg.WriteTxnMarkersResponseMarkerTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			rp := &rt.Partitions[j]
			rp.Partition = p
			if m.Committed {
				rp.ErrorCode = cmp.Or(k.code(k.onCluster(access.Alter)), fault.InvalidRequest.Kafka())
				continue
			}
			mark.PartitionName = broker.PartitionName{Topic: t.Topic, Partition: record.Partition(p)}
			k.owe()
			c.s.port.AbortInPartition(mark, func(err error) {
				rp.ErrorCode = k.code(err)
				k.done()
			})
		}
	}
}
