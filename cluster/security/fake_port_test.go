package security

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// behind plays the port behind the guard. It notes what reaches it and answers at once. Its reports name a topic, a group, an id
// and an application that are called "secret", for which nobody has an ACL.
type behind struct {
	broker.Port // nil: what the guard answers by itself must not come here

	calls    []reached
	mute     bool  // it notes nothing, and so allocates nothing
	err      error // of every change
	queues   []queue.Description
	objects  stream.Put
	lookUps  *[]func() // not nil: DescribeQueues answers when these are run
	canceled int
	released int
}

type reached struct {
	method string
	with   any
}

func (b *behind) got(method string, with any) { b.calls = append(b.calls, reached{method, with}) }

func (b *behind) reached(method string) (with []any) {
	for _, c := range b.calls {
		if c.method == method {
			with = append(with, c.with)
		}
	}
	return with
}

func each[Q, A any](b *behind, method string, items []Q, answer func(Q) A) []A {
	b.got(method, items)
	out := make([]A, len(items))
	for i, q := range items {
		out[i] = answer(q)
	}
	return out
}

func errs[Q any](b *behind, method string, items []Q) []error {
	return each(b, method, items, func(Q) error { return b.err })
}

func say[A any](b *behind, method string, with any, answer A) (A, error) {
	b.got(method, with)
	return answer, b.err
}

func (b *behind) do(method string, with any) error {
	b.got(method, with)
	return b.err
}

func (b *behind) cancel() { b.canceled++ }

type (
	who  = broker.Who
	when = time.Time
)

var bothPartitions = []broker.PartitionName{{Topic: "orders"}, {Topic: "secret"}}

func (b *behind) Produce(p broker.Produce, done func(broker.Produced)) {
	if !b.mute {
		b.got("Produce", p)
	}
	done(broker.Produced{})
}

func (b *behind) Fetch(f broker.Fetch, done func(broker.Fetched)) func() {
	if b.mute {
		done(broker.Fetched{})
		return nothing
	}
	b.got("Fetch", f)
	a := broker.Fetched{Release: func() { b.released++ }}
	for _, p := range f.Partitions {
		a.Partitions = append(a.Partitions, broker.FetchedPartition{HighWatermark: p.From})
	}
	done(a)
	return b.cancel
}

func (b *behind) Publish(_ broker.At, p stream.Publish, done func(stream.Published, error)) {
	var a stream.Published
	if !b.mute {
		a.Receipts = each(b, "Publish", p.Records, func(p stream.Proposal) stream.Receipt {
			return stream.Receipt{Sequence: uint64(p.Record.Offset)}
		})
	}
	done(a, b.err)
}

func (b *behind) CheckProduce(_ who, t broker.TopicRef, _ record.Partition, _ int) error {
	if b.mute {
		return nil
	}
	return b.do("CheckProduce", t)
}

func (b *behind) Leader(_ who, t broker.TopicRef, _ record.Partition) broker.Leadership {
	if !b.mute {
		b.got("Leader", t)
	}
	return broker.Leadership{Known: true}
}

func (b *behind) Heartbeat(h broker.Heartbeat, done func(error)) {
	if !b.mute {
		b.got("Heartbeat", h)
	}
	done(nil)
}

func (b *behind) ListOffsets(_ who, q []broker.OffsetQuery, _ when, done func([]broker.OffsetAnswer)) {
	done(each(b, "ListOffsets", q, func(q broker.OffsetQuery) broker.OffsetAnswer {
		return broker.OffsetAnswer{Offset: record.Offset(q.Partition)}
	}))
}

func (b *behind) CreateTopics(_ who, t []broker.NewTopic, _ bool, _ when, done func([]broker.CreatedTopic)) {
	done(each(b, "CreateTopics", t, func(t broker.NewTopic) broker.CreatedTopic {
		return broker.CreatedTopic{Name: t.Name, Partitions: 1, Replicas: 1, Configs: []config.Entry{{Value: "secret"}}, Err: b.err}
	}))
}

func (b *behind) DeleteTopics(_ who, t []broker.TopicRef, _ when, done func([]broker.DeletedTopic)) {
	done(each(b, "DeleteTopics", t, func(t broker.TopicRef) broker.DeletedTopic { return broker.DeletedTopic{Name: t.Name, Err: b.err} }))
}

func (b *behind) CreatePartitions(_ who, t []broker.MorePartitions, _ bool, _ when, done func([]broker.TopicResult)) {
	done(each(b, "CreatePartitions", t, func(broker.MorePartitions) broker.TopicResult { return broker.TopicResult{Err: b.err} }))
}

func (b *behind) EpochEnds(_ who, q []broker.EpochQuery) []broker.EpochAnswer {
	return each(b, "EpochEnds", q, func(broker.EpochQuery) (a broker.EpochAnswer) { return a })
}

func (b *behind) DescribeConfigs(_ who, r []broker.ConfigResource) []broker.ConfigDescription {
	return each(b, "DescribeConfigs", r, func(broker.ConfigResource) (a broker.ConfigDescription) { return a })
}

func (b *behind) AlterConfigs(_ who, c []broker.AlterConfig, _ bool, _ when, done func([]broker.AlteredConfig)) {
	done(each(b, "AlterConfigs", c, func(broker.AlterConfig) broker.AlteredConfig { return broker.AlteredConfig{Err: b.err} }))
}

func (b *behind) DeleteRecords(_ who, r []broker.DeleteRecords, _ when, done func([]broker.DeletedRecords)) {
	done(each(b, "DeleteRecords", r, func(broker.DeleteRecords) broker.DeletedRecords { return broker.DeletedRecords{Err: b.err} }))
}

func (b *behind) DescribeLogDir(_ who, p []broker.PartitionName, _ when, done func(broker.LogDir)) {
	b.got("DescribeLogDir", p)
	done(broker.LogDir{Partitions: []broker.PartitionSize{{PartitionName: bothPartitions[0]}, {PartitionName: bothPartitions[1]}}})
}

func (b *behind) DescribeProducers(_ who, p []broker.PartitionName, _ when, done func([]broker.DescribedProducers)) {
	done(each(b, "DescribeProducers", p, func(broker.PartitionName) (a broker.DescribedProducers) { return a }))
}

func (b *behind) InitProducer(p broker.InitProducer, done func(broker.InitedProducer)) {
	done(broker.InitedProducer{Err: b.do("InitProducer", p)})
}

func (b *behind) Commit(c broker.Commit, done func(error)) { done(b.do("Commit", c)) }

func (b *behind) Committed(q broker.CommittedQuery, done func(broker.Committed)) {
	done(broker.Committed{Offsets: []broker.CommitOffset{{Topic: "orders"}, {Topic: "secret"}}, Err: b.do("Committed", q)})
}

func (b *behind) Damage(who) broker.DamageReport {
	b.got("Damage", nil)
	return broker.DamageReport{Ranges: []broker.DamagedRange{{Topic: "secret"}}, ReadOnly: []broker.ReadOnlyPartition{{Topic: "secret"}}}
}

func (b *behind) Cluster(who) broker.Cluster { b.got("Cluster", nil); return broker.Cluster{ID: "one"} }
func (b *behind) Quorum(who) broker.Quorum   { b.got("Quorum", nil); return broker.Quorum{Leader: 1} }
func (b *behind) MetadataVersion() uint64    { b.got("MetadataVersion", nil); return 1 }
func (b *behind) AutoCreate() bool           { b.got("AutoCreate", nil); return true }

func (b *behind) Identity() broker.Identity { b.got("Identity", nil); return broker.Identity{} }

func (b *behind) ConfiguredGroups(who) []string {
	b.got("ConfiguredGroups", nil)
	return []string{"billing", "secret"}
}

func (b *behind) Topics(who) []broker.Topic {
	b.got("Topics", nil)
	return []broker.Topic{{Name: "orders"}, {Name: "secret"}}
}

func (b *behind) Topic(_ who, t broker.TopicRef) (broker.Topic, error) {
	return say(b, "Topic", t, broker.Topic{})
}

func (b *behind) Overview(_ who, _ when, done func(broker.Overview)) {
	done(broker.Overview{
		Losses:   []broker.Loss{{Topic: "secret"}},
		Troubled: []broker.PartitionState{{PartitionName: bothPartitions[1]}}, Stalled: slices.Clone(bothMoves), Blocked: slices.Clone(bothMoves),
		Fragile: broker.Topics{Names: []string{"secret"}}, OneRack: broker.Topics{Names: []string{"secret"}},
		Reduced: broker.Topics{Names: []string{"secret"}},
		States:  []broker.MemberState{{Critical: 1, FirstCritical: bothPartitions[1]}}, Err: b.do("Overview", nil),
	})
}

func (b *behind) AlterReplicas(_ who, r []broker.ReplicaCount, _ bool, _ when, done func([]broker.TopicResult)) {
	done(each(b, "AlterReplicas", r, func(broker.ReplicaCount) broker.TopicResult { return broker.TopicResult{Err: b.err} }))
}

func (b *behind) ReplaceMember(_ who, _, _ record.MemberID, _ when, done func(error)) {
	done(b.do("ReplaceMember", nil))
}

func (b *behind) TransferLeader(who, broker.PartitionName, record.MemberID) error {
	return b.do("TransferLeader", nil)
}

var bothMoves = []broker.Move{{PartitionName: bothPartitions[0]}, {PartitionName: bothPartitions[1]}}

func (b *behind) ChangeMember(_ who, _ broker.MemberChange, _ when, done func(broker.MemberChanged)) {
	done(broker.MemberChanged{Moves: bothMoves, Blocked: bothMoves, Err: b.do("ChangeMember", nil)})
}

func (b *behind) DescribeBalancer(_ who, _ when, done func(broker.BalancerStatus)) {
	done(broker.BalancerStatus{
		Moving: bothMoves, Planned: bothMoves, Blocked: bothMoves, Pinned: broker.Topics{Names: []string{"secret"}},
		Err: b.do("DescribeBalancer", nil),
	})
}

func (b *behind) ReviewLosses(_ who, _ []uint64, _ when, done func(broker.LossesReviewed)) {
	done(broker.LossesReviewed{Losses: []broker.Loss{{Topic: "secret"}}, Err: b.do("ReviewLosses", nil)})
}

func (b *behind) AlterUpgrade(_ who, _ broker.UpgradeStep, _ when, done func(error)) {
	done(b.do("AlterUpgrade", nil))
}

func (b *behind) AlterBalancer(_ who, _ broker.BalancerChange, _ when, done func(error)) {
	done(b.do("AlterBalancer", nil))
}

func (b *behind) Reassign(_ who, r []broker.Reassignment, _ when, done func([]error)) {
	done(each(b, "Reassign", r, func(broker.Reassignment) error { return b.err }))
}

func (b *behind) ElectLeaders(_ who, p []broker.PartitionName, _ when, done func([]error)) {
	done(each(b, "ElectLeaders", p, func(broker.PartitionName) error { return b.err }))
}

func (b *behind) RecoverPartition(_ who, _ broker.PartitionName, _ bool, _ when, done func(broker.Recovered)) {
	done(broker.Recovered{Err: b.do("RecoverPartition", nil)})
}

func (b *behind) Coordinator(_ who, name string, _ when, done func(broker.Coordinated)) {
	done(broker.Coordinated{Err: b.do("Coordinator", name)})
}

func (b *behind) JoinGroup(j broker.JoinGroup, done func(group.Joined, error)) func() {
	done(say(b, "JoinGroup", j, group.Joined{}))
	return b.cancel
}

func (b *behind) SyncGroup(s broker.SyncGroup, done func(group.Synced, error)) func() {
	done(say(b, "SyncGroup", s, group.Synced{}))
	return b.cancel
}

func (b *behind) MemberHeartbeat(h broker.MemberHeartbeat, done func(group.MemberAssignment, error)) {
	b.got("MemberHeartbeat", h)
	done(group.MemberAssignment{}, nil)
}

func (b *behind) LeaveGroup(l broker.LeaveGroup, done func([]error, error)) {
	done(nil, b.do("LeaveGroup", l))
}
func (b *behind) CommitGroup(c broker.CommitGroup, done func([]error)) {
	done(errs(b, "CommitGroup", c.Offsets))
}

func (b *behind) DescribeGroups(_ who, names []string, _ when, done func([]broker.DescribedGroup)) {
	const subscription, partitionZero = "\x00\x00\x00\x00\x00\x01\x00\x06secret", "\x00\x00\x00\x01\x00\x00\x00\x00"
	done(each(b, "DescribeGroups", names, func(name string) broker.DescribedGroup {
		return broker.DescribedGroup{Name: name, Description: group.Description{
			State: group.Stable, ProtocolType: group.TypeConsumer, Journal: []group.Entry{{What: "rebalance: secret has grown"}},
			Members: []group.DescribedMember{{Metadata: []byte(subscription)}, {Assignment: []byte(subscription + partitionZero)}},
		}}
	}))
}

func (b *behind) ListGroups(_ who, _ when, done func([]broker.ListedGroup, error)) {
	done(say(b, "ListGroups", nil, []broker.ListedGroup{{Name: "billing"}, {Name: "secret"}}))
}

func (b *behind) DeleteGroups(_ who, names []string, _ when, done func([]error)) {
	done(errs(b, "DeleteGroups", names))
}

func (b *behind) DeleteGroupOffsets(_ who, _ string, p []group.TopicPartition, _ when, done func([]error, error)) {
	done(errs(b, "DeleteGroupOffsets", p), nil)
}

func (b *behind) TransactionCoordinator(_ who, id string, _ when, done func(broker.Coordinated)) {
	done(broker.Coordinated{Err: b.do("TransactionCoordinator", id)})
}

func (b *behind) AddToTransaction(a broker.AddToTransaction, done func(error)) {
	done(b.do("AddToTransaction", a))
}
func (b *behind) AbortTransaction(_ who, id string, _ when, done func(error)) {
	done(b.do("AbortTransaction", id))
}
func (b *behind) AbortInPartition(m broker.Mark, done func(error)) { done(b.do("AbortInPartition", m)) }

func (b *behind) EndTransaction(e broker.EndTransaction, done func(broker.EndedTransaction)) {
	done(broker.EndedTransaction{Err: b.do("EndTransaction", e)})
}

func transaction(id string) broker.DescribedTransaction {
	return broker.DescribedTransaction{Transactor: broker.Transactor{ID: id}, Partitions: bothPartitions}
}

func (b *behind) DescribeTransactions(_ who, ids []string, _ when, done func([]broker.DescribedTransaction)) {
	done(each(b, "DescribeTransactions", ids, transaction))
}

func (b *behind) ListTransactions(_ who, _ when, done func([]broker.DescribedTransaction, error)) {
	done(each(b, "ListTransactions", []string{"payer", "secret"}, transaction), nil)
}

func (b *behind) DescribeStream(_ broker.At, q stream.Describe, done func(stream.Description, error)) {
	done(say(b, "DescribeStream", q, stream.Description{}))
}

func (b *behind) FindRecords(_ broker.At, q stream.Find, done func(broker.FoundRecords, error)) {
	done(say(b, "FindRecords", q, broker.FoundRecords{}))
}

func (b *behind) PurgeStream(_ broker.At, p stream.Purge, done func(stream.Removed, error)) {
	done(say(b, "PurgeStream", p, stream.Removed{}))
}

func (b *behind) RemoveRecord(_ broker.At, r stream.Remove, done func(stream.Removed, error)) {
	done(say(b, "RemoveRecord", r, stream.Removed{}))
}

func (b *behind) PutQueue(_ broker.At, p stream.PutQueue, done func(stream.Put, error)) {
	done(say(b, "PutQueue", p, b.objects))
}

func (b *behind) DeleteQueue(_ broker.At, d stream.DeleteQueue, done func(stream.Done, error)) {
	done(say(b, "DeleteQueue", d, stream.Done{}))
}

func (b *behind) queue(name string) (d queue.Description) {
	if i := slices.IndexFunc(b.queues, func(d queue.Description) bool { return d.Name == name }); i >= 0 {
		return b.queues[i]
	}
	return d
}

func (b *behind) PauseQueue(_ broker.At, p stream.PauseQueue, done func(queue.Description, error)) {
	done(say(b, "PauseQueue", p, b.queue(p.Name)))
}

func (b *behind) ResetQueue(_ broker.At, r stream.ResetQueue, done func(queue.Description, error)) {
	done(say(b, "ResetQueue", r, b.queue(r.Name)))
}

func (b *behind) DescribeQueues(_ broker.At, q stream.DescribeQueues, done func(stream.Queues, error)) {
	b.got("DescribeQueues", q)
	answer := func() {
		switch d := b.queue(q.Name); {
		case q.Name == "":
			rest := b.queues[min(q.Skip, len(b.queues)):]
			done(stream.Queues{Queues: rest[:min(len(rest), cmp.Or(q.Limit, queuesInPage))], Total: len(b.queues)}, nil)
		case d.Name == "":
			done(stream.Queues{}, fault.New(fault.UnknownQueue, "the stream has no queue %q", q.Name))
		default:
			done(stream.Queues{Queues: []queue.Description{d}, Total: 1}, nil)
		}
	}
	if b.lookUps == nil {
		answer()
		return
	}
	*b.lookUps = append(*b.lookUps, answer)
}

func (b *behind) ListQueues(_ who, _ when, done func([]stream.Listed, error)) {
	done(say(b, "ListQueues", nil, []stream.Listed{
		{Topic: "orders", Name: "billing"}, {Topic: "orders", Name: "secret"}, {Topic: "secret", Name: "billing"},
	}))
}

func (b *behind) Take(_ broker.At, t stream.Take, done func(broker.Taken, error)) func() {
	done(say(b, "Take", t, broker.Taken{}))
	return b.cancel
}

func (b *behind) Settle(_ broker.At, s stream.Settle, done func(stream.Done, error)) {
	done(say(b, "Settle", s, stream.Done{}))
}

func (b *behind) ListApps(who) []app.Listing {
	b.got("ListApps", nil)
	return []app.Listing{{Name: "shop"}, {Name: "secret"}}
}
func (b *behind) Apps(who) []app.Report {
	b.got("Apps", nil)
	return []app.Report{{Name: "shop"}, {Name: "secret"}}
}

func (b *behind) App(_ who, name string) (app.Report, error) {
	return say(b, "App", name, app.Report{})
}
func (b *behind) DrawApp(_ who, name, _ string) (string, error)     { return say(b, "DrawApp", name, "") }
func (b *behind) PauseApp(context.Context, who, string, bool) error { return b.do("PauseApp", nil) }
func (b *behind) ForgetJob(context.Context, who, string) error      { return b.do("ForgetJob", nil) }
func (b *behind) WipeRows(who, string, bool) ([]string, error)      { return nil, b.do("WipeRows", nil) }

func (b *behind) DescribeApp(context.Context, who, string, bool) (app.Description, error) {
	return say(b, "DescribeApp", nil, app.Description{})
}

func (b *behind) ResetApp(context.Context, who, string, bool) (app.Reset, error) {
	return say(b, "ResetApp", nil, app.Reset{Offsets: []app.Offset{{Topic: "secret"}}})
}

func (b *behind) SkipRecord(context.Context, who, string, string, record.Partition, record.Offset, bool) (app.Skip, error) {
	return say(b, "SkipRecord", nil, app.Skip{})
}

func (b *behind) QueryRow(context.Context, who, query.Get) (query.Got, error) {
	return say(b, "QueryRow", nil, query.Got{})
}
func (b *behind) QueryPage(context.Context, who, query.Scan) (query.Page, error) {
	return say(b, "QueryPage", nil, query.Page{})
}

func (b *behind) QueryRows(_ context.Context, _ who, gets []query.Get) iter.Seq[[]query.Answer] {
	return slices.Chunk(each(b, "QueryRows", gets, func(query.Get) (a query.Answer) { return a }), 1)
}

func (b *behind) Explain(_ who, q access.Question) (access.Explanation, error) {
	return say(b, "Explain", q, access.Explanation{})
}
func (b *behind) DescribeUsers(who) ([]access.User, error) { return nil, b.do("DescribeUsers", nil) }
func (b *behind) DescribeRules(who, access.Filter) ([]access.Rule, error) {
	return nil, b.do("DescribeRules", nil)
}
func (b *behind) DescribeQuotas(who) ([]access.Quota, error) { return nil, b.do("DescribeQuotas", nil) }

func (b *behind) AlterUsers(_ who, c []access.UserChange, _ when, done func([]error)) {
	done(errs(b, "AlterUsers", c))
}
func (b *behind) CreateRules(_ who, r []access.Rule, _ when, done func([]error)) {
	done(errs(b, "CreateRules", r))
}

func (b *behind) DeleteRules(_ who, f []access.Filter, _ when, done func([]broker.DeletedRules)) {
	done(each(b, "DeleteRules", f, func(access.Filter) broker.DeletedRules {
		if b.err != nil {
			return broker.DeletedRules{Err: b.err}
		}
		return broker.DeletedRules{Rules: []access.Rule{onTopic(access.Read, "orders")}}
	}))
}

func (b *behind) AlterQuotas(_ who, c []access.QuotaChange, _ bool, _ when, done func([]error)) {
	done(errs(b, "AlterQuotas", c))
}
