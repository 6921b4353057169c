package nats

// A mirror only asks the other system questions. It creates no consumer, which would take messages from a work queue, keep them in a stream
// with interest retention, and count against max_consumers. Direct gets are not used either: a stale replica or a mirror may respond.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/proto/nats/jsapi"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	requestTimeout = 10 * time.Second
	// maxResponseBytes bounds the responses to one call of source.next, unless it asks for one message.
	maxResponseBytes = 16 << 20
	// maxSequence leaves room for what is written after the promotion.
	maxSequence = 1 << 61
)

// JetStream's error codes.
const (
	codeNoMessage = 10037
	codeNoStream  = 10059
)

var (
	errNoStream = errors.New("the source has no such stream")
	errTooMuch  = errors.New("the responses are too large")
)

// source is the JetStream API of the other system. It is safe for concurrent use.
type source struct{ client *natsgo.Conn }

type response struct {
	Error *struct {
		Code        int    `json:"err_code"`
		Description string `json:"description"`
	} `json:"error"`
}

func (r response) err() error {
	switch {
	case r.Error == nil:
		return nil
	case r.Error.Code == codeNoStream:
		return errNoStream
	}
	return fmt.Errorf("the source responds: %.300s", r.Error.Description)
}

// ask sends a request to what follows $JS.API., and decodes the response.
func (s source) ask(ctx context.Context, subject string, request any, into interface{ err() error }) error {
	body, _ := json.Marshal(request) // maps of numbers and booleans
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	m, err := s.client.RequestWithContext(limited, jetstream.DefaultAPIPrefix+subject, body)
	if err != nil {
		return unanswered(ctx, subject, err)
	}
	if err := json.Unmarshal(m.Data, into); err != nil {
		return fmt.Errorf("read the source's response to %s: %w", subject, err)
	}
	return into.err()
}

func unanswered(ctx context.Context, subject string, err error) error {
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, natsgo.ErrNoResponders):
		return errors.New("JetStream does not respond at the source: is it turned on for the account of the mirror's user?")
	}
	return fmt.Errorf("the source does not respond to %s: %w", subject, err)
}

func (s source) names(ctx context.Context) (all []string, _ error) {
	for {
		var page struct {
			response
			Total   int      `json:"total"`
			Streams []string `json:"streams"`
		}
		if err := s.ask(ctx, "STREAM.NAMES", map[string]int{"offset": len(all)}, &page); err != nil {
			return nil, err
		}
		if all = append(all, page.Streams...); len(page.Streams) == 0 || len(all) >= page.Total {
			return all, nil
		}
	}
}

// original is a stream of the source at one moment.
type original struct {
	response
	RawConfig json.RawMessage   `json:"config"`
	State     jsapi.StreamState `json:"state"`
	Created   time.Time         `json:"created"`
	Time      time.Time         `json:"ts"` // of this description, by the source's clock
	Cluster   *struct {
		Leader string `json:"leader"`
	} `json:"cluster"`

	config  jsapi.StreamConfig // without what dropped names
	dropped []string           // settings that are not carried over
}

// first is the offset of the oldest message, or end.
func (o *original) first() record.Offset {
	return min(record.Offset(max(o.State.FirstSeq, 1)-1), o.end())
}
func (o *original) end() record.Offset { return record.Offset(o.State.LastSeq) }

// describe lists the deleted sequences on request. Error: errNoStream.
func (s source) describe(ctx context.Context, name string, deleted bool) (*original, error) {
	o := new(original)
	if err := s.ask(ctx, "STREAM.INFO."+name, map[string]bool{"deleted_details": deleted}, o); err != nil {
		return nil, err
	}
	return o, o.read(name)
}

func (o *original) read(name string) error {
	switch err := json.Unmarshal(o.RawConfig, &o.config); {
	case err != nil:
		return stopped("its settings cannot be read: %v; exclude it from the mirror", err)
	case o.config.Name != name:
		return fmt.Errorf("the source describes another stream than %s", name)
	case o.Cluster != nil && o.Cluster.Leader == "": // a replica has responded, and may lag
		return errors.New("the stream has no leader at the source")
	case max(o.State.FirstSeq, o.State.LastSeq) > maxSequence:
		return stopped("its sequences are over %d; exclude it from the mirror", uint64(maxSequence))
	}
	c := &o.config
	if c.Mirror != nil {
		o.dropped = append(o.dropped, "mirror")
	}
	if len(c.Sources) > 0 {
		o.dropped = append(o.dropped, "sources")
	}
	c.Mirror, c.Sources, c.MirrorDirect, c.Placement, c.Template = nil, nil, false, nil, ""
	if field := unknownField(o.RawConfig, new(jsapi.StreamConfig)); field != "" {
		o.dropped = append(o.dropped, field)
	}
	return nil
}

// unknownField names a field of a JSON object that a type lacks; "" for none.
func unknownField(object []byte, into any) string {
	in := json.NewDecoder(bytes.NewReader(object))
	in.DisallowUnknownFields()
	if err := in.Decode(into); err != nil {
		_, field, _ := strings.Cut(err.Error(), "unknown field ")
		return fmt.Sprintf("%.100s", strings.Trim(field, `"`))
	}
	return ""
}

// originalConsumer is a consumer of the source.
type originalConsumer struct {
	Name        string             `json:"name"`
	RawConfig   json.RawMessage    `json:"config"`
	Created     time.Time          `json:"created"`
	Pending     int64              `json:"num_pending"`
	Delivered   jsapi.SequenceInfo `json:"delivered"`
	AckFloor    jsapi.SequenceInfo `json:"ack_floor"`
	AckPending  int                `json:"num_ack_pending"`
	Redelivered int                `json:"num_redelivered"` // includes what has exhausted max_deliver, unless that is 1
	Waiting     int                `json:"num_waiting"`
	PushBound   bool               `json:"push_bound"`

	config      jsapi.ConsumerConfig
	unreadable  error
	snapshotEnd record.Offset // see findSnapshotEnd
}

// next is the offset after the ack floor. Without a message in flight it is after the last delivery, since the floor of a consumer that has
// not acknowledged anything is 0 wherever it begins.
func (c *originalConsumer) next() record.Offset {
	floor := c.AckFloor.Stream
	if c.AckPending == 0 {
		floor = max(floor, c.Delivered.Stream)
	}
	return record.Offset(min(floor, maxSequence))
}

// durable includes a consumer that has only a name, if it outlasts its client by long.
func (c *originalConsumer) durable() bool {
	return c.unreadable != nil || c.config.Durable != "" || !c.config.MemoryStorage && c.config.InactiveThreshold >= time.Hour
}

func (s source) consumers(ctx context.Context, name string) (all []originalConsumer, _ error) {
	for total := -1; len(all) != total; {
		var page struct {
			response
			Total     int                `json:"total"`
			Consumers []originalConsumer `json:"consumers"`
			Missing   []string           `json:"missing"`
		}
		switch err := s.ask(ctx, "CONSUMER.LIST."+name, map[string]int{"offset": len(all)}, &page); {
		case err != nil:
			return nil, err
		case len(page.Missing) > 0:
			return nil, fmt.Errorf("consumer %.255s does not respond at the source", page.Missing[0])
		case total >= 0 && page.Total != total, len(page.Consumers) == 0 && len(all) < page.Total: // a page may have skipped one
			return nil, errors.New("the consumers have changed at the source while they were listed")
		}
		all = append(all, page.Consumers...)
		total = max(page.Total, len(all))
	}
	for i := range all {
		c := &all[i]
		c.unreadable = json.Unmarshal(c.RawConfig, &c.config)
		c.config.Name = c.Name
	}
	return all, nil
}

// message is a message of the source, with the header block as it is stored.
type message struct {
	Subject  string    `json:"subject"`
	Sequence uint64    `json:"seq"`
	Header   []byte    `json:"hdrs"`
	Payload  []byte    `json:"data"`
	Time     time.Time `json:"time"`
}

func (m *message) offset() record.Offset { return record.Offset(min(m.Sequence, maxSequence+1)) - 1 }
func (m *message) size() int             { return len(m.Subject) + len(m.Header) + len(m.Payload) }

// next returns for each offset the first message from there on, or nil. The requests are in flight together. Errors: errTooMuch,
// errNoStream.
func (s source) next(ctx context.Context, name string, offsets []record.Offset) ([]*message, error) {
	subject, inbox := "STREAM.MSG.GET."+name, s.client.NewInbox()+"."
	sub, err := s.client.SubscribeSync(inbox + "*")
	if err != nil {
		return nil, unanswered(ctx, subject, err)
	}
	defer func() { _ = sub.Unsubscribe() }() // it fails only with the connection
	if len(offsets) > 1 {
		err = sub.SetPendingLimits(-1, maxResponseBytes)
	}
	for i := 0; i < len(offsets) && err == nil; i++ {
		request := fmt.Appendf(nil, `{"seq":%d,"next_by_subj":">"}`, offsets[i]+1)
		err = s.client.PublishRequest(jetstream.DefaultAPIPrefix+subject, inbox+strconv.Itoa(i), request)
	}
	found, answered, size := make([]*message, len(offsets)), make([]bool, len(offsets)), 0
	for left := len(offsets); left > 0 && err == nil; {
		var m *natsgo.Msg
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		m, err = sub.NextMsgWithContext(limited)
		if cancel(); err != nil {
			break
		}
		i, bad := strconv.Atoi(strings.TrimPrefix(m.Subject, inbox))
		if bad != nil || i < 0 || i >= len(offsets) || answered[i] {
			continue
		}
		if size += len(m.Data); size > maxResponseBytes && len(offsets) > 1 {
			return nil, errTooMuch
		}
		if found[i], bad = readMessage(m.Data, offsets[i]); bad != nil {
			return nil, bad
		}
		answered[i], left = true, left-1
	}
	if errors.Is(err, natsgo.ErrSlowConsumer) && len(offsets) > 1 {
		return nil, errTooMuch
	} else if err != nil {
		return nil, unanswered(ctx, subject, err)
	}
	return found, nil
}

// readMessage returns nil only if the source says that it has no message from the offset on.
func readMessage(body []byte, from record.Offset) (*message, error) {
	var r struct {
		response
		Message *message `json:"message"`
	}
	switch err := json.Unmarshal(body, &r); {
	case err != nil:
		return nil, fmt.Errorf("read a message of the source: %w", err)
	case r.Error != nil && r.Error.Code == codeNoMessage:
		return nil, nil
	case r.Error != nil:
		return nil, r.err()
	case r.Message == nil || r.Message.offset() < from:
		return nil, fmt.Errorf("the source has responded with no message from sequence %d on, and with no error", from+1)
	}
	return r.Message, nil
}
