package capturestate

import (
	"context"

	"github.com/millstream-io/millstream/topology/connect"
)

// Verifier is a Source that checks what its topics already hold.
type Verifier interface {
	// AttachReader is called before Open.
	AttachReader(TopicReader)
}

// TopicReader reads the topics that a source may write. Its methods block. RoundTrip and Replay use the task's transforms and
// converters, so the source must have no record in flight.
type TopicReader interface {
	// RoundTrip returns a record as Replay would after writing it, or nil if the transforms drop it.
	RoundTrip(r connect.Record) (*connect.Record, error)
	// Replay visits a topic's records, partition by partition. A missing topic has none. see must not retain the record.
	Replay(ctx context.Context, topic string, see func(*connect.Record) error) error
	// LeftTopics returns the connector of each topic that was captured until a deletion or a reset of the offsets.
	LeftTopics() map[string]string
	// LastWriters adds those of the topics that have a partition which ends with a change event.
	LastWriters(ctx context.Context) (map[string]string, error)
}
