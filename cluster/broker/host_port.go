package broker

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// HostPort is the cluster as a host of applications on this member sees it. Its fields are set before the first call:
// Broker is this member's, and Cluster leads to the records and groups of all members.
type HostPort struct {
	Broker  *Broker
	Cluster Inner
	Shared  bool // others can join
}

var _ host.Port = (*HostPort)(nil)

// Topic implements host.Port.
func (p *HostPort) Topic(_ Who, name string) (host.Topic, bool) {
	t := p.Broker.Table().Topics[name]
	if t == nil {
		return host.Topic{}, false
	}
	return host.Topic{Partitions: len(t.Partitions), RetentionMs: t.Config.RetentionMs}, true
}

// TopicNames implements host.Port.
func (p *HostPort) TopicNames(Who) []string {
	return slices.Sorted(maps.Keys(p.Broker.Table().Topics))
}

// CreateTopics implements host.Port.
func (p *HostPort) CreateTopics(who Who, topics []host.NewTopic, deadline time.Time, done func([]error)) {
	ask := make([]NewTopic, len(topics))
	for i, t := range topics {
		ask[i] = NewTopic{Name: t.Name, Partitions: int32(t.Partitions), Replicas: -1, Configs: map[string]*string{}}
		for key, value := range t.Configs {
			ask[i].Configs[key] = &value
		}
	}
	p.Broker.CreateTopics(who, ask, false, deadline, func(made []CreatedTopic) {
		done(errorsOf(made, func(t CreatedTopic) error { return t.Err }))
	})
}

// Retain implements host.Port.
func (p *HostPort) Retain(who Who, topics []host.Retention, deadline time.Time, done func([]error)) {
	ask := make([]AlterConfig, len(topics))
	for i, t := range topics {
		value := strconv.FormatInt(t.RetentionMs, 10)
		ask[i] = AlterConfig{Type: ResourceTopic, Name: t.Topic, Ops: []config.Op{
			{Key: config.KeyRetentionMs, Verb: config.Set, Value: &value},
		}}
	}
	p.Broker.AlterConfigs(who, ask, false, deadline, func(altered []AlteredConfig) {
		done(errorsOf(altered, func(a AlteredConfig) error { return a.Err }))
	})
}

// DeleteTopics implements host.Port.
func (p *HostPort) DeleteTopics(who Who, names []string, deadline time.Time, done func([]error)) {
	ask := make([]TopicRef, len(names))
	for i, name := range names {
		ask[i] = TopicRef{Name: name}
	}
	p.Broker.DeleteTopics(who, ask, deadline, func(deleted []DeletedTopic) {
		done(errorsOf(deleted, func(t DeletedTopic) error { return t.Err }))
	})
}

func errorsOf[A any](answers []A, errorOf func(A) error) []error {
	errs := make([]error, len(answers))
	for i, a := range answers {
		errs[i] = errorOf(a)
	}
	return errs
}

// Fetch implements host.Port.
func (p *HostPort) Fetch(who Who, f host.Fetch, deadline time.Time, done func(host.Fetched)) {
	part := FetchPartition{
		Topic: f.Topic, Partition: f.Number, From: f.From, MaxBytes: f.MaxBytes, Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
	}
	p.Cluster.Fetch(Fetch{
		Who: who, Partitions: []FetchPartition{part}, MinBytes: 1, MaxBytes: f.MaxBytes, Deadline: deadline,
		ReadCommitted: f.Committed, Near: true,
	}, func(a Fetched) {
		got := a.Partitions[0]
		done(host.Fetched{
			Batches: got.Batches, HighWatermark: got.HighWatermark, LastStable: got.LastStable, Release: a.Release, Err: got.Err,
		})
	})
}

// Produce implements host.Port.
func (p *HostPort) Produce(who Who, b host.Produce, deadline time.Time, done func(host.Produced)) {
	p.Cluster.Produce(Produce{
		Who: who, Topic: b.Topic, Partition: b.Number, Acks: -1, Frame: b.Frame, Deadline: deadline,
		TransactionalID: b.TransactionalID, Enlist: b.TransactionalID != "",
	}, func(a Produced) { done(host.Produced{Base: a.Base, Err: a.Err}) })
}

// Fence implements host.Port.
func (p *HostPort) Fence(who Who, f host.Fence, deadline time.Time, done func(host.Fenced)) {
	p.Cluster.Fence(Fence{
		Who: who, Topic: f.Topic, Partition: f.Number, Producer: f.Producer, Epoch: f.Epoch, Deadline: deadline, OnlyLook: f.OnlyLook,
	}, func(a Fenced) {
		done(host.Fenced{Start: a.Start, End: a.End, Tombstones: a.Tombstones, Topic: a.Topic, Err: a.Err})
	})
}

// Bounds implements host.Port.
func (p *HostPort) Bounds(who Who, parts []host.Partition, deadline time.Time, done func([]host.Bounds)) {
	var ask []OffsetQuery
	for _, part := range parts {
		for i, at := range []int64{TimestampEarliest, TimestampLatest, TimestampLatest} {
			ask = append(ask, OffsetQuery{Topic: part.Topic, Partition: part.Number, Epoch: record.NoEpoch, TimestampMs: at, ReadCommitted: i == 1})
		}
	}
	p.Cluster.ListOffsets(who, ask, deadline, func(ends []OffsetAnswer) {
		out := make([]host.Bounds, len(parts))
		for i := range out {
			start, stable, end := ends[3*i], ends[3*i+1], ends[3*i+2]
			out[i] = host.Bounds{Start: start.Offset, Stable: stable.Offset, End: end.Offset, Err: cmp.Or(start.Err, stable.Err, end.Err)}
		}
		done(out)
	})
}

// OffsetsAt implements host.Times.
func (p *HostPort) OffsetsAt(who Who, parts []host.Partition, t, deadline time.Time, done func([]host.OffsetAt)) {
	ask := make([]OffsetQuery, len(parts))
	for i, part := range parts {
		ask[i] = OffsetQuery{Topic: part.Topic, Partition: part.Number, Epoch: record.NoEpoch, TimestampMs: t.UnixMilli()}
	}
	p.Cluster.ListOffsets(who, ask, deadline, func(found []OffsetAnswer) {
		out := make([]host.OffsetAt, len(found))
		for i, a := range found {
			out[i] = host.OffsetAt{Offset: a.Offset, Err: a.Err}
		}
		done(out)
	})
}

var _ host.Times = (*HostPort)(nil)

// Trim implements host.Port.
func (p *HostPort) Trim(who Who, part host.Partition, before record.Offset, deadline time.Time, done func(error)) {
	ask := []DeleteRecords{{Topic: part.Topic, Partition: part.Number, To: before}}
	p.Cluster.DeleteRecords(who, ask, deadline, func(a []DeletedRecords) { done(a[0].Err) })
}

// Damage implements host.Port.
func (p *HostPort) Damage(who Who, part host.Partition, at record.Offset) (to record.Offset, found bool) {
	for _, d := range p.Broker.Damage(who).Ranges {
		if d.Topic == part.Topic && d.Partition == part.Number && d.From <= at && at <= d.To {
			return d.To + 1, true
		}
	}
	return 0, false
}

// Committed implements host.Port.
func (p *HostPort) Committed(who Who, group string, parts []host.Partition, deadline time.Time, done func(host.Committed)) {
	q := CommittedQuery{Who: who, Group: group, Deadline: deadline, Stable: true}
	for _, part := range parts {
		q.Partitions = append(q.Partitions, CommitOffset{Topic: part.Topic, Partition: part.Number})
	}
	p.Cluster.Committed(q, func(c Committed) {
		out := host.Committed{Err: c.Err}
		for _, o := range c.Offsets {
			out.Positions = append(out.Positions, host.Position{
				Partition: host.Partition{Topic: o.Topic, Number: o.Partition}, Offset: o.Offset, LeaderEpoch: o.LeaderEpoch,
				Note: o.Metadata, Generation: o.Generation, Unstable: o.Unstable,
			})
		}
		done(out)
	})
}

// Commit implements host.Port.
func (p *HostPort) Commit(who Who, c host.Commit, deadline time.Time, done func(error)) {
	commit := Commit{Who: who, Group: c.Group, Generation: c.Generation, Deadline: deadline}
	for _, at := range c.Positions {
		commit.Offsets = append(commit.Offsets, CommitOffset{
			Topic: at.Topic, Partition: at.Number, Offset: at.Offset, LeaderEpoch: at.LeaderEpoch, Metadata: at.Note,
		})
	}
	if c.Within != nil {
		commit.Within = &Within{Transactor: Transactor(*c.Within), Enlist: true}
	}
	p.Cluster.Commit(commit, done)
}

// Upgrading implements host.Port.
func (p *HostPort) Upgrading() error { return upgrading(p.Broker.Table()) }

// TakeOver implements host.Port.
func (p *HostPort) TakeOver(who Who, id string, timeout time.Duration, deadline time.Time, done func(host.Transactor, error)) {
	ask := InitProducer{Who: who, TransactionalID: &id, Timeout: timeout, ID: record.NoProducer, Epoch: -1, Deadline: deadline}
	p.Cluster.InitProducer(ask, func(a InitedProducer) { done(host.Transactor{ID: id, Producer: a.ID, Epoch: a.Epoch}, a.Err) })
}

// End implements host.Port.
func (p *HostPort) End(who Who, t host.Transactor, commit bool, deadline time.Time, done func(host.Transactor, error)) {
	ask := EndTransaction{Who: who, Transactor: Transactor(t), Commit: commit, Bump: true, Await: true, Deadline: deadline}
	p.Cluster.EndTransaction(ask, func(a EndedTransaction) {
		done(host.Transactor{ID: t.ID, Producer: a.Producer, Epoch: a.Epoch}, a.Err)
	})
}

// Open implements host.Port.
func (p *HostPort) Open(who Who, deadline time.Time, done func([]string, error)) {
	p.Cluster.ListTransactions(who, deadline, func(all []DescribedTransaction, err error) {
		var ids []string
		for _, t := range all {
			if t.State == txn.Ongoing.String() {
				ids = append(ids, t.ID)
			}
		}
		done(ids, err)
	})
}

// Abort implements host.Port.
func (p *HostPort) Abort(who Who, id string, deadline time.Time, done func(error)) {
	p.Cluster.AbortTransaction(who, id, deadline, done)
}

// Groups implements host.Port.
func (p *HostPort) Groups(who Who, deadline time.Time, done func(host.Groups)) {
	p.Cluster.ListGroups(who, deadline, func(groups []ListedGroup, err error) {
		out := host.Groups{Err: err}
		for _, g := range groups {
			out.Names = append(out.Names, g.Name)
		}
		done(out)
	})
}

// Members implements host.Outsiders.
func (p *HostPort) Members(who Who, name string, deadline time.Time, done func(int)) {
	p.Cluster.DescribeGroups(who, []string{name}, deadline, func(g []DescribedGroup) { done(len(g[0].Members)) })
}

// App implements host.Port.
func (p *HostPort) App(name string) *placement.App { return p.Broker.Table().App(name) }

// Offer implements host.Port.
func (p *HostPort) Offer(_ Who, o placement.Offer, deadline time.Time, done func(uint64, error)) {
	if !p.Shared {
		p.control(deadline, controller.RunAlone{Offer: o, Deadline: deadline}, func(err error) { done(0, err) })
		return
	}
	AskController(p.Broker.c.Directory, deadline, controller.OfferTasks{Offer: o}, func(a controller.OfferHeard, err error) {
		done(a.Revision, err)
	})
}

// Pause implements host.Port.
func (p *HostPort) Pause(_ Who, app string, paused bool, deadline time.Time, done func(error)) {
	p.control(deadline, controller.PauseApp{App: app, Paused: paused, Deadline: deadline}, done)
}

// Hold implements host.Port.
func (p *HostPort) Hold(_ Who, app string, until, deadline time.Time, done func(error)) {
	p.control(deadline, controller.HoldApp{App: app, Until: until}, done)
}

// Clear implements host.Port.
func (p *HostPort) Clear(_ Who, app string, deadline time.Time, done func(error)) {
	p.control(deadline, controller.RemoveTasks{App: app, Deadline: deadline}, done)
}

// control asks the controller for a change, which is in the table when done hears of it.
func (p *HostPort) control(deadline time.Time, m any, done func(error)) {
	ask(p.Broker, deadline, m, func(_ controller.Done, err error) { done(err) })
}
