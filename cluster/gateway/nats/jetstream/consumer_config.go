package jetstream

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	js "github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

// deadLettersKey is the key of a consumer's metadata that names the topic for its dead letters.
const deadLettersKey = "millstream.dead_letters"

// consumerSettings is the consumer settings that the engine has no field for: queue.Config.Client. It is stored. The zero value
// is a durable pull consumer, which is how a queue created through another gateway appears.
type consumerSettings struct {
	Ephemeral   bool              `json:"ephemeral,omitempty"` // it has no durable name
	Description string            `json:"description,omitempty"`
	Metadata    map[string]string `json:"metadata,omitempty"`
	Replicas    int               `json:"num_replicas,omitempty"`
	Memory      bool              `json:"mem_storage,omitempty"`
	Sample      string            `json:"sample_freq,omitempty"`

	HeadersOnly    bool `json:"headers_only,omitempty"`
	ReplayOriginal bool `json:"replay_original,omitempty"`
	FilterList     bool `json:"filter_list,omitempty"` // its one filter was given as a list

	// Values that were set although the consumer has no acknowledgements.
	AckWait       time.Duration `json:"ack_wait,omitempty"`
	MaxAckPending int           `json:"max_ack_pending,omitempty"`

	MaxBatch   int           `json:"max_batch,omitempty"`
	MaxExpires time.Duration `json:"max_expires,omitempty"`
	MaxBytes   int           `json:"max_bytes,omitempty"`

	PriorityPolicy js.PriorityPolicy `json:"priority_policy,omitempty"`
	PriorityGroups []string          `json:"priority_groups,omitempty"`
	PinnedTTL      time.Duration     `json:"priority_timeout,omitempty"`

	DeliverSubject string        `json:"deliver_subject,omitempty"`
	DeliverGroup   string        `json:"deliver_group,omitempty"`
	Heartbeat      time.Duration `json:"idle_heartbeat,omitempty"`
	FlowControl    bool          `json:"flow_control,omitempty"`
	FlowAcks       bool          `json:"flow_acks,omitempty"` // the ack policy flow_control; the queue has queue.AckEach
	RateLimit      uint64        `json:"rate_limit_bps,omitempty"`
	InboxOf        string        `json:"inbox_of,omitempty"` // with authentication, the only user whose connections get what it pushes
}

// settingsOf parses queue.Config.Client. Other gateways may store anything there: what cannot be parsed counts as not set.
func settingsOf(client json.RawMessage) (s consumerSettings) {
	if len(client) == 0 || json.Unmarshal(client, &s) != nil || s.DeliverSubject != "" && !validDeliverSubject(s.DeliverSubject) {
		return consumerSettings{}
	}
	s.Heartbeat = max(s.Heartbeat, 0)
	if s.Heartbeat > 0 {
		s.Heartbeat = max(s.Heartbeat, minHeartbeat)
	}
	return s
}

// encode returns nil for the zero value, so that a queue is the same whichever gateway created it.
func (s *consumerSettings) encode() json.RawMessage {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(s); err != nil || b.String() == "{}\n" {
		return nil
	}
	return bytes.TrimSpace(b.Bytes())
}

// consumer is a queue as a consumer, at one version of its settings.
type consumer struct {
	consumerSettings
	st      *streamView
	name    string
	queue   queue.Config
	created time.Time
	version uint64 // stream.Taken.Version, once a pump has seen it
}

func consumerOf(st *streamView, d *queue.Description) *consumer {
	return &consumer{consumerSettings: settingsOf(d.Config.Client), st: st, name: d.Name, queue: d.Config, created: d.Created}
}

func (c *consumer) key() consumerKey { return consumerKey{c.st.name, c.name} }

func (c *consumer) note() consumerNote {
	return consumerNote{Stream: c.st.name, Consumer: c.name, Subject: c.DeliverSubject, Group: c.DeliverGroup, Idle: c.queue.Idle}
}

// JetStream's policies, indexed by the engine's.
var (
	deliverPolicies = []js.DeliverPolicy{
		queue.StartFirst: js.DeliverAllPolicy, queue.StartNew: js.DeliverNewPolicy, queue.StartLast: js.DeliverLastPolicy,
		queue.StartLastPerSubject: js.DeliverLastPerSubjectPolicy, queue.StartOffset: js.DeliverByStartSequencePolicy,
		queue.StartTime: js.DeliverByStartTimePolicy,
	}
	ackPolicies = []js.AckPolicy{queue.AckEach: js.AckExplicitPolicy, queue.AckUpTo: js.AckAllPolicy, queue.AckNone: js.AckNonePolicy}
)

// earliest represents a start at the zero time, which a queue would read as unset. No record lies between the two.
var earliest = time.Time{}.Add(time.Nanosecond)

// queueConfig translates settings that have their defaults and were checked.
func queueConfig(c *js.ConsumerConfig) queue.Config { return queueConfigFor(c, "") }

// queueConfigFor is queueConfig with consumerSettings.InboxOf.
func queueConfigFor(c *js.ConsumerConfig, inboxOf string) queue.Config {
	s := consumerSettings{
		Ephemeral: c.Durable == "", Description: c.Description, Metadata: maps.Clone(c.Metadata), Replicas: c.Replicas,
		Memory: c.MemoryStorage, Sample: c.SampleFrequency, HeadersOnly: c.HeadersOnly,
		ReplayOriginal: c.ReplayPolicy == js.ReplayOriginalPolicy, FilterList: len(c.FilterSubjects) == 1,
		MaxBatch: c.MaxRequestBatch, MaxExpires: c.MaxRequestExpires, MaxBytes: c.MaxRequestMaxBytes,
		DeliverSubject: c.DeliverSubject, DeliverGroup: c.DeliverGroup, Heartbeat: c.IdleHeartbeat, FlowControl: c.FlowControl,
		RateLimit: c.RateLimit, InboxOf: inboxOf, PriorityPolicy: c.PriorityPolicy, PriorityGroups: c.PriorityGroups, PinnedTTL: c.PinnedTTL,
	}
	q := queue.Config{
		Filters: filtersOf(c), Start: queue.Start(slices.Index(deliverPolicies, c.DeliverPolicy)),
		Acks: queue.Acks(slices.Index(ackPolicies, c.AckPolicy)), AckWait: c.AckWait, Backoff: c.BackOff,
		MaxDeliveries: max(c.MaxDeliver, 0), DeadLetters: c.Metadata[deadLettersKey], MaxOut: c.MaxAckPending,
		MaxWaiting: c.MaxWaiting, Idle: c.InactiveThreshold, Transient: s.Ephemeral && s.Memory,
	}
	if c.OptStartSeq > 0 {
		q.StartOffset = offsetOfSequence(c.OptStartSeq)
	}
	if c.OptStartTime != nil {
		q.StartTime = c.OptStartTime.UTC()
		if q.StartTime.IsZero() {
			q.StartTime = earliest
		}
	}
	if c.PauseUntil != nil {
		q.PausedUntil = c.PauseUntil.UTC()
	}
	if c.AckPolicy == js.AckFlowControlPolicy {
		q.Acks, s.FlowAcks = queue.AckEach, true
	}
	if q.Acks == queue.AckNone {
		s.AckWait, s.MaxAckPending = c.AckWait, c.MaxAckPending
	}
	// Clients send back what servers have added to the metadata.
	for _, key := range [...]string{deadLettersKey, "_nats.req.level", "_nats.ver", "_nats.level"} {
		delete(s.Metadata, key)
	}
	q.Client = s.encode()
	return q
}

// offsetOfSequence returns the offset of a stream sequence above 0. An unreachably large sequence stays unreachable.
func offsetOfSequence(sequence uint64) record.Offset { return record.Offset(min(sequence, 1<<62) - 1) }

func filtersOf(c *js.ConsumerConfig) []string {
	if c.FilterSubject != "" {
		return []string{c.FilterSubject}
	}
	return c.FilterSubjects
}

// config returns the settings as clients see them.
func (c *consumer) config() js.ConsumerConfig {
	q := &c.queue
	out := js.ConsumerConfig{
		Name: c.name, Description: c.Description, DeliverPolicy: deliverPolicies[q.Start], AckPolicy: ackPolicies[q.Acks],
		AckWait: q.AckWait, MaxDeliver: q.MaxDeliveries, BackOff: q.Backoff, RateLimit: c.RateLimit, SampleFrequency: c.Sample,
		MaxAckPending: q.MaxOut, HeadersOnly: c.HeadersOnly, MaxRequestBatch: c.MaxBatch, MaxRequestExpires: c.MaxExpires,
		MaxRequestMaxBytes: c.MaxBytes, InactiveThreshold: q.Idle, Replicas: c.Replicas, MemoryStorage: c.Memory || q.Transient,
		Metadata: maps.Clone(c.Metadata), DeliverSubject: c.DeliverSubject, DeliverGroup: c.DeliverGroup,
		FlowControl: c.FlowControl, IdleHeartbeat: c.Heartbeat,
		PriorityPolicy: c.PriorityPolicy, PriorityGroups: c.PriorityGroups, PinnedTTL: c.PinnedTTL,
	}
	if c.FlowAcks {
		out.AckPolicy, out.AckWait = js.AckFlowControlPolicy, 0
	}
	if !c.Ephemeral {
		out.Durable = c.name
	}
	out.FilterSubjects = q.Filters
	if len(q.Filters) == 1 && !c.FilterList {
		out.FilterSubject, out.FilterSubjects = q.Filters[0], nil
	}
	switch q.Start {
	case queue.StartOffset:
		out.OptStartSeq = sequenceOf(q.StartOffset)
	case queue.StartTime:
		out.OptStartTime = utcOrNil(q.StartTime)
		if q.StartTime.Equal(earliest) {
			out.OptStartTime = new(time.Time)
		}
	default:
	}
	out.PauseUntil = utcOrNil(q.PausedUntil)
	if out.MaxDeliver == 0 {
		out.MaxDeliver = -1
	}
	if q.Acks == queue.AckNone {
		out.AckWait, out.MaxAckPending = c.AckWait, c.MaxAckPending
	}
	if c.ReplayOriginal {
		out.ReplayPolicy = js.ReplayOriginalPolicy
	}
	if c.DeliverSubject == "" {
		out.MaxWaiting = q.MaxWaiting
	}
	if q.DeadLetters != "" {
		if out.Metadata == nil {
			out.Metadata = map[string]string{}
		}
		out.Metadata[deadLettersKey] = q.DeadLetters
	}
	return out
}

func utcOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	t = t.UTC()
	return &t
}
