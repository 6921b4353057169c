//go:build integration && linux

package matrix

import (
	"context"
	"crypto/rand"

	"github.com/nats-io/nats.go/jetstream"
)

var _ = addRow(row{
	name: "sourced", title: "Streams with sources", group: overNATS, passesBytes: true, isLater: true,
	new: func(p *place) feature { return &sourced{natsClient{place: p}} },
	reactions: []reaction{
		onePartition,
		{
			to: at("trim", "retention"), says: `health: stream: .* before they were copied`, counts: `up to (\d+) messages`,
			loses: true, lasts: true,
			effect: "They go on without those messages. Health and stream info have their number for a day. Raise the origin's limits.",
		},
		{
			to: at("recreate"), says: `health: stream: .* deleted and created again`, also: `health: stream: .* not found`, lasts: true,
			effect: "They keep their messages, and copy the new origin from its start. Health and stream info say so for a day.",
		},
		{
			to: at("recover"), says: `health: stream: .* has lost`, sometimes: true, lasts: true,
			effect: "They copy again what they have lost, and keep the copies of what the origin has lost. Health says so for a day.",
		},
		{
			to: at("revoked-acl"), says: `health: stream: .* may not read it`, sometimes: true,
			effect: "They stop, and health and stream info say why. They continue once the user may read the origin.",
		},
	},
})

// sourced is a source that copies each message once. The row's user owns it.
type sourced struct{ natsClient }

func (s *sourced) target() string { return s.name + "_copy" }

func (s *sourced) createInputs() error {
	return s.createOverNATS(func(ctx context.Context, js jetstream.JetStream) error {
		_, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: s.name, Subjects: []string{s.name + ".>"}, MaxAge: retention})
		return err
	})
}

func (s *sourced) create() error { return s.resume() }

// pause replaces the source with one that matches nothing.
func (s *sourced) pause() error  { return s.copyOnly("nothing") }
func (s *sourced) resume() error { return s.copyOnly("") }

func (s *sourced) copyOnly(filter string) error {
	c := jetstream.StreamConfig{Name: s.target(), Sources: []*jetstream.StreamSource{{Name: s.name, FilterSubject: filter}}}
	return retry(s.ctx, func() error {
		js, err := s.nats()
		if err != nil {
			return err
		}
		defer js.Conn().Close()
		_, err = js.CreateOrUpdateStream(s.ctx, c)
		return err
	})
}

func (s *sourced) send(ctx context.Context, i item) error {
	_, err := s.js.Publish(ctx, s.name+"."+i.key(), i.text(), jetstream.WithMsgID(rand.Text())) // an item that is sent twice is stored twice
	return err
}

func (s *sourced) read(ctx context.Context) (tally, error) { return s.itemsOf(ctx, s.target()) }
