package queue

import (
	"encoding/json"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Acks is the acknowledgement policy.
type Acks uint8

// The acknowledgement policies.
const (
	AckEach Acks = iota // each record by itself
	AckUpTo             // an acknowledgement counts for all earlier records too
	AckNone             // a record is done when it is delivered
)

// Start is the deliver policy: where a new queue begins.
type Start uint8

// The deliver policies.
const (
	StartFirst          Start = iota // at the oldest record
	StartNew                         // after the newest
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

// Config is the settings of a queue. Zero values are the defaults. Acks, the start and Transient never change.
type Config struct {
	Filters []string // subjects with wildcards, of which none includes another; none: all records

	Start       Start
	StartOffset record.Offset
	StartTime   time.Time

	Acks          Acks
	AckWait       time.Duration   // after which an unacknowledged record is redelivered
	Backoff       []time.Duration // instead of AckWait, by the number of the delivery; the last one repeats
	MaxDeliveries int             // after which a record is given up; 0: never
	DeadLetters   string          // the dead-letter topic; empty: none
	MaxOut        int             // limit on unacknowledged records; -1: the engine's limit
	MaxWaiting    int             // takes that may wait at one time

	PausedUntil time.Time     // nothing is delivered before
	Idle        time.Duration // the queue is deleted after being unused for this long; 0: never
	Transient   bool          // it has no rows, and ends with the term of the partition's leader

	Client json.RawMessage `json:",omitempty"` // client settings that the engine stores but does not use
	Share  Share           `json:",omitzero"`
}
