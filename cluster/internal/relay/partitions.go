package relay

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

func targetOf(topic string, p record.Partition) target {
	return target{broker.TopicRef{Name: topic}, p}
}

// listOffsets is the forwarded form of Broker.ListOffsets.
type listOffsets struct {
	Who      broker.Who
	Queries  []broker.OffsetQuery
	Deadline time.Time
	TopicIDs topicIDs `json:",omitempty"`
}

func (q listOffsets) serve(p broker.Inner, respond func(any)) func() {
	if !q.TopicIDs.areKnown(p, respond) {
		return nil
	}
	p.ListOffsets(q.Who, q.Queries, q.Deadline, func(a []broker.OffsetAnswer) { respond(responses[broker.OffsetAnswer]{a}) })
	return nil
}

// ListOffsets implements broker.Port.
func (r *Relay) ListOffsets(who broker.Who, q []broker.OffsetQuery, deadline time.Time, done func([]broker.OffsetAnswer)) {
	deadline = r.by(deadline)
	e := splitRequest[broker.OffsetQuery, broker.OffsetAnswer]{
		r: r, deadline: deadline, items: q, idempotent: true, done: done,
		target: func(q broker.OffsetQuery) target { return targetOf(q.Topic, q.Partition) },
		ask: func(q []broker.OffsetQuery) brokerRequest {
			return listOffsets{who, q, deadline, topicIDsOf(r, q, func(q broker.OffsetQuery) string { return q.Topic })}
		},
		errOf:   func(a *broker.OffsetAnswer) *error { return &a.Err },
		refused: broker.OffsetAnswer{Offset: -1, TimestampMs: -1, Epoch: record.NoEpoch},
	}
	e.run()
}

// deleteRecords is the forwarded form of Broker.DeleteRecords.
type deleteRecords struct {
	Who      broker.Who
	Records  []broker.DeleteRecords
	Deadline time.Time
	TopicIDs topicIDs `json:",omitempty"`
}

func (q deleteRecords) serve(p broker.Inner, respond func(any)) func() {
	if !q.TopicIDs.areKnown(p, respond) {
		return nil
	}
	p.DeleteRecords(q.Who, q.Records, q.Deadline, func(a []broker.DeletedRecords) { respond(responses[broker.DeletedRecords]{a}) })
	return nil
}

// DeleteRecords implements broker.Port.
func (r *Relay) DeleteRecords(who broker.Who, d []broker.DeleteRecords, deadline time.Time, done func([]broker.DeletedRecords)) {
	deadline = r.by(deadline)
	e := splitRequest[broker.DeleteRecords, broker.DeletedRecords]{
		r: r, deadline: deadline, items: d, idempotent: true,
		target: func(d broker.DeleteRecords) target { return targetOf(d.Topic, d.Partition) },
		ask: func(d []broker.DeleteRecords) brokerRequest {
			return deleteRecords{who, d, deadline, topicIDsOf(r, d, func(d broker.DeleteRecords) string { return d.Topic })}
		},
		errOf:   func(a *broker.DeletedRecords) *error { return &a.Err },
		refused: broker.DeletedRecords{LogStart: -1},
		done: func(a []broker.DeletedRecords) {
			for i := range a { // a transport error does not name its partition
				a[i].Topic, a[i].Partition = d[i].Topic, d[i].Partition
			}
			done(a)
		},
	}
	e.run()
}

// describeProducers is the forwarded form of Broker.DescribeProducers.
type describeProducers struct {
	Who      broker.Who
	Wanted   []broker.PartitionName
	Deadline time.Time
}

func (q describeProducers) serve(p broker.Inner, respond func(any)) func() {
	p.DescribeProducers(q.Who, q.Wanted, q.Deadline, func(a []broker.DescribedProducers) {
		respond(responses[broker.DescribedProducers]{a})
	})
	return nil
}

// DescribeProducers implements broker.Port.
func (r *Relay) DescribeProducers(who broker.Who, wanted []broker.PartitionName, deadline time.Time,
	done func([]broker.DescribedProducers)) {
	deadline = r.by(deadline)
	e := splitRequest[broker.PartitionName, broker.DescribedProducers]{
		r: r, deadline: deadline, items: wanted, idempotent: true, done: done,
		target: func(p broker.PartitionName) target { return targetOf(p.Topic, p.Partition) },
		ask:    func(p []broker.PartitionName) brokerRequest { return describeProducers{who, p, deadline} },
		errOf:  func(a *broker.DescribedProducers) *error { return &a.Err },
	}
	e.run()
}

// fence is the forwarded form of Broker.Fence.
type fence struct {
	Fence    broker.Fence
	TopicIDs topicIDs `json:",omitempty"`
}

func (q fence) serve(p broker.Inner, respond func(any)) func() {
	if !q.TopicIDs.areKnown(p, respond) {
		return nil
	}
	p.Fence(q.Fence, func(a broker.Fenced) { respond(responses[broker.Fenced]{[]broker.Fenced{a}}) })
	return nil
}

// Fence implements broker.Inner.
func (r *Relay) Fence(f broker.Fence, done func(broker.Fenced)) {
	e := splitRequest[broker.Fence, broker.Fenced]{
		r: r, deadline: f.Deadline, items: []broker.Fence{f}, idempotent: true,
		target: func(f broker.Fence) target { return targetOf(f.Topic, f.Partition) },
		ask: func(f []broker.Fence) brokerRequest {
			return fence{f[0], topicIDsOf(r, f, func(f broker.Fence) string { return f.Topic })}
		},
		errOf:   func(a *broker.Fenced) *error { return &a.Err },
		refused: broker.Fenced{End: -1},
		done:    func(a []broker.Fenced) { done(a[0]) },
	}
	e.run()
}
