package nats

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	natsgo "github.com/nats-io/nats.go"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// inboxMessages is small, since the client has a buffer that is bounded in bytes.
const inboxMessages = 256

// Source returns the plugin nats-source, which reads a JetStream stream or subscribes to core NATS subjects.
func Source() connect.Plugin {
	return connect.Plugin{
		Name: "nats-source", Doc: "Reads a JetStream stream, or subscribes to core NATS subjects.", Guarantee: connect.ExactlyOnce,
		GuaranteeOf: func(c connect.Config) connect.Guarantee {
			if c["stream"] == "" {
				return connect.AtMostOnce
			}
			return connect.ExactlyOnce
		},
		KeyConverter: "bytes", ValueConverter: "bytes",
		Keys: keys(
			connect.Key{Name: "stream", Doc: "the JetStream stream; without one, the connector subscribes to subjects, at most once"},
			connect.Key{Name: "subjects", Type: connect.List, Doc: "the subjects, with * and >; with a stream, all subjects if not set"},
			connect.Key{Name: "topic", Required: true, Doc: "the destination topic"},
			messages.PayloadKey(),
		),
		Validate: validateSource,
		Check: func(ctx context.Context, t connect.Task) []connect.Problem {
			return check(ctx, t, func(c *connection) (err error) {
				if name := t.Config["stream"]; name != "" {
					_, err = findStream(ctx, c, name)
				}
				return err
			})
		},
		Tasks: func(c connect.Config, limit int) int {
			if c["stream"] != "" {
				return 1
			}
			return limit
		},
		Writes: func(c connect.Config) []string { return []string{c["topic"]} },
		CheckOffset: func(given connect.Config, _, _ connect.Position) error {
			if given["stream"] == "" {
				return history.ErrNoOffsets
			}
			return nil
		},
		Source: func(t connect.Task) connect.Source {
			if t.Config["stream"] != "" {
				return &streamSource{task: t, inbox: messages.NewInbox[stored](inboxMessages)}
			}
			return &coreSource{task: t, inbox: messages.NewInbox[*natsgo.Msg](inboxMessages)}
		},
	}
}

func validateSource(c connect.Config) []connect.Problem {
	stream, subjects := c["stream"], c.List("subjects")
	if stream == "" && len(subjects) == 0 {
		return connect.Problemf("stream", "is needed, or subjects: what is to be read")
	}
	if messages.Escape(stream, ` .*>/\`) != stream || len(stream) > 255 {
		return connect.Problemf("stream", "is not a valid name of a stream, which has no spaces, dots, slashes or wildcards")
	}
	for _, subject := range subjects {
		if !validSubject(subject, true) {
			return connect.Problemf("subjects", "%.100q is no subject: tokens between dots, without spaces, and > only at the end", subject)
		}
	}
	_, problems := servers(c)
	return problems
}

func newRecord(c connect.Config, subject string, header natsgo.Header, payload []byte) (connect.Record, int) {
	r := connect.Record{Topic: c["topic"], Key: data.Bytes([]byte(subject))}
	if payload == nil {
		payload = []byte{}
	}
	messages.SetPayload(&r, c, payload)
	for _, name := range slices.Sorted(maps.Keys(header)) {
		for _, value := range header[name] {
			r.Headers = append(r.Headers, record.Header{Key: name, Value: []byte(value)})
		}
	}
	return r, len(subject) + len(payload)
}

// coreSource subscribes to core NATS. The tasks of a connector form one queue group.
type coreSource struct {
	connection
	task          connect.Task
	inbox         *messages.Inbox[*natsgo.Msg]
	subscriptions []*natsgo.Subscription
	dropped       int64
	losses        messages.Losses
}

func (s *coreSource) Open(ctx context.Context, _ connect.Resume) error {
	if err := s.open(ctx, s.task, s.inbox.Fail); err != nil {
		return err
	}
	queue := "millstream-" + messages.Escape(s.task.Connector, " .*>%")
	if s.task.Preview {
		queue = "" // in the group it would take messages from the tasks
	}
	subjects := s.task.Config.List("subjects")
	for _, subject := range subjects {
		sub, err := s.client.QueueSubscribe(subject, queue, s.inbox.Put)
		if err != nil {
			return fmt.Errorf("subscribe to %s: %w", subject, err)
		}
		s.subscriptions = append(s.subscriptions, sub)
	}
	if err := s.flush(ctx); err != nil {
		return fmt.Errorf("subscribe to %s: %w", strings.Join(subjects, ", "), err)
	}
	return nil
}

func (s *coreSource) Read(ctx context.Context) ([]connect.Record, error) {
	var dropped int64
	for _, sub := range s.subscriptions {
		if n, err := sub.Dropped(); err == nil {
			dropped += int64(n)
		}
	}
	if dropped > s.dropped {
		s.task.Logger.Warn("messages come faster than they are written, and are dropped", "records", dropped-s.dropped)
		s.dropped = dropped
		s.losses.Add(s.task.Now(), "dropped", fmt.Sprintf("%d messages of %s came faster than they were written, and are lost: "+
			"raise tasks.max, or read a stream of JetStream", dropped, s.task.Config["subjects"]))
	}
	return s.inbox.Read(ctx, func(m *natsgo.Msg) (connect.Record, int) {
		return newRecord(s.task.Config, m.Subject, m.Header, m.Data)
	})
}

func (s *coreSource) Acked(context.Context, []connect.Position) error { return nil }

func (s *coreSource) Figures() map[string]int64 { return map[string]int64{"missed_records": s.dropped} }

// ReportTo implements history.Reporter.
func (s *coreSource) ReportTo(keep func(subject, warning string)) { s.losses.Keep = keep }

func (s *coreSource) Warnings() []string { return s.losses.Warnings(s.task.Now()) }

func (s *coreSource) Close() error {
	s.inbox.Fail(net.ErrClosed)
	s.close()
	return nil
}
