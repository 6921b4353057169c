package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

// maxPacketBytes is what the protocol can carry.
const maxPacketBytes = 1<<28 - 1

// Sink returns the plugin mqtt-sink, which publishes records to an MQTT broker.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "mqtt-sink", Doc: "Publishes records to an MQTT broker.", KeyConverter: "bytes", ValueConverter: "bytes",
		Keys: keys(
			connect.Key{Name: "mqtt.topic", Default: "${topic}", Doc: "the topic at the broker. " + messages.Placeholders},
			connect.Key{Name: "retain", Type: connect.Bool, Default: "false", Doc: "the broker keeps the last message of each topic"},
		),
		Validate: func(c connect.Config) []connect.Problem {
			_, problems := server(c)
			if _, err := template(c); err != nil {
				problems = append(problems, connect.Problem{Key: "mqtt.topic", Message: err.Error()})
			}
			return problems
		},
		Check: check,
		Sink:  func(t connect.Task) connect.Sink { return &sink{task: t} },
	}
}

func template(c connect.Config) (messages.Template, error) {
	t, err := messages.ParseTemplate(c["mqtt.topic"], func(s string) string { return messages.Escape(s, "/+#$%") })
	if sample := t.Sample(); messages.Escape(sample, "+#") != sample {
		return t, errors.New("takes printable text without + and #, which are for filters")
	}
	return t, err
}

type sink struct {
	*connection
	task    connect.Task
	topic   messages.Template
	connCtx context.Context // ends with the connection, whose error is its cause
	end     context.CancelCauseFunc
}

func (s *sink) Open(ctx context.Context, _ []connect.Partition) (err error) {
	s.connCtx, s.end = context.WithCancelCause(ctx)
	if s.topic, err = template(s.task.Config); err != nil {
		return connect.Fatal(err)
	}
	hello := paho.Connect{ClientID: clientID(s.task, s.task.Number), CleanStart: true}
	if s.connection, err = dial(ctx, s.task, hello, func(*paho.Publish) {}, s.end); err != nil {
		return err
	}
	if problems := s.lacksQoS(); problems != nil {
		return problems[0]
	}
	if p := s.connack.Properties; p != nil && !p.RetainAvailable && s.task.Config.Bool("retain") {
		return connect.Problem{Key: "retain", Message: "the broker retains no messages"}
	}
	return nil
}

// Write uses the session directly, since the client's Publish either waits for each acknowledgement or reports none. The session
// allows as many messages in flight as the broker accepts.
func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	defer messages.Interrupt(ctx, s.socket)()
	silence := time.AfterFunc(messages.Timeout, func() { s.end(errors.New("the broker does not acknowledge")) })
	defer silence.Stop()
	var refused connect.Refused
	answers := make([]<-chan packets.ControlPacket, len(records))
	for i := range records {
		p, err := s.packet(&records[i])
		if err != nil {
			refused = append(refused, connect.Refusal{Index: i, Err: err})
			continue
		}
		if answers[i], err = s.session.AddToSession(s.connCtx, p); err == nil {
			_, err = p.WriteTo(s.socket)
		}
		if err != nil {
			return fmt.Errorf("publish: %w", cmp.Or(context.Cause(s.connCtx), err))
		}
		silence.Reset(messages.Timeout)
	}
	for i, answer := range answers {
		if answer == nil {
			continue
		}
		var ack *packets.Puback
		select {
		case p := <-answer:
			ack, _ = p.Content.(*packets.Puback)
		case <-s.connCtx.Done():
		}
		silence.Reset(messages.Timeout)
		switch {
		case ack == nil:
			return fmt.Errorf("publish: %w", cmp.Or(context.Cause(s.connCtx), paho.ErrConnectionLost))
		case ack.ReasonCode == packets.DisconnectPacketTooLarge: // mosquitto's response to a payload above its limit
			refused = append(refused, connect.Refusal{Index: i, Err: errors.New("the message is larger than the broker takes")})
		case ack.ReasonCode == packets.PubackTopicNameInvalid || ack.ReasonCode == packets.PubackPayloadFormatInvalid:
			refused = append(refused, connect.Refusal{Index: i, Err: errors.New(ack.Reason())})
		case ack.ReasonCode >= packets.PubackUnspecifiedError:
			return fmt.Errorf("the broker rejects a message with code %#x: %s", ack.ReasonCode, ack.Reason())
		}
	}
	return messages.Refusals(refused)
}

// packet rejects a message that would make a broker disconnect.
func (s *sink) packet(r *connect.Record) (*packets.Publish, error) {
	topic, err := s.topic.Fill(r)
	if err != nil {
		return nil, err
	}
	if len(topic) > maxText || strings.Count(topic, "/") > 200 {
		return nil, errors.New("the topic at the broker would be too long")
	}
	p := &packets.Publish{
		Topic: topic, QoS: 1, Retain: s.task.Config.Bool("retain"), Payload: messages.Bytes(r.Value), Properties: &packets.Properties{},
	}
	size := 13 + len(topic) + len(p.Payload) // with the longest lengths
	for _, h := range r.Headers {
		u := packets.User{Key: messages.Escape(h.Key, ""), Value: messages.Escape(string(h.Value), "")}
		if len(u.Key) > maxText || len(u.Value) > maxText {
			return nil, errors.New("a header is longer than a property of MQTT can be: leave it out with the transform DropHeaders")
		}
		p.Properties.User, size = append(p.Properties.User, u), size+5+len(u.Key)+len(u.Value)
	}
	limit := maxPacketBytes
	if w := s.connack.Properties; w != nil && w.MaximumPacketSize != nil {
		limit = int(min(*w.MaximumPacketSize, maxPacketBytes))
	}
	if size > limit {
		return nil, fmt.Errorf("the message has %d bytes, and the broker takes %d", size, limit)
	}
	return p, nil
}

func (s *sink) Close() error {
	if s.close(); s.end != nil {
		s.end(nil)
	}
	return nil
}
