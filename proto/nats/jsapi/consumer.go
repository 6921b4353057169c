package jsapi

import "time"

// ConsumerConfig is the settings of a consumer. With a DeliverSubject it is a push consumer.
type ConsumerConfig struct {
	Name        string            `json:"name,omitempty"`
	Durable     string            `json:"durable_name,omitempty"`
	Description string            `json:"description,omitempty"`
	Metadata    map[string]string `json:"metadata,omitempty"`

	FilterSubject  string        `json:"filter_subject,omitempty"`
	FilterSubjects []string      `json:"filter_subjects,omitempty"`
	DeliverPolicy  DeliverPolicy `json:"deliver_policy"`
	OptStartSeq    uint64        `json:"opt_start_seq,omitempty"`
	OptStartTime   *time.Time    `json:"opt_start_time,omitempty"`
	ReplayPolicy   ReplayPolicy  `json:"replay_policy"`
	HeadersOnly    bool          `json:"headers_only,omitempty"`
	PauseUntil     *time.Time    `json:"pause_until,omitempty"`

	AckPolicy       AckPolicy       `json:"ack_policy"`
	AckWait         time.Duration   `json:"ack_wait,omitempty"`
	BackOff         []time.Duration `json:"backoff,omitempty"`
	MaxDeliver      int             `json:"max_deliver,omitempty"`
	MaxAckPending   int             `json:"max_ack_pending,omitempty"`
	SampleFrequency string          `json:"sample_freq,omitempty"`

	Replicas          int           `json:"num_replicas"`
	MemoryStorage     bool          `json:"mem_storage,omitempty"`
	InactiveThreshold time.Duration `json:"inactive_threshold,omitempty"`

	// For pull consumers.
	MaxWaiting         int            `json:"max_waiting,omitempty"`
	MaxRequestBatch    int            `json:"max_batch,omitempty"`
	MaxRequestMaxBytes int            `json:"max_bytes,omitempty"`
	MaxRequestExpires  time.Duration  `json:"max_expires,omitempty"`
	PriorityPolicy     PriorityPolicy `json:"priority_policy,omitempty"`
	PriorityGroups     []string       `json:"priority_groups,omitempty"`
	PinnedTTL          time.Duration  `json:"priority_timeout,omitempty"`

	// For push consumers.
	DeliverSubject string        `json:"deliver_subject,omitempty"`
	DeliverGroup   string        `json:"deliver_group,omitempty"`
	IdleHeartbeat  time.Duration `json:"idle_heartbeat,omitempty"`
	FlowControl    bool          `json:"flow_control,omitempty"`
	RateLimit      uint64        `json:"rate_limit_bps,omitempty"`
}

// ConsumerInfo is the response to CONSUMER.CREATE and INFO.
type ConsumerInfo struct {
	Stream    string         `json:"stream_name"`
	Name      string         `json:"name"`
	Config    ConsumerConfig `json:"config"`
	Cluster   *ClusterInfo   `json:"cluster,omitempty"`
	Created   time.Time      `json:"created"`
	TimeStamp time.Time      `json:"ts"` // of the response

	Delivered      SequenceInfo `json:"delivered"`
	AckFloor       SequenceInfo `json:"ack_floor"`
	NumPending     uint64       `json:"num_pending"` // not delivered yet
	NumAckPending  int          `json:"num_ack_pending"`
	NumRedelivered int          `json:"num_redelivered"`
	NumWaiting     int          `json:"num_waiting"` // pulls

	PushBound      bool          `json:"push_bound,omitempty"`
	Paused         bool          `json:"paused,omitempty"`
	PauseRemaining time.Duration `json:"pause_remaining,omitempty"`

	PriorityGroups []PriorityGroupState `json:"priority_groups,omitempty"`
}

// PriorityGroupState says which client is pinned, if any.
type PriorityGroupState struct {
	Group          string    `json:"group"`
	PinnedClientID string    `json:"pinned_client_id,omitempty"`
	PinnedTS       time.Time `json:"pinned_ts"`
}

// SequenceInfo is a position, counted in deliveries and in the stream.
type SequenceInfo struct {
	Consumer uint64     `json:"consumer_seq"`
	Stream   uint64     `json:"stream_seq"`
	Last     *time.Time `json:"last_active,omitempty"`
}
