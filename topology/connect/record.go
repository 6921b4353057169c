package connect

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Record is a record that passes through a connector. Its trees and Headers may be shared, so copy them before changing them.
type Record struct {
	// Topic is the destination. In a sink it starts as Place.Topic, and after the transforms it names the table or the index.
	Topic      string
	Key, Value data.Value
	Headers    []record.Header
	Time       time.Time // if a source leaves it zero, the current time

	// Position is the source offset. A record with a Position and no Topic is not written; it only advances the source offset.
	Position Position
	// Bad is the reason why a source could not parse the record. The record goes to the dead letter queue, with its raw Key and
	// Value as text or bytes.
	Bad error

	// Place is where a sink read the record. A source may set Place.Number and Pinned to choose the partition.
	Place  Place
	Pinned bool
	// Digest is 16 hex digits of the stored timestamp, key, value and headers. With Place, it identifies a record even if the cluster has
	// gone back to a snapshot. It is set only for a Bookkeeper that is no Skipper.
	Digest string
	// StoredKey and StoredValue are the bytes in a sink's topic, before converters and transforms. They are valid during Write.
	//
	// Unstable: they are for the engine.
	StoredKey, StoredValue []byte
	// Warn lets a Step put a warning into the connector's status. It reveals no record data. Warn is set only during a Step, and may be nil.
	//
	// Unstable: it is for the engine.
	Warn func(warning string)
}

// Partition identifies a partition of a topic.
type Partition struct {
	Topic  string
	Number record.Partition
}

// Place is the topic, partition and offset of a record.
type Place struct {
	Partition
	Offset record.Offset
}

// Position is a source offset: a point in the data that a source reads.
type Position struct {
	// Where is the source partition: one ordered sequence, such as a file or a Kafka partition. One task reads it at a time. ""
	// means that the record has no source offset.
	Where string
	// At increases with each record of a source partition. A record that only advances the source offset may repeat the previous
	// value.
	At Mark
	// Note holds anything else that the source needs to resume after this record, such as a token. It is text, and must not be a
	// secret.
	Note string
	// Gone deletes the source partition's offset. It is set in a record that only advances the source offset.
	Gone bool
}

// Mark is an offset within a source partition: up to three numbers, the most significant first.
type Mark [3]uint64

// Compare returns a negative number if m is before o, zero if they are equal, and a positive number if m is after o.
func (m Mark) Compare(o Mark) int { return slices.Compare(m[:], o[:]) }
