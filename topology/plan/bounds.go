package plan

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Bounds are what a bounded run reads of a topic: in each partition the offsets from From on that are below To.
type Bounds struct{ From, To Bound }

// Bound is a place in each partition of a topic. The zero value is their start.
type Bound struct {
	Kind    BoundKind
	Offset  record.Offset                      // of BoundOffset
	Offsets map[record.Partition]record.Offset // of BoundOffsets; a partition that is not named has no bound on that side
	Time    time.Time                          // of BoundTime
}

// BoundKind says how a place is named.
type BoundKind uint8

// The kinds.
const (
	BoundStart   BoundKind = iota // the oldest record that is there
	BoundEnd                      // behind the newest committed record, when the run begins
	BoundOffset                   // the same offset in all partitions
	BoundOffsets                  // an offset for each
	BoundTime                     // the first record whose timestamp is not before a time
)

// String names the bounds. Runs are told apart by these words, so they stay as they are.
func (b Bounds) String() string { return "from " + b.From.String() + " to " + b.To.String() }

// String names the place.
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

// Finishing is an Instance that can give out what waits in it, because its input is over.
type Finishing interface {
	Instance

	// Finish does the next part of that, and reports whether it has done anything: it is called until it has not. Stream time moves on
	// as far as something waits for it. With lastTurns every schedule is called once more; none goes on. A call is to be undone where
	// it ends with an error.
	Finish(lastTurns bool) (did bool, err error)
}
