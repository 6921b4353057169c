//go:build node || integration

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

// leaderHistory records the leader of each partition in each epoch, and the first source that reported it. One goroutine uses it.
type leaderHistory struct {
	led    map[partitionEpoch]claim
	faults []error
}

type partitionEpoch struct {
	tp    record.TopicPartition
	epoch record.Epoch
}

type claim struct {
	leader record.MemberID
	by     string
}

func newLeaderHistory() *leaderHistory { return &leaderHistory{led: map[partitionEpoch]claim{}} }

// says records one source's report of the leader of an epoch.
func (r *leaderHistory) says(by string, tp record.TopicPartition, epoch record.Epoch, leader record.MemberID) {
	was, known := r.led[partitionEpoch{tp, epoch}]
	if !known {
		r.led[partitionEpoch{tp, epoch}] = claim{leader, by}
	} else if was.leader != leader {
		r.faults = append(r.faults, fmt.Errorf("node %d leads %v in epoch %d by %s, and node %d by %s",
			leader, tp, epoch, by, was.leader, was.by))
	}
}

func (r *leaderHistory) check(t *testing.T) {
	t.Helper()
	for _, err := range r.faults {
		t.Error(err)
	}
	if len(r.led) == 0 {
		t.Error("nobody said who leads")
	}
}

// watchLeaders keeps polling all nodes for the leaders: their replicas every few milliseconds, their listeners now and then.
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
			c.askListener(round/20%c.size+1, listeners)
		}
	}
}

// askReplicas records the leader that each replica of a node assumes.
func (c *chaos) askReplicas(n int) {
	m, by := c.member(n), fmt.Sprintf("a replica of node %d", n)
	for r := range m.directory.Residents().Replicas() {
		v := r.View()
		switch {
		case v == nil || v.LeaderReplica == 0 && !v.Leader:
		case v.Leader:
			c.leaderHistory.says(by, r.Partition(), v.Epoch, m.id.member)
		default:
			if on, ok := m.peers.NodeOf(r.Partition(), v.LeaderReplica); ok {
				c.leaderHistory.says(by, r.Partition(), v.Epoch, on)
			}
		}
	}
}

// settled reports whether all replicas are in the epoch of a leader that can answer. Before that, an old leader may report stale
// end offsets.
func (c *chaos) settled() bool {
	epochs, led := map[record.TopicPartition]record.Epoch{}, map[record.TopicPartition]bool{}
	for n := 1; n <= c.size; n++ {
		for r := range c.member(n).directory.Residents().Replicas() {
			v := r.View()
			if v == nil {
				return false
			}
			if epoch, known := epochs[r.Partition()]; known && epoch != v.Epoch {
				return false
			}
			epochs[r.Partition()] = v.Epoch
			led[r.Partition()] = led[r.Partition()] || v.Ready
		}
	}
	for tp := range epochs {
		if !led[tp] {
			return false
		}
	}
	return true
}

// askListener records the leaders that one node reports to a client.
func (c *chaos) askListener(n int, listeners []*kgo.Client) {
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
				c.leaderHistory.says(fmt.Sprintf("the listener of node %d", n), tp, record.Epoch(p.LeaderEpoch), record.MemberID(p.Leader))
			}
		}
	}
}

// Goal: two leaders of one epoch are found, and nothing else is. Method: synthetic reports.
func TestReignsFind(t *testing.T) {
	r, tp := newLeaderHistory(), record.TopicPartition{Partition: 1}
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
