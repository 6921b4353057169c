package grpc

import (
	"cmp"
	"context"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/partition/machine/group"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// ResetOffsets implements apiv1.GroupsServer.
func (s *groups) ResetOffsets(ctx context.Context, r *apiv1.ResetOffsetsRequest) (*apiv1.ResetOffsetsResponse, error) {
	kind, err := s.resettable(ctx, r.Group)
	if err != nil {
		return nil, err
	}
	if r.To == nil {
		return nil, fault.New(fault.InvalidRequest, "reset of group %q says not where to", r.Group).
			WithHint("set position or shift")
	}
	before, err := s.resetPartitions(ctx, r, kind)
	if err != nil {
		return nil, err
	}
	moves := make([]*apiv1.OffsetMove, len(before))
	for i, o := range before {
		moves[i] = &apiv1.OffsetMove{Topic: o.Topic, Partition: int32(o.Partition), Before: int64(o.Offset), After: -1}
	}
	if err := s.targets(ctx, r, moves); err != nil {
		return nil, err
	}
	if !r.DryRun {
		if err := s.move(ctx, r.Group, kind, moves); err != nil {
			return nil, err
		}
	}
	return &apiv1.ResetOffsetsResponse{Offsets: moves}, nil
}

// resettable refuses a group that has members: they would commit over it.
func (s *groups) resettable(ctx context.Context, name string) (group.Kind, error) {
	a, err := s.described(ctx, []string{name})
	switch {
	case err != nil:
		return 0, err
	case a[0].Err != nil:
		return 0, a[0].Err
	case a[0].Joined() > 0:
		return 0, fault.New(fault.NonEmptyGroup, "group %q has %d members, which commit offsets of their own", name, len(a[0].Members)).
			WithHint("stop its members first")
	}
	return a[0].Kind, nil
}

// resetPartitions are the partitions to move, with what is committed, ascending.
func (s *groups) resetPartitions(ctx context.Context, r *apiv1.ResetOffsetsRequest, kind group.Kind) (
	before []broker.CommitOffset, err error,
) {
	var wanted []broker.CommitOffset
	for _, name := range r.Topics {
		t, err := s.d.topicOf(ctx, whoOf(ctx), name, nil, false)
		if err != nil {
			return nil, err
		}
		for n := range t.Partitions {
			wanted = append(wanted, broker.CommitOffset{Topic: name, Partition: record.Partition(n)})
		}
	}
	for _, p := range r.Partitions {
		wanted = append(wanted, broker.CommitOffset{Topic: p.GetTopic(), Partition: record.Partition(p.GetPartition())})
	}
	if err := s.d.some("partitions", len(wanted)); err != nil {
		return nil, err
	}
	if kind == group.KindShare {
		before, err = s.d.startOffsets(ctx, r.Group, wanted)
	} else {
		before, err = s.committed(ctx, broker.CommittedQuery{Group: r.Group, Partitions: wanted})
	}
	if err != nil {
		return nil, err
	}
	if len(before) == 0 {
		return nil, fault.New(fault.GroupIDNotFound, "group %q has no offsets", r.Group).
			WithHint("check the name with a group listing, or name topics for a new group")
	}
	order := func(a, b broker.CommitOffset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	}
	slices.SortFunc(before, order)
	return slices.CompactFunc(before, func(a, b broker.CommitOffset) bool { return order(a, b) == 0 }), nil
}

// targets finds where each offset goes. A partition whose log cannot be looked at gets an error.
func (s *groups) targets(ctx context.Context, r *apiv1.ResetOffsetsRequest, moves []*apiv1.OffsetMove) error {
	to, err := resetTarget(r)
	if err != nil {
		return err
	}
	times := []int64{broker.TimestampEarliest, broker.TimestampLatest}
	if to.Kind == seek.Time {
		times = append(times, to.N)
	}
	var ask []broker.OffsetQuery
	for _, m := range moves {
		for _, ms := range times {
			ask = append(ask, broker.OffsetQuery{
				Topic: m.Topic, Partition: record.Partition(m.Partition), Epoch: record.NoEpoch, TimestampMs: ms,
			})
		}
	}
	all, err := answerOf(ctx, func(done func([]broker.OffsetAnswer)) {
		s.d.port.ListOffsets(whoOf(ctx), ask, s.d.by(ctx), done)
	})
	if err != nil {
		return err
	}
	var logs []seek.Log
	var planned []*apiv1.OffsetMove
	for i, m := range moves {
		a := all[i*len(times) : (i+1)*len(times)]
		if failed := slices.IndexFunc(a, func(a broker.OffsetAnswer) bool { return a.Err != nil }); failed >= 0 {
			m.Error = wire.ErrorOf(a[failed].Err)
			continue
		}
		logs = append(logs, seek.Log{Committed: record.Offset(m.Before), Start: a[0].Offset, End: a[1].Offset, AtTime: a[len(a)-1].Offset})
		planned = append(planned, m)
	}
	for i, m := range seek.PlanReset(logs, to) { // with ShiftsFromEnd, it leaves none out
		planned[i].After = int64(m.To)
	}
	return nil
}

func resetTarget(r *apiv1.ResetOffsetsRequest) (seek.Target, error) {
	p, ok := r.To.(*apiv1.ResetOffsetsRequest_Position)
	if !ok {
		return seek.Target{Shifts: true, By: r.GetShift(), ShiftsFromEnd: true}, nil
	}
	times, err := timesOf(p.Position)
	var at seek.Position
	switch {
	case err != nil:
		return seek.Target{}, err
	case len(times) > 1:
		at = seek.Position{Kind: seek.Offset, N: p.Position.GetOffset()}
	case times[0] == broker.TimestampEarliest:
		at.Kind = seek.Start
	case times[0] == broker.TimestampLatest:
		at.Kind = seek.End
	default:
		at = seek.Position{Kind: seek.Time, N: times[0]}
	}
	return seek.Target{Position: at}, nil
}

// move commits where the offsets go.
func (s *groups) move(ctx context.Context, name string, kind group.Kind, moves []*apiv1.OffsetMove) (err error) {
	c := broker.CommitGroup{Who: whoOf(ctx), Group: name, Generation: group.NoGeneration, Deadline: s.d.by(ctx)}
	var at []int
	for i, m := range moves {
		if m.Error == nil {
			c.Offsets = append(c.Offsets, broker.CommitOffset{
				Topic: m.Topic, Partition: record.Partition(m.Partition), Offset: record.Offset(m.After), LeaderEpoch: record.NoEpoch,
			})
			at = append(at, i)
		}
	}
	var errs []error
	if kind == group.KindShare {
		errs, err = s.d.setStartOffsets(ctx, name, c.Offsets)
	} else {
		errs, err = answerOf(ctx, func(done func([]error)) { s.d.port.CommitGroup(c, done) })
	}
	if err != nil {
		return err
	}
	for n, i := range at {
		if errs[n] != nil {
			moves[i].Error, moves[i].After = wire.ErrorOf(errs[n]), -1
		}
	}
	return nil
}
