package broker

import (
	"cmp"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
)

// RemoveRecord implements Streams. It erases in a mirrored topic too: a mirror cannot copy an erasure, which the law may demand.
func (b *Broker) RemoveRecord(at At, r stream.Remove, done func(stream.Removed, error)) {
	if r.Align != nil {
		askStream(b, at, r, done)
		return
	}
	if !r.Erase {
		b.askToRemove(at, r, done)
		return
	}
	b.awake(at, func(s streamAt, err error) {
		if err = cmp.Or(meta.KnowErasure(b.Table()), err); err != nil {
			done(stream.Removed{}, err)
			return
		}
		askAwake(b, s, stream.CheckRemove{Offset: r.Offset}, func(s streamAt, _ stream.Done, err error) {
			if err != nil {
				done(stream.Removed{}, err)
				return
			}
			b.erase(s, r, done)
		})
	})
}

// askToRemove is askStream for a request that a mirrored topic rejects.
func (b *Broker) askToRemove(at At, request any, done func(stream.Removed, error)) {
	if t, r, err := b.route(at.Topic, at.TopicID, at.Partition); err == nil && t.Mirrored() {
		done(stream.Removed{}, CheckWritable(t, r.View.Load()))
		return
	}
	askStream(b, at, request, done)
}

// erase sends the erasure to the log first. Once the stream has removed the record, the log start offset may pass it, and a
// caller that then gets an error could not retry.
func (b *Broker) erase(s streamAt, r stream.Remove, done func(stream.Removed, error)) {
	s.replica.Ref.Ask(s.deadline, partition.Erase{Offset: r.Offset, Deadline: s.deadline}, func(answer any, err error) {
		if _, err := replyOf(answer, err); err != nil {
			done(stream.Removed{}, err)
			return
		}
		askAwake(b, s, r, func(_ streamAt, a stream.Removed, err error) {
			if fault.CodeOf(err) == fault.RecordNotFound { // a limit, or the erasure itself, has removed it meanwhile
				a, err = stream.Removed{Records: 1}, nil
			}
			done(a, err)
		})
	})
}
