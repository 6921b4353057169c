package plan

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Bounds is the range of a topic that a bounded run reads: in each partition, the offsets in [From, To).
type Bounds struct{ From, To Bound }

// Bound is an offset in each partition of a topic. The zero value is their start.
type Bound struct {
	Kind    BoundKind
	Offset  record.Offset                      // of BoundOffset
	Offsets map[record.Partition]record.Offset // of BoundOffsets; a partition that is not listed has no bound on that side
	Time    time.Time                          // of BoundTime
}

// BoundKind says how a Bound is specified.
type BoundKind uint8

// The kinds of bounds.
const (
	BoundStart   BoundKind = iota // the oldest retained record
	BoundEnd                      // after the newest committed record, when the run starts
	BoundOffset                   // the same offset in all partitions
	BoundOffsets                  // an offset for each partition
	BoundTime                     // the first record whose timestamp is not before a time
)

// String describes the bounds. Runs are identified by this text, so it must not change.
func (b Bounds) String() string { return "from " + b.From.String() + " to " + b.To.String() }

// String describes the bound.
func (b Bound) String() string {
	switch b.Kind {
	case BoundEnd:
		return "the end"
	case BoundOffset:
		return fmt.Sprintf("offset %d", b.Offset)
	case BoundOffsets:
		return "offsets " + fmt.Sprintf("%d", b.Offsets)[len("map"):]
	case BoundTime:
		return b.Time.UTC().Format(time.RFC3339Nano)
	}
	return "the start"
}

// Finishing is an Instance that can flush its pending results when its input has ended.
type Finishing interface {
	Instance

	// Finish flushes the next part, and reports whether it did anything; call it until it returns false. Stream time advances as
	// far as a timer waits for it. With lastTurns, every schedule is called one final time. If a call returns an error, the
	// caller must roll it back.
	Finish(lastTurns bool) (did bool, err error)
}
