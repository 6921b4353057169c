package jetstream

// The leader of a stream publishes the advisories about its consumers. The node that serves a request publishes those about streams.
// Subscribers get them like core messages, at most once. See advisory_capture.go for streams that store them.

import (
	"crypto/rand"
	"encoding/json"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// Events is the source of what happens to the queues of the streams that this node leads.
type Events interface {
	// HearEvents sets the function that receives them. It does not block. Nil means that this node has no use for them.
	HearEvents(hear func(topic string, p record.Partition, events []stream.Event))
}

// advisory is the JSON of all of JetStream's advisories.
type advisory struct {
	Type     string    `json:"type"`
	ID       string    `json:"id"`
	Time     time.Time `json:"timestamp"`
	Stream   string    `json:"stream"`
	Consumer string    `json:"consumer,omitempty"`
	Action   string    `json:"action,omitempty"`

	ConsumerSequence *uint64 `json:"consumer_seq,omitempty"`
	StreamSequence   uint64  `json:"stream_seq,omitempty"`
	Deliveries       int     `json:"deliveries,omitempty"`
	Reason           string  `json:"reason,omitempty"`
	Group            string  `json:"group,omitempty"`
	PinID            string  `json:"pinned_id,omitempty"`

	event string // the two tokens after nats.AdvisoryPrefix
	topic string

	capturedBy string // the stream that stores it
}

const advisoryTypePrefix = "io.nats.jetstream.advisory.v1."

// The advisories about streams.
var (
	streamCreated = advisory{event: "STREAM.CREATED", Type: advisoryTypePrefix + "stream_action", Action: "create"}
	streamUpdated = advisory{event: "STREAM.UPDATED", Type: advisoryTypePrefix + "stream_action", Action: "modify"}
	streamDeleted = advisory{event: "STREAM.DELETED", Type: advisoryTypePrefix + "stream_action", Action: "delete"}
)

func (a *advisory) subject() string {
	subject := nats.AdvisoryPrefix + a.event + "." + a.Stream
	if a.Consumer != "" {
		subject += "." + a.Consumer
	}
	return subject
}

func (a *advisory) message(headers ...record.Header) nats.Message {
	payload, _ := json.Marshal(a) // strings, numbers and the present time
	m := nats.Message{Subject: []byte(a.subject()), Payload: payload}
	if a.topic != a.Stream {
		headers = append(headers, record.Header{Key: nats.HeaderAdvisoryTopic, Value: []byte(a.topic)})
	}
	if len(headers) > 0 {
		m.Header = nats.AppendHeader(nil, headers)
	}
	return m
}

func (s *Service) startAdvisories(o *Options) {
	s.knowConsumerFeatures, s.captures = o.KnowConsumerFeatures, make(chan *advisory, maxWaitingCaptures)
	if s.knowConsumerFeatures == nil {
		s.knowConsumerFeatures = func() error { return nil }
	}
	s.spawn(s.captureAdvisories)
	if o.Events != nil {
		o.Events.HearEvents(s.adviseOfQueues)
	}
}

func (s *Service) adviseOfStream(a advisory, st *streamView) {
	a.Stream, a.topic = st.name, st.topic.Name
	s.advise(a)
}

// adviseOfQueues runs on the actor of a stream.
func (s *Service) adviseOfQueues(topic string, p record.Partition, events []stream.Event) {
	name := streamName(topic)
	if st := s.current().byName[name]; st != nil && len(st.topic.Partitions) > 1 {
		name += partitionMark + strconv.Itoa(int(p))
	}
	for i := range events {
		a := advisoryOf(&events[i])
		a.Stream, a.Consumer, a.topic = name, events[i].Queue, topic
		s.advise(a)
	}
}

func advisoryOf(e *stream.Event) (a advisory) {
	switch e.Kind {
	case stream.QueueCreated:
		a = advisory{event: "CONSUMER.CREATED", Type: advisoryTypePrefix + "consumer_action", Action: "create"}
	case stream.QueueDeleted:
		a = advisory{event: "CONSUMER.DELETED", Type: advisoryTypePrefix + "consumer_action", Action: "delete"}
	case stream.Pinned:
		a = advisory{event: "CONSUMER.PINNED", Type: advisoryTypePrefix + "consumer_group_pinned", Group: e.Group, PinID: e.PinID}
	case stream.Unpinned:
		a = advisory{event: "CONSUMER.UNPINNED", Type: advisoryTypePrefix + "consumer_group_unpinned", Group: e.Group, Reason: e.Reason}
	case stream.RecordAbandoned:
		a = advisory{event: "CONSUMER.MAX_DELIVERIES", Type: advisoryTypePrefix + "max_deliver"}
		if r := e.Record; r.Rejected {
			a = advisory{
				event: "CONSUMER.MSG_TERMINATED", Type: advisoryTypePrefix + "terminated", ConsumerSequence: new(r.Sequence), Reason: r.Reason,
			}
		}
		a.StreamSequence, a.Deliveries = sequenceOf(e.Record.Offset), e.Record.Deliveries
	}
	return a
}

// advise publishes an advisory, if a subscriber or a stream wants it. It does not block.
func (s *Service) advise(a advisory) {
	subject := a.subject()
	heard, _ := s.sender.Listening(subject)
	st := s.capturing(subject)
	// A node of 0.3.0 would check neither the ACLs of its subscribers nor those for capturing.
	if !heard && st == nil || s.knowConsumerFeatures() != nil {
		return
	}
	a.ID, a.Time = rand.Text(), s.wall().UTC()
	if heard {
		m := a.message()
		s.sender.Send([]router.Outgoing{{To: m.Subject, Advisory: true, Message: m}})
	}
	if st != nil {
		a.capturedBy = st.name
		s.enqueueCapture(a)
	}
}
