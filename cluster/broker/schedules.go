package broker

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/nats/schedule"
	"github.com/millstream-io/millstream/proto/record"
)

// admitSchedules rejects a batch with a schedule that would never fire, as the NATS gateway rejects such a message.
func (b *Broker) admitSchedules(t *placement.Topic, batch record.Batch) error {
	s := t.Config.Stream
	if s == nil || !s.AllowSchedules || batch.Codec() == record.CodecNone && !bytes.Contains(batch, []byte(nats.HeaderSchedule)) {
		return nil
	}
	var rejection error
	err := b.inspector.eachRecord(batch, (*record.Reader).Open, func(index int32, r *record.Record) {
		if rejection != nil || len(nats.HeaderValue(r.Headers, nats.HeaderSchedule)) == 0 {
			return
		}
		if err := checkSchedule(t, r, b.c.Now()); err != nil {
			f := fault.New(fault.InvalidRecord, "record %d of a batch for %q is rejected: %v", index, t.Name, err).
				WithHint("a schedule has a valid %s, another subject of the stream in %s, and %s: sub",
					nats.HeaderSchedule, nats.HeaderScheduleTarget, nats.HeaderRollup)
			rejection = &badRecordsError{f, []BadRecord{{Index: index, Message: err.Error()}}}
		}
	})
	if err != nil {
		return unreadable(t, err)
	}
	return rejection
}

func checkSchedule(t *placement.Topic, r *record.Record, now time.Time) error {
	stream := t.Config.Stream
	subject := string(nats.AppendSubject(nil, stream.Prefix, r.Key))
	s, err := schedule.ParseStored(subject, r.Headers, time.LoadLocation)
	if err != nil {
		return err
	}
	stores := func(subject string) bool {
		return slices.ContainsFunc(stream.Subjects, func(filter string) bool { return nats.Match(filter, subject) })
	}
	_, unwritable := s.TargetAfter(stream.Transform.Compile(), subject, rand.IntN)
	switch _, fires := s.First(now); {
	case !fires:
		return schedule.ErrPattern
	case s.TTL != "" && !stream.AllowTTL:
		return schedule.ErrTTL
	case !stores(s.Target):
		return schedule.ErrTarget
	case unwritable != nil:
		return unwritable
	case s.Source != "" && !stores(s.Source):
		return schedule.ErrSource
	}
	return nil
}
