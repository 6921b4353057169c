package relay

// The writes of mirrors. They are messages of their own, so a node of an earlier build rejects them instead of renumbering records.
// They wait for a leader as a produce does, and both have its response.

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// copyBatches is the forwarded form of Broker.Copy.
type copyBatches struct{ broker.Copy }

func (q copyBatches) serve(p broker.Inner, respond func(any)) func() {
	p.Copy(q.Copy, func(a broker.Produced) { respond(a) })
	return nil
}

// trimCopy is the forwarded form of Broker.TrimCopy.
type trimCopy struct{ broker.TrimCopy }

func (q trimCopy) serve(p broker.Inner, respond func(any)) func() {
	p.TrimCopy(q.TrimCopy, func(a broker.Produced) { respond(a) })
	return nil
}

// Copy implements broker.Mirrors.
func (r *Relay) Copy(c broker.Copy, done func(broker.Produced)) {
	r.write(c.Who, targetByID(c.Partition), c.Deadline, &mirrorCall{produceCall{done: done}, copyBatches{c}, len(c.Frame), c.Deadline})
}

// TrimCopy implements broker.Mirrors.
func (r *Relay) TrimCopy(t broker.TrimCopy, done func(broker.Produced)) {
	r.write(t.Who, targetByID(t.Partition), t.Deadline, &mirrorCall{produceCall{done: done}, trimCopy{t}, 0, t.Deadline})
}

func targetByID(tp record.TopicPartition) target {
	return target{broker.TopicRef{ID: tp.Topic}, tp.Partition}
}

// mirrorCall is a Copy or a TrimCopy in progress.
type mirrorCall struct {
	produceCall
	message  brokerRequest
	size     int
	deadline time.Time
}

func (c *mirrorCall) send(r *Relay, to route, responded func(bool, error)) {
	ask(r, to, c.size, c.deadline, c.message, func(a broker.Produced, err error) {
		if err != nil {
			a = failedProduce(err)
		}
		a.Err = r.remoteError(to.member, a.Err)
		if c.response = a; unapplied.Is(a.Err) {
			responded(false, a.Err)
			return
		}
		responded(mayBeStored(a.Err), nil)
	})
}

func mirrorCodecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{
		{Number: 270, Type: copyBatches{}, Encode: encodeCopy(now), Decode: decodeCopy(now), Bulk: true},
		{Number: 271, Type: trimCopy{}, Encode: encodeTrimCopy(now), Decode: decodeTrimCopy(now)},
	}
}

// encodeCopy writes the frame after the Protobuf message, whose decoder would copy it.
func encodeCopy(now func() time.Time) func(any) ([]byte, error) {
	return func(m any) ([]byte, error) {
		c := m.(copyBatches)
		head, err := proto.Marshal(&peerv1.CopyRequest{
			Caller: whoToProto(c.Who), TimeoutNs: deadlineToProto(c.Deadline, now()), TopicId: topicIDToProto(c.Partition.Topic),
			Partition: int32(c.Partition.Partition), End: int64(c.End),
		})
		w := newWriter(headBytes + len(head) + len(c.Frame))
		w.count(len(head))
		w.raw(head)
		w.raw(c.Frame)
		return w.b, err
	}
}

func decodeCopy(now func() time.Time) func([]byte) (any, error) {
	return func(b []byte) (any, error) {
		r, p := reader{b: b}, new(peerv1.CopyRequest)
		if err := proto.Unmarshal(r.raw(r.count()), p); err != nil {
			return nil, err
		}
		c := broker.Copy{
			Who: whoFromProto(p.Caller), Partition: topicPartitionOf(p.TopicId, p.Partition), End: record.Offset(p.End),
			Frame: r.raw(len(r.b)), Deadline: deadlineFromProto(p.TimeoutNs, now()),
		}
		return copyBatches{c}, r.end()
	}
}

func encodeTrimCopy(now func() time.Time) func(any) ([]byte, error) {
	return func(m any) ([]byte, error) {
		t := m.(trimCopy)
		return proto.Marshal(&peerv1.TrimCopyRequest{
			Caller: whoToProto(t.Who), TimeoutNs: deadlineToProto(t.Deadline, now()), TopicId: topicIDToProto(t.Partition.Topic),
			Partition: int32(t.Partition.Partition), Start: int64(t.Start),
		})
	}
}

func decodeTrimCopy(now func() time.Time) func([]byte) (any, error) {
	return func(b []byte) (any, error) {
		p := new(peerv1.TrimCopyRequest)
		if err := proto.Unmarshal(b, p); err != nil {
			return nil, err
		}
		return trimCopy{broker.TrimCopy{
			Who: whoFromProto(p.Caller), Partition: topicPartitionOf(p.TopicId, p.Partition), Start: record.Offset(p.Start),
			Deadline: deadlineFromProto(p.TimeoutNs, now()),
		}}, nil
	}
}

func topicPartitionOf(topicID []byte, partition int32) record.TopicPartition {
	return record.TopicPartition{Topic: topicIDFromProto(topicID), Partition: record.Partition(partition)}
}
