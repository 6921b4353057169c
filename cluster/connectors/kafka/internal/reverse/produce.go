package reverse

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// produceByID is the first version of Produce that names topics by their IDs (KIP-516).
	produceByID = 13
	allReplicas = -1
	// planLife is how long after a read its batches may be sent. A task that was frozen for longer cannot know whether an
	// acknowledgement is for its own batch, because compaction may have changed what its successor has read.
	planLife = 30 * time.Second
	// After sequenceWait, an earlier batch that a leader has appended is replicated and shows in the old log's end. If that has not
	// moved, the broker has lost the producer's sequence, and a new producer is needed.
	sequenceWait = time.Minute
)

// rejections are the errors after which a batch is certainly not in the log, with what to do about each.
var rejections = map[*kerr.Error]string{
	kerr.MessageTooLarge:            "raise the topic's max.message.bytes there",
	kerr.RecordListTooLarge:         "raise the topic's segment.bytes there",
	kerr.InvalidTimestamp:           "raise the topic's message.timestamp.before.max.ms and message.timestamp.after.max.ms there",
	kerr.InvalidRecord:              "give the topic the cleanup.policy and the schema validation there that it has here",
	kerr.TopicAuthorizationFailed:   "allow the mirror's user to write the topic there",
	kerr.ClusterAuthorizationFailed: "allow the mirror's user idempotent writes there",
}

// shipment is what is left to send for one partition.
type shipment struct {
	*partition
	writes []write
}

// outcome is the response for one batch.
type outcome struct {
	base    record.Offset
	stamped bool
	err     error
}

// newProducer returns an idempotent producer without a Base.
func newProducer(ctx context.Context, source *kgo.Client) (producer, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, source)
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return producer{}, fmt.Errorf("get a producer ID from the other cluster: %w", err)
	}
	return producer{ID: record.ProducerID(resp.ProducerID), Epoch: record.ProducerEpoch(resp.ProducerEpoch)}, nil
}

// ship sends the batches of each partition in order, until one fails. Leaders work side by side.
func ship(ctx context.Context, env *site.Env, all []shipment) {
	byLeader := map[int32][]shipment{}
	for _, s := range all {
		byLeader[s.leader.Leader] = append(byLeader[s.leader.Leader], s)
	}
	leaders := slices.Collect(maps.Keys(byLeader))
	site.Each(len(leaders), len(leaders), func(l int) {
		for left := byLeader[leaders[l]]; len(left) > 0; {
			for i, o := range produce(ctx, env.Source.Broker(int(leaders[l])), left) {
				left[i].writes = left[i].take(env.Task.Now(), left[i].writes, o)
			}
			left = slices.DeleteFunc(left, func(s shipment) bool { return len(s.writes) == 0 })
		}
	})
}

// produce sends the first batch of each shipment, once.
func produce(ctx context.Context, broker *kgo.Broker, all []shipment) []outcome {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = allReplicas, int32(requestTimeout.Milliseconds()/2)
	var sent kmsg.Request = req
	topics := map[string]int{}
	for _, s := range all {
		if _, named := topics[s.Topic]; !named {
			topics[s.Topic] = len(req.Topics)
			req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: s.Topic, TopicID: s.sourceID})
		}
		t := &req.Topics[topics[s.Topic]]
		t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: int32(s.Number), Records: s.writes[0].batch})
		if s.sourceID.IsZero() {
			sent = site.Capped(req, produceByID-1)
		}
	}
	var resp kmsg.Response
	err := ctx.Err()
	if err == nil {
		resp, err = broker.Request(ctx, sent)
	}
	if err != nil {
		return slices.Repeat([]outcome{{err: err}}, len(all))
	}
	return outcomes(resp.(*kmsg.ProduceResponse), all)
}

func outcomes(resp *kmsg.ProduceResponse, all []shipment) []outcome {
	type name struct {
		topic  string
		id     record.TopicID
		number record.Partition
	}
	found := map[name]outcome{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			o := outcome{record.Offset(p.BaseOffset), p.LogAppendTime > 0, kerr.ErrorForCode(p.ErrorCode)}
			found[name{t.Topic, t.TopicID, record.Partition(p.Partition)}] = o
		}
	}
	result := make([]outcome, len(all))
	for i, s := range all {
		n := name{topic: s.Topic, number: s.Number}
		if resp.Version >= produceByID {
			n = name{id: s.sourceID, number: s.Number}
		}
		var ok bool
		if result[i], ok = found[n]; !ok {
			result[i].err = site.ErrOmitted
		}
	}
	return result
}

// take applies the outcome of the first write, and returns those that may be sent next.
func (p *partition) take(now time.Time, writes []write, o outcome) []write {
	w := writes[0]
	p.dirty = true
	if !errors.Is(o.err, kerr.OutOfOrderSequenceNumber) {
		p.outOfOrder = time.Time{}
	} else if p.outOfOrder.IsZero() {
		p.outOfOrder = now
	}
	if o.err == nil && o.base == w.base() && !p.ambiguous(w.intent) {
		p.confirm(w.intent)
		p.copiedRecords, p.copiedBytes = p.copiedRecords+int64(w.batch.Count()), p.copiedBytes+int64(len(w.batch))
		p.failed, p.failures, p.stamped = trouble{}, 0, o.stamped
		return writes[1:]
	}
	code, _ := errors.AsType[*kerr.Error](o.err)
	remedy, rejected := rejections[code]
	if p.withdraw(writes[1:]); rejected {
		p.withdraw(writes[:1])
	}
	switch tooLarge := errors.Is(o.err, kerr.MessageTooLarge) || errors.Is(o.err, kerr.RecordListTooLarge); {
	case o.err == nil && o.base > w.base():
		p.stop(foreignWrite)
	case o.err == nil: // the old log tells what has happened
		p.detach(now)
	case tooLarge && w.batch.Count() > 1:
		p.limit = w.size / 2
	case rejected:
		p.fail(now, stopped("has a batch of %d bytes from offset %d on that the other cluster rejects (%s): %s, and the copy goes on",
			len(w.batch), p.Next, code.Message, remedy))
	case errors.Is(o.err, kerr.UnknownProducerID), !p.outOfOrder.IsZero() && now.Sub(p.outOfOrder) >= sequenceWait:
		p.renew, p.outOfOrder = true, time.Time{}
		p.detach(now)
	default:
		p.fail(now, unreachable(o.err))
	}
	return nil
}
