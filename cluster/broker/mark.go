package broker

import (
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Mark implements Inner. Errors: those of partition.Mark, fault.UnknownTopicOrPartition, and the retriable errors of Produce.
func (b *Broker) Mark(m Mark, done func(error)) { b.mark(m, false, done) }

// AbortInPartition implements Port. The marker carries no coordinator epoch, whatever the request says: it must not fence the
// real coordinator.
func (b *Broker) AbortInPartition(m Mark, done func(error)) {
	if m.Marker.Commit {
		done(fault.New(fault.InvalidRequest, "only its coordinator commits a transaction: it knows the other partitions").
			WithHint("a transaction can be aborted by hand"))
		return
	}
	m.Marker.CoordinatorEpoch, m.Marker.Bumped = record.NoEpoch, false
	b.mark(m, true, done)
}

func (b *Broker) mark(m Mark, byHand bool, done func(error)) {
	t, r, err := b.route(m.Topic, record.TopicID{}, m.Partition)
	if err != nil {
		done(err)
		return
	}
	if err := CheckWritable(t, r.View.Load()); err != nil {
		if !byHand && fault.CodeOf(err) == fault.PolicyViolation { // the transaction wrote to an earlier topic of this name, and must end
			err = nil
		}
		done(err)
		return
	}
	r.Ref.Ask(m.Deadline, partition.Mark{Marker: m.Marker, ByHand: byHand, Deadline: m.Deadline}, func(answer any, err error) {
		_, err = replyOf(answer, err)
		done(err)
	})
}
