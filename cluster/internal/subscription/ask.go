package subscription

import (
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/subscription/member"
	"github.com/millstream-io/millstream/partition/assign"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/record"
)

// ask carries one question to the broker; its answer comes back as a message.
func (s *shell) ask(a member.Ask) {
	who, name, port, post := s.who, s.req.Group, s.port, s.post
	answered := func(answer any, err error) { post(member.Answered{Token: a.Token, Answer: answer, Err: err}) }
	switch q := a.What.(type) {
	case group.Join:
		s.cancels[a.Token] = port.JoinGroup(broker.JoinGroup{Who: who, Group: name, Join: q},
			func(j group.Joined, err error) { answered(j, err) })
	case group.Sync:
		s.cancels[a.Token] = port.SyncGroup(broker.SyncGroup{Who: who, Group: name, Sync: q},
			func(y group.Synced, err error) { answered(y, err) })
	case group.Heartbeat:
		port.Heartbeat(broker.Heartbeat{Who: who, Group: name, Deadline: a.Deadline, Heartbeat: q},
			func(err error) { answered(nil, err) })
	case group.Leave:
		port.LeaveGroup(broker.LeaveGroup{Who: leaver(who), Group: name, Deadline: a.Deadline, Leave: q},
			func(_ []error, err error) { answered(nil, err) })
	case group.CommitOffsets:
		s.commitAll(q, a.Deadline, answered)
	case member.LookUp:
		answered(s.shapes(q.Topics), nil)
	case member.Positions:
		s.positions(q, a.Deadline, answered)
	case member.Offsets:
		s.offsets(q, a.Deadline, answered)
	case member.Fetch:
		s.fetch(a.Token, q, a.Deadline)
	default:
		must(false, "unknown question %T", q)
	}
}

func (s *shell) commitAll(q group.CommitOffsets, deadline time.Time, answered func(any, error)) {
	c := broker.CommitGroup{Who: s.who, Group: s.req.Group, Member: q.Who, Generation: q.Generation, Deadline: deadline}
	for _, p := range q.Positions {
		c.Offsets = append(c.Offsets, broker.CommitOffset{
			Topic: p.Topic, Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata,
		})
	}
	s.port.CommitGroup(c, func(errs []error) { answered(errs, nil) })
}

// shapes reads the metadata, which is there at once.
func (s *shell) shapes(topics []string) map[string]assign.Shape {
	out := make(map[string]assign.Shape, len(topics))
	for _, name := range topics {
		if t, err := s.port.Topic(s.who, broker.TopicRef{Name: name}); err == nil {
			out[name] = assign.Shape{ID: t.ID, Partitions: len(t.Partitions)}
		}
	}
	return out
}

func (s *shell) positions(q member.Positions, deadline time.Time, answered func(any, error)) {
	c := broker.CommittedQuery{Who: s.who, Group: s.req.Group, Deadline: deadline, Stable: s.req.ReadCommitted}
	for _, p := range q.Partitions {
		c.Partitions = append(c.Partitions, broker.CommitOffset{Topic: p.Topic, Partition: p.Number})
	}
	s.port.Committed(c, func(a broker.Committed) {
		if a.Err != nil {
			answered(nil, a.Err)
			return
		}
		out := make([]record.Offset, len(a.Offsets))
		for i, o := range a.Offsets {
			if out[i] = o.Offset; o.Unstable {
				out[i] = member.Unstable
			}
		}
		answered(out, nil)
	})
}

func (s *shell) offsets(q member.Offsets, deadline time.Time, answered func(any, error)) {
	ask := make([]broker.OffsetQuery, len(q.Queries))
	for i, o := range q.Queries {
		ask[i] = broker.OffsetQuery{
			Topic: o.Topic, Partition: o.Partition, TimestampMs: o.TimestampMs, Epoch: record.NoEpoch,
			ReadCommitted: s.req.ReadCommitted,
		}
	}
	s.port.ListOffsets(s.who, ask, deadline, func(a []broker.OffsetAnswer) {
		out := make([]client.OffsetAnswer, len(a))
		for i, o := range a {
			out[i] = client.OffsetAnswer{Offset: o.Offset, TimestampMs: o.TimestampMs, Err: o.Err}
		}
		answered(out, nil)
	})
}

func (s *shell) fetch(token uint64, q member.Fetch, deadline time.Time) {
	f := broker.Fetch{
		Who: s.who, MinBytes: 1, MaxBytes: q.MaxBytes, Deadline: deadline, ReadCommitted: s.req.ReadCommitted,
		Partitions: make([]broker.FetchPartition, len(q.Partitions)),
	}
	for i, p := range q.Partitions {
		f.Partitions[i] = broker.FetchPartition{
			Topic: p.Topic, TopicID: p.ID, Partition: p.Number, From: p.From, MaxBytes: p.MaxBytes,
			Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
		}
	}
	self, never, committed := s.self, s.never, s.req.ReadCommitted
	s.cancels[token] = s.port.Fetch(f, func(a broker.Fetched) {
		// Asked, not told: a life that ends before it reads this must not keep the buffers.
		self.Ask(never, &fetched{token: token, committed: committed, answer: a}, func(_ any, err error) {
			if err != nil {
				a.Release()
			}
		})
	})
}
