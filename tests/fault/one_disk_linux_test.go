//go:build integration

package fault

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: a disk failure on one node does not affect a cluster of three: the node transfers its leaderships, the others continue in
// all partitions, and it catches up when its disk is healthy again; nothing that was acknowledged is lost. Method: fill its
// volume to the last byte, or have its syncs fail, under load; at the end another node is killed, so that it is needed.
func TestOneDiskOfCluster(t *testing.T) {
	t.Parallel()
	needRoot(t)
	t.Run("full", func(t *testing.T) {
		w := harness.NewCluster(t)
		var volumes [3]*volume
		for i := range volumes {
			volumes[i] = newTmpfs(t, "512m")
			w.Dirs[i] = volumes[i].data()
		}
		oneDisk(t, w, func(hit int) (mend func()) {
			volumes[hit].fill(40 << 20)           // less than the node keeps free
			harness.Await(t, limit, func() bool { // it goes on to write, which takes room from the filler
				volumes[hit].fill(0)
				return volumes[hit].free() == 0
			}, "a full volume")
			return volumes[hit].unfill
		})
	})
	t.Run("errors", func(t *testing.T) {
		needRoot(t, "strace")
		w := harness.NewCluster(t)
		oneDisk(t, w, func(hit int) (mend func()) {
			tr := inject(t, w.Servers[hit], "error=EIO")
			return func() {
				if !strings.Contains(w.Servers[hit].Log(), fenced) || tr.injected() == 0 {
					t.Fatalf("no sync has failed:\n%s", w.Servers[hit].Log())
				}
				tr.Detach()
				w.Servers[hit].Kill()
				w.Start(hit)
			}
		})
	})
}

func oneDisk(t *testing.T, w *harness.Cluster, spoil func(hit int) (mend func())) {
	w.Found()
	topic := topics[0] // of small records: nothing but the test is to fill the volumes
	create(t, w.Brokers(), topic)
	var acked journal
	l := startLoadOf(t, w.Brokers(), rand.New(rand.NewPCG(*seed, 17)), &acked, topic)
	acked.awaitMore(t, 300)
	hit := 0
	awaitPlaces(t, w, "leaders, and copies on all nodes", func(leads [3]int, lag int) bool {
		hit = slices.Index(leads[:], slices.Max(leads[:]))
		return leads[0]+leads[1]+leads[2] == partitions && lag == 0
	})
	mend := spoil(hit)
	began := time.Now()
	awaitPlaces(t, w, "the others to lead everything", func(leads [3]int, _ int) bool {
		return leads[hit] == 0 && leads[0]+leads[1]+leads[2] == partitions
	})
	took := time.Since(began)
	acked.awaitMore(t, 1000)
	mustAgreeCluster(t, w, &acked, "with one bad disk")
	mend()
	awaitPlaces(t, w, "copies on all nodes", func(_ [3]int, lag int) bool { return lag == 0 })
	w.Servers[(hit+1)%3].Kill()
	acked.awaitMore(t, 1000)
	if err := l.failure(); err != nil {
		t.Fatalf("the producer that tries again was told %v", err)
	}
	l.stop()
	mustAgreeCluster(t, w, &acked, "with one node killed")
	t.Logf("seed %d: the others led everything after %s; %d acknowledged records, all there", *seed, took.Round(time.Millisecond),
		acked.len())
}

// awaitPlaces waits for a condition on how many partitions each node leads, and how many replicas are missing or lagging.
func awaitPlaces(t *testing.T, w *harness.Cluster, what string, fact func(leads [3]int, lag int) bool) {
	t.Helper()
	c := connect(t, w.Brokers(), kgo.MetadataMinAge(50*time.Millisecond)) // how old a response may be
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	harness.Await(t, limit, func() bool {
		m, err := kadm.NewClient(c).Metadata(ctx, topics[0])
		if err != nil {
			return false
		}
		var leads [3]int
		lag := 3 * partitions
		m.Topics.EachPartition(func(p kadm.PartitionDetail) {
			lag -= len(p.ISR)
			for _, b := range m.Brokers {
				if at := slices.Index(w.Kafka[:], fmt.Sprintf("%s:%d", b.Host, b.Port)); at >= 0 && b.NodeID == p.Leader {
					leads[at]++
				}
			}
		})
		return fact(leads, lag)
	}, "%s", what)
}

// mustAgreeCluster is mustAgree for a cluster, whose leaders a consumer finds.
func mustAgreeCluster(t *testing.T, w *harness.Cluster, acked *journal, when string) {
	t.Helper()
	acked = acked.sofar()
	c := connect(t, w.Brokers(), kgo.ConsumeTopics(topics[0]), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	r, next, ends := &readback{found: map[at]uint32{}}, map[part]int64{}, acked.ends()
	for left := len(ends); left > 0; {
		got := c.PollFetches(ctx)
		if err := got.Err(); err != nil {
			t.Fatalf("%s: read back: %v", when, err)
		}
		got.EachRecord(func(rec *kgo.Record) {
			p := part{rec.Topic, rec.Partition}
			r.take(rec, next[p])
			next[p] = rec.Offset + 1
			if next[p] == ends[p] {
				left--
			}
		})
	}
	if faults := append(r.faults, acked.compare(r)...); len(faults) > 0 {
		t.Fatalf("%s: %d faults (seed %d), the first ones %v", when, len(faults), *seed, faults[:min(5, len(faults))])
	}
}
