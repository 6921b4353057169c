//go:build integration && linux

package matrix

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/proto/backoff"
)

var _ = addRow(row{
	name: "stream", title: "Streams and their consumers", group: overNATS, atLeastOnce: true,
	passesBytes: true, isExternal: true, redelivers: true,
	new:       func(p *place) feature { return &stream{natsClient: natsClient{place: p}} },
	reactions: []reaction{onePartition, missedByQueue},
})

// stream has a durable pull consumer.
type stream struct {
	natsClient
	receipts
	puller background
}

func (s *stream) createInputs() error {
	return s.createOverNATS(func(ctx context.Context, js jetstream.JetStream) error {
		_, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: s.name, Subjects: []string{s.name + ".>"}, MaxAge: retention})
		if err == nil {
			_, err = js.CreateConsumer(ctx, s.name, jetstream.ConsumerConfig{Durable: s.name})
		}
		return err
	})
}

func (s *stream) startClients() error { return inOrder(s.natsClient.startClients, s.resume) }

func (s *stream) stopClients() {
	_ = s.pause() // it has no errors
	s.natsClient.stopClients()
}

func (s *stream) send(ctx context.Context, i item) error {
	_, err := s.js.Publish(ctx, s.name+"."+i.key(), i.text(), jetstream.WithMsgID(fmt.Sprint(i.ID)))
	return err
}

func (s *stream) pause() error {
	s.puller.finish()
	s.tell("consumer", nil)
	return nil
}

func (s *stream) resume() error {
	s.puller.begin(s.ctx, func(ctx context.Context) {
		for backoff.Sleep(ctx, feedInterval) == nil {
			s.tell("consumer", s.pull(ctx))
		}
	})
	return nil
}

func (s *stream) pull(ctx context.Context) error {
	consumer, err := s.js.Consumer(ctx, s.name, s.name)
	if err != nil {
		return err
	}
	batch, err := consumer.Fetch(100, jetstream.FetchMaxWait(time.Second))
	if err != nil {
		return err
	}
	for m := range batch.Messages() {
		s.add(m.Data())
		err = errors.Join(err, m.Ack())
	}
	return errors.Join(err, batch.Error())
}

func (s *stream) resetOffsets() error {
	return s.admin.do("group", "reset", s.name, "--queue-of", s.name, "--to-start", "--execute")
}
