package config

import (
	"encoding/json"
	"math"
	"time"
)

// KeyStream is the topic key that holds a Stream, as JSON.
const KeyStream = "stream.config"

// QueuesTopic is the internal topic that holds the state of queues and streams. The cluster creates it, with QueuesPartitions
// partitions, on first use.
const (
	QueuesTopic      = "__queue_state"
	QueuesPartitions = 8
)

// Retention is the retention policy: what removes a record from a stream, in addition to the limits.
type Retention string

// The kinds of retention.
const (
	RetainToLimits Retention = ""          // nothing
	RetainInterest Retention = "interest"  // every matching queue has acknowledged it, or there is no such queue
	RetainWork     Retention = "workqueue" // the one matching queue has acknowledged it
)

// Stream binds subjects to a single-partition topic, and sets the stream's limits. A limit of 0 is no limit. The maximum age of
// records is retention.ms. It is immutable.
type Stream struct {
	Subjects []string  `json:"subjects"`
	Prefix   string    `json:"prefix,omitempty"` // the part of subjects that keys omit; it never changes
	Created  time.Time `json:"created,omitzero"`

	Retention      Retention `json:"retention,omitempty"`
	MaxRecords     int64     `json:"max_records,omitempty"`
	MaxBytes       int64     `json:"max_bytes,omitempty"`
	MaxPerSubject  int64     `json:"max_per_subject,omitempty"`
	MaxRecordBytes int32     `json:"max_record_bytes,omitempty"` // of headers and value; the NATS gateway checks it
	MaxQueues      int       `json:"max_queues,omitempty"`

	// At a limit the oldest records are removed. With DiscardNew, MaxRecords and MaxBytes reject the new record instead, and with
	// DiscardNewPerSubject so does MaxPerSubject. Only Publish is rejected: records from other gateways are stored, and displace
	// the oldest.
	DiscardNew           bool `json:"discard_new,omitempty"`
	DiscardNewPerSubject bool `json:"discard_new_per_subject,omitempty"`

	DuplicateWindow time.Duration `json:"duplicate_window_ns,omitempty"` // how long a message id is remembered

	Sealed      bool `json:"sealed,omitempty"` // nothing is added or removed
	DenyDelete  bool `json:"deny_delete,omitempty"`
	DenyPurge   bool `json:"deny_purge,omitempty"`
	AllowRollup bool `json:"allow_rollup,omitempty"`
	AllowTTL    bool `json:"allow_ttl,omitempty"` // Nats-TTL is honored; Millstream-TTL always is

	// MarkerTTL, if not 0, enables subject delete markers: a subject that loses its last record to age or to a time to live gets
	// a record with a null value and this time to live. It is at least MinMarkerTTL, and needs AllowTTL and AllowRollup.
	MarkerTTL time.Duration `json:"marker_ttl_ns,omitempty"`

	// What follows is unknown to 0.3.0; see NeedsPublishing.
	AllowAtomic    bool       `json:"allow_atomic,omitempty"`
	AllowBatched   bool       `json:"allow_batched,omitempty"`   // fast batches
	AllowCounter   bool       `json:"allow_counter,omitempty"`   // every publish is an increment
	AllowSchedules bool       `json:"allow_schedules,omitempty"` // it needs AllowRollup
	FirstSequence  uint64     `json:"first_sequence,omitempty"`  // where an empty log begins, as an offset + 1
	Transform      *Mapping   `json:"transform,omitempty"`       // of the subjects of publishes
	Republish      *Republish `json:"republish,omitempty"`
	AdvisoryOwner  *Owner     `json:"advisory_owner,omitempty"` // of the AdvisorySubjects

	Mirror  *StreamSource  `json:"mirror,omitempty"` // then there are no Subjects
	Sources []StreamSource `json:"sources,omitempty"`

	// Bare is set for the copy of a stream that had no Subjects or no DuplicateWindow, as with sources. Updates give it no default for them.
	Bare bool `json:"bare,omitempty"`

	// LateRollups says that an update has set AllowRollup, so the log may have rollups for which nobody was authorized. The cluster sets it.
	LateRollups bool `json:"late_rollups,omitempty"`

	Client json.RawMessage `json:"client,omitempty"` // client settings that the engine stores but does not use
}

// MinMarkerTTL is the minimum Stream.MarkerTTL.
const MinMarkerTTL = time.Second

// Marks reports whether the stream writes subject delete markers. Nil does not.
func (s *Stream) Marks() bool { return s != nil && s.MarkerTTL > 0 && !s.Sealed }

// markerGraceMs is how much longer than retention.ms the log keeps the records of a stream that writes markers.
const markerGraceMs = 24 * 60 * 60 * 1000

// LogRetentionMs is the age at which the log deletes records by itself, KeepAll for never. A stream that writes markers must
// still see its expired records, even after its nodes were down, and then moves the log start itself. So does a stream with sources,
// whose newest records say how far it has copied.
func (t *Topic) LogRetentionMs() int64 {
	if t.Stream.HasSources() && t.streamMovesLogStart() {
		return KeepAll
	}
	if t.RetentionMs > 0 && (t.Stream.Marks() || t.Stream.HasSources()) {
		return min(t.RetentionMs+markerGraceMs, math.MaxInt64/int64(time.Millisecond))
	}
	return t.RetentionMs
}

// Tended reports whether the stream's actor must follow the log continuously, to remove the records that the stream does not
// keep, or to act on new ones. All publishes to such a stream are decided on its index. Nil is not tended.
func (s *Stream) Tended() bool {
	return s != nil && (s.Retention != RetainToLimits || s.MaxRecords > 0 || s.MaxBytes > 0 || s.MaxPerSubject > 0 ||
		s.AllowRollup || s.AllowTTL || s.Sealed || s.AllowCounter || s.Republish != nil || s.FirstSequence > 0 ||
		s.IsMirror() || s.HasSources())
}
