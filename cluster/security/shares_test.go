package security

import (
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var (
	billingMember = broker.ShareMember{Group: "billing"}
	ordersByID    = record.TopicPartition{Topic: ordersID}
)

var shareRows = []row{
	{method: "ShareFetch", args: args(broker.ShareFetch{ShareMember: billingMember}), least: least(onGroup(read))},
	{method: "ShareAcknowledge", args: args(broker.ShareAcknowledge{ShareMember: billingMember}), least: least(onGroup(read))},
	{
		method: "DescribeShareOffsets", args: args("billing", one(group.TopicPartition{Topic: "orders"})),
		least: least(onGroup(describe), onOrders(describe)),
	},
	{
		method: "DescribeShareOffsets of all topics", args: args("billing", []group.TopicPartition(nil)), least: least(onGroup(describe)),
		traits: filters,
	},
	{method: "AlterShareOffsets", args: args("billing", one(broker.ShareOffset{Topic: "orders"})), least: worker, traits: changes},
	{method: "DeleteShareOffsets", args: args("billing", one("orders")), least: least(onGroup(remove), onOrders(read)), traits: changes},
}

// Goal: records are acquired and acknowledged only with Read on their topic, and a hidden topic looks like a missing one. Method: both
// requests name a topic by its id, under three ACLs for it.
func TestShareRecordsNeedTheirTopic(t *testing.T) {
	t.Parallel()
	for want, rule := range map[fault.Code]access.Rule{
		fault.None: onOrders(read), fault.TopicDenied: onOrders(describe), fault.UnknownTopicID: onTopic(read, "other"),
	} {
		w, member := newWorld(onGroup(read), rule), broker.ShareMember{Who: ann, Group: "billing"}
		var got []fault.Code
		w.port.ShareFetch(broker.ShareFetch{ShareMember: member, Partitions: one(ordersByID)}, func(r broker.ShareFetched) {
			got = append(got, fault.CodeOf(r.Partitions[0].Err))
		})
		acks := one(broker.PartitionAcknowledgements{TopicPartition: ordersByID})
		w.port.ShareAcknowledge(broker.ShareAcknowledge{ShareMember: member, Partitions: acks}, func(r broker.ShareAcknowledged) {
			got = append(got, fault.CodeOf(r.Errs[0]))
		})
		passed := len(w.reached("ShareFetch")[0].(broker.ShareFetch).Partitions) +
			len(w.reached("ShareAcknowledge")[0].(broker.ShareAcknowledge).Partitions)
		if !slices.Equal(got, []fault.Code{want, want}) || (passed > 0) != (want == fault.None) {
			t.Errorf("with %+v: %v, and the port got %d partitions", rule, got, passed)
		}
	}
}

func (b *behind) ShareFetch(f broker.ShareFetch, done func(broker.ShareFetched)) func() {
	b.got("ShareFetch", f)
	done(broker.ShareFetched{Partitions: make([]broker.SharePartition, len(f.Partitions))})
	return func() { b.canceled++ }
}

func (b *behind) ShareAcknowledge(a broker.ShareAcknowledge, done func(broker.ShareAcknowledged)) {
	b.got("ShareAcknowledge", a)
	done(broker.ShareAcknowledged{Errs: make([]error, len(a.Partitions))})
}

func (b *behind) DescribeShareOffsets(_ who, _ string, p []group.TopicPartition, _ when, done func([]broker.ShareOffset, error)) {
	b.got("DescribeShareOffsets", p)
	if p == nil {
		done([]broker.ShareOffset{{Topic: "orders"}, {Topic: "secret"}}, nil)
		return
	}
	done(make([]broker.ShareOffset, len(p)), nil)
}

func (b *behind) AlterShareOffsets(_ who, _ string, to []broker.ShareOffset, _ when, done func([]error, error)) {
	done(errs(b, "AlterShareOffsets", to), nil)
}

func (b *behind) DeleteShareOffsets(_ who, _ string, topics []string, _ when, done func([]error, error)) {
	done(errs(b, "DeleteShareOffsets", topics), nil)
}
