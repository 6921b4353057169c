package inprocess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/observe/traffic"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// local is the client.Transport inside the process: the broker without a wire between.
type local struct {
	node *Node
	name string // under which its records are counted; "": it is the engine's own, and they are not
	as   *guest // nil: it asks as the member itself, which may do everything
}

var _ client.Transport = local{}

// mover is who writes and reads records.
func (l local) mover() broker.Who {
	if l.name == "" {
		return l.who()
	}
	return broker.Who{ClientID: l.name, Remote: traffic.InProcess}
}

// by is the deadline of a request.
func (l local) by(ctx context.Context) time.Time { return own.Deadline(ctx, l.node.Now) }

// Metadata implements client.Transport.
func (l local) Metadata(ctx context.Context, create bool, topics ...string) ([]client.TopicMetadata, error) {
	var out []client.TopicMetadata
	if len(topics) == 0 {
		for _, t := range l.port().Topics(l.who()) {
			out = append(out, l.describe(t))
		}
		return out, nil
	}
	for _, name := range topics {
		var refused error
		if create && l.as == nil && l.node.CreateTopics && l.node.Broker.Table().Topics[name] == nil {
			refused = l.createTopic(ctx, name)
		}
		if t, err := l.port().Topic(l.who(), broker.TopicRef{Name: name}); err == nil {
			out = append(out, l.describe(t))
		} else {
			out = append(out, client.TopicMetadata{Name: name, Err: cmp.Or(refused, err)})
		}
	}
	return out, nil
}

func (l local) describe(t broker.Topic) client.TopicMetadata {
	d := client.TopicMetadata{Name: t.Name, ID: t.ID, Internal: t.Internal, Mirror: t.Mirror}
	for n, p := range t.Partitions {
		lead := l.port().Leader(l.who(), broker.TopicRef{ID: t.ID}, record.Partition(n))
		part := client.PartitionMetadata{Leader: lead.Member, LeaderEpoch: lead.Epoch}
		for _, r := range p.Replicas {
			part.Replicas = append(part.Replicas, r.Member)
		}
		if !lead.Known {
			part.Err = fault.New(fault.LeaderNotAvailable, "partition %s/%d has no leader", t.Name, n).
				WithHint("retry in a moment")
		}
		d.Partitions = append(d.Partitions, part)
	}
	return d
}

// Produce implements client.Transport.
func (l local) Produce(b client.Outgoing, done func(client.Produced)) {
	l.port().Produce(broker.Produce{
		Who: l.mover(), Topic: b.Topic, TopicID: b.TopicID, Partition: b.Partition,
		Acks: int8(b.Acks), Frame: b.Frame, Deadline: b.Deadline,
		TransactionalID: b.TransactionalID, Enlist: b.TransactionalID != "",
	}, func(p broker.Produced) {
		done(client.Produced{Base: p.Base, LogStart: p.LogStart, AppendTimeMs: p.AppendTimeMs, Err: p.Err})
	})
}

// localReader reads from the broker; nothing is read ahead.
type localReader local

// OpenReader implements client.Transport.
func (l local) OpenReader() client.Reader { return localReader(l) }

// Close implements client.Reader.
func (l localReader) Close() {}

// Fetch implements client.Reader. A wait whose context ends is given up at the partitions too.
func (l localReader) Fetch(ctx context.Context, r client.FetchRequest) (client.FetchResult, error) {
	f := broker.Fetch{
		Who: local(l).mover(), MinBytes: r.MinBytes, MaxBytes: r.MaxBytes, ReadCommitted: r.ReadCommitted,
		Deadline: l.node.Now().Add(r.MaxWait), Partitions: make([]broker.FetchPartition, len(r.Partitions)),
	}
	for i, p := range r.Partitions {
		f.Partitions[i] = broker.FetchPartition{
			Topic: p.Topic, TopicID: p.TopicID, Partition: p.Partition, From: p.From, MaxBytes: p.MaxBytes,
			Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
		}
	}
	answer := make(chan broker.Fetched, 1)
	cancel := local(l).port().Fetch(f, func(a broker.Fetched) { answer <- a })
	var a broker.Fetched
	select {
	case a = <-answer:
	case <-ctx.Done():
		cancel()
		(<-answer).Release() // it comes at once now
		return client.FetchResult{}, ctx.Err()
	}
	res := client.FetchResult{Free: a.Release, Partitions: make([]client.FetchedPartition, len(a.Partitions))}
	none := !slices.ContainsFunc(a.Partitions, func(p broker.FetchedPartition) bool { return len(p.Batches) > 0 })
	for i, p := range a.Partitions {
		res.Partitions[i] = client.FetchedPartition{
			HighWatermark: p.HighWatermark, LogStart: p.LogStart, Batches: p.Batches, Err: p.Err,
		}
		if none && !p.Pending { // compaction has left nothing: the first batch that is found comes whatever its size
			res.Partitions[i].Next = p.HighWatermark
			if r.ReadCommitted {
				res.Partitions[i].Next = p.LastStable
			}
		}
	}
	return res, nil
}

// ListOffsets implements client.Transport.
func (l local) ListOffsets(ctx context.Context, q []client.OffsetQuery) ([]client.OffsetAnswer, error) {
	ask := make([]broker.OffsetQuery, len(q))
	for i, o := range q {
		ask[i] = broker.OffsetQuery{
			Topic: o.Topic, Partition: o.Partition, TimestampMs: o.TimestampMs, Epoch: record.NoEpoch, ReadCommitted: o.ReadCommitted,
		}
	}
	a, err := broker.Await(ctx, func(done func([]broker.OffsetAnswer)) {
		l.port().ListOffsets(l.who(), ask, l.by(ctx), done)
	})
	if err != nil {
		return nil, err
	}
	out := make([]client.OffsetAnswer, len(a))
	for i, o := range a {
		out[i] = client.OffsetAnswer{Offset: o.Offset, TimestampMs: o.TimestampMs, Err: o.Err}
	}
	return out, nil
}

// InitProducer implements client.Transport.
func (l local) InitProducer(ctx context.Context) (record.ProducerID, record.ProducerEpoch, error) {
	p := broker.InitProducer{Who: l.who(), ID: record.NoProducer, Epoch: -1, Deadline: l.by(ctx)}
	a, err := broker.Await(ctx, func(done func(broker.InitedProducer)) { l.port().InitProducer(p, done) })
	return a.ID, a.Epoch, cmp.Or(err, a.Err)
}

// CreateTopics implements client.Transport.
func (l local) CreateTopics(ctx context.Context, t []client.NewTopic) ([]client.TopicAnswer, error) {
	topics := make([]broker.NewTopic, len(t))
	for i, n := range t {
		topics[i] = broker.NewTopic{Name: n.Name, Partitions: orDefault(n.Partitions), Replicas: int16(orDefault(n.Replicas))}
		topics[i].Configs = make(map[string]*string, len(n.Configs))
		for k, v := range n.Configs {
			topics[i].Configs[k] = &v
		}
	}
	a, err := broker.Await(ctx, func(done func([]broker.CreatedTopic)) {
		l.port().CreateTopics(l.who(), topics, false, l.by(ctx), done)
	})
	if err != nil {
		return nil, err
	}
	out := make([]client.TopicAnswer, len(a))
	for i, c := range a {
		out[i] = client.TopicAnswer{Name: c.Name, ID: c.ID, Err: c.Err}
		if c.Err == nil {
			out[i].Partitions = int(c.Partitions)
		}
	}
	return out, nil
}

// orDefault is n, or what the port takes for "the default" where n is 0.
func orDefault(n int) int32 {
	if n == 0 {
		return -1
	}
	return int32(n)
}

// DeleteTopics implements client.Transport.
func (l local) DeleteTopics(ctx context.Context, names []string) ([]client.TopicAnswer, error) {
	refs := make([]broker.TopicRef, len(names))
	for i, n := range names {
		refs[i] = broker.TopicRef{Name: n}
	}
	a, err := broker.Await(ctx, func(done func([]broker.DeletedTopic)) {
		l.port().DeleteTopics(l.who(), refs, l.by(ctx), done)
	})
	if err != nil {
		return nil, err
	}
	out := make([]client.TopicAnswer, len(a))
	for i, d := range a {
		out[i] = client.TopicAnswer{Name: d.Name, ID: d.ID, Err: d.Err}
	}
	return out, nil
}

// CreatePartitions implements client.Transport.
func (l local) CreatePartitions(ctx context.Context, t []client.MorePartitions) ([]client.TopicAnswer, error) {
	more := make([]broker.MorePartitions, len(t))
	for i, p := range t {
		more[i] = broker.MorePartitions{Topic: p.Topic, Count: int32(p.Total)}
	}
	a, err := broker.Await(ctx, func(done func([]broker.TopicResult)) {
		l.port().CreatePartitions(l.who(), more, false, l.by(ctx), done)
	})
	if err != nil {
		return nil, err
	}
	out := make([]client.TopicAnswer, len(a))
	for i, r := range a {
		out[i] = client.TopicAnswer{Name: r.Topic, Partitions: t[i].Total, Err: r.Err}
	}
	return out, nil
}

// DescribeConfigs implements client.Transport.
func (l local) DescribeConfigs(_ context.Context, topics []string) ([]client.TopicConfigs, error) {
	ask := make([]broker.ConfigResource, len(topics))
	for i, name := range topics {
		ask[i] = broker.ConfigResource{Type: broker.ResourceTopic, Name: name}
	}
	out := make([]client.TopicConfigs, len(topics))
	for i, d := range l.port().DescribeConfigs(l.who(), ask) {
		out[i] = client.TopicConfigs{Topic: topics[i], Entries: clientEntries(d.Entries), Err: d.Err}
	}
	return out, nil
}

// Close implements client.Transport; there is no connection.
func (l local) Close() error { return nil }

// createTopic makes a topic that is named where it does not exist. It may have been made at the same time.
func (l local) createTopic(ctx context.Context, name string) error {
	made, err := broker.Await(ctx, func(done func([]broker.CreatedTopic)) {
		topic := broker.NewTopic{Name: name, Partitions: -1, Replicas: -1}
		l.node.Cluster.CreateTopics(own.Who, []broker.NewTopic{topic}, false, l.by(ctx), done)
	})
	if err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	if err := made[0].Err; err != nil && !errors.Is(err, fault.TopicAlreadyExists) {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	return nil
}
