package load

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/jsapi"
)

// NATS is the NATS door of a member, or any server with JetStream. A topic is a stream. A connection that breaks is not made again.
type NATS struct {
	Servers     []string
	TLS         *tls.Config // nil: only where the server wants it
	Login       nats.Credentials
	DialTimeout time.Duration // for each server, with the login
	Timeout     time.Duration // without any answer for so long, or up to twice that, a connection has failed
}

// Ping connects and logs in. It blocks. Error: also ErrNoTLS.
func (d NATS) Ping(ctx context.Context) error {
	c, err := d.connect(ctx, nil)
	if err == nil {
		c.Close()
	}
	return err
}

// call sends one request to JetStream, on a connection of its own. after is what follows the stream in the subject.
func (d NATS) call(ctx context.Context, operation, stream, after string, request, answer any) error {
	if !nats.ValidSubject(stream) || strings.ContainsAny(stream, ".*>") {
		return fault.New(fault.InvalidTopic, "a stream has no dot, blank, * or > in its name")
	}
	var body []byte
	if request != nil {
		body, _ = json.Marshal(request) // of our own types
	}
	c, err := d.connect(ctx, nil)
	if err != nil {
		return err
	}
	defer c.Close()
	text, err := c.await(ctx, "$JS.API."+operation+"."+stream+after, body)
	if err != nil || answer == nil {
		return err
	}
	return json.Unmarshal(text, answer)
}

// await is ask for who waits. A refusal of JetStream is an error.
func (c *natsConnection) await(ctx context.Context, subject string, data []byte) ([]byte, error) {
	var text []byte
	answered := make(chan error, 1)
	c.ask(subject, data, func(answer []byte, err error) {
		text = answer
		answered <- refusalIn(answer, err)
	})
	select {
	case err := <-answered:
		return text, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// refusalIn is err, or the error that an answer of JetStream holds.
func refusalIn(answer []byte, err error) error {
	if err != nil {
		return err
	}
	var a struct {
		Error *struct {
			Code        int
			Description string
		}
	}
	if err := json.Unmarshal(answer, &a); err != nil {
		return fmt.Errorf("the answer is not JetStream's: %w", err)
	}
	if a.Error == nil {
		return nil
	}
	code := fault.Unknown
	switch a.Error.Code {
	case http.StatusNotFound:
		code = fault.UnknownTopicOrPartition
	case http.StatusForbidden:
		code = fault.TopicDenied
	}
	return fault.New(code, "%s", a.Error.Description)
}

// Create makes streams on files, each with its name as the subject. Partitions do not exist.
func (d NATS) Create(ctx context.Context, _ int, topics ...string) error {
	for _, name := range topics {
		if err := d.call(ctx, "STREAM.CREATE", name, "", jsapi.StreamConfig{Name: name, Subjects: []string{name}}, nil); err != nil {
			return err
		}
	}
	return nil
}

// Delete removes streams.
func (d NATS) Delete(ctx context.Context, topics ...string) error {
	for _, name := range topics {
		if err := d.call(ctx, "STREAM.DELETE", name, "", nil, nil); err != nil {
			return err
		}
	}
	return nil
}

// natsStream is as much of a stream's description as is needed: a newer server may have settings that jsapi does not know.
type natsStream struct {
	Config struct{ Subjects []string }
	State  jsapi.StreamState
}

func (d NATS) describe(ctx context.Context, stream string) (s natsStream, err error) {
	err = d.call(ctx, "STREAM.INFO", stream, "", nil, &s)
	return s, err
}

// Length is how many messages a stream holds. Error: also fault.UnknownTopicOrPartition.
func (d NATS) Length(ctx context.Context, topic string) (records int64, err error) {
	s, err := d.describe(ctx, topic)
	return int64(s.State.Msgs), err
}

// subjectOf is a subject that passes a filter.
func subjectOf(filter string) string {
	tokens := strings.Split(filter, ".")
	for i, t := range tokens {
		if t == "*" || t == ">" {
			tokens[i] = "bench"
		}
	}
	return strings.Join(tokens, ".")
}

// Writer connects a publisher to the first subject of a stream.
func (d NATS) Writer(ctx context.Context, topic string) (Writer, error) {
	s, err := d.describe(ctx, topic)
	if err != nil {
		return nil, err
	}
	if len(s.Config.Subjects) == 0 || !nats.ValidFilter(s.Config.Subjects[0]) {
		return nil, fmt.Errorf("stream %s has no subjects to publish to: create the stream of that name, or leave the topic out", topic)
	}
	c, err := d.connect(ctx, nil)
	return natsWriter{c, subjectOf(s.Config.Subjects[0])}, err
}

type natsWriter struct {
	*natsConnection
	subject string
}

// Send publishes without waiting.
func (w natsWriter) Send(_ context.Context, value []byte, done func(error)) {
	w.ask(w.subject, value, func(answer []byte, err error) { done(refusalIn(answer, err)) })
}

// Put publishes and waits.
func (w natsWriter) Put(ctx context.Context, value []byte) error {
	_, err := w.await(ctx, w.subject, value)
	return err
}

// Reader connects a consumer of one stream that begins with the oldest messages.
func (d NATS) Reader(ctx context.Context, topics ...string) (Reader, error) {
	return d.reader(ctx, jsapi.DeliverAllPolicy, topics)
}

// ReaderFromEnd connects a consumer of one stream that begins at the end as it is now.
func (d NATS) ReaderFromEnd(ctx context.Context, topics ...string) (Reader, error) {
	return d.reader(ctx, jsapi.DeliverNewPolicy, topics)
}

// pulled is how many messages one pull asks for. Two are under way.
const pulled = 2500

func (d NATS) reader(ctx context.Context, from jsapi.DeliverPolicy, topics []string) (Reader, error) {
	if len(topics) != 1 {
		return nil, fmt.Errorf("a reader of the NATS door takes one stream, not %d", len(topics))
	}
	stream, name := topics[0], fmt.Sprintf("bench-%016x", rand.Uint64())
	err := d.call(ctx, "CONSUMER.CREATE", stream, "."+name, map[string]any{"stream_name": stream, "config": jsapi.ConsumerConfig{
		Name: name, DeliverPolicy: from, AckPolicy: jsapi.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: time.Minute,
	}}, nil)
	if err != nil {
		return nil, err
	}
	r := &natsReader{next: "$JS.API.CONSUMER.MSG.NEXT." + stream + "." + name, got: NewInbox[natsMessage]()}
	if r.c, err = d.connect(ctx, r.got.Put); err != nil {
		return nil, err
	}
	r.pull()
	r.pull()
	return r, nil
}

// natsReader gathers what its pulls bring.
type natsReader struct {
	c    *natsConnection
	next string // the subject of pulls
	read int    // since the last pull
	got  *Inbox[natsMessage]
}

func (r *natsReader) pull() { r.c.ask(r.next, fmt.Appendf(nil, `{"batch":%d}`, pulled), nil) }

// Read waits for messages.
func (r *natsReader) Read(ctx context.Context, each func([]byte) error) error {
	got, err := r.got.Take(ctx, r.c.life)
	for r.read += len(got); r.read >= pulled; r.read -= pulled {
		r.pull()
	}
	for _, m := range got {
		if m.status != "" {
			return fault.New(fault.Unreachable, "the server has ended the pull: %s", m.status)
		}
		if err := each(m.data); err != nil {
			return err
		}
	}
	return err
}

// Close ends the connection. The consumer goes by itself.
func (r *natsReader) Close() { r.c.Close() }
