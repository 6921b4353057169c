package broker

import (
	"sort"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// Origins has the request with which a stream reads the origin of its mirror or of a source. It is part of Inner: the caller checks
// the ACLs of the source's owner.
type Origins interface {
	// Tail responds with records in place of offsets. The deadline must be after the end of the wait.
	Tail(at At, t stream.Tail, done func(stream.Tailed, error))
}

// Tail implements Origins.
func (b *Broker) Tail(at At, t stream.Tail, done func(stream.Tailed, error)) {
	b.awake(at, func(s streamAt, err error) {
		if err != nil {
			done(stream.Tailed{}, err)
			return
		}
		switch v := s.replica.View.Load(); {
		case v == nil || !v.Ready || v.Epoch < t.Seen.Term:
			done(stream.Tailed{}, fault.New(fault.NotLeader, "this node does not lead topic %s any more", s.topic.Name).WithHint("retry"))
		case EndOfTerm(v, t.Seen.Term) < t.Seen.End:
			done(stream.Tailed{Diverged: true, End: EndOfTerm(v, t.Seen.Term)}, nil)
		default:
			b.tail(s, t, func(a stream.Tailed, err error) {
				a.Seen = stream.Reached{Term: record.Epoch(s.ref.Identity().Epoch), End: a.Next}
				done(a, err)
			})
		}
	})
}

// EndOfTerm returns the offset from which a log has only records of later terms.
func EndOfTerm(v *segment.View, term record.Epoch) record.Offset {
	if n := sort.Search(len(v.Epochs), func(i int) bool { return v.Epochs[i].Epoch > term }); n < len(v.Epochs) {
		return v.Epochs[n].Start
	}
	return v.LogEnd
}

func (b *Broker) tail(s streamAt, t stream.Tail, done func(stream.Tailed, error)) {
	askAwake(b, s, t, func(s streamAt, a stream.Tailed, err error) {
		if err != nil || len(a.Offsets) == 0 {
			done(a, err)
			return
		}
		b.pick(s, a.Offsets, stream.TailBytes, func(p *picker, err error) {
			switch {
			case len(p.gone) > 0: // the stream learns of them, and counts those that its reader has missed
				b.tail(s, t, done)
			case len(p.records) == 0:
				done(stream.Tailed{}, err)
			default:
				if len(p.want) > 0 {
					a.Next, a.Pending = p.want[0], a.Pending+int64(len(p.want))
				}
				a.Fill(p.records)
				done(a, nil)
			}
		})
	})
}

// checkStreamWritable is CheckWritable for a stream that is a mirror. A transaction's marker must not be dropped because this node's
// table lacks the removal of that setting, so the error is final only on a leader without an open transaction.
func checkStreamWritable(t *placement.Topic, v *segment.View) error {
	switch {
	case !t.Config.Stream.IsMirror():
		return nil
	case v == nil || !v.Ready || v.LastStable < v.HighWatermark:
		return unapplied.Mark(fault.New(fault.NotLeader, "this node does not lead topic %s, or does not know its settings yet", t.Name).
			WithHint("refresh the metadata and ask the leader"))
	}
	return unapplied.Mark(meta.StreamReadOnly(t))
}

// CheckRoom fails with fault.DiskFull if this node takes no writes of that size.
func (b *Broker) CheckRoom(bytes int) error {
	if !b.room(bytes) {
		return diskFull()
	}
	return nil
}
