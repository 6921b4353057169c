package broker

import (
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// admit checks what needs no order: headers, checksums, sizes, records, and that the disk has room. All that
// comes from outside passes here, whatever the door: what is admitted can be read by everybody.
func (b *Broker) admit(t *placement.Topic, frame []byte) error {
	if !b.room(len(frame)) {
		return diskFull()
	}
	if len(frame) <= state.FrameRoom {
		return fault.New(fault.InvalidRecord, "a produce request for %q holds no batch", t.Name)
	}
	if n := len(frame) - state.FrameRoom; n > config.MaxMaxMessageBytes {
		return fault.New(fault.RecordListTooLarge, "%d bytes of batches for one partition of topic %q are over %d",
			n, t.Name, config.MaxMaxMessageBytes).WithHint("send fewer or smaller batches in one request")
	}
	for rest := frame[state.FrameRoom:]; len(rest) > 0; {
		batch, tail, err := record.Next(rest)
		if err != nil {
			return err
		}
		if len(batch) > t.Config.MaxMessageBytes {
			return fault.New(fault.RecordTooLarge, "a batch of %d bytes is over max.message.bytes=%d of topic %q",
				len(batch), t.Config.MaxMessageBytes, t.Name).
				WithHint("%s", smallerBatches(t))
		}
		if err := admitHeader(t, batch); err != nil {
			return err
		}
		if err := b.admitRecords(t, batch); err != nil {
			return err
		}
		if err := b.admitSchedules(t, batch); err != nil {
			return err
		}
		rest = tail
	}
	return nil
}

// smallerBatches is the hint for a batch above the limit of its topic.
func smallerBatches(t *placement.Topic) string {
	if t.Config.MaxMessageBytes >= config.MaxMaxMessageBytes {
		return "send smaller batches: no topic takes larger ones, whatever its max.message.bytes says"
	}
	return "send smaller batches, or raise max.message.bytes of the topic"
}

// admitHeader checks what the header of a batch says. Only a wrong checksum is called damage: whoever hears
// that sends the same again.
func admitHeader(t *placement.Topic, batch record.Batch) error {
	refuse := func(format string, args ...any) *fault.Error {
		return fault.New(fault.InvalidRecord, "a batch for %q "+format, append([]any{t.Name}, args...)...)
	}
	if err := batch.Check(); err != nil {
		if fault.CodeOf(err) == fault.CorruptRecord && batch.Intact() {
			return refuse("has a header that cannot be: %w", err)
		}
		return err
	}
	switch n := batch.LastOffsetDelta() + 1; {
	case batch.Count() != n:
		return refuse("counts %d records and spans %d offsets", batch.Count(), n).
			WithHint("number the records of a batch without gaps")
	case batch.Control():
		return refuse("is a control batch, and only the engine writes those")
	case batch.Transactional() && (batch.ProducerID() < 0 || batch.ProducerEpoch() < 0):
		return refuse("belongs to a transaction, and has producer id %d and epoch %d", batch.ProducerID(), batch.ProducerEpoch()).
			WithHint("ask for a producer id with the transactional id first")
	case batch.ProducerID() > record.NoProducer && batch.BaseSequence() < 0:
		return refuse("has producer id %d and sequence %d", batch.ProducerID(), batch.BaseSequence()).
			WithHint("number the records of an idempotent producer from 0")
	}
	return nil
}
