package config

import (
	"encoding/json"
	"math"
	"time"
)

// KeyStream is the topic key that holds a Stream, as JSON.
const KeyStream = "stream.config"

// QueuesTopic is the internal topic that holds what queues and streams must remember. The cluster makes it, with
// QueuesPartitions partitions, when it is first needed.
const (
	QueuesTopic      = "__queue_state"
	QueuesPartitions = 8
)

// Retention says what, beside the limits, takes a record out of a stream.
type Retention string

// The kinds of retention.
const (
	RetainToLimits Retention = ""          // nothing
	RetainInterest Retention = "interest"  // every queue that it is meant for has acknowledged it, or there is none
	RetainWork     Retention = "workqueue" // the one queue that it is meant for has acknowledged it
)

// Stream binds subjects to a topic of one partition, and says what the stream keeps of it. A limit of 0 is none. How old
// records may get is retention.ms. It is immutable.
type Stream struct {
	Subjects []string  `json:"subjects"`
	Prefix   string    `json:"prefix,omitempty"` // what keys leave out of subjects; it never changes
	Created  time.Time `json:"created,omitzero"`

	Retention      Retention `json:"retention,omitempty"`
	MaxRecords     int64     `json:"max_records,omitempty"`
	MaxBytes       int64     `json:"max_bytes,omitempty"`
	MaxPerSubject  int64     `json:"max_per_subject,omitempty"`
	MaxRecordBytes int32     `json:"max_record_bytes,omitempty"` // of headers and value; the NATS door checks it
	MaxQueues      int       `json:"max_queues,omitempty"`

	// At a limit the oldest records go. With DiscardNew, MaxRecords and MaxBytes refuse the new one instead, and with
	// DiscardNewPerSubject so does MaxPerSubject. Only Publish is refused: what other doors write is there, and the oldest go.
	DiscardNew           bool `json:"discard_new,omitempty"`
	DiscardNewPerSubject bool `json:"discard_new_per_subject,omitempty"`

	DuplicateWindow time.Duration `json:"duplicate_window_ns,omitempty"` // how long a message id is remembered

	Sealed      bool `json:"sealed,omitempty"` // nothing is added or removed
	DenyDelete  bool `json:"deny_delete,omitempty"`
	DenyPurge   bool `json:"deny_purge,omitempty"`
	AllowRollup bool `json:"allow_rollup,omitempty"`
	AllowTTL    bool `json:"allow_ttl,omitempty"` // Nats-TTL counts; Millstream-TTL always does

	// MarkerTTL, if not 0, has a subject that loses its last record to age or to a time to live get a marker: a record with a null
	// value, which lives so long. It is at least MinMarkerTTL, and needs AllowTTL and AllowRollup.
	MarkerTTL time.Duration `json:"marker_ttl_ns,omitempty"`

	Client json.RawMessage `json:"client,omitempty"` // what a client has set and the engine has no use for
}

// MinMarkerTTL is the least Stream.MarkerTTL.
const MinMarkerTTL = time.Second

// Marks reports whether the stream writes subject delete markers. Nil does not.
func (s *Stream) Marks() bool { return s != nil && s.MarkerTTL > 0 && !s.Sealed }

// markerGraceMs is how much longer than retention.ms the log keeps the records of a stream that writes markers.
const markerGraceMs = 24 * 60 * 60 * 1000

// LogRetentionMs is the age at which the log lets go of records by itself, KeepAll for never. A stream that writes markers has to see
// its records when they are too old, also after its members were down, and then moves the log start itself.
func (t *Topic) LogRetentionMs() int64 {
	if t.RetentionMs > 0 && t.Stream.Marks() {
		return min(t.RetentionMs+markerGraceMs, math.MaxInt64/int64(time.Millisecond))
	}
	return t.RetentionMs
}

// Tended reports whether somebody has to follow the log all the time, to take out what the stream does not keep. All
// publishes to such a stream are decided on its index. Nil is not tended.
func (s *Stream) Tended() bool {
	return s != nil && (s.Retention != RetainToLimits || s.MaxRecords > 0 || s.MaxBytes > 0 || s.MaxPerSubject > 0 ||
		s.AllowRollup || s.AllowTTL || s.Sealed)
}
