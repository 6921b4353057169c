package streams

import (
	"cmp"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// maxOriginReads bounds the reads of records that the streams of a node have in flight, at up to stream.TailBytes each.
const maxOriginReads = 64

// maxDebt is how far an owner may be over a quota when a round begins. It also bounds a wait, so that a raised quota takes effect.
const maxDebt = 10 * time.Second

// originReader reads the origins of one incarnation of a stream.
type originReader struct {
	h        *Host
	target   broker.LocalReplica
	caughtUp atomic.Bool // the metadata is at least as new as that of the earlier incarnations
}

// read implements streamactor.Ports.ReadOrigin.
func (o *originReader) read(r stream.ReadOrigin, deadline time.Time, done func(stream.OriginRead)) {
	c := &o.h.c
	if !o.caughtUp.Load() { // or it might copy into a promoted mirror, or return to a deleted origin
		c.CatchUp(deadline, func(caughtUp bool) {
			if !caughtUp {
				done(stream.OriginRead{Err: fault.New(fault.LeaderNotAvailable, "this node cannot confirm that its metadata is current")})
				return
			}
			o.caughtUp.Store(true)
			o.read(r, deadline, done)
		})
		return
	}
	origin, number, err := o.find(&r.Source)
	if err == nil && r.Tail.Limit > 0 {
		err = c.Broker.CheckRoom(stream.TailBytes)
	}
	if err != nil {
		done(stream.OriginRead{Err: err})
		return
	}
	if origin.ID != r.Origin {
		done(stream.OriginRead{Origin: origin.ID})
		return
	}
	var throttled time.Duration
	if r.Tail.Limit > 0 {
		// After a wait, the debt is that of the owner's other clients, which must not keep the copying out for good.
		if debt := c.Owners.Charge(r.Source.Owner, 0); debt >= maxDebt || debt > 0 && !r.Waited {
			throttled, r.Tail.Limit = debt, 0 // the lag stays current
		}
	}
	reads := int64(min(r.Tail.Limit, 1))
	if o.h.originReads.Add(reads) > maxOriginReads && reads > 0 {
		o.h.originReads.Add(-reads)
		done(stream.OriginRead{Err: fault.New(fault.ThrottlingQuotaExceeded, "many streams of this node read their origins")})
		return
	}
	at := broker.At{Who: caller.Local("stream-source"), Topic: origin.Name, TopicID: origin.ID, Partition: number, Deadline: deadline}
	c.Cluster.Tail(at, r.Tail, func(a stream.Tailed, err error) {
		o.h.originReads.Add(-reads)
		in := stream.OriginRead{Origin: origin.ID, Tailed: a, Err: cmp.Or(o.authorize(&r.Source, origin.Name), err), Throttled: throttled}
		in.Holes = holesOf(meta.LossesOf(c.Table(), origin.ID), number)
		if in.Err == nil && len(a.Records) > 0 {
			o.admit(&r.Source, &in)
		}
		in.Throttled = min(in.Throttled, maxDebt)
		done(in)
	})
}

// holesOf returns the lost ranges of a partition, but for a lost end, which the epochs of its log show.
func holesOf(losses []meta.Loss, p record.Partition) (holes []stream.Hole) {
	for _, l := range losses {
		for _, r := range l.Ranges {
			if r.To != meta.OpenEnd && (l.Partition == p || l.Partition == meta.AllPartitions) {
				holes = append(holes, stream.Hole{
					Span: stream.Span{From: r.From, To: r.To}, Loss: l.Number, Term: record.Epoch(l.Term), Acknowledged: l.Acknowledged,
				})
			}
		}
	}
	return holes
}

// admit charges the records of a response to the source's owner, and says what their rollups may do.
func (o *originReader) admit(source *config.StreamSource, in *stream.OriginRead) {
	owners := o.h.c.Owners
	if debt := owners.Charge(source.Owner, 0); debt >= maxDebt { // the owner's other streams were faster
		in.Throttled = debt
		in.Tailed.Unread()
		return
	}
	in.Charged = stream.SizeOf(in.Tailed.Records)
	owners.Charge(source.Owner, in.Charged)
	topic := access.Resource{Kind: access.Topic, Name: o.target.Topic().Name}
	if in.NoRollups = owners.Allows(definition.Owner(source.Owner), access.Delete, topic); isDenial(in.NoRollups) {
		in.NoRollups = fault.New(fault.CodeOf(in.NoRollups), "permissions violation: it is a rollup, and user %q, who has added the source, "+
			"may not delete here", source.Owner.Name).
			WithHint("grant Delete on topic %s, remove the source and add it as a user who has that, or delete the origin's message", topic.Name)
	}
}

// find returns the origin of a source. Whether it exists is revealed only if the owner may read it.
func (o *originReader) find(source *config.StreamSource) (*placement.Topic, record.Partition, error) {
	table := o.h.c.Table()
	origin, number, name := meta.FindStream(table, source.Name)
	if err := o.authorize(source, name); err != nil {
		return nil, 0, err
	}
	if t := table.ByID[o.target.Partition().Topic]; t != nil && t.Config.Validation != nil {
		return nil, 0, fault.New(fault.InvalidConfig, "topic %s validates schema ids, and copies would bypass that", t.Name).
			WithHint("validate the origin instead")
	}
	if t := table.Topics[name]; origin == nil && t != nil && len(t.Partitions) > 1 {
		return nil, 0, fault.New(fault.UnknownTopicOrPartition, "stream %s not found: topic %s has %d partitions", source.Name, name,
			len(t.Partitions)).WithHint("name each of them as a source: %s~0 and so on", streamName(name))
	}
	if origin == nil {
		return nil, 0, fault.New(fault.UnknownTopicOrPartition, "stream %s not found", source.Name).
			WithHint("create it, or remove it from this stream's settings")
	}
	return origin, number, nil
}

func (o *originReader) authorize(source *config.StreamSource, topic string) error {
	err := source.MayRead(topic, o.h.c.Owners.Allows)
	if code := fault.CodeOf(err); code.Denied() || code == fault.AuthenticationFailed {
		return fault.New(code, "permissions violation: user %q, who has added stream %s here, may not read it", source.Owner.Name, source.Name).
			WithHint("grant Read on its topic and on any consumer's group, or update this stream as a user who has that")
	}
	return err
}

// keep implements streamactor.Ports.Keep. A client may write as soon as this node's table has no mirror, so no copy follows its record.
func (l partitionLog) keep(frame []byte, expectEnd *record.Offset, deadline time.Time, done func(error)) {
	if t, ok := l.broker.Table().TopicByID(l.p.Partition().Topic); !ok || !t.Config.Stream.IsMirror() || t.Mirrored() {
		done(fault.New(fault.PolicyViolation, "%s is no mirror any more", l.p.Name()))
		return
	}
	m := partition.Append{
		Acks: -1, Epoch: l.term, Frame: frame, ExpectEnd: expectEnd, Deadline: deadline,
		Keep: true, KeepEpoch: math.MaxInt16, // the fence of a promotion is for mirrors of other clusters
	}
	broker.Ask(l.replica, deadline, m, func(a partition.Reply, err error) { done(cmp.Or(err, a.Err)) })
}

// originProblems returns those of a mirror or of sources.
func originProblems(topic string, response any) (problems []Problem) {
	d, _ := response.(stream.Description)
	for _, s := range d.Sources {
		if s.Problem != "" {
			problems = append(problems, Problem{
				topic, fmt.Sprintf("stream %s may miss or repeat copies: %s", topic, s.Problem),
				"`nats stream info " + streamName(topic) + "` shows each origin; a loss is reported for a day",
			})
		}
	}
	return problems
}
