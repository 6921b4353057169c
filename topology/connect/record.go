package connect

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Record is one record on its way in or out. Its trees and Headers may be shared: change copies.
type Record struct {
	// Topic is where it goes. For a sink it begins as Place.Topic, and names the table or the index after the transforms.
	Topic      string
	Key, Value data.Value
	Headers    []record.Header
	Time       time.Time // zero from a source: now

	// Position is where a source has it from. A record with a Position and without a Topic is not written: it only moves the position.
	Position Position
	// Bad is why a source cannot make sense of it. It goes to the dead letters, with its raw Key and Value as text or bytes.
	Bad error

	// Place is where a sink has it from. A source may set Place.Number, with Pinned, to choose the partition.
	Place  Place
	Pinned bool
}

// Partition names a partition.
type Partition struct {
	Topic  string
	Number record.Partition
}

// Place is where a record lies.
type Place struct {
	Partition
	Offset record.Offset
}

// Position is a point in what a source reads.
type Position struct {
	// Where names one ordered sequence, such as a file or a partition. One task reads it at a time. "": the record has no position.
	Where string
	// At grows with each record of a Where. A record that only moves the position may repeat the one before.
	At Mark
	// Note is what else the source needs to go on behind this record: a token, say. It is text, and no secret.
	Note string
	// Gone, in a record that only moves the position, has the Where forgotten.
	Gone bool
}

// Mark is up to three numbers, of which the first counts most.
type Mark [3]uint64

// Compare is negative where m comes before o, and positive where it comes behind.
func (m Mark) Compare(o Mark) int { return slices.Compare(m[:], o[:]) }
