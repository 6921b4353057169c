//go:build integration && linux

package matrix

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

var _ = addRow(row{
	name: "schedules", title: "Message schedules", group: overNATS, isStorage: true, passesBytes: true, isLater: true,
	new:       func(p *place) feature { return &schedules{natsClient{place: p}} },
	reactions: []reaction{onePartition},
})

// schedules has each item in a schedule of its own. Its result is the messages that they have fired.
type schedules struct{ natsClient }

const (
	scheduleDelay = 3 * feedInterval // so that some are pending at every event
	firedKey      = "fired"
)

func (s *schedules) createInputs() error {
	return s.createStream(jetstream.StreamConfig{AllowMsgSchedules: true})
}

func (s *schedules) send(ctx context.Context, i item) error {
	_, err := s.js.Publish(ctx, s.name+".job."+rand.Text(), i.text(),
		jetstream.WithScheduleAt(time.Now().Add(scheduleDelay)), jetstream.WithScheduleTarget(s.name+"."+firedKey))
	return err
}

func (s *schedules) read(ctx context.Context) (tally, error) {
	records, err := s.admin.records(ctx, s.name)
	t := tally{}
	for _, r := range records {
		if string(r.Key) == firedKey {
			t.addItem(r.Value)
		}
	}
	return t, err
}

// beforeTrim waits for the pending schedules, whose messages could come after the offset that is trimmed to.
func (s *schedules) beforeTrim() error {
	return s.asAdmin(func(js jetstream.JetStream) error {
		stream, err := js.Stream(s.ctx, s.name)
		if err != nil {
			return err
		}
		info, err := stream.Info(s.ctx, jetstream.WithSubjectFilter(s.name+".job.*"))
		if err == nil && len(info.State.Subjects) > 0 {
			err = fmt.Errorf("%d schedules are pending", len(info.State.Subjects))
		}
		return err
	})
}
