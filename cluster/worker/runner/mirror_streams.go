package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/nats/jetstream"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	queues "github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

// mirrorStreams implements mirror.Streams.
type mirrorStreams struct{ *taskEnv }

// Settings implements mirror.Streams.
func (m mirrorStreams) Settings(c jsapi.StreamConfig, created time.Time, is mirror.Topic) (map[string]*string, error) {
	wanted, err := jetstream.TopicSettings(c, created, config.Stored(is.Settings).Stream, config.Owner(m.Owner))
	if err != nil {
		return nil, err
	}
	parsed, err := parseSet(wanted)
	if err == nil {
		err = m.allowSubjects(parsed.Stream)
	}
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(wanted, func(key string, _ *string) bool { return parsed.Overrides[key] == is.Settings[key] })
	return wanted, nil
}

// parseSet parses the settings that are not nil.
func parseSet(settings map[string]*string) (config.Topic, error) {
	set := maps.Clone(settings)
	maps.DeleteFunc(set, func(_ string, value *string) bool { return value == nil })
	return config.Parse(set)
}

// allowSubjects requires of the owner what a client needs to create the stream.
func (m mirrorStreams) allowSubjects(s *config.Stream) (err error) {
	for _, subject := range s.Subjects {
		if err = cmp.Or(err, m.Allow(BindSubject, subject)); nats.CapturesAdvisories(subject) {
			err = cmp.Or(err, m.Allow(MirrorACLs, "")) // Alter on the cluster
		}
	}
	if to := s.RepublishesTo(); to != "" {
		err = cmp.Or(err, m.Allow(WriteSubject, to))
	}
	return err
}

// Prefix implements mirror.Streams.
func (m mirrorStreams) Prefix(t mirror.Topic) string {
	settings := config.Stored(t.Settings)
	return settings.SubjectPrefix(t.Name)
}

// askStream sends a request of broker.Streams, for a use of the topic.
func askStream[Q, A any](ctx context.Context, m mirrorStreams, t mirror.Topic, use Use, send func(broker.At, Q, func(A, error)), q Q) (
	none A, _ error) {
	if err := cmp.Or(mirrorLogs(m).checkExists(t.Partition(0)), m.Allow(use, t.Name), meta.KnowStreamCopies(m.Port.Table())); err != nil {
		return none, err
	}
	a, err := request(ctx, m.taskEnv, func(deadline time.Time, done func(A, error)) {
		send(broker.At{Who: m.who, Topic: t.Name, TopicID: t.ID, Deadline: deadline}, q, done)
	})
	if fault.CodeOf(err) == fault.InvalidTopic {
		err = notMirrored(t.Name)
	}
	return a, err
}

// Count implements mirror.Streams.
func (m mirrorStreams) Count(ctx context.Context, t mirror.Topic) (records, bytes int64, _ error) {
	d, err := askStream(ctx, m, t, ReadTopic, m.Port.DescribeStream, stream.Describe{})
	return d.Records, d.Bytes, err
}

// Read implements mirror.Streams.
func (m mirrorStreams) Read(ctx context.Context, t mirror.Topic, from record.Offset, limit int) ([]record.Record, error) {
	found, err := askStream(ctx, m, t, ReadTopic, m.Port.FindRecords, stream.Find{By: stream.FindNext, Offset: from, Limit: limit})
	return found.Records, unless(fault.RecordNotFound, err)
}

// Align implements mirror.Streams. Like Logs.Trim, it needs the permission of a copy.
func (m mirrorStreams) Align(ctx context.Context, t mirror.Topic, a stream.Align) (stream.Removed, error) {
	if _, err := mirrorLogs(m).mirrored(t.Name, t.ID, WriteTopic); err != nil {
		return stream.Removed{}, err
	}
	return askStream(ctx, m, t, WriteTopic, m.Port.RemoveRecord, stream.Remove{Offset: -1, Align: &a})
}

// Overdue implements mirror.Streams.
func (m mirrorStreams) Overdue(ctx context.Context, t mirror.Topic, from record.Offset, by time.Time) ([]stream.Due, error) {
	d, err := askStream(ctx, m, t, ReadTopic, m.Port.DescribeStream, stream.Describe{DueFrom: &from, DueByMs: by.UnixMilli()})
	return d.Due, err
}

// CheckConsumer implements mirror.Streams.
func (m mirrorStreams) CheckConsumer(of jsapi.StreamConfig, c jsapi.ConsumerConfig) error {
	settings, err := jetstream.TopicSettings(of, time.Time{}, nil, config.Owner{})
	if err != nil {
		return err
	}
	parsed, err := parseSet(settings)
	if err == nil {
		_, err = m.queueConfig(c, of.Name, &parsed, placement.NearestReplicas(m.Port.Table(), usualReplicas))
	}
	return err
}

// queueConfig also requires of the owner what a client needs to create the consumer.
func (m mirrorStreams) queueConfig(c jsapi.ConsumerConfig, topic string, settings *config.Topic, replicas int) (queues.Config, error) {
	q, err := jetstream.QueueConfig(c, topic, settings, replicas)
	if err = cmp.Or(err, m.Allow(MirrorGroup, c.Name)); err == nil && c.DeliverSubject != "" {
		err = m.Allow(WriteSubject, c.DeliverSubject)
	}
	if err == nil && q.DeadLetters != "" {
		err = m.Allow(PlanTopic, q.DeadLetters)
	}
	return q, err
}

// Consumers implements mirror.Streams.
func (m mirrorStreams) Consumers(ctx context.Context, t mirror.Topic) (map[string]mirror.Consumer, error) {
	all := map[string]mirror.Consumer{}
	for skip := 0; ; {
		page, err := askStream(ctx, m, t, ReadTopic, m.Port.DescribeQueues, stream.DescribeQueues{Skip: skip})
		if err != nil {
			return nil, err
		}
		skip += len(page.Queues)
		last := len(page.Queues) == 0 || skip >= page.Total
		for _, d := range slices.DeleteFunc(page.Queues, func(d queues.Description) bool { return d.Config.Transient }) {
			all[d.Name] = mirror.Consumer{InUse: stream.InUse(d), Delivered: d.Delivered.Next, Pending: d.Pending}
		}
		if last {
			return all, nil
		}
	}
}

// CopyConsumer implements mirror.Streams.
func (m mirrorStreams) CopyConsumer(ctx context.Context, t mirror.Topic, c jsapi.ConsumerConfig, next, snapshotEnd record.Offset) error {
	is, err := mirrorLogs(m).mirrored(t.Name, t.ID, ReadTopic)
	if err != nil {
		return err
	}
	q, err := m.queueConfig(c, is.Name, &is.Config, len(is.Partitions[0].Replicas))
	if err != nil {
		return err
	}
	copied := stream.PutQueue{Name: c.Name, Config: q, SnapshotEnd: snapshotEnd, Copy: &stream.Progress{Next: next}}
	put, err := askStream(ctx, m, t, ReadTopic, m.Port.PutQueue, copied)
	switch {
	case err != nil || put.Objection == stream.NoObjection:
		return err
	case put.Objection == stream.UsedHere:
		return fmt.Errorf("consumer %s: %w", c.Name, mirror.ErrGroupInUse)
	}
	return errors.New(put.Why)
}

// DeleteConsumer implements mirror.Streams.
func (m mirrorStreams) DeleteConsumer(ctx context.Context, t mirror.Topic, name string) error {
	_, err := mirrorLogs(m).mirrored(t.Name, t.ID, ReadTopic)
	if err = cmp.Or(err, m.Allow(MirrorGroup, name)); err == nil {
		_, err = askStream(ctx, m, t, ReadTopic, m.Port.DeleteQueue, stream.DeleteQueue{Name: name})
	}
	return unless(fault.UnknownQueue, err)
}
