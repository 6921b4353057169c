package jsapi

import "time"

// StreamConfig is the settings of a stream. A limit of -1 means no limit.
type StreamConfig struct {
	Name        string            `json:"name"`
	Description string            `json:"description,omitempty"`
	Subjects    []string          `json:"subjects,omitempty"`
	Metadata    map[string]string `json:"metadata,omitempty"`

	Retention            RetentionPolicy      `json:"retention"`
	Discard              DiscardPolicy        `json:"discard"`
	DiscardNewPerSubject bool                 `json:"discard_new_per_subject,omitempty"`
	MaxAge               time.Duration        `json:"max_age"`
	MaxBytes             int64                `json:"max_bytes"`
	MaxMsgs              int64                `json:"max_msgs"`
	MaxMsgsPerSubject    int64                `json:"max_msgs_per_subject"`
	MaxMsgSize           int32                `json:"max_msg_size,omitempty"`
	MaxConsumers         int                  `json:"max_consumers"`
	ConsumerLimits       StreamConsumerLimits `json:"consumer_limits"`

	Storage     StorageType      `json:"storage"`
	Compression StoreCompression `json:"compression"`
	PersistMode PersistModeType  `json:"persist_mode,omitempty"`
	Replicas    int              `json:"num_replicas"`

	Duplicates             time.Duration `json:"duplicate_window,omitempty"`
	NoAck                  bool          `json:"no_ack,omitempty"`
	Sealed                 bool          `json:"sealed,omitempty"`
	DenyDelete             bool          `json:"deny_delete,omitempty"`
	DenyPurge              bool          `json:"deny_purge,omitempty"`
	AllowRollup            bool          `json:"allow_rollup_hdrs,omitempty"`
	AllowDirect            bool          `json:"allow_direct"`
	MirrorDirect           bool          `json:"mirror_direct"`
	AllowMsgTTL            bool          `json:"allow_msg_ttl,omitempty"`
	SubjectDeleteMarkerTTL time.Duration `json:"subject_delete_marker_ttl,omitempty"`

	FirstSeq           uint64            `json:"first_seq,omitempty"`
	SubjectTransform   *SubjectTransform `json:"subject_transform,omitempty"`
	RePublish          *RePublish        `json:"republish,omitempty"`
	AllowMsgCounter    bool              `json:"allow_msg_counter,omitempty"`
	AllowMsgSchedules  bool              `json:"allow_msg_schedules,omitempty"`
	AllowAtomicPublish bool              `json:"allow_atomic,omitempty"`
	AllowBatchPublish  bool              `json:"allow_batched,omitempty"`

	Mirror  *StreamSource   `json:"mirror,omitempty"`
	Sources []*StreamSource `json:"sources,omitempty"`

	// Unsupported features. They are parsed only to be rejected.
	Placement *Placement `json:"placement,omitempty"`
	Template  string     `json:"template_owner,omitempty"`
}

// SubjectTransform rewrites the subjects of messages before they are stored.
type SubjectTransform struct {
	Source      string `json:"src"`
	Destination string `json:"dest"`
}

// RePublish sends stored messages to core subscribers.
type RePublish struct {
	Source      string `json:"src,omitempty"`
	Destination string `json:"dest"`
	HeadersOnly bool   `json:"headers_only,omitempty"`
}

// StreamConsumerLimits bound the consumers of a stream, and are their defaults.
type StreamConsumerLimits struct {
	InactiveThreshold time.Duration `json:"inactive_threshold,omitempty"`
	MaxAckPending     int           `json:"max_ack_pending,omitempty"`
}

// Placement selects the servers that store a stream.
type Placement struct {
	Cluster string   `json:"cluster"`
	Tags    []string `json:"tags,omitempty"`
}

// StreamInfo is the response to STREAM.CREATE, UPDATE and INFO.
type StreamInfo struct {
	Config    StreamConfig `json:"config"`
	State     StreamState  `json:"state"`
	Cluster   *ClusterInfo `json:"cluster,omitempty"`
	Created   time.Time    `json:"created"`
	TimeStamp time.Time    `json:"ts"` // of the response

	Mirror     *StreamSourceInfo   `json:"mirror,omitempty"`
	Sources    []*StreamSourceInfo `json:"sources,omitempty"`
	Alternates []StreamAlternate   `json:"alternates,omitempty"`
}

// StreamState is what a stream holds. Sequences begin at 1.
type StreamState struct {
	Msgs        uint64    `json:"messages"`
	Bytes       uint64    `json:"bytes"`
	FirstSeq    uint64    `json:"first_seq"`
	LastSeq     uint64    `json:"last_seq"`
	FirstTime   time.Time `json:"first_ts"`
	LastTime    time.Time `json:"last_ts"`
	Consumers   int       `json:"consumer_count"`
	NumDeleted  int       `json:"num_deleted"` // between first and last
	NumSubjects uint64    `json:"num_subjects"`

	// Null unless they were requested.
	Deleted  []uint64          `json:"deleted"`
	Subjects map[string]uint64 `json:"subjects"`
}

// ClusterInfo describes the leader and the replicas of a stream or a consumer.
type ClusterInfo struct {
	Name     string      `json:"name,omitempty"`
	Leader   string      `json:"leader,omitempty"`
	Replicas []*PeerInfo `json:"replicas,omitempty"` // without the leader
}

// PeerInfo describes a follower.
type PeerInfo struct {
	Name    string        `json:"name"`
	Peer    string        `json:"peer"`
	Current bool          `json:"current"`
	Offline bool          `json:"offline,omitempty"`
	Active  time.Duration `json:"active"`        // since it was last heard from
	Lag     uint64        `json:"lag,omitempty"` // entries of the log
}
