package mirror

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

// NATSPlugin is the connector.class of a mirror of JetStream.
const NATSPlugin = "nats-mirror"

// FromJetStream is the Origin.Cluster of its topics.
const FromJetStream = placement.FromJetStream

// IsPlugin reports whether a connector.class is that of a mirror.
func IsPlugin(class string) bool { return class == Plugin || class == NATSPlugin }

// Streams gives access to the topics of a Target as JetStream's streams. A stream has fewer records than its log: those that were removed.
type Streams interface {
	// Settings translates a stream's settings into those of its topic, or says why this cluster or the owner's ACLs reject them. Of a topic
	// that exists, it returns only those that differ, and nil for one to remove. is is zero for a new one.
	Settings(c jsapi.StreamConfig, created time.Time, is Topic) (map[string]*string, error)
	// Prefix returns the part of a topic's subjects that its keys omit.
	Prefix(t Topic) string

	// Count returns how many records a stream has, and their bytes as max_bytes counts them.
	Count(ctx context.Context, t Topic) (records, bytes int64, _ error)
	// Read returns some of a stream's records from an offset on, and none at its end.
	Read(ctx context.Context, t Topic, from record.Offset, limit int) ([]record.Record, error)
	// Align removes what the original no longer has. Error: ErrNotMirrored.
	Align(ctx context.Context, t Topic, a stream.Align) (stream.Removed, error)
	// Overdue returns some of the schedules from an offset on that are due by a time, and none after the last.
	Overdue(ctx context.Context, t Topic, from record.Offset, by time.Time) ([]stream.Due, error)

	// CheckConsumer says why CopyConsumer would reject a consumer of a stream with these settings.
	CheckConsumer(of jsapi.StreamConfig, c jsapi.ConsumerConfig) error
	// Consumers returns the durable consumers of a stream, by name.
	Consumers(ctx context.Context, t Topic) (map[string]Consumer, error)
	// CopyConsumer creates or changes a consumer, so that it delivers from an offset on, and before snapshotEnd only the last message of each
	// subject. Errors: ErrGroupInUse, ErrNotMirrored.
	CopyConsumer(ctx context.Context, t Topic, c jsapi.ConsumerConfig, next, snapshotEnd record.Offset) error
	// DeleteConsumer deletes a consumer of a mirrored stream, if it exists. Error: ErrNotMirrored.
	DeleteConsumer(ctx context.Context, t Topic, name string) error
}

// Consumer is a consumer of the Target.
type Consumer struct {
	InUse     bool          // it has delivered records here, so it is no longer copied
	Delivered record.Offset // after its newest delivery, or where it begins
	Pending   int64         // messages that it has yet to deliver
}
