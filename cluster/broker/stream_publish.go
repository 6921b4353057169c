package broker

import (
	streamactor "github.com/millstream-io/millstream/actors/stream"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// Publish implements Streams. A record that Produce would reject is stream.Failed, and does not affect the others.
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
	admitted, refused, size := b.admitProposals(s.topic, p.Records)
	if !b.room(size) {
		done(stream.Published{}, diskFull())
		return
	}
	if len(admitted) == 0 {
		done(stream.Published{Receipts: refused}, nil)
		return
	}
	request := streamactor.Request{Body: stream.Publish{Records: admitted}, Deadline: s.deadline}
	count := b.c.Traffic.Writer(at.Who, s.topic.Name)
	Ask(s.ref, s.deadline, request, func(a stream.Published, err error) {
		if n := stored(a.Receipts); n > 0 {
			count.Add(n, size*n/len(a.Receipts))
		}
		if err != nil || refused == nil {
			done(a, b.underWay(err, size))
			return
		}
		for i := range refused {
			if refused[i].Verdict != stream.Failed {
				refused[i], a.Receipts = a.Receipts[0], a.Receipts[1:]
			}
		}
		done(stream.Published{Receipts: refused}, nil)
	})
}

// admitProposals validates records against the settings of their topic. refused is nil if all are valid; otherwise it has one
// element for each record, stream.Failed for the invalid ones. size estimates the bytes of the valid records in the log.
func (b *Broker) admitProposals(t *placement.Topic, all []stream.Proposal) (
	admitted []stream.Proposal, refused []stream.Receipt, size int,
) {
	own, middle := b.clocksMs()
	rules := inspection{topic: t, earlyMs: min(own, middle), lateMs: max(own, middle), stamps: !t.Config.LogAppendTime}
	admitted = all
	for i := range all {
		err := admitRecord(rules, &all[i].Record)
		if err == nil {
			size += record.RecordSize(&all[i].Record)
			if refused != nil {
				admitted = append(admitted, all[i])
			}
			continue
		}
		if refused == nil {
			admitted, refused = all[:i:i], make([]stream.Receipt, len(all))
		}
		refused[i] = stream.Receipt{Verdict: stream.Failed, Err: err}
	}
	return admitted, refused, size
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
