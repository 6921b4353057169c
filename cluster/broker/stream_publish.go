package broker

import (
	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// Publish implements Streams. A record that Produce would reject is stream.Failed, as are those that are coupled with it.
func (b *Broker) Publish(at At, p stream.Publish, done func(stream.Published, error)) {
	s, err := b.stream(at)
	if err == nil {
		err = CheckWritable(s.topic, s.replica.View.Load())
	}
	if err != nil {
		done(stream.Published{}, unapplied.Mark(err))
		return
	}
	if b.validatesSchemaIDs(s.topic) {
		b.publishValidated(s.topic, at, p, done)
		return
	}
	b.publishTo(s, at, p, done)
}

func (b *Broker) publishTo(s streamAt, at At, p stream.Publish, done func(stream.Published, error)) {
	own, middle := b.clocksMs()
	rules := inspection{topic: s.topic, earlyMs: min(own, middle), lateMs: max(own, middle), stamps: !s.topic.Config.LogAppendTime}
	admitted, merge := p.Sift(func(r *stream.Proposal) error { return admitRecord(rules, &r.Record) })
	size := 0
	for i := range admitted.Records {
		size += record.RecordSize(&admitted.Records[i].Record)
	}
	if !b.room(size) {
		done(stream.Published{}, diskFull())
		return
	}
	if len(admitted.Records) == 0 {
		done(merge(stream.Published{}), nil)
		return
	}
	request := streamactor.Request{Body: admitted, Deadline: s.deadline}
	count := b.c.Traffic.Writer(at.Who, s.topic.Name)
	Ask(s.ref, s.deadline, request, func(a stream.Published, err error) {
		if n := stored(a.Receipts); n > 0 {
			count.Add(n, size*n/len(a.Receipts))
		}
		if err != nil {
			done(a, b.underWay(err, size))
			return
		}
		done(merge(a), nil)
	})
}

// admitRecord rejects a record that would be rejected as a batch of its own.
func admitRecord(in inspection, r *record.Record) error {
	if t := in.topic; record.HeaderSize+record.RecordSize(r) > t.Config.MaxMessageBytes { // only an upper bound on the batch
		var alone record.Builder
		if err := alone.Append(r); err != nil {
			return err
		}
		if alone.Size() > t.Config.MaxMessageBytes {
			return fault.New(fault.RecordTooLarge, "a record that takes %d bytes is over max.message.bytes=%d of topic %q",
				alone.Size(), t.Config.MaxMessageBytes, t.Name).
				WithHint("send smaller records, or raise max.message.bytes of the topic")
		}
	}
	in.look(0, r)
	return in.err()
}
