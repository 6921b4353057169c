package jetstream

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// stuckLeader is a cluster in which node 1 leads "orders", and never hands over to node 2.
type stuckLeader struct {
	pumpWorld
	inSync, asked bool
}

func (*stuckLeader) Topics(caller.Who) []broker.Topic {
	t := ordersTopic()
	t.Partitions[0].Replicas = []placement.Replica{{Member: 1}, {Member: 2}}
	return []broker.Topic{t}
}

func (*stuckLeader) Cluster(caller.Who) (c broker.Cluster) {
	c.Members = []*placement.Member{{ID: 1}, {ID: 2}}
	return c
}

func (*stuckLeader) Leader(caller.Who, broker.TopicRef, record.Partition) broker.Leadership {
	return broker.Leadership{Known: true, Member: 1, Epoch: 1}
}

func (w *stuckLeader) DescribeStream(_ broker.At, _ stream.Describe, done func(stream.Description, error)) {
	done(stream.Description{Followers: []stream.Follower{{Node: 2, InSync: w.inSync}}}, nil)
}

func (w *stuckLeader) TransferLeader(caller.Who, broker.PartitionName, record.MemberID) error {
	w.asked = true
	return nil
}

// Goal: a step-down that fails leaves no pin, or says how to remove it. Method: the preferred node is behind, or is current and does not
// take over. A request for a transfer is what pins.
func TestFailedStepDown(t *testing.T) {
	for inSync, want := range map[bool]string{false: "nothing has changed", true: "balance unpin orders"} {
		synctest.Test(t, func(t *testing.T) {
			w := &stuckLeader{inSync: inSync}
			s := New(w, w, Options{})
			defer s.Close()
			s.Open(w).Publish(&nats.Message{
				Subject: []byte("$JS.API.STREAM.LEADER.STEPDOWN.orders"), Reply: []byte("inbox"),
				Payload: []byte(`{"placement":{"preferred":"millstream-2"}}`),
			})
			<-time.After(2 * stepDownTimeout)
			w.with(func() {
				if got := strings.Join(w.got, ""); w.asked != inSync || !strings.Contains(got, want) {
					t.Errorf("asked for a transfer: %v; response: %s", w.asked, got)
				}
			})
		})
	}
}
