package main

import (
	"context"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// mostPending is how many publishes the client may have unanswered; the driver bounds them itself, below.
const mostPending = 100_000

// natsDoor is the NATS door of a member, or any server with JetStream, by nats.go. A topic is a stream.
type natsDoor struct {
	Address  string // several with commas between them
	Replicas int    // of the streams that it makes; 0: as the server likes
	Acks     bool   // readers are durable consumers that acknowledge each message, and not ordered ones
}

func (d natsDoor) connect(opts ...jetstream.JetStreamOpt) (*nats.Conn, jetstream.JetStream, error) {
	c, err := nats.Connect("nats://" + d.Address)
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

// Create makes streams on files, each with its name as the subject. Partitions do not exist.
func (d natsDoor) Create(ctx context.Context, _ int, topics ...string) error {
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

// Writer connects a publisher to a stream that Create has made.
func (d natsDoor) Writer(_ context.Context, topic string) (_ load.Writer, err error) {
	w := &natsWriter{subject: topic, waits: map[*nats.Msg]func(error){}}
	w.c, w.js, err = d.connect(jetstream.WithPublishAsyncMaxPending(mostPending),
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

// pulled is how many messages a consumer asks for at once.
const pulled = 5000

// consumer makes a pull consumer that begins with the oldest message.
func (d natsDoor) consumer(ctx context.Context, js jetstream.JetStream, stream string) (jetstream.Consumer, error) {
	if d.Acks {
		return js.CreateConsumer(ctx, stream, jetstream.ConsumerConfig{
			Durable: "reader", MaxAckPending: 4 * pulled,
		})
	}
	return js.OrderedConsumer(ctx, stream, jetstream.OrderedConsumerConfig{})
}

// Reader connects a consumer that begins with the oldest messages.
func (d natsDoor) Reader(ctx context.Context, topics ...string) (load.Reader, error) {
	c, js, err := d.connect()
	if err != nil {
		return nil, err
	}
	r := &natsReader{c: c, acks: d.Acks, got: load.NewInbox[[]byte]()}
	for _, name := range topics {
		k, err := d.consumer(ctx, js, name)
		if err == nil {
			var reading jetstream.ConsumeContext
			if reading, err = k.Consume(r.take, jetstream.PullMaxMessages(pulled)); err == nil {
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

// natsReader gathers what its consumers are given.
type natsReader struct {
	c        *nats.Conn
	acks     bool
	readings []jetstream.ConsumeContext
	got      *load.Inbox[[]byte]
}

func (r *natsReader) take(m jetstream.Msg) {
	if r.acks {
		_ = m.Ack() // one that is lost brings its message again, and the tally finds it twice
	}
	r.got.Put(m.Data())
}

// Read waits for messages.
func (r *natsReader) Read(ctx context.Context, each func([]byte) error) error {
	got, err := r.got.Take(ctx, context.Background()) // the client connects again by itself
	for _, v := range got {
		if err := each(v); err != nil {
			return err
		}
	}
	return err
}

// Close ends the consumers and the connection.
func (r *natsReader) Close() {
	for _, k := range r.readings {
		k.Stop()
	}
	r.c.Close()
}
