package cluster

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/record"
)

// reigns knows who led which partition in which epoch, and who said so first. One goroutine uses it.
type reigns struct {
	led    map[reign]claim
	faults []error
}

type reign struct {
	tp    record.TopicPartition
	epoch record.Epoch
}

type claim struct {
	leader record.MemberID
	by     string
}

func newReigns() *reigns { return &reigns{led: map[reign]claim{}} }

// says notes what somebody says of a reign.
func (r *reigns) says(by string, tp record.TopicPartition, epoch record.Epoch, leader record.MemberID) {
	was, known := r.led[reign{tp, epoch}]
	if !known {
		r.led[reign{tp, epoch}] = claim{leader, by}
	} else if was.leader != leader {
		r.faults = append(r.faults, fmt.Errorf("member %d leads %v in epoch %d by %s, and member %d by %s",
			leader, tp, epoch, by, was.leader, was.by))
	}
}

func (r *reigns) check(t *testing.T) {
	t.Helper()
	for _, err := range r.faults {
		t.Error(err)
	}
	if len(r.led) == 0 {
		t.Error("nobody said who leads")
	}
}

// watchLeaders asks all nodes all the time who leads: their replicas every few milliseconds, their listeners now and then.
func (c *chaos) watchLeaders(calm <-chan struct{}) {
	listeners := make([]*kgo.Client, c.size+1)
	for n := 1; n <= c.size; n++ {
		listeners[n] = c.wire(n).client(c.t)
		defer listeners[n].Close()
	}
	for round := 0; ; round++ {
		select {
		case <-calm:
			return
		case <-time.After(5 * time.Millisecond):
		}
		n := round%c.size + 1
		c.askReplicas(n)
		if round%20 == 0 {
			c.askDoor(round/20%c.size+1, listeners)
		}
	}
}

// askReplicas takes what the replicas of a node believe: that they lead, or who does.
func (c *chaos) askReplicas(n int) {
	m, by := c.member(n), fmt.Sprintf("a replica of member %d", n)
	for _, r := range m.directory.here.Load().byID {
		v := r.view.Load()
		switch {
		case v == nil || v.LeaderReplica == 0 && !v.Leader:
		case v.Leader:
			c.reigns.says(by, r.tp, v.Epoch, m.id.member)
		default:
			if on, ok := m.peers.on(r.tp, v.LeaderReplica); ok {
				c.reigns.says(by, r.tp, v.Epoch, on)
			}
		}
	}
}

// settled reports whether all replicas are in the epoch of a leader that can answer. Before that an old one may tell old ends.
func (c *chaos) settled() bool {
	epochs, led := map[record.TopicPartition]record.Epoch{}, map[record.TopicPartition]bool{}
	for n := 1; n <= c.size; n++ {
		for _, r := range c.member(n).directory.here.Load().byID {
			v := r.view.Load()
			if v == nil {
				return false
			}
			if epoch, known := epochs[r.tp]; known && epoch != v.Epoch {
				return false
			}
			epochs[r.tp] = v.Epoch
			led[r.tp] = led[r.tp] || v.Ready
		}
	}
	for tp := range epochs {
		if !led[tp] {
			return false
		}
	}
	return true
}

// askDoor takes what a client is told that asks one node.
func (c *chaos) askDoor(n int, listeners []*kgo.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	answer, err := listeners[n].SeedBrokers()[0].Request(ctx, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return // it is closed
	}
	for _, t := range answer.(*kmsg.MetadataResponse).Topics {
		for _, p := range t.Partitions {
			if p.Leader >= 0 && p.LeaderEpoch >= 0 {
				tp := record.TopicPartition{Topic: t.TopicID, Partition: record.Partition(p.Partition)}
				c.reigns.says(fmt.Sprintf("the door of member %d", n), tp, record.Epoch(p.LeaderEpoch), record.MemberID(p.Leader))
			}
		}
	}
}

// Goal: two leaders of one epoch are found, and nothing else is. Method: say so.
func TestReignsFind(t *testing.T) {
	r, tp := newReigns(), record.TopicPartition{Partition: 1}
	r.says("a", tp, 1, 1)
	r.says("b", tp, 1, 1)
	r.says("b", tp, 2, 2)
	r.says("b", record.TopicPartition{}, 1, 2)
	if len(r.faults) > 0 {
		t.Errorf("found: %v", r.faults)
	}
	if r.says("c", tp, 1, 2); len(r.faults) != 1 {
		t.Error("two leaders were not found")
	}
}
