package group

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// quickTable has no topics, and gives the group "g" sessions of 10 s.
func quickTable() *placement.Table {
	settings := map[string]string{config.KeyConsumerSession: "10000", config.KeyShareSession: "10000", config.KeyShareHeartbeat: "1000"}
	return &placement.Table{
		Topics: map[string]*placement.Topic{}, ByID: map[record.TopicID]*placement.Topic{},
		Groups: map[string]*config.Group{"g": config.StoredGroup(settings, nil)},
	}
}

// withTopic returns a table in which a topic is created or grown, or deleted if it has no partitions.
func withTopic(old *placement.Table, name string, partitions int) *placement.Table {
	table := *old
	table.Version, table.Topics, table.ByID = old.Version+1, maps.Clone(old.Topics), maps.Clone(old.ByID)
	t := &placement.Topic{Name: name, ID: record.TopicID{byte(table.Version)}, Partitions: make([]placement.Partition, partitions)}
	if was := old.Topics[name]; was != nil {
		t.ID = was.ID
	}
	table.Topics[name], table.ByID[t.ID] = t, t
	if partitions == 0 {
		delete(table.Topics, name)
		delete(table.ByID, t.ID)
	}
	return &table
}

func classicJoin(who Identity, topics []string, owned []TopicPartitions) Join {
	sub := kmsg.ConsumerMemberMetadata{Version: 3, Topics: topics}
	for _, t := range owned {
		sub.OwnedPartitions = append(sub.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: t.Topic, Partitions: t.Partitions})
	}
	in := static(who.Instance, who.ID)
	in.Protocols[0].Metadata = sub.AppendTo(nil)
	return in
}

// newManagedDesk has a topic "t" with four partitions.
func newManagedDesk(t *testing.T) *desk {
	d := newDesk(t)
	d.table = withTopic(quickTable(), "t", 4)
	return d
}

// consumer is a member that obeys each response at once. Its fields are those of its next heartbeat.
type consumer struct {
	d *desk
	MemberHeartbeat
}

func (d *desk) consumer(id string, topics ...string) *consumer {
	return &consumer{d, MemberHeartbeat{
		Kind: KindConsumer, Member: Identity{ID: id}, Topics: topics, RebalanceMs: 5000, Owned: []TopicPartitions{},
	}}
}

func (c *consumer) beat() MemberAssignment {
	c.d.t.Helper()
	a := c.d.want(fault.None, c.MemberHeartbeat).Answer.(MemberAssignment)
	c.Epoch, c.Owned = a.Epoch, a.Partitions
	return a
}

func (c *consumer) leave(epoch int32) {
	c.Epoch = epoch
	c.beat()
}

func (c *consumer) commit(topic string, n record.Partition) CommitOffsets {
	return CommitOffsets{Who: c.Member, Generation: c.Epoch, Positions: []Position{{TopicPartition: TopicPartition{topic, n}, Offset: 7}}}
}

// settle lets the members send heartbeats for five seconds, and compares their partitions.
func (d *desk) settle(want string, members ...*consumer) {
	d.t.Helper()
	got := make([]string, len(members))
	for range 5 {
		for _, c := range members {
			c.beat()
		}
		d.pass(time.Second)
	}
	for i, c := range members {
		for _, t := range setOf(c.Owned).byName(d.table) {
			got[i] += fmt.Sprint(t.Topic, t.Partitions)
		}
	}
	if strings.Join(got, "|") != want {
		d.t.Fatalf("the members have %s, want %s", strings.Join(got, "|"), want)
	}
}

func (d *desk) described() Description { return d.ask(Describe{}).Answer.(Description) }

func (d *desk) wantJournal(text string) {
	d.t.Helper()
	if journal := fmt.Sprint(d.described().Journal); !strings.Contains(journal, text) {
		d.t.Fatalf("the journal lacks %q: %s", text, journal)
	}
}

func (d *desk) wantNoRows() {
	d.t.Helper()
	if list := d.machine.list(); len(list) > 0 || d.described().State != Dead {
		d.t.Fatalf("the group is %s, and the log has %+v", d.described().State, list)
	}
}
