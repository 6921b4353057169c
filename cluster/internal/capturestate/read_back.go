package capturestate

import (
	"context"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/internal/tempfile"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Verifier is a Source that checks what its topics already hold.
type Verifier interface {
	// AttachReader is called before Open. Without a Comparer, the source compares no tables.
	AttachReader(TopicReader, *Comparer)
}

// TopicReader reads the topics that a source may write. Its methods block.
type TopicReader interface {
	// LeftTopics returns the connector of each topic that was captured until a deletion or a reset of the offsets.
	LeftTopics() map[string]string
	// LastWriters adds those of the topics that have a partition which ends with a change event.
	LastWriters(ctx context.Context) (map[string]string, error)
	// Restored reports whether a topic comes from a backup. It fails until the restore has ended.
	Restored(ctx context.Context, topic string) (bool, error)
}

// Comparer is what a source needs from its node to compare tables with their topics.
type Comparer struct {
	Turn *Turn
	// Memory is the share of all connectors, in which a pass holds its keys. It may be nil.
	Memory *budget.Pool
	Disk   tempfile.Disk
	// Requests does not block, and is safe for concurrent use.
	Requests func() ComparisonRequests
	// Replayer may block.
	Replayer func() (Replayer, error)
	// Scrub takes secrets out of a text.
	Scrub func(string) string
}

// Replayer has the task's transforms and converters, in instances of its own, so that one goroutine can use it while records are
// written. Its methods block.
type Replayer interface {
	// Route returns the topic that the transforms give a record, or "" if they drop it.
	Route(r connect.Record) string
	// RoundTrip returns a record as Replay would after writing it, or nil if the transforms drop it. The result is valid until the next call.
	RoundTrip(r connect.Record) (*connect.Record, error)
	// Ends returns the end offset of each partition. A missing topic has none.
	Ends(ctx context.Context, topic string) ([]record.Offset, error)
	// Replay visits a topic's records, partition by partition, from 0 on. see must not retain the record. trimmed tells for each
	// partition whether its first records are deleted.
	Replay(ctx context.Context, topic string, see func(*Replayed) error) (trimmed []bool, err error)
}

// Replayed is a record of a topic. Its Value is null until DecodeValue is called. Bad is set if its key or its value cannot be decoded.
type Replayed struct {
	connect.Record
	// Displaced means that partitions were added since, and its key now leads to another one.
	Displaced   bool
	DecodeValue func()
}
