package security

import (
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/query"
)

// row is one way to use one method of the port, with the fewest ACLs that allow it.
type row struct {
	method string // and after a space, which way
	args   []any
	least  []access.Rule
	traits trait
	or     access.Operation // would do too, instead of that of the first rule
	shows  string           // of a list: what is in it only with the ACLs
}

type trait uint8

const (
	changes trait = 1 << iota // the audit is told
	filters                   // the port's response names "secret"
	mute                      // it has no error to answer with
	unheard                   // a no is no error, so the audit is not told
	own                       // the guard answers without the port
	public                    // it has no Who
)

func args(a ...any) []any                  { return a }
func least(r ...access.Rule) []access.Rule { return r }
func one[T any](item T) []T                { return []T{item} }

const (
	read, write, create, remove = access.Read, access.Write, access.Create, access.Delete
	alter, describe             = access.Alter, access.Describe
)

var (
	ordersRef = broker.TopicRef{Name: "orders"}
	orders0   = broker.PartitionName{Topic: "orders"}
	atOrders  = broker.At{Topic: "orders", TopicID: ordersID}
	payer     = broker.Transactor{ID: "payer"}
	positions = one(broker.CommitOffset{Topic: "orders"})
	sums      = query.Target{App: "shop", Store: "sums"}
	binding   = `{"subjects":["sales.>"]}`
	readSales = allow(read, access.Subject, "sales.>")
)

func rows() []row {
	return slices.Concat(recordRows, topicRows, groupRows, streamRows, shareRows, appRows, clusterRows)
}

var recordRows = []row{
	{method: "Produce", args: args(broker.Produce{Topic: "orders"}), least: least(onOrders(write))},
	{
		method: "Produce in a transaction", args: args(broker.Produce{Topic: "orders", TransactionalID: "payer", Enlist: true}),
		least: least(onOrders(write), onID(write)),
	},
	{method: "CheckProduce", args: args(ordersRef, 0, 100), least: least(onOrders(write))},
	{method: "Fetch", args: args(broker.Fetch{Partitions: one(broker.FetchPartition{Topic: "orders"})}), least: least(onOrders(read))},
	{method: "ListOffsets", args: args(one(broker.OffsetQuery{Topic: "orders"})), least: least(onOrders(describe))},
	{method: "EpochEnds", args: args(one(broker.EpochQuery{Topic: "orders"})), least: least(onOrders(describe))},
	{method: "DescribeProducers", args: args(one(orders0)), least: least(onOrders(read))},
	{method: "DeleteRecords", args: args(one(broker.DeleteRecords{Topic: "orders"})), least: least(onOrders(remove)), traits: changes},
	{method: "InitProducer", args: args(broker.InitProducer{}), least: least(onTopic(write, "*"))},
	{method: "InitProducer as before KIP-679", args: args(broker.InitProducer{}), least: least(onCluster(access.IdempotentWrite))},
	{method: "InitProducer with an id", args: args(broker.InitProducer{TransactionalID: &payer.ID}), least: least(onID(write))},
	{method: "TransactionCoordinator", args: args("payer"), least: least(onID(describe))},
	{
		method: "AddToTransaction", args: args(broker.AddToTransaction{Transactor: payer, Partitions: one(orders0), Group: "billing"}),
		least: least(onID(write), onOrders(write), onGroup(read)),
	},
	{method: "EndTransaction", args: args(broker.EndTransaction{Transactor: payer}), least: least(onID(write))},
	{method: "DescribeTransactions", args: args(one("payer")), least: least(onID(describe)), traits: filters},
	{method: "ListTransactions", least: least(onID(describe)), traits: filters, shows: "payer"},
	{method: "AbortTransaction", args: args("payer"), least: least(onID(write)), traits: changes},
	{
		method: "AbortInPartition", args: args(broker.Mark{PartitionName: orders0}), least: least(onCluster(alter)), or: access.ClusterAction,
		traits: changes,
	},
}

var topicRows = []row{
	{method: "Topics", least: least(onOrders(describe)), traits: filters | mute | unheard, shows: "orders"},
	{method: "Topic", args: args(ordersRef), least: least(onOrders(describe))},
	{method: "Leader", args: args(ordersRef, 0), least: least(onOrders(describe)), traits: mute | unheard},
	{method: "MetadataVersion", traits: public},
	{method: "AutoCreate", traits: public},
	{method: "Identity", traits: public},
	{method: "ConfiguredGroups", least: least(onGroup(access.DescribeConfigs)), traits: filters | mute | unheard, shows: "billing"},
	{
		method: "CreateTopics", args: args(one(broker.NewTopic{Name: "orders"}), false),
		least: least(onOrders(create)), traits: changes | filters,
	},
	{
		method: "CreateTopics to try", args: args(one(broker.NewTopic{Name: "orders"}), true),
		least: least(onCluster(create)), traits: filters,
	},
	{
		method: "CreateTopics as a stream", least: least(onOrders(create), readSales), traits: changes | filters,
		args: args(one(broker.NewTopic{Name: "orders", Configs: map[string]*string{config.KeyStream: &binding}}), false),
	},
	{method: "DeleteTopics", args: args(one(ordersRef)), least: least(onOrders(remove)), traits: changes},
	{
		method: "CreatePartitions", args: args(one(broker.MorePartitions{Topic: "orders"}), false),
		least: least(onOrders(alter)), traits: changes,
	},
	{method: "CreatePartitions to try", args: args(one(broker.MorePartitions{Topic: "orders"}), true), least: least(onOrders(alter))},
	{
		method: "DescribeConfigs", args: args(one(broker.ConfigResource{Type: broker.ResourceTopic, Name: "orders"})),
		least: least(onOrders(access.DescribeConfigs)),
	},
	{
		method: "DescribeConfigs of a member", args: args(one(broker.ConfigResource{Type: broker.ResourceBroker, Name: "1"})),
		least: least(onCluster(access.DescribeConfigs)),
	},
	{
		method: "AlterConfigs to try", args: args(setting("orders", config.KeyRetentionMs, "1"), true),
		least: least(onOrders(access.AlterConfigs)),
	},
	{
		method: "AlterConfigs of a stream", args: args(setting("orders", config.KeyStream, binding), false),
		least: least(onOrders(access.AlterConfigs), readSales), traits: changes,
	},
	{
		method: "AlterConfigs of a member", args: args(one(broker.AlterConfig{Type: broker.ResourceBroker}), false),
		least: least(onCluster(access.AlterConfigs)), traits: changes,
	},
	{
		method: "AlterConfigs of loggers", args: args(one(broker.AlterConfig{Type: broker.ResourceLogger, Name: "1"}), false),
		least: least(onCluster(access.AlterConfigs)), traits: changes,
	},
	{
		method: "DescribeConfigs of a group", args: args(one(broker.ConfigResource{Type: broker.ResourceGroup, Name: "billing"})),
		least: least(onGroup(access.DescribeConfigs)),
	},
	{
		method: "AlterConfigs of a group", args: args(groupSetting(config.KeyShareOffsetReset, "earliest"), false),
		least: least(onGroup(access.AlterConfigs)), traits: changes,
	},
	{
		method: "AlterConfigs for dead letters", args: args(groupSetting(config.KeyDeadLetterTopic, "orders"), false),
		least: least(onGroup(access.AlterConfigs), onOrders(write)), traits: changes,
	},
	{
		method: "AlterConfigs to copy dead letters", args: args(groupSetting(config.KeyDeadLetterCopy, "true"), false),
		least: least(onGroup(access.AlterConfigs), onCluster(access.AlterConfigs)), traits: changes,
	},
}

func groupSetting(key, value string) []broker.AlterConfig {
	return one(broker.AlterConfig{Type: broker.ResourceGroup, Name: "billing", Ops: one(config.Op{Key: key, Value: &value})})
}

func setting(topic, key, value string) []broker.AlterConfig {
	return one(broker.AlterConfig{Type: broker.ResourceTopic, Name: topic, Ops: one(config.Op{Key: key, Value: &value})})
}

var groupRows = []row{
	{method: "Coordinator", args: args("billing"), least: least(onGroup(describe))},
	{method: "JoinGroup", args: args(broker.JoinGroup{Group: "billing"}), least: least(onGroup(read))},
	{method: "SyncGroup", args: args(broker.SyncGroup{Group: "billing"}), least: least(onGroup(read))},
	{method: "Heartbeat", args: args(broker.Heartbeat{Group: "billing"}), least: least(onGroup(read))},
	{
		method: "MemberHeartbeat", least: least(onGroup(read), onOrders(access.Describe)),
		args: args(broker.MemberHeartbeat{Group: "billing", MemberHeartbeat: group.MemberHeartbeat{Topics: []string{"orders"}}}),
	},
	{method: "LeaveGroup", args: args(broker.LeaveGroup{Group: "billing"}), least: least(onGroup(read))},
	{method: "Commit", args: args(broker.Commit{Group: "billing", Offsets: positions}), least: least(onGroup(read), onOrders(read))},
	{
		method: "CommitGroup", args: args(broker.CommitGroup{Group: "billing", Offsets: positions}),
		least: least(onGroup(read), onOrders(read)),
	},
	{
		method: "Commit in a transaction", least: least(onGroup(read), onOrders(read), onID(write)),
		args: args(broker.Commit{Group: "billing", Offsets: positions, Within: &broker.Within{Transactor: payer}}),
	},
	{
		method: "CommitGroup in a transaction", least: least(onGroup(read), onOrders(read), onID(write)),
		args: args(broker.CommitGroup{Group: "billing", Offsets: positions, Within: &broker.Within{Transactor: payer, Enlist: true}}),
	},
	{method: "Committed for all", args: args(broker.CommittedQuery{Group: "billing"}), least: least(onGroup(describe)), traits: filters},
	{
		method: "Committed", args: args(broker.CommittedQuery{Group: "billing", Partitions: positions}),
		least: least(onGroup(describe), onOrders(describe)), traits: filters,
	},
	{method: "DescribeGroups", args: args(one("billing")), least: least(onGroup(describe)), traits: filters},
	{method: "InspectGroup", args: args("billing"), least: least(onGroup(describe)), traits: filters | own},
	{method: "ListGroups", least: least(onGroup(describe)), traits: filters, shows: "billing"},
	{method: "DeleteGroups", args: args(one("billing")), least: least(onGroup(remove)), traits: changes},
	{
		method: "DeleteGroupOffsets", args: args("billing", one(group.TopicPartition{Topic: "orders"})),
		least: least(onGroup(remove), onOrders(read)), traits: changes,
	},
}

var worker = least(onOrders(read), onGroup(read))

var streamRows = []row{
	{method: "Publish", args: args(atOrders, stream.Publish{Records: one(stream.Proposal{})}), least: least(onOrders(write))},
	{
		method: "Publish a rollup", args: args(atOrders, stream.Publish{Records: one(stream.Proposal{Record: rollup})}),
		least: least(onOrders(write), onOrders(remove)),
	},
	{method: "DescribeStream", args: args(atOrders, stream.Describe{}), least: least(onOrders(describe))},
	{method: "DescribeStream with subjects", args: args(atOrders, stream.Describe{Subjects: ">"}), least: least(onOrders(read))},
	{method: "FindRecords", args: args(atOrders, stream.Find{}), least: least(onOrders(read))},
	{method: "PurgeStream", args: args(atOrders, stream.Purge{}), least: least(onOrders(remove)), traits: changes},
	{method: "RemoveRecord", args: args(atOrders, stream.Remove{Erase: true}), least: least(onOrders(remove)), traits: changes},
	{method: "PutQueue", args: args(atOrders, stream.PutQueue{Name: "billing"}), least: worker, traits: changes},
	{
		method: "PutQueue with dead letters", args: args(atOrders, stream.PutQueue{Name: "billing", Config: queue.Config{DeadLetters: "new"}}),
		least: least(onOrders(read), onGroup(read), onTopic(write, "new"), onTopic(create, "new")), traits: changes,
	},
	{
		method: "DeleteQueue", args: args(atOrders, stream.DeleteQueue{Name: "billing"}),
		least: least(onOrders(read), onGroup(remove)), traits: changes,
	},
	{method: "PauseQueue", args: args(atOrders, stream.PauseQueue{Name: "billing"}), least: worker, traits: changes},
	{method: "ResetQueue", args: args(atOrders, stream.ResetQueue{Name: "billing"}), least: worker, traits: changes},
	{method: "Take", args: args(atOrders, stream.Take{Name: "billing"}), least: worker},
	{method: "Settle", args: args(atOrders, stream.Settle{Name: "billing"}), least: worker},
	{
		method: "DescribeQueues", args: args(atOrders, stream.DescribeQueues{Name: "billing"}),
		least: least(onOrders(describe), onGroup(describe)),
	},
	{method: "DescribeQueues of a page", args: args(atOrders, stream.DescribeQueues{}), least: least(onOrders(describe)), traits: filters},
	{method: "ListQueues", least: least(onOrders(describe), onGroup(describe)), traits: filters, shows: "billing"},
}

var (
	resetter  = least(onApp(alter), onApp(remove), allow(read, access.Group, "shop"))
	readStore = least(onTopic(read, "shop-sums-changelog"))
)

var appRows = []row{
	{method: "ListApps", least: least(onApp(describe)), traits: filters | mute | unheard, shows: "shop"},
	{method: "Apps", least: least(onApp(describe)), traits: filters | mute | unheard, shows: "shop"},
	{method: "App", args: args("shop"), least: least(onApp(describe))},
	{method: "DescribeApp", args: args("shop", true), least: least(onApp(describe))},
	{method: "DrawApp", args: args("shop", "text"), least: least(onApp(describe))},
	{method: "PauseApp", args: args("shop", true), least: least(onApp(alter)), traits: changes},
	{method: "ResetApp", args: args("shop", true), least: resetter, traits: changes | filters},
	{method: "ResetApp to try", args: args("shop", false), least: resetter, traits: filters},
	{method: "ForgetJob", args: args("shop"), least: least(onApp(alter)), traits: changes},
	{method: "WipeRows", args: args("shop", true), least: resetter, traits: changes},
	{
		method: "SkipRecord", args: args("shop", "orders", 0, 7, true),
		least: least(onApp(alter), allow(read, access.Group, "shop"), onOrders(read)), traits: changes,
	},
	{method: "QueryRow", args: args(query.Get{Target: sums}), least: readStore},
	{method: "QueryRows", args: args(one(query.Get{Target: sums})), least: readStore},
	{method: "QueryPage", args: args(query.Scan{Target: sums}), least: readStore},
}

var clusterRows = []row{
	{method: "Cluster", traits: mute},
	{method: "Quorum", least: least(onCluster(describe)), traits: mute},
	{method: "Damage", least: least(onCluster(describe)), traits: mute | filters},
	{method: "DescribeLogDir", args: args(one(orders0)), least: least(onCluster(describe)), traits: filters},
	{method: "Overview", least: least(onCluster(describe)), traits: filters},
	{method: "AlterReplicas", args: args(one(broker.ReplicaCount{Topic: "orders"}), false), least: least(onCluster(alter)), traits: changes},
	{method: "AlterReplicas to try", args: args(one(broker.ReplicaCount{Topic: "orders"}), true), least: least(onCluster(alter))},
	{method: "ReplaceMember", args: args(1, 2), least: least(onCluster(alter)), traits: changes},
	{method: "TransferLeader", args: args(orders0, 0), least: least(onCluster(alter)), traits: changes},
	{method: "ChangeMember", args: args(broker.MemberChange{Member: 2}), least: least(onCluster(alter)), traits: changes | filters},
	{method: "ChangeMember to try", args: args(broker.MemberChange{DryRun: true}), least: least(onCluster(alter)), traits: filters},
	{method: "DescribeBalancer", least: least(onCluster(describe)), traits: filters},
	{method: "AlterBalancer", args: args(broker.BalancerChange{}), least: least(onCluster(alter)), traits: changes},
	{method: "ReviewLosses", args: args([]uint64{1}), least: least(onCluster(alter)), traits: changes | filters},
	{method: "ReviewLosses to list", args: args([]uint64{}), least: least(onCluster(describe)), traits: filters},
	{method: "AlterUpgrade", args: args(broker.HoldUpgrade), least: least(onCluster(alter)), traits: changes},
	{method: "Reassign", args: args(one(broker.Reassignment{Topic: "orders"})), least: least(onCluster(alter)), traits: changes},
	{method: "ElectLeaders", args: args(one(orders0)), least: least(onCluster(alter)), traits: changes},
	{method: "RecoverPartition", args: args(orders0, true), least: least(onCluster(alter), onOrders(access.Delete)), traits: changes},
	{method: "Authorize", args: args(read, access.Resource{Kind: access.Subject, Name: "sales.eu"}), least: least(readSales), traits: own},
	{
		method: "Operations", args: args(topicNamed("orders")), least: least(onOrders(create)), traits: own | mute | unheard,
		shows: strconv.Itoa(1 << create),
	},
	{method: "Explain oneself", args: args(access.Question{User: "ann", Operation: read, Resource: topicNamed("orders")})},
	{
		method: "Explain", args: args(access.Question{User: "bob", Operation: read, Resource: topicNamed("orders")}),
		least: least(onCluster(describe)),
	},
	{method: "DescribeUsers", least: least(onCluster(describe))},
	{method: "AlterUsers", args: args(one(access.UserChange{Name: "bob"})), least: least(onCluster(alter)), traits: changes},
	{method: "DescribeRules", args: args(access.Filter{}), least: least(onCluster(describe))},
	{method: "CreateRules", args: args(one(onOrders(read))), least: least(onCluster(alter)), traits: changes},
	{method: "DeleteRules", args: args(one(access.Filter{})), least: least(onCluster(alter)), traits: changes},
	{method: "DescribeQuotas", least: least(onCluster(access.DescribeConfigs))},
	{method: "AlterQuotas", args: args(one(access.QuotaChange{}), false), least: least(onCluster(access.AlterConfigs)), traits: changes},
	{method: "AlterQuotas to try", args: args(one(access.QuotaChange{}), true), least: least(onCluster(access.AlterConfigs))},
}
