//go:build node || integration

package cluster

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// quietTopic makes the topic t, writes to it, and lets it fall silent. It returns the node that leads partition 0.
func (w *trio) quietTopic(partitions int) int {
	w.create(partitions)
	cl := w.kafka()
	defer cl.Close()
	w.fill(cl, partitions, 1, 100)
	<-time.After(5 * time.Second)
	return w.leaderOf("t")
}

// leads reports whether a node serves partition 0 of the topic t.
func (w *trio) leads(n int) bool {
	v := w.member(n).replicaOf("t").View()
	return v != nil && v.Ready
}

func (w *trio) awaitOtherLeader(old int, limit time.Duration) {
	w.t.Helper()
	w.within(limit, "another leader", func() (any, bool) { return old, w.leads(old%3+1) || w.leads((old+1)%3+1) })
}

// Goal: idle partitions get no message at all, also while a node is down. Method: count what all replicas receive in a minute of
// fake time.
func TestIdlePartitionsCostNothing(t *testing.T) {
	operate(t, 3, func(w *trio) {
		w.quietTopic(60)
		received := func() int64 { return w.member(1).metrics.ActorTotals()[replica.KindName].Received }
		for _, f := range []mem.Faults{{}, {Cut: true}} {
			w.between(3, f)
			<-time.After(30 * time.Second)
			before := received()
			<-time.After(time.Minute)
			if n := received() - before; n >= 60 { // the compacted internal topics are looked at now and then
				t.Errorf("cut: %v; %d messages for 60 partitions", f.Cut, n)
			}
		}
	})
}

// Goal: a node catches up in many more partitions than may be read for it at a time. Method: write more to each than its leader keeps
// in memory while the node is cut off.
func TestCatchUpOfManyPartitions(t *testing.T) {
	integration.Only(t)
	operate(t, 3, func(w *trio) {
		const partitions = 6 * replica.MaxCatchUps
		w.quietTopic(partitions)
		w.between(3, mem.Faults{Cut: true})
		cl := w.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		<-time.After(3 * time.Second)
		w.fill(cl, partitions, 4, 50_000)
		w.between(3, mem.Faults{})
		w.awaitHealth(1, 0, "")
	}, func(_ int, c *Config) { c.TailCacheBytes = leastTailShare })
}

// Goal: a quiet leader that is cut off stops serving and is replaced. Method: lose all messages out of its node, or into it, while the
// connections stay.
func TestQuietLeaderIsCutOff(t *testing.T) {
	for _, outgoing := range []bool{true, false} {
		operate(t, 3, func(w *trio) {
			old := w.quietTopic(3)
			for other := record.MemberID(1); other <= 3; other++ {
				if from, to := record.MemberID(old), other; outgoing {
					w.net.Set(from, to, mem.Faults{Drop: 1})
				} else {
					w.net.Set(to, from, mem.Faults{Drop: 1})
				}
			}
			w.awaitOtherLeader(old, 3*time.Second)
			w.within(time.Second, "the end of the old leader", func() (any, bool) { return old, !w.leads(old) })
			w.between(old, mem.Faults{})
		})
	}
}

// Goal: a node that continues loses the partition whose replica has stopped. Method: stop the leader's actor.
func TestStoppedReplicaLosesPartition(t *testing.T) {
	operate(t, 3, func(w *trio) {
		old := w.quietTopic(3)
		w.member(old).system.Stop(replica.KindName, replica.Name(w.member(old).replicaOf("t").ID()))
		w.awaitOtherLeader(old, time.Second)
	})
}

// Goal: so does one whose replica hangs; other partitions continue meanwhile, and the replica comes back. Method: an observer
// blocks it.
func TestHungReplicaLosesPartition(t *testing.T) {
	var hang atomic.Pointer[chan struct{}]
	observer := &partition.Observer{Proposed: func(int, int) {
		if held := hang.Swap(nil); held != nil {
			<-*held
		}
	}}
	operate(t, 3, func(w *trio) {
		old, held, cl := w.quietTopic(6), make(chan struct{}), w.kafka()
		defer cl.Close()
		hang.Store(&held)
		cl.Produce(w.t.Context(), &kgo.Record{Value: []byte("hangs")}, nil)
		w.awaitOtherLeader(old, 7*time.Second)
		other := w.kafka()
		defer other.Close()
		w.fill(other, 6, 1, 100)
		close(held)
		w.awaitHealth(1, 0, "")
		if err := cl.Flush(w.t.Context()); err != nil {
			t.Error(err)
		}
	}, func(_ int, c *Config) { c.replicaObserver = observer })
}
