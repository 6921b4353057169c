package local

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Port implements host.Port on a node. Set its fields before the first call: Broker is the broker of this node, and
// Cluster reaches the partitions and groups of all nodes.
type Port struct {
	Broker  *broker.Broker
	Cluster broker.Inner
	Shared  bool // other nodes can join the cluster
}

var _ host.Port = (*Port)(nil)

// Topic implements host.Port.
func (p *Port) Topic(_ caller.Who, name string) (host.Topic, bool) {
	t := p.Broker.Table().Topics[name]
	if t == nil {
		return host.Topic{}, false
	}
	return host.Topic{Partitions: len(t.Partitions), RetentionMs: t.Config.RetentionMs, LimitsSize: t.Config.RetentionBytes >= 0}, true
}

// KnowsWaitingMessages reports whether tasks may store the messages of blocked actors. It does not block.
func (p *Port) KnowsWaitingMessages() bool { return meta.KnowWaitingMessages(p.Broker.Table()) == nil }

// TopicNames implements host.Port.
func (p *Port) TopicNames(caller.Who) []string {
	return slices.Sorted(maps.Keys(p.Broker.Table().Topics))
}

// CreateTopics implements host.Port.
func (p *Port) CreateTopics(who caller.Who, topics []host.NewTopic, deadline time.Time, done func([]error)) {
	ask := make([]broker.NewTopic, len(topics))
	for i, t := range topics {
		ask[i] = broker.NewTopic{Name: t.Name, Partitions: int32(t.Partitions), Replicas: -1, Configs: map[string]*string{}}
		for key, value := range t.Configs {
			ask[i].Configs[key] = &value
		}
	}
	p.Broker.CreateTopics(who, ask, false, deadline, func(made []broker.CreatedTopic) {
		done(errorsOf(made, func(t broker.CreatedTopic) error { return t.Err }))
	})
}

// Retain implements host.Port.
func (p *Port) Retain(who caller.Who, topics []host.Retention, deadline time.Time, done func([]error)) {
	ask := make([]broker.AlterConfig, len(topics))
	for i, t := range topics {
		value := strconv.FormatInt(t.RetentionMs, 10)
		ask[i] = broker.AlterConfig{Type: broker.ResourceTopic, Name: t.Topic, Ops: []config.Op{
			{Key: config.KeyRetentionMs, Verb: config.Set, Value: &value},
		}}
		if t.RetentionMs == host.KeepAll {
			ask[i].Ops = append(ask[i].Ops, config.Op{Key: config.KeyRetentionBytes, Verb: config.Set, Value: &value})
		}
	}
	p.Broker.AlterConfigs(who, ask, false, deadline, func(altered []broker.AlteredConfig) {
		done(errorsOf(altered, func(a broker.AlteredConfig) error { return a.Err }))
	})
}

// DeleteTopics implements host.Port.
func (p *Port) DeleteTopics(who caller.Who, names []string, deadline time.Time, done func([]error)) {
	ask := make([]broker.TopicRef, len(names))
	for i, name := range names {
		ask[i] = broker.TopicRef{Name: name}
	}
	p.Broker.DeleteTopics(who, ask, deadline, func(deleted []broker.DeletedTopic) {
		done(errorsOf(deleted, func(t broker.DeletedTopic) error { return t.Err }))
	})
}

// AcknowledgeWithheld is the last step of a reset; see broker.Broker.AcknowledgeWithheld.
func (p *Port) AcknowledgeWithheld(owns func(topic string) bool, deadline time.Time, done func(error)) {
	p.Broker.AcknowledgeWithheld(owns, deadline, done)
}

func errorsOf[A any](answers []A, errorOf func(A) error) []error {
	errs := make([]error, len(answers))
	for i, a := range answers {
		errs[i] = errorOf(a)
	}
	return errs
}

// Fetch implements host.Port.
func (p *Port) Fetch(who caller.Who, f host.Fetch, deadline time.Time, done func(host.Fetched)) {
	part := broker.FetchPartition{
		Topic: f.Topic, Partition: f.Number, From: f.From, MaxBytes: f.MaxBytes, Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
	}
	p.Cluster.Fetch(broker.Fetch{
		Who: who, Partitions: []broker.FetchPartition{part}, MinBytes: 1, MaxBytes: f.MaxBytes, Deadline: deadline,
		ReadCommitted: f.Committed, Near: true,
	}, func(a broker.Fetched) {
		got := a.Partitions[0]
		done(host.Fetched{
			Batches: got.Batches, HighWatermark: got.HighWatermark, LastStable: got.LastStable, Release: a.Release, Err: got.Err,
			Pending: got.Pending,
		})
	})
}

// Produce implements host.Port.
func (p *Port) Produce(who caller.Who, b host.Produce, deadline time.Time, done func(host.Produced)) {
	p.Cluster.Produce(broker.Produce{
		Who: who, Topic: b.Topic, TopicID: b.TopicID, Partition: b.Number, Acks: -1, Frame: b.Frame, Deadline: deadline,
		TransactionalID: b.TransactionalID, Enlist: b.TransactionalID != "",
	}, func(a broker.Produced) { done(host.Produced{Base: a.Base, Err: a.Err}) })
}

// Fence implements host.Port.
func (p *Port) Fence(who caller.Who, f host.Fence, deadline time.Time, done func(host.Fenced)) {
	p.Cluster.Fence(broker.Fence{
		Who: who, Topic: f.Topic, Partition: f.Number, Producer: f.Producer, Epoch: f.Epoch, Deadline: deadline, OnlyLook: f.OnlyLook,
	}, func(a broker.Fenced) {
		done(host.Fenced{Start: a.Start, End: a.End, Tombstones: a.Tombstones, Topic: a.Topic, Err: a.Err})
	})
}

// Bounds implements host.Port.
func (p *Port) Bounds(who caller.Who, parts []host.Partition, deadline time.Time, done func([]host.Bounds)) {
	var ask []broker.OffsetQuery
	for _, part := range parts {
		for i, at := range []int64{broker.TimestampEarliest, broker.TimestampLatest, broker.TimestampLatest} {
			ask = append(ask, broker.OffsetQuery{
				Topic: part.Topic, Partition: part.Number, Epoch: record.NoEpoch, TimestampMs: at, ReadCommitted: i == 1,
			})
		}
	}
	p.Cluster.ListOffsets(who, ask, deadline, func(ends []broker.OffsetAnswer) {
		out := make([]host.Bounds, len(parts))
		for i := range out {
			start, stable, end := ends[3*i], ends[3*i+1], ends[3*i+2].Certain(ask[3*i+2])
			out[i] = host.Bounds{Start: start.Offset, Stable: stable.Offset, End: end.Offset, Err: cmp.Or(start.Err, stable.Err, end.Err)}
			if t := p.Cluster.Table().Topics[parts[i].Topic]; t != nil {
				out[i].Growth = placement.GrowthOf(t.Ends, parts[i].Number, len(t.Partitions))
			}
		}
		done(out)
	})
}

// OffsetsAt implements host.Times.
func (p *Port) OffsetsAt(who caller.Who, parts []host.Partition, t, deadline time.Time, done func([]host.OffsetAt)) {
	ask := make([]broker.OffsetQuery, len(parts))
	for i, part := range parts {
		ask[i] = broker.OffsetQuery{Topic: part.Topic, Partition: part.Number, Epoch: record.NoEpoch, TimestampMs: t.UnixMilli()}
	}
	p.Cluster.ListOffsets(who, ask, deadline, func(found []broker.OffsetAnswer) {
		out := make([]host.OffsetAt, len(found))
		for i, a := range found {
			out[i] = host.OffsetAt{Offset: a.Offset, Err: a.Err}
		}
		done(out)
	})
}

var _ host.Times = (*Port)(nil)

// Trim implements host.Port.
func (p *Port) Trim(who caller.Who, part host.Partition, before record.Offset, deadline time.Time, done func(error)) {
	ask := []broker.DeleteRecords{{Topic: part.Topic, Partition: part.Number, To: before}}
	p.Cluster.DeleteRecords(who, ask, deadline, func(a []broker.DeletedRecords) { done(a[0].Err) })
}

// Damage implements host.Port.
func (p *Port) Damage(who caller.Who, part host.Partition, at record.Offset) (to record.Offset, found bool) {
	for _, d := range p.Broker.Damage(who).Ranges {
		if d.Topic == part.Topic && d.Partition == part.Number && d.From <= at && at <= d.To {
			return d.To + 1, true
		}
	}
	for _, f := range p.Broker.RemoteFailures() {
		if f.Damage && f.Topic == part.Topic && f.Partition == part.Number && f.From <= at && at < f.To {
			return f.To, true
		}
	}
	return 0, false
}

// Committed implements host.Port.
func (p *Port) Committed(who caller.Who, group string, parts []host.Partition, deadline time.Time, done func(host.Committed)) {
	q := broker.CommittedQuery{Who: who, Group: group, Deadline: deadline, Stable: true}
	for _, part := range parts {
		q.Partitions = append(q.Partitions, broker.CommitOffset{Topic: part.Topic, Partition: part.Number})
	}
	p.Cluster.Committed(q, func(c broker.Committed) {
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
func (p *Port) Commit(who caller.Who, c host.Commit, deadline time.Time, done func(error)) {
	commit := broker.Commit{Who: who, Group: c.Group, Generation: c.Generation, Deadline: deadline}
	for _, at := range c.Positions {
		commit.Offsets = append(commit.Offsets, broker.CommitOffset{
			Topic: at.Topic, Partition: at.Number, Offset: at.Offset, LeaderEpoch: at.LeaderEpoch, Metadata: at.Note,
		})
	}
	if c.Within != nil {
		commit.Within = &broker.Within{Transactor: broker.Transactor(*c.Within), Enlist: true}
	}
	p.Cluster.Commit(commit, done)
}

// Upgrading implements host.Port.
func (p *Port) Upgrading() error { return p.Broker.Upgrading() }

// TakeOver implements host.Port.
func (p *Port) TakeOver(who caller.Who, id string, timeout time.Duration, deadline time.Time, done func(host.Transactor, error)) {
	ask := broker.InitProducer{Who: who, TransactionalID: &id, Timeout: timeout, ID: record.NoProducer, Epoch: -1, Deadline: deadline}
	p.Cluster.InitProducer(ask, func(a broker.InitedProducer) { done(host.Transactor{ID: id, Producer: a.ID, Epoch: a.Epoch}, a.Err) })
}

var _ host.EarlyTransactions = (*Port)(nil)

// Begin implements host.EarlyTransactions.
func (p *Port) Begin(who caller.Who, t host.Transactor, group string, deadline time.Time, done func(error)) {
	add := broker.AddToTransaction{Who: who, Transactor: broker.Transactor(t), Group: group, Bump: true, Deadline: deadline}
	p.Cluster.AddToTransaction(add, done)
}

// End implements host.Port.
func (p *Port) End(who caller.Who, t host.Transactor, commit bool, deadline time.Time, done func(host.Transactor, error)) {
	ask := broker.EndTransaction{Who: who, Transactor: broker.Transactor(t), Commit: commit, Bump: true, Await: true, Deadline: deadline}
	p.Cluster.EndTransaction(ask, func(a broker.EndedTransaction) {
		done(host.Transactor{ID: t.ID, Producer: a.Producer, Epoch: a.Epoch}, a.Err)
	})
}

// Open implements host.Port.
func (p *Port) Open(who caller.Who, deadline time.Time, done func([]string, error)) {
	p.Cluster.ListTransactions(who, deadline, func(all []broker.DescribedTransaction, err error) {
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
func (p *Port) Abort(who caller.Who, id string, deadline time.Time, done func(error)) {
	p.Cluster.AbortTransaction(who, id, deadline, done)
}

// Groups implements host.Port.
func (p *Port) Groups(who caller.Who, deadline time.Time, done func(host.Groups)) {
	p.Cluster.ListGroups(who, deadline, func(groups []broker.ListedGroup, err error) {
		out := host.Groups{Err: err}
		for _, g := range groups {
			out.Names = append(out.Names, g.Name)
		}
		done(out)
	})
}

// Members implements host.GroupMembers.
func (p *Port) Members(who caller.Who, name string, deadline time.Time, done func(int)) {
	p.Cluster.DescribeGroups(who, []string{name}, deadline, func(g []broker.DescribedGroup) { done(g[0].Joined()) })
}

// App implements host.Port.
func (p *Port) App(name string) *placement.App { return p.Broker.Table().App(name) }

// Offer implements host.Port.
func (p *Port) Offer(_ caller.Who, o placement.Offer, deadline time.Time, done func(uint64, error)) {
	if !p.Shared {
		p.Broker.Control(deadline, controller.RunAlone{Offer: o, Deadline: deadline}, func(err error) { done(0, err) })
		return
	}
	broker.AskController(p.Broker.Directory(), deadline, controller.OfferTasks{Offer: o}, func(a controller.OfferHeard, err error) {
		done(a.Revision, err)
	})
}

// Pause implements host.Port.
func (p *Port) Pause(_ caller.Who, app string, paused bool, deadline time.Time, done func(error)) {
	p.Broker.Control(deadline, controller.PauseApp{App: app, Paused: paused, Deadline: deadline}, done)
}

// Hold implements host.Port.
func (p *Port) Hold(_ caller.Who, app string, until, deadline time.Time, done func(error)) {
	p.Broker.Control(deadline, controller.HoldApp{App: app, Until: until}, done)
}

// Clear implements host.Port.
func (p *Port) Clear(_ caller.Who, app string, deadline time.Time, done func(error)) {
	p.Broker.Control(deadline, controller.RemoveTasks{App: app, Deadline: deadline}, done)
}
