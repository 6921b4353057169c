//go:build integration

package real

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/tests/harness"
)

var repairSeed = flag.Uint64("repair-seed", 1, "chooses the batches that TestOperatorNeedsNoRepair damages")

const repairBatches, batchRecords = 200, 100

func numbered(topic string, n int) []byte {
	return fmt.Appendf(nil, "%-200s", fmt.Sprint(topic, " record ", n))
}

// writeBatches writes the batches [from, to) of numbered records.
func (o *operated) writeBatches(name string, from, to int) {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), limit)
	defer cancel()
	c := connect(o.t, o.brokers(), kgo.DefaultProduceTopic(name), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing())
	defer c.Close()
	for batch := from; batch < to; batch++ {
		var written kgo.FirstErrPromise
		for i := range batchRecords {
			c.Produce(ctx, kgo.SliceRecord(numbered(name, batch*batchRecords+i)), written.Promise())
		}
		if err := c.Flush(ctx); err != nil || written.Err() != nil {
			o.t.Fatal(err, written.Err())
		}
	}
}

// missingBatches appends one more batch, reads up to it, and returns the batches that lack a record.
func (o *operated) missingBatches(name string) (missing []int) {
	o.t.Helper()
	o.writeBatches(name, repairBatches, repairBatches+1)
	ctx, cancel := context.WithTimeout(o.t.Context(), limit)
	defer cancel()
	c := connect(o.t, o.brokers(), kgo.ConsumeTopics(name))
	defer c.Close()
	for next := 0; next <= repairBatches*batchRecords; {
		f := c.PollFetches(ctx) // a read that finds damage may fail until that is repaired
		if ctx.Err() != nil {
			o.t.Fatalf("%s cannot be read from offset %d on", name, next)
		}
		for _, r := range f.Records() {
			for ; next < int(r.Offset); next++ {
				missing = append(missing, next/batchRecords)
			}
			if !bytes.Equal(r.Value, numbered(name, next)) {
				o.t.Fatalf("offset %d of %s has %q", next, name, r.Value)
			}
			next++
		}
	}
	return slices.Compact(missing)
}

// Goal: random damage to different batches on all three replicas loses no record, and needs no operator. Method: a seed chooses
// batches, always with the first and the last, and one or two stopped nodes for each. The negative control is a second topic that also
// has one batch damaged on all nodes: it must wait for topic recover, after which the same check must miss exactly that batch.
func TestOperatorNeedsNoRepair(t *testing.T) {
	t.Logf("-repair-seed %d", *repairSeed)
	o, rng, topics := newOperated(t, 3), rand.New(rand.NewPCG(*repairSeed, 0)), []string{"different", "same"}
	o.start(o.nodes...)
	for _, name := range topics {
		o.run("topic create %s --partitions 1 --replicas 3", name)
		o.writeBatches(name, 0, repairBatches)
		for _, n := range o.nodes {
			o.awaitWhole(n, numbered(name, repairBatches*batchRecords-1))
		}
	}
	o.stop(o.nodes...)
	inner := slices.DeleteFunc(rng.Perm(repairBatches-1), func(batch int) bool { return batch == 0 })
	for i, batch := range append([]int{0, repairBatches - 1}, inner[1:8]...) {
		record := batch*batchRecords + rng.IntN(batchRecords)
		for extra := range 1 + rng.IntN(2) {
			for _, name := range topics {
				o.corrupt(o.nodes[(i+extra)%3], numbered(name, record))
			}
		}
	}
	for _, n := range o.nodes {
		o.corrupt(n, numbered("same", inner[0]*batchRecords))
	}
	o.start(o.nodes...)
	if missing := o.missingBatches("different"); len(missing) > 0 {
		t.Fatalf("the batches %v are lost", missing)
	}
	o.recoverWithout("same", inner[0])
}

// recoverWithout recovers a topic that has one batch damaged on all nodes.
func (o *operated) recoverWithout(name string, batch int) {
	o.await("three damaged replicas", func() (string, bool) {
		o.try("consume", name, "--exit-at-end", "--timeout", "1s") // it finds what the start has not
		out, code := o.try("cluster", "health")
		return out, code == 2 && strings.Contains(out, "without a whole replica: "+name+"/0") && strings.Contains(out, "topic recover")
	})
	out, offsets := o.run("topic recover %s/0 --execute", name), fmt.Sprintf("%d to %d", batch*batchRecords, (batch+1)*batchRecords-1)
	if !strings.Contains(out, offsets) || !strings.Contains(out, "given up, and kept in <data>/set-aside/"+name+"-0") {
		o.t.Errorf("topic recover has printed:\n%s", out)
	}
	if missing := o.missingBatches(name); !slices.Equal(missing, []int{batch}) {
		o.t.Fatalf("the batches %v are lost, instead of %d", missing, batch)
	}
	for _, n := range o.nodes {
		folder := filepath.Join(n.dir, "set-aside", name+"-0")
		o.await("the damaged batch in "+folder, func() (string, bool) {
			files, _ := filepath.Glob(filepath.Join(folder, "*", "*.damaged"))
			return fmt.Sprint(files), strings.Contains(n.Log(), folder) && slices.ContainsFunc(files, func(path string) bool {
				content, _ := os.ReadFile(path)
				return bytes.Contains(content, numbered(name, batch*batchRecords+1))
			})
		})
	}
	o.awaitHealth(1, "cluster losses")
	if out, _ := o.try("cluster", "losses"); !strings.Contains(out, offsets) || !strings.Contains(out, "transaction marker") {
		o.t.Errorf("cluster losses has printed:\n%s", out)
	}
	o.run("cluster losses --acknowledge all")
	o.awaitHealth(0, "")
	o.run("topic trim %s --partition 0 --to %d --yes", name, batch*batchRecords+1)
	o.stop(o.nodes...)
}

// Goal: next to a node of 0.3.0, damage loses nothing, and one damaged replica heals. Method: one topic is damaged on the old node,
// one on a new node, and one on both new nodes, so that only the node that supplies no batches has it intact. That topic must stay
// in service, and heal with the upgrade: the balancer of 0.3.0 renews neither of two damaged replicas while builds differ.
func TestDamageInMixedCluster(t *testing.T) {
	harness.SinceRelease(t, "0.3.0", func(t *testing.T, r harness.Release) {
		o := newOperated(t, 3)
		o.nodes[0].build = harness.EarlierBinary(t, r.Commit)
		o.start(o.nodes...)
		damaged := map[string][]*node{"old": o.nodes[:1], "new": o.nodes[1:2], "both": o.nodes[1:]}
		const last = repairBatches*batchRecords - 1 // a start reads it
		for name := range damaged {
			o.run("topic create %s --partitions 1 --replicas 3", name)
			o.writeBatches(name, 0, repairBatches)
		}
		awaitCopies := func(names ...string) {
			for _, name := range names {
				for _, n := range o.nodes {
					o.await("an intact copy of "+name, func() (string, bool) { return n.dir, len(logFilesWith(n, numbered(name, last))) > 0 })
				}
			}
		}
		awaitCopies("old", "new", "both")
		o.stop(o.nodes[2], o.nodes[1], o.nodes[0]) // in 0.3.0 too, the only intact replica is elected only if it is not behind
		for name, nodes := range damaged {
			for _, n := range nodes {
				o.corrupt(n, numbered(name, last))
			}
		}
		o.start(o.nodes...)
		awaitCopies("old", "new")
		for name := range damaged {
			if missing := o.missingBatches(name); len(missing) > 0 {
				t.Errorf("%s has lost the batches %v", name, missing)
			}
		}
		o.stop(o.nodes[0])
		o.nodes[0].build = o.this
		o.start(o.nodes[0])
		awaitCopies("both")
		o.stop(o.nodes...)
	})
}

// Goal: a recovery that a node of 0.3.0 has run is not forgotten. Method: a partition loses two replicas. The upgraded survivor
// warns, goes back to 0.3.0 with its file, and records the loss when all nodes are upgraded.
func TestLossInMixedCluster(t *testing.T) {
	harness.SinceRelease(t, "0.3.0", func(t *testing.T, r harness.Release) {
		o := newOperated(t, 5)
		old, survivor, away := o.nodes[0], o.nodes[1], o.nodes[2:4]
		old.build = harness.EarlierBinary(t, r.Commit)
		o.start(o.nodes...)
		o.await("five voters", func() (string, bool) { return "", len(o.voters()) == 5 })
		o.createOn("t", o.nodes[1:4])
		o.writeBatches("t", 0, 1)
		o.stop(away...)
		o.await("the recovery", func() (string, bool) {
			out, _ := o.try("topic", "recover", "t/0", "--execute", "--addr", old.grpc)
			return out, strings.Contains(out, "goes on")
		})
		o.await("the survivor's warning", func() (string, bool) {
			out, _ := o.try("cluster", "health", "--addr", survivor.grpc)
			return out, strings.Contains(out, "has not recorded that yet")
		})
		o.start(away...)
		restart := func(n *node, build string) { o.stop(n); n.build = build; o.start(n) }
		restart(survivor, old.build)
		restart(survivor, o.this)
		restart(old, o.this)
		o.awaitHealth(1, "cluster losses --acknowledge")
		o.stop(o.nodes...)
	})
}

// createOn creates a topic with one partition on these nodes.
func (o *operated) createOn(name string, nodes []*node) {
	on := make([]kmsg.CreateTopicsRequestTopicReplicaAssignment, 1)
	for _, n := range nodes {
		_, row := o.find(func(l listed) bool { return l.Link == n.link })
		on[0].Replicas = append(on[0].Replicas, int32(row.ID))
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(nodes[0].kafka))
	if err != nil {
		o.t.Fatal(err)
	}
	defer cl.Close()
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: on}}
	if r, err := q.RequestWith(o.t.Context(), cl); err != nil || r.Topics[0].ErrorCode != 0 {
		o.t.Fatalf("create topic %s: %+v, %v", name, r, err)
	}
}
