package runner

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// maxPositionBytes limits Where and Note of a source offset that a user sets, so that its row fits a batch even if all of it is
// escaped.
const maxPositionBytes = 128 << 10

// ReadPositions returns a connector's offsets. It reads Port, Plugin and Task.
func ReadPositions(ctx context.Context, l Attempt) (all Positions, err error) {
	s := newTaskEnv(l)
	if l.Plugin.IsSink() {
		offsets, err := s.committed(ctx, Group(s.name), nil)
		for _, o := range offsets {
			if o.Offset >= 0 {
				all.Sink = append(all.Sink, connect.Place{Partition: connect.Partition{Topic: o.Topic, Number: o.Partition}, Offset: o.Offset})
			}
		}
		slices.SortFunc(all.Sink, func(a, b connect.Place) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
		})
		return all, err
	}
	topic, ok := s.Port.Table().Topic(PositionsTopic(s.name))
	if !ok {
		return all, nil
	}
	t := newTakeover(s, topic, nil)
	end, err := t.end(ctx, topic, 0)
	if err != nil {
		return all, err
	}
	if _, err := t.readRows(ctx, end); err != nil {
		return all, err
	}
	return Positions{Source: slices.SortedFunc(maps.Values(t.book.Positions), byWhere)}, t.readable()
}

// AlterPositions sets the given offsets of a stopped connector. It reads Port, Plugin, Task and Retired, which should have the
// producers of all its tasks. Error for an invalid offset: fault.InvalidRequest.
func AlterPositions(ctx context.Context, l Attempt, to Positions) error {
	s := newTaskEnv(l)
	switch {
	case l.Plugin.IsSink() && len(to.Source) > 0, !l.Plugin.IsSink() && len(to.Sink) > 0:
		return fault.New(fault.InvalidRequest, "connector %s has offsets of another kind", s.name).WithHint("read them to see their form")
	case l.Plugin.IsSink():
		return s.alterSink(ctx, to.Sink)
	}
	for _, p := range to.Source {
		if p.Where == "" || len(p.Where)+len(p.Note) > maxPositionBytes {
			return fault.New(fault.InvalidRequest, "an offset has to name what is read, and may have %d bytes", maxPositionBytes).
				WithHint("read the offsets to see their form")
		}
	}
	topic, err := s.positionsTopic(ctx)
	if err != nil {
		return err
	}
	t := newTakeover(s, topic, nil)
	recovery, err := t.recover(ctx)
	if err != nil {
		return err
	}
	rows := append(recovery.Override(to.Source), t.accept(s.Port.Table())...)
	rewound, err := s.findRewind(ctx, topic, &t.sourceHistory) // these rows would hide the fork from the tasks
	if err != nil {
		return err
	}
	return (&sender{taskEnv: s}).sendRows(ctx, topic, append(rows, rewound...))
}

func (s *taskEnv) alterSink(ctx context.Context, to []connect.Place) error {
	var (
		set    []broker.CommitOffset
		forget []group.TopicPartition
		k      = &sink{taskEnv: s, table: s.Port.Table()}
	)
	for _, p := range to {
		switch t, ok := k.table.Topic(p.Topic); {
		case p.Offset < 0:
			forget = append(forget, group.TopicPartition{Topic: p.Topic, Partition: p.Number})
		case !ok || p.Number < 0 || int(p.Number) >= len(t.Partitions):
			return fault.New(fault.InvalidRequest, "there is no partition %d of topic %q", p.Number, clip(p.Topic, maxReasonBytes)).
				WithHint("check the name with a topic listing")
		default:
			set = append(set, offsetOf(p.Partition, p.Offset))
			k.parts = append(k.parts, &part{topic: t, number: int(p.Number)})
		}
	}
	if err := k.addLineages(ctx, set); err != nil {
		return err
	}
	if err := s.storeOwn(ctx, set); err != nil || len(forget) == 0 {
		return err
	}
	if err := s.keepPowerCuts(ctx); err != nil {
		return err
	}
	return unless(fault.GroupIDNotFound, requestNoResult(ctx, s, func(deadline time.Time, done func(error)) {
		s.Port.DeleteGroupOffsets(s.who, Group(s.name), forget, deadline, func(errs []error, err error) {
			for _, failure := range errs {
				err = cmp.Or(err, unless(fault.UnknownTopicOrPartition, failure)) // a topic's offsets go with it
			}
			done(err)
		})
	}))
}

// addLineages ties offsets, one for each part, to the current history. A partition without a leader, or with a damaged end, keeps its last
// known lineage: if it has forked since, the sink goes back to the fork and warns.
func (k *sink) addLineages(ctx context.Context, set []broker.CommitOffset) error {
	if err := k.readStored(ctx); err != nil {
		return err
	}
	epochs := k.leaderEpochs(ctx, alterProbeTimeout)
	return each(len(k.parts), func(i int) error {
		p := k.parts[i]
		if epochs[i] > 0 {
			err := k.resumePart(ctx, p)
			if endIsDamaged := fault.CodeOf(err) == fault.PolicyViolation; !endIsDamaged { // see logOf
				n := p.lineageNote()
				n.receipt = history.Lasting(p.receipt)
				if set[i].Offset == p.stored.Offset {
					n.receipt = history.Accepted(p.receipt, p.stored.Offset)
				}
				set[i].Metadata = n.String()
				return err
			}
		}
		if n, _ := p.lastNote(); n.leaderEpoch > 0 {
			n.accept()
			set[i].Metadata = note{topic: n.topic, offset: -1, lineage: n.lineage}.String()
		}
		return nil
	})
}

// DeletePositions deletes all offsets of a stopped or deleted connector. The caller calls Plugin.Forget. It reads the same fields
// as AlterPositions.
func DeletePositions(ctx context.Context, l Attempt) error {
	s := newTaskEnv(l)
	if l.Plugin.IsSink() {
		if err := s.keepPowerCuts(ctx); err != nil {
			return err
		}
		return unless(fault.GroupIDNotFound, requestNoResult(ctx, s, func(deadline time.Time, done func(error)) {
			s.Port.DeleteGroups(s.who, []string{Group(s.name)}, deadline, func(errs []error) { done(errs[0]) })
		}))
	}
	topic, ok := s.Port.Table().Topic(PositionsTopic(s.name))
	if !ok {
		return nil
	}
	// An attempt that has not been stopped yet must not write beside the next one. Once its rows are deleted, nobody would know
	// where to fence it.
	t := newTakeover(s, topic, nil)
	if err := t.fenceOffsetsTopic(ctx); err != nil {
		return err
	}
	if _, err := t.closeTrails(ctx, t.book.Recover(t.isFenced).Trails); err != nil {
		return err
	}
	if err := requestNoResult(ctx, s, func(deadline time.Time, done func(error)) {
		s.Port.DeleteTopics(s.who, []broker.TopicRef{{ID: topic.ID}}, deadline, func(gone []broker.DeletedTopic) {
			done(unless(fault.UnknownTopicID, gone[0].Err))
		})
	}); err != nil {
		return fmt.Errorf("delete topic %s: %w", topic.Name, err)
	}
	return requestNoResult(ctx, s, func(_ time.Time, done func(error)) {
		if _, there := s.Port.Table().TopicByID(topic.ID); there {
			done(fault.New(fault.RequestTimedOut, "this node has not heard that topic %s is deleted", topic.Name))
		} else {
			done(nil)
		}
	})
}

// unless drops the error with that code, which says that the request's goal is already met.
func unless(code fault.Code, err error) error {
	if fault.CodeOf(err) == code {
		return nil
	}
	return err
}
