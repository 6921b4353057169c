package broker

import (
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// Produce implements Port. An append with acks=0 is asked for like one with acks=1, so that what is under way
// stays counted; the door gives no answer for it.
func (b *Broker) Produce(p Produce, done func(Produced)) {
	refuse := func(err error) {
		done(Produced{Base: -1, LogStart: -1, AppendTimeMs: -1, Err: err, Records: badRecords(err)})
	}
	if p.Acks < -1 || p.Acks > 1 {
		refuse(fault.New(fault.InvalidRequiredAcks, "acks=%d is not one of 0, 1 and -1 (all)", p.Acks))
		return
	}
	t, r, err := b.route(p.Topic, p.TopicID, p.Partition)
	if err != nil {
		refuse(unapplied.Mark(err))
		return
	}
	if t.Internal {
		refuse(fault.New(fault.InvalidTopic, "topic %q is internal: only the engine writes to it", t.Name))
		return
	}
	if err := CheckWritable(t, r.View.Load()); err != nil {
		refuse(err)
		return
	}
	if err := b.admit(t, p.Frame); err != nil {
		refuse(err)
		return
	}
	if b.validatesSchemaIDs(t) {
		b.produceValidated(t, p, done)
		return
	}
	b.appendAdmitted(t, r, p, done)
}

// appendAdmitted passes batches that have passed all checks to their partition's replica.
func (b *Broker) appendAdmitted(t *placement.Topic, r Replica, p Produce, done func(Produced)) {
	acks := p.Acks
	if acks == 0 {
		acks = 1
	}
	m, size := partition.Append{Acks: acks, Epoch: record.NoEpoch, Frame: p.Frame, Deadline: p.Deadline}, len(p.Frame)
	m.ExpectEnd = p.ExpectEnd
	if p.TransactionalID != "" {
		m.Transaction = partition.Transaction{ID: p.TransactionalID, Add: p.Enlist, ClientID: p.Who.ClientID}
	}
	count, records := b.c.Traffic.Writer(p.Who, t.Name), recordsIn(p.Frame[FrameRoom:], 0)
	r.Ref.Ask(p.Deadline, m, func(answer any, err error) {
		a, err := replyOf(answer, err)
		if fault.CodeOf(err) == fault.UnknownProducer {
			done(Produced{Base: -1, LogStart: logStart(r), AppendTimeMs: -1, Err: err})
			return
		}
		if err != nil {
			done(Produced{Base: -1, LogStart: -1, AppendTimeMs: -1, Err: b.underWay(ofCoordinator(err), size)})
			return
		}
		count.Add(records, size-FrameRoom)
		done(Produced{Base: a.Base, LogStart: a.LogStart, AppendTimeMs: a.AppendTimeMs})
	})
}

// ofCoordinator tells what a coordinator has said in words that producers expect of a partition, as Kafka does: they would give
// up at the coordinator's own.
func ofCoordinator(err error) error {
	switch fault.CodeOf(err) {
	case fault.NotCoordinator, fault.CoordinatorNotAvailable, fault.CoordinatorLoadInProgress, fault.ConcurrentTransactions:
		return fault.New(fault.NotEnoughReplicas, "the coordinator of the transaction cannot take the partition now: %v", err).
			WithHint("retry in a moment: nothing was appended")
	case fault.ProducerFenced:
		return fault.New(fault.InvalidProducerEpoch, "the coordinator of the transaction refuses the producer's epoch: %v", err).
			WithHint("a newer instance of this producer took over, or the transaction timed out")
	}
	return err
}

// logStart is where a replica's log begins, -1 where nobody knows. A producer that is not known is told: it has
// to see whether its records were deleted, and Java's asks again until it is.
func logStart(r Replica) record.Offset {
	if v := r.View.Load(); v != nil {
		return v.Earliest()
	}
	return -1
}

// replyOf unwraps the answer of a replica's actor.
func replyOf(answer any, err error) (partition.Reply, error) {
	if err != nil {
		return partition.Reply{}, err
	}
	a := answer.(partition.Reply)
	return a, a.Err
}
