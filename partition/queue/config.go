package queue

import (
	"encoding/json"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Acks says what ends a delivery.
type Acks uint8

// The ways to acknowledge.
const (
	AckEach Acks = iota // each record by itself
	AckUpTo             // an acknowledgement counts for all earlier records too
	AckNone             // a record is done when it is delivered
)

// Start says where a new queue begins.
type Start uint8

// The places to begin.
const (
	StartFirst          Start = iota // at the oldest record
	StartNew                         // behind the newest
	StartLast                        // at the newest that passes the filters
	StartLastPerSubject              // with the newest of each subject, then all that follow
	StartOffset                      // at Config.StartOffset
	StartTime                        // at the first that is not older than Config.StartTime
)

// Defaults of a Config.
const (
	DefaultAckWait    = 30 * time.Second
	DefaultMaxOut     = 1000
	DefaultMaxWaiting = 512
)

// Config is what a queue is made with. Zero values are the defaults. Acks, the start and Transient never change.
type Config struct {
	Filters []string // subjects with wildcards, which do not overlap; none: all records

	Start       Start
	StartOffset record.Offset
	StartTime   time.Time

	Acks          Acks
	AckWait       time.Duration   // after which a record that is out is delivered again
	Backoff       []time.Duration // instead of AckWait, by the number of the delivery; the last one repeats
	MaxDeliveries int             // after which a record is given up; 0: never
	DeadLetters   string          // the topic that gets a copy of what is given up; empty: none
	MaxOut        int             // records that may be out at one time; -1: as many as the engine allows
	MaxWaiting    int             // takes that may wait at one time

	PausedUntil time.Time     // nothing is delivered before
	Idle        time.Duration // the queue is deleted when nobody has used it for so long; 0: never
	Transient   bool          // it has no rows, and ends with the term of the partition's leader

	Client json.RawMessage `json:",omitempty"` // what a client has set and the engine has no use for
}
