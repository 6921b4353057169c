package security

import (
	"bytes"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// Produce needs Write on the topic and on the transactional id, if there is one. Records that roll others up need Delete too.
func (g *Guard) Produce(p broker.Produce, done func(broker.Produced)) {
	if err := g.authorization(p.Who).needProduce(&p); err != nil {
		done(broker.Produced{Base: -1, LogStart: -1, AppendTimeMs: -1, Err: err})
		return
	}
	g.port.Produce(p, done)
}

func (a authorization) needProduce(p *broker.Produce) error {
	if p.TransactionalID != "" {
		if err := a.need(access.Write, transactor(p.TransactionalID)); err != nil {
			return err
		}
	}
	if err := a.needTopic(access.Write, p.Topic, p.TopicID); err != nil {
		return err
	}
	if err := a.needForMailbox(a.nameOf(p.Topic, p.TopicID), func() bool { return mayBypassHandler(p.Frame) }); err != nil {
		return err
	}
	t := a.topic(p.Topic, p.TopicID)
	if t != nil && t.Config.Stream.HasSources() && !a.may(access.Delete, topicNamed(t.Name)) &&
		mayContain(p.Frame, nats.HeaderStreamSource, movesSource) {
		return a.refuse(access.Delete, topicNamed(t.Name))
	}
	if t == nil || t.Config.Stream == nil || !t.Config.Stream.AllowRollup {
		return nil
	}
	r, schedules := topicNamed(t.Name), t.Config.Stream.AllowSchedules
	if !a.may(access.Delete, r) && (mayRollUp(p.Frame) || schedules && mayContain(p.Frame, nats.HeaderScheduler, advancesSchedule)) {
		return a.refuse(access.Delete, r)
	}
	if schedules && !a.may(access.Read, r) && mayContain(p.Frame, nats.HeaderScheduleSource, copiesSource) {
		return a.refuse(access.Read, r)
	}
	return nil
}

// maxDecompressedBytes bounds the decompressed size of a batch that is inspected, in bytes.
const maxDecompressedBytes = 4 << 20

// mayRollUp reports whether a frame has a record that removes others from a stream, or one that cannot be inspected. The stream
// obeys the rollup header whichever gateway the record came through.
func mayRollUp(frame []byte) bool { return mayContain(frame, nats.HeaderRollup, rollsUp) }

// mayContain reports whether a frame has a record that matches, or one that cannot be inspected. Only records with the header match.
func mayContain(frame []byte, header string, matches func(*record.Record) bool) bool {
	for rest := frame[min(len(frame), broker.FrameRoom):]; len(rest) > 0; {
		b, tail, err := record.Next(rest)
		if err != nil {
			return false // the broker rejects the whole frame
		}
		if (b.Codec() != record.CodecNone || bytes.Contains(b, []byte(header))) && b.Check() == nil && batchContains(b, matches) {
			return true
		}
		rest = tail
	}
	return false
}

func batchContains(b record.Batch, matches func(*record.Record) bool) bool {
	for r, err := range b.Records(max(len(b), maxDecompressedBytes)) {
		if err != nil || matches(&r) {
			return true
		}
	}
	return false
}

func rollsUp(r *record.Record) bool {
	for i := range r.Headers {
		if h := &r.Headers[i]; h.Key == nats.HeaderRollup && len(h.Value) > 0 {
			return true
		}
	}
	return false
}

// advancesSchedule reports whether a record may remove a schedule, or change when it is due.
func advancesSchedule(r *record.Record) bool {
	return len(nats.HeaderValue(r.Headers, nats.HeaderScheduler)) > 0
}

// copiesSource reports whether a record is a schedule that copies other records, possibly to a subject that is republished.
func copiesSource(r *record.Record) bool {
	return len(nats.HeaderValue(r.Headers, nats.HeaderSchedule)) > 0 && len(nats.HeaderValue(r.Headers, nats.HeaderScheduleSource)) > 0
}

// CheckProduce needs Write on the topic.
func (g *Guard) CheckProduce(who broker.Who, t broker.TopicRef, p record.Partition, size int) error {
	if err := g.authorization(who).needTopic(access.Write, t.Name, t.ID); err != nil {
		return err
	}
	return g.port.CheckProduce(who, t, p, size)
}

// InitProducer needs Write on the transactional id. Without one it needs Write on any topic (KIP-679), or IdempotentWrite on the
// cluster.
func (g *Guard) InitProducer(p broker.InitProducer, done func(broker.InitedProducer)) {
	if err := g.authorization(p.Who).needProducer(p.TransactionalID); err != nil {
		done(broker.InitedProducer{ID: record.NoProducer, Epoch: -1, Err: err})
		return
	}
	g.port.InitProducer(p, done)
}

func (a authorization) needProducer(id *string) error {
	switch p := a.who.Principal; {
	case id != nil:
		return a.need(access.Write, transactor(*id))
	case a.out != nil:
		return a.refuse(access.IdempotentWrite, theCluster)
	case a.may(access.IdempotentWrite, theCluster) || a.table.Access.AllowsAny(p.Name, p.Host, access.Write, access.Topic):
		return nil
	default:
		return a.forbid(access.IdempotentWrite, theCluster, fmt.Sprintf("user %q may write to no topic, and so gets no producer id", p.Name),
			"an administrator can allow it: millstream acl allow USER write topic TOPIC")
	}
}

// Fetch needs Read on each topic.
func (g *Guard) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	a := g.authorization(f.Who)
	allowed := a.out == nil
	for i := 0; allowed && i < len(f.Partitions); i++ {
		p := &f.Partitions[i]
		decided := i > 0 && p.TopicID == f.Partitions[i-1].TopicID && p.Topic == f.Partitions[i-1].Topic
		allowed = decided || a.mayTopic(access.Read, p.Topic, p.TopicID)
	}
	if allowed {
		return g.port.Fetch(f, done)
	}
	return a.fetchSome(f, done)
}

// fetchSome fetches the allowed partitions. It does not wait for records, so that the client gets the errors at once.
func (a authorization) fetchSome(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	need := a.needTopics(access.Read)
	s := sift(f.Partitions, func(p broker.FetchPartition) error { return need(p.Topic, p.TopicID) })
	answer := func(got broker.Fetched) {
		got.Partitions = merge(s, got.Partitions, func(_ broker.FetchPartition, err error) broker.FetchedPartition {
			return broker.FetchedPartition{Err: err, HighWatermark: -1, LastStable: -1, LogStart: -1}
		})
		done(got)
	}
	if len(s.allowed) == 0 {
		answer(broker.Fetched{Release: nothing})
		return nothing
	}
	f.Partitions, f.MinBytes, f.Near = s.allowed, 0, false
	return a.g.port.Fetch(f, answer)
}

func nothing() {}

// ListOffsets needs Describe on each topic.
func (g *Guard) ListOffsets(who broker.Who, q []broker.OffsetQuery, deadline time.Time, done func([]broker.OffsetAnswer)) {
	need := g.authorization(who).needNames(access.Describe)
	batch[broker.OffsetQuery, broker.OffsetAnswer]{
		check: func(q broker.OffsetQuery) error { return need(q.Topic) },
		refused: func(_ broker.OffsetQuery, err error) broker.OffsetAnswer {
			return broker.OffsetAnswer{Offset: -1, TimestampMs: -1, Epoch: record.NoEpoch, Err: err}
		},
		ask: func(q []broker.OffsetQuery, done func([]broker.OffsetAnswer)) {
			g.port.ListOffsets(who, q, deadline, done)
		},
	}.run(q, done)
}

// EpochEnds needs Describe on each topic.
func (g *Guard) EpochEnds(who broker.Who, q []broker.EpochQuery) []broker.EpochAnswer {
	need := g.authorization(who).needNames(access.Describe)
	return now(q, func(q broker.EpochQuery) error { return need(q.Topic) },
		func(_ broker.EpochQuery, err error) broker.EpochAnswer {
			return broker.EpochAnswer{End: broker.EpochEnd{Epoch: record.NoEpoch, End: -1}, Err: err}
		},
		func(q []broker.EpochQuery) []broker.EpochAnswer { return g.port.EpochEnds(who, q) })
}

// DescribeProducers needs Read on each topic.
func (g *Guard) DescribeProducers(
	who broker.Who, wanted []broker.PartitionName, deadline time.Time, done func([]broker.DescribedProducers),
) {
	need := g.authorization(who).needNames(access.Read)
	batch[broker.PartitionName, broker.DescribedProducers]{
		check: func(p broker.PartitionName) error { return need(p.Topic) },
		refused: func(_ broker.PartitionName, err error) broker.DescribedProducers {
			return broker.DescribedProducers{Err: err}
		},
		ask: func(p []broker.PartitionName, done func([]broker.DescribedProducers)) {
			g.port.DescribeProducers(who, p, deadline, done)
		},
	}.run(wanted, done)
}

// DeleteRecords needs Delete on each topic.
func (g *Guard) DeleteRecords(who broker.Who, r []broker.DeleteRecords, deadline time.Time, done func([]broker.DeletedRecords)) {
	a := g.authorization(who)
	need := a.needNames(access.Delete)
	batch[broker.DeleteRecords, broker.DeletedRecords]{
		check: func(r broker.DeleteRecords) error { return need(r.Topic) },
		refused: func(r broker.DeleteRecords, err error) broker.DeletedRecords {
			return broker.DeletedRecords{Topic: r.Topic, Partition: r.Partition, LogStart: -1, Err: err}
		},
		ask: func(r []broker.DeleteRecords, done func([]broker.DeletedRecords)) {
			g.port.DeleteRecords(who, r, deadline, done)
		},
		tell: func(r broker.DeleteRecords, d broker.DeletedRecords) broker.DeletedRecords {
			a.changed(change{"delete records", "topic", r.Topic, fmt.Sprintf("partition %d before offset %d", r.Partition, max(r.To, d.LogStart))},
				d.Err)
			return d
		},
	}.run(r, done)
}
