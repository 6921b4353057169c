//go:build node || integration

package cluster

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var transactionSeeds = flag.Int("transaction-seeds", 1, "how many seeds TestTransactionsUnderFaults runs")

// transacting runs f with three nodes whose topic "t" has three partitions on all of them.
func transacting(t *testing.T, f func(w *trio)) {
	together(t, func(ctx context.Context, w *trio) {
		w.spread(ctx, "t", []record.MemberID{1, 2, 3}, []record.MemberID{2, 3, 1}, []record.MemberID{3, 1, 2})
		f(w)
	})
}

// coordinatorOf waits until a node coordinates a transactional id.
func (w *trio) coordinatorOf(id string) (n int) {
	w.until("a coordinator", func() bool {
		for n = 1; n <= w.size; n++ {
			if _, _, err := w.member(n).transactions.Partition(id); err == nil {
				return true
			}
		}
		return false
	})
	return n
}

func (w *trio) stop(n int) {
	if err := w.member(n).Close(); err != nil {
		w.t.Error(err)
	}
}

// Goal: when a coordinator dies the others finish what it has left: an open transaction continues, one that was committed gets
// its last marker, and an abandoned one ends by its timeout; every node shows the same. Method: fake time; the coordinator is
// closed, at first in an open transaction, then while a partition that only another node has cannot take its marker.
func TestTransactionsOutliveTheirCoordinator(t *testing.T) {
	transacting(t, func(w *trio) {
		t := w.t
		x := newTransactor(t, w.member(1), "x", time.Minute, true)
		x.write(3, "a")
		x.position("g", 1)
		dead := w.coordinatorOf("x")
		w.stop(dead)
		x.at = w.member(dead%3 + 1)
		x.write(3, "b")
		x.end(true)
		settles(t, x.at, 3, "a", "b")
		w.start(dead)

		dead = w.coordinatorOf("x")
		away := record.MemberID(dead%3 + 1)
		w.spread(t.Context(), "lonely", []record.MemberID{away})
		x.at = w.member(dead)
		x.write(3, "c")
		x.position("g", 2)
		refusedWith(t, "add", x.add("", broker.PartitionName{Topic: "lonely"}), fault.None)
		w.cut(away, true)
		x.end(true)
		if d := describeTransaction(t, x.at, "x"); d.State != "PrepareCommit" {
			t.Fatalf("with a partition away: %+v", d)
		}
		w.stop(dead)
		w.cut(away, false)
		x.at = w.member(int(away))
		w.until("the last marker", func() bool {
			a := responseOf(t, func(deadline time.Time, done func([]broker.OffsetAnswer)) {
				end := broker.OffsetQuery{Topic: "lonely", TimestampMs: -1, Epoch: record.NoEpoch}
				x.at.cluster.ListOffsets(broker.Who{}, []broker.OffsetQuery{end}, deadline, done)
			})
			return a[0].Offset > 0
		})
		w.start(dead)

		y := newTransactor(t, x.at, "y", 3*time.Second, false)
		y.write(3, "abandoned")
		dead = w.coordinatorOf("y")
		w.stop(dead)
		settles(t, w.member(dead%3+1), 3, "a", "b", "c")
		w.start(dead)
		for n := 1; n <= 3; n++ {
			settles(t, w.member(n), 3, "a", "b", "c")
			if l, at := listTransactions(t, w.member(n)), stableOffset(t, w.member(n), "g"); len(l) != 2 || l[0].ID != "x" || at != 2 {
				t.Errorf("node %d lists %+v, and the group is at %d", n, l, at)
			}
		}
	})
}

// Goal: whichever node is cut off or restarted at whichever step, each partition shows exactly the transactions that were
// committed, and the offset is that of the last one. Method: fake time, faults from a seed; the producer changes its node and
// repeats each step until it has a response.
func TestTransactionsUnderFaults(t *testing.T) {
	for seed := uint64(*firstSeed); seed < uint64(*firstSeed+*transactionSeeds); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			transacting(t, func(w *trio) { transactUnderFaults(w, rand.New(rand.NewPCG(seed, 0)), seed%2 == 0) })
		})
	}
}

func transactUnderFaults(w *trio, rng *rand.Rand, bump bool) {
	x := newTransactor(w.t, w.member(1), "x", 10*time.Minute, bump)
	var healed time.Time
	disturb := func() {
		if n := rng.IntN(3) + 1; time.Now().After(healed) {
			switch lasts := time.Duration(200+rng.IntN(1500)) * time.Millisecond; rng.IntN(8) {
			case 0, 1:
				w.cut(record.MemberID(n), true)
				healed = time.Now().Add(lasts)
				time.AfterFunc(lasts, func() { w.cut(record.MemberID(n), false) })
			case 2:
				w.stop(n)
				w.start(n)
			}
		}
		x.at = w.member(rng.IntN(3) + 1)
	}
	var want []string
	last := record.Offset(-1)
	for i := range record.Offset(10) {
		disturb()
		x.write(3, fmt.Sprint(i))
		disturb()
		x.position("g", i)
		disturb()
		commit := rng.IntN(3) > 0
		if x.end(commit); commit {
			want, last = append(want, fmt.Sprint(i)), i
		}
	}
	for n := 1; n <= 3; n++ {
		settles(w.t, w.member(n), 3, want...)
	}
	if at := stableOffset(w.t, x.at, "g"); at != last {
		w.t.Errorf("the group is at %d, want %d", at, last)
	}
}

// Goal: what a node alone knows of transactions reaches the replicas that it gets later: an aborted one stays hidden, and an open
// one is committed by the others. Method: fake time; two nodes join, and the first is closed once all has three replicas.
func TestTransactionsGoFromOneMemberToThree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newNodes(t, 1, 1)
		defer w.close()
		w.spread(t.Context(), "t", []record.MemberID{1}, []record.MemberID{1})
		x := newTransactor(t, w.member(1), "x", 10*time.Minute, true)
		x.write(2, "a")
		x.end(true)
		x.write(2, "aborted")
		x.end(false)
		x.write(2, "b")
		x.position("g", 7)

		for w.size < 3 {
			w.size++
			w.start(w.size)
		}
		w.until("the vote of all", func() bool { return w.voters() == 3 })
		refusedWith(t, "more replicas", responseOf(t, func(deadline time.Time, done func([]broker.TopicResult)) {
			x.at.cluster.AlterReplicas(broker.Who{}, []broker.ReplicaCount{{Topic: "t", Replicas: 3}}, false, deadline, done)
		})[0].Err, fault.None)
		w.until("three replicas of all", func() bool {
			return !slices.ContainsFunc(w.member(2).table.Load().TopicsByName(), func(topic *placement.Topic) bool {
				return slices.ContainsFunc(topic.Partitions, func(p placement.Partition) bool { return len(p.Replicas) < 3 || p.Next != nil })
			})
		})

		w.stop(1)
		x.at = w.member(2)
		x.write(2, "c")
		x.end(true)
		settles(t, w.member(3), 2, "a", "b", "c")
		if at := stableOffset(t, w.member(3), "g"); at != 7 {
			t.Errorf("the group is at %d", at)
		}
	})
}

// runsBuild has node 3 register as of a build that reads the metadata up to a version.
func (w *trio) runsBuild(ctx context.Context, newest uint32) {
	m := w.member(3)
	if err := m.metadata.AskController(ctx, func(d time.Time) any {
		r := m.registration(d)
		r.Address = "m3:9092"
		r.Newest = newest
		return r
	}); err != nil {
		w.t.Fatal(err)
	}
	for n := 1; n <= w.size; n++ {
		w.until("the news", func() bool { return w.member(n).table.Load().Members[3].Newest == newest })
	}
}

// Goal: in the middle of an upgrade a host takes no tasks that would stand still with it, says so once, and can end at once; it
// begins when the upgrade is over. Method: a node registers as of the build before.
func TestHostsWaitForAnUpgrade(t *testing.T) {
	withHosts(t, 1, func(w *hosts) {
		w.runsBuild(w.ctx, 6)
		w.run(1, 2)
		<-time.After(time.Minute)
		if a, said := w.table(), w.logged("node 3 reads up to 6; finish the upgrade"); len(a.Hosts)+len(a.Tasks) > 0 || said != 2 {
			w.t.Errorf("%d hosts have %d tasks, and said %d times why they wait", len(a.Hosts), len(a.Tasks), said)
		}
		began := time.Now()
		if w.stop(2); time.Since(began) > time.Second {
			w.t.Errorf("a Run that waits ends after %s", time.Since(began))
		}
		w.runsBuild(w.ctx, meta.Newest)
		w.shared(salesTasks, 0, 0)
		w.sell(1, "x")
		w.counted(w.member(2))
	})
}

// Goal: in the middle of an upgrade transactions are rejected at once, with a reason and so that clients try again, and nothing
// is written that the earlier build cannot read; afterwards they work. Method: a node registers as of the build before.
func TestTransactionsWaitForAnUpgrade(t *testing.T) {
	together(t, func(ctx context.Context, w *trio) {
		t := w.t
		w.runsBuild(ctx, 6)
		begin := time.Now()
		err := tryInit(t, w.member(2), "x", time.Minute).Err
		if !fault.CodeOf(err).Retryable() || !strings.Contains(err.Error(), "node 3") || time.Since(begin) > time.Second {
			t.Errorf("after %v: %v", time.Since(begin), err)
		}
		if synctest.Wait(); w.member(1).table.Load().Topics[config.TransactionsTopic] != nil {
			t.Error("the topic was made")
		}
		w.runsBuild(ctx, meta.Newest)
		refusedWith(t, "afterwards", tryInit(t, w.member(2), "x", time.Minute).Err, fault.None)
		if made := w.member(2).table.Load().Topics[config.TransactionsTopic]; len(made.Partitions[0].Replicas) != 3 || !made.Config.Compact {
			t.Errorf("%+v", made)
		}
	})
}
