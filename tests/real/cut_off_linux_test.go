//go:build integration

package real

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: a leader that is cut off from the other nodes acknowledges nothing, the others continue in all partitions, and when it is
// back all is there, in order and once. Method: packets between it and the others vanish, in both directions and in one, while
// clients reach all three; an idempotent producer and a group continue through all of it.
func TestCutOffLeaders(t *testing.T) {
	onlyLong(t)
	n := newNetwork(t)
	w := n.cluster()
	through := kgo.Dialer(n.dial)
	createWith(t, w.Brokers(), 3, through)
	var acked journal
	group := newReading()
	leave := group.consume(t, w.Brokers(), "readers", through)
	for round, cut := range []struct {
		name    string
		out, in bool // what of the leader is lost
	}{{"both ways", true, true}, {"out", true, false}, {"in", false, true}} {
		stop := load(t, w.Brokers(), round, &acked, append(shortRequests, through)...)
		acked.awaitAll(t, 200)
		read := group.count()
		harness.Await(t, limit, func() bool { return group.count() > read }, "the group to read")
		leader := n.leader(w)
		for i := range w.Servers {
			if i != leader {
				n.lose(leader, i, cut.out)
				n.lose(i, leader, cut.in)
			}
		}
		began := time.Now()
		n.mustRefuse(w, leader, 100+round)
		acked.awaitAll(t, 500)
		took := time.Since(began)
		read = group.count()
		harness.Await(t, limit, func() bool { return group.count() > read+500 }, "the group to go on without node %d", leader)
		readers := time.Since(began)
		for i := range w.Servers {
			if i != leader {
				n.lose(leader, i, false)
				n.lose(i, leader, false)
			}
		}
		acked.awaitAll(t, 200)
		n.awaitInSync(w)
		stop()
		t.Logf("%s: all partitions had 500 more records after %s, and the group after %s", cut.name,
			took.Round(time.Millisecond), readers.Round(time.Millisecond))
	}
	if faults := check(t, w.Brokers(), &acked, through); len(faults) > 0 {
		t.Errorf("%d faults, the first ones %v", len(faults), faults[:min(5, len(faults))])
	}
	harness.Await(t, limit, func() bool { return group.caughtUp(&acked) }, "the group to read everything")
	leave()
	if faults := group.missing(&acked); len(faults) > 0 {
		t.Errorf("the group: %d faults, the first ones %v", len(faults), faults[:min(5, len(faults))])
	}
	t.Logf("%d acknowledged records, all there", acked.len())
	w.Stop()
}

// shortRequests limits how long a producer waits for a node that cannot respond.
var shortRequests = []kgo.Opt{kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second)}

// mustRefuse writes one record to partition 0 at a node that has led it until it was cut off.
func (n *network) mustRefuse(w *harness.Cluster, member, round int) {
	n.t.Helper()
	c := connect(n.t, w.Kafka[member], kgo.Dialer(n.dial), kgo.MaxVersions(kversion.V2_8_0()))
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	_, err := harness.Produce(ctx, c.SeedBrokers()[0], topic, valueOf(round, 0))
	if refusal := new(kerr.Error); !errors.As(err, &refusal) {
		n.t.Errorf("a write to the node that is cut off ends with %v", err)
	}
}

// leader is the node that leads partition 0.
func (n *network) leader(w *harness.Cluster) int {
	n.t.Helper()
	found := -1
	n.await(w, "a leader of partition 0", func(m kadm.Metadata) bool {
		for _, b := range m.Brokers {
			for i, kafka := range w.Kafka {
				if b.NodeID == m.Topics[topic].Partitions[0].Leader && fmt.Sprintf("%s:%d", b.Host, b.Port) == kafka {
					found = i
				}
			}
		}
		return found >= 0
	})
	return found
}

// awaitInSync waits until all nodes have all partitions up to their ends.
func (n *network) awaitInSync(w *harness.Cluster) {
	n.t.Helper()
	n.await(w, "three nodes in sync", func(m kadm.Metadata) bool {
		for _, p := range m.Topics[topic].Partitions {
			if len(p.ISR) < len(w.Servers) {
				return false
			}
		}
		return len(m.Topics[topic].Partitions) == partitions
	})
}

func (n *network) await(w *harness.Cluster, what string, fact func(kadm.Metadata) bool) {
	n.t.Helper()
	c := connect(n.t, w.Brokers(), kgo.Dialer(n.dial))
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	harness.Await(n.t, limit, func() bool {
		m, err := kadm.NewClient(c).Metadata(ctx, topic)
		return err == nil && fact(m)
	}, what)
}
