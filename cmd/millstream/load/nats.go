package load

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// maxPending is the client's limit on unacknowledged publishes. The driver applies its own, lower limit.
const maxPending = 100_000

// NATS is the load driver for a node's NATS listener, or any JetStream server, using nats.go. A topic is a stream.
type NATS struct {
	Address  string        // may be a comma-separated list
	Replicas int           // of the streams that it creates; 0: the server's default
	Acks     bool          // readers are durable consumers that acknowledge each message, rather than ordered consumers
	Timeout  time.Duration // after which an unacknowledged publish fails; 0: Send waits indefinitely
	Connect  []nats.Option // of every connection
}

func (d NATS) connect(opts ...jetstream.JetStreamOpt) (*nats.Conn, jetstream.JetStream, error) {
	c, err := nats.Connect("nats://"+d.Address, d.Connect...)
	if err != nil {
		return nil, nil, err
	}
	js, err := jetstream.New(c, opts...)
	if err != nil {
		c.Close()
		return nil, nil, err
	}
	return c, js, nil
}

// Ping reports whether a server responds.
func (d NATS) Ping() error {
	c, _, err := d.connect()
	if err == nil {
		c.Close()
	}
	return err
}

// Create creates file-backed streams, each with its name as the subject. Streams have no partitions.
func (d NATS) Create(ctx context.Context, _ int, topics ...string) error {
	c, js, err := d.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	for _, name := range topics {
		_, err := js.CreateStream(ctx, jetstream.StreamConfig{
			Name: name, Subjects: []string{name}, Storage: jetstream.FileStorage, Replicas: d.Replicas,
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Delete removes streams.
func (d NATS) Delete(ctx context.Context, topics ...string) error {
	c, js, err := d.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	for _, name := range topics {
		if err := js.DeleteStream(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// Length is how many messages a stream holds. Error: also jetstream.ErrStreamNotFound.
func (d NATS) Length(ctx context.Context, topic string) (records int64, err error) {
	info, err := d.describe(ctx, topic)
	if err != nil {
		return 0, err
	}
	return int64(info.State.Msgs), nil
}

func (d NATS) describe(ctx context.Context, stream string) (*jetstream.StreamInfo, error) {
	c, js, err := d.connect()
	if err != nil {
		return nil, err
	}
	defer c.Close()
	s, err := js.Stream(ctx, stream)
	if err != nil {
		return nil, err
	}
	return s.CachedInfo(), nil
}

// subjectOf returns a subject that matches a filter.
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
	info, err := d.describe(ctx, topic)
	if err != nil {
		return nil, err
	}
	if len(info.Config.Subjects) == 0 {
		return nil, fmt.Errorf("stream %s has no subjects to publish to: create the stream of that name, or leave the topic out", topic)
	}
	w := &natsWriter{subject: subjectOf(info.Config.Subjects[0]), waits: map[*nats.Msg]func(error){}}
	w.c, w.js, err = d.connect(jetstream.WithPublishAsyncMaxPending(maxPending), jetstream.WithPublishAsyncTimeout(d.Timeout),
		jetstream.WithPublishAsyncAckHandler(func(_ jetstream.JetStream, m *nats.Msg, _ *jetstream.PubAck) {
			w.answered(m, nil)
		}),
		jetstream.WithPublishAsyncErrHandler(func(_ jetstream.JetStream, m *nats.Msg, err error) {
			w.answered(m, err)
		}))
	return w, err
}

type natsWriter struct {
	subject string
	c       *nats.Conn
	js      jetstream.JetStream

	mu    sync.Mutex
	waits map[*nats.Msg]func(error)
}

func (w *natsWriter) answered(m *nats.Msg, err error) {
	w.mu.Lock()
	done := w.waits[m]
	delete(w.waits, m)
	w.mu.Unlock()
	if done != nil {
		done(err)
	}
}

// Send publishes without waiting.
func (w *natsWriter) Send(_ context.Context, value []byte, done func(error)) {
	m := &nats.Msg{Subject: w.subject, Data: value}
	w.mu.Lock()
	w.waits[m] = done
	w.mu.Unlock()
	if _, err := w.js.PublishMsgAsync(m); err != nil {
		w.answered(m, err)
	}
}

// Put publishes and waits.
func (w *natsWriter) Put(ctx context.Context, value []byte) error {
	_, err := w.js.Publish(ctx, w.subject, value)
	return err
}

// Close ends the connection.
func (w *natsWriter) Close() { w.c.Close() }

// pullBatch is the batch size of a pull request.
const pullBatch = 5000

// consumer creates a pull consumer that starts at the oldest message, or after the newest.
func (d NATS) consumer(ctx context.Context, js jetstream.JetStream, stream string, fromEnd bool) (jetstream.Consumer, error) {
	policy, start := jetstream.DeliverAllPolicy, uint64(0)
	if fromEnd { // by sequence number: an ordered consumer may be recreated before its first message
		info, err := d.describe(ctx, stream)
		if err != nil {
			return nil, err
		}
		policy, start = jetstream.DeliverByStartSequencePolicy, info.State.LastSeq+1
	}
	if d.Acks {
		return js.CreateConsumer(ctx, stream, jetstream.ConsumerConfig{
			Durable: "reader", MaxAckPending: 4 * pullBatch, DeliverPolicy: policy, OptStartSeq: start,
		})
	}
	return js.OrderedConsumer(ctx, stream, jetstream.OrderedConsumerConfig{DeliverPolicy: policy, OptStartSeq: start})
}

// Reader connects a consumer that begins with the oldest messages.
func (d NATS) Reader(ctx context.Context, topics ...string) (Reader, error) {
	return d.reader(ctx, false, topics)
}

// ReaderFromEnd connects a consumer that begins at the ends as they are now.
func (d NATS) ReaderFromEnd(ctx context.Context, topics ...string) (Reader, error) {
	return d.reader(ctx, true, topics)
}

func (d NATS) reader(ctx context.Context, fromEnd bool, topics []string) (Reader, error) {
	c, js, err := d.connect()
	if err != nil {
		return nil, err
	}
	r := &natsReader{c: c, acks: d.Acks, more: make(chan struct{}, 1)}
	for _, name := range topics {
		k, err := d.consumer(ctx, js, name, fromEnd)
		if err == nil {
			var reading jetstream.ConsumeContext
			if reading, err = k.Consume(r.take, jetstream.PullMaxMessages(pullBatch)); err == nil {
				r.readings = append(r.readings, reading)
			}
		}
		if err != nil {
			r.Close()
			return nil, err
		}
	}
	return r, nil
}

// natsReader buffers the messages that its consumers receive.
type natsReader struct {
	c        *nats.Conn
	acks     bool
	readings []jetstream.ConsumeContext

	mu   sync.Mutex
	got  [][]byte
	free [][]byte // the slice of the last read, reused
	more chan struct{}
}

func (r *natsReader) take(m jetstream.Msg) {
	if r.acks {
		_ = m.Ack() // a lost ack causes a redelivery, which the tally counts as a duplicate
	}
	r.mu.Lock()
	r.got = append(r.got, m.Data())
	first := len(r.got) == 1
	r.mu.Unlock()
	if first {
		select {
		case r.more <- struct{}{}:
		default:
		}
	}
}

// Read waits for messages.
func (r *natsReader) Read(ctx context.Context, each func([]byte) error) error {
	for {
		r.mu.Lock()
		got := r.got
		r.got, r.free = r.free[:0], got
		r.mu.Unlock()
		for _, v := range got {
			if err := each(v); err != nil {
				return err
			}
		}
		if len(got) > 0 {
			return nil
		}
		select {
		case <-r.more:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Close ends the consumers and the connection.
func (r *natsReader) Close() {
	for _, k := range r.readings {
		k.Stop()
	}
	r.c.Close()
}
