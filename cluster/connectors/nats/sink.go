package nats

import (
	"context"
	"errors"
	"fmt"
	"strings"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// A server drops what a stream cannot accept at once, so the messages in flight are bounded.
	windowMessages = 1000
	windowBytes    = 8 << 20

	codeMessageTooLarge jetstream.ErrorCode = 10054
	codeHeaderTooLarge  jetstream.ErrorCode = 10097
)

// Sink returns the plugin nats-sink, which publishes records to JetStream or core NATS.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "nats-sink", Doc: "Publishes records to JetStream, or to core NATS.", KeyConverter: "bytes", ValueConverter: "bytes",
		GuaranteeOf: func(c connect.Config) connect.Guarantee {
			if !c.Bool("jetstream") {
				return connect.AtMostOnce
			}
			return connect.AtLeastOnce
		},
		Keys: keys(
			connect.Key{Name: "subject", Default: "${topic}", Doc: "the subject. " + messages.Placeholders},
			connect.Key{Name: "jetstream", Type: connect.Bool, Default: "true", Doc: "wait until a stream has stored each message"},
			connect.Key{Name: "key.header", Doc: "the header that carries the record's key"},
		),
		Validate: func(c connect.Config) []connect.Problem {
			_, problems := servers(c)
			if _, err := template(c); err != nil {
				problems = append(problems, connect.Problem{Key: "subject", Message: err.Error()})
			}
			if isControlHeader(c["key.header"]) {
				problems = append(problems, connect.Problem{Key: "key.header", Message: "must not begin with Nats-: those are the server's"})
			}
			return problems
		},
		Check: func(ctx context.Context, t connect.Task) []connect.Problem {
			return check(ctx, t, func(c *connection) error { return checkJetStream(ctx, c, t.Config) })
		},
		Sink: func(t connect.Task) connect.Sink { return &sink{task: t} },
	}
}

func template(c connect.Config) (messages.Template, error) {
	t, err := messages.ParseTemplate(c["subject"], func(s string) string { return messages.Escape(s, " .*>$%") })
	if err == nil && !validSubject(t.Sample(), false) {
		err = errors.New("is no subject to publish to: tokens between dots, without spaces and wildcards")
	}
	return t, err
}

func checkJetStream(ctx context.Context, c *connection, config connect.Config) error {
	if !config.Bool("jetstream") {
		return nil
	}
	js, err := jetstream.New(c.client, jetstream.WithDefaultTimeout(messages.Timeout))
	if err == nil {
		_, err = js.AccountInfo(ctx)
	}
	// A user who may only publish gets no response, which does not mean that the settings are wrong.
	if errors.Is(err, jetstream.ErrJetStreamNotEnabled) || errors.Is(err, jetstream.ErrJetStreamNotEnabledForAccount) {
		return connect.Problem{Key: "jetstream", Message: "the server has no JetStream: turn it on there, or set this to false"}
	}
	return nil
}

// isControlHeader reports whether the server acts on a header, such as Nats-Rollup, which empties a stream.
func isControlHeader(header string) bool { return strings.HasPrefix(strings.ToLower(header), "nats-") }

type sink struct {
	connection
	task    connect.Task
	subject messages.Template
	js      jetstream.JetStream // nil for core NATS
	connCtx context.Context     // ends with the connection, whose error is its cause
	end     context.CancelCauseFunc

	readings map[connect.Partition]string // without their branches
	losses   messages.Losses
	branches history.Branches
	duplicates
}

func (s *sink) Readings(names map[connect.Partition]string) {
	s.branches.Readings(names)
	s.readings = map[connect.Partition]string{}
	for p, name := range names {
		s.readings[p], _ = history.Split(name)
	}
}

// id returns the message ID, which includes the identifier from Readings. Otherwise a stream would drop, as duplicates, the
// records that another connector or a recreated or restored topic has at the same offsets.
func (s *sink) id(r *connect.Record) string {
	if reading := s.readings[r.Place.Partition]; reading != "" {
		return messages.Place(r) + "/" + reading + s.branches.Suffix(r.Place)
	}
	return messages.Place(r)
}

func (s *sink) Open(ctx context.Context, _ []connect.Partition) (err error) {
	s.connCtx, s.end = context.WithCancelCause(ctx)
	s.duplicates = newDuplicates(s.connCtx)
	if s.subject, err = template(s.task.Config); err != nil {
		return connect.Fatal(err)
	}
	if err = s.open(ctx, s.task, s.failed); err == nil && s.task.Config.Bool("jetstream") {
		s.js, err = jetstream.New(s.client, jetstream.WithPublishAsyncTimeout(messages.Timeout))
	}
	return err
}

type inFlight struct {
	index  int
	record *connect.Record
	answer jetstream.PubAckFuture
	ack    *jetstream.PubAck // nil until await, and for a rejected message
}

func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	defer messages.Interrupt(ctx, s.socket)()
	var refused connect.Refused
	var window []inFlight
	size := 0
	for i := range records {
		m, err := s.message(&records[i])
		if err != nil {
			refused = append(refused, connect.Refusal{Index: i, Err: err})
			continue
		}
		var answer jetstream.PubAckFuture
		if s.js == nil {
			err = s.client.PublishMsg(m)
		} else {
			answer, err = s.js.PublishMsgAsync(m, jetstream.WithRetryAttempts(0)) // a later attempt would be out of order
		}
		switch {
		case errors.Is(err, natsgo.ErrMaxPayload):
			refused = append(refused, connect.Refusal{Index: i, Err: fmt.Errorf("%w: it is %d bytes", err, s.client.MaxPayload())})
		case err != nil:
			return fmt.Errorf("publish: %w", err)
		case answer != nil:
			window, size = append(window, inFlight{index: i, record: &records[i], answer: answer}), size+len(m.Data)
		}
		if len(window) >= windowMessages || size >= windowBytes {
			if err := s.settle(window, &refused); err != nil {
				return err
			}
			window, size = window[:0], 0
		}
	}
	if err := s.settle(window, &refused); err != nil {
		return err
	}
	if s.js == nil {
		if err := s.flush(ctx); err != nil {
			return fmt.Errorf("publish: %w", err)
		}
	}
	return messages.Refusals(refused)
}

func (s *sink) await(window []inFlight, refused *connect.Refused) error {
	for i, m := range window {
		select {
		case window[i].ack = <-m.answer.Ok():
		case <-s.connCtx.Done():
			return fmt.Errorf("publish: %w", context.Cause(s.connCtx))
		case err := <-m.answer.Err():
			api, ok := errors.AsType[*jetstream.APIError](err)
			switch {
			case ok && (api.ErrorCode == codeMessageTooLarge || api.ErrorCode == codeHeaderTooLarge):
				*refused = append(*refused, connect.Refusal{Index: m.index, Err: err})
			case errors.Is(err, jetstream.ErrNoStreamResponse):
				return fmt.Errorf("publish to %s: %w: make a stream for these subjects", s.task.Config["subject"], err)
			default:
				return fmt.Errorf("publish: %w", err)
			}
		}
	}
	return nil
}

func (s *sink) Warnings() []string { return s.losses.Warnings(s.task.Now()) }

// ReportTo implements history.Reporter.
func (s *sink) ReportTo(keep func(subject, warning string)) { s.losses.Keep = keep }

func (s *sink) message(r *connect.Record) (*natsgo.Msg, error) {
	subject, err := s.subject.Fill(r)
	if err != nil {
		return nil, err
	}
	if !validSubject(subject, false) {
		return nil, fmt.Errorf("the subject would have an empty token, or more than %d bytes", maxSubjectBytes)
	}
	m := &natsgo.Msg{Subject: subject, Data: messages.Bytes(r.Value), Header: natsgo.Header{jetstream.MsgIDHeader: {s.id(r)}}}
	for _, h := range r.Headers {
		if h.Key != "" && !isControlHeader(h.Key) {
			m.Header.Add(headerName(h.Key), headerValue(h.Value))
		}
	}
	if name := s.task.Config["key.header"]; name != "" && r.Key.Tree != nil {
		m.Header.Set(headerName(name), headerValue(messages.Bytes(r.Key)))
	}
	if s.js != nil && r.Digest != "" {
		m.Header.Set(messages.DigestHeader, r.Digest)
	}
	return m, nil
}

// headerName percent-encodes the characters that a name cannot have.
func headerName(name string) string {
	var out []byte
	for _, b := range []byte(name) {
		if b <= ' ' || b > '~' || strings.IndexByte(`"(),/:;<=>?@[\]{}`, b) >= 0 {
			out = fmt.Appendf(out, "%%%02X", b)
		} else {
			out = append(out, b)
		}
	}
	return string(out)
}

func headerValue(value []byte) string { return messages.Escape(string(value), "") }

func (s *sink) Close() error {
	if s.js != nil {
		s.js.CleanupPublisher()
	}
	if s.close(); s.end != nil {
		s.end(nil)
	}
	return nil
}
