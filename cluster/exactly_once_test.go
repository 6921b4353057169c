//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology"
)

// committedOutputs fails unless a read_committed consumer sees the counts of each key go 1, 2, 3, … up to its records.
func (w *hosts) committedOutputs() {
	w.t.Helper()
	k, last := w.member(1).Client().Consumer(client.ReadCommitted), map[string]int64{}
	defer k.Close()
	w.ok(k.Assign(w.ctx, salesOut.Name, client.FromEarliest()))
	ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
	defer cancel()
	for left := w.rounds * salesKeys; left > 0; {
		records, err := k.Poll(ctx)
		w.ok(err)
		for _, r := range records {
			n, err := serde.Int64.Decode(r.Value, serde.Info{})
			if left, last[string(r.Key)] = left-1, last[string(r.Key)]+1; err != nil || n != last[string(r.Key)] {
				w.t.Fatalf("output %d of key %s is %d (%v)", last[string(r.Key)], r.Key, n, err)
			}
		}
	}
}

// Goal: with ExactlyOnce nothing counts twice and no output comes twice when tasks are taken from a node in the middle of their
// work, together with the leaders and coordinators that it has. Method: a node is cut off beyond its lease a few milliseconds
// after records have come, and then comes back with its stale task attempts.
func TestExactlyOnceWhenMembersAreCutOff(t *testing.T) {
	integration.Only(t)
	withHosts(t, 1, func(w *hosts) {
		rng := rand.New(rand.NewPCG(1, 3))
		w.build(nil, topology.ExactlyOnce())
		w.slow(time.Millisecond)
		w.run(1, 2, 3)
		for n := range 3 {
			w.shared(2, 2, 2)
			w.sell(1+n, "before")
			<-time.After(time.Duration(rng.IntN(15)) * time.Millisecond)
			w.cut(record.MemberID(1+n), true)
			<-time.After(placement.HostLease + 2*time.Second)
			w.sell(1+(n+1)%3, "meanwhile")
			w.slow(time.Millisecond)
		}
		w.counted(w.member(1))
		w.committedOutputs()
	})
}

// Goal: a panic, and a record that takes longer than the transaction may, end one task attempt and repeat nothing; a stop leaves
// no transaction open. Method: both happen once, in the middle of a batch.
func TestExactlyOnceOverPanicAndTimeout(t *testing.T) {
	withHosts(t, 2, func(w *hosts) {
		var calls atomic.Int64
		w.build(func(s salesStream) salesStream {
			return s.Peek(func(string, string) {
				switch calls.Add(1) {
				case salesKeys + 9:
					panic("once")
				case 3 * salesKeys:
					<-time.After(150 * time.Millisecond) // what came before leaves
				case 3*salesKeys + 1:
					<-time.After(3 * time.Second)
				}
			})
		}, topology.ExactlyOnce(), topology.TransactionTimeout(time.Second))
		w.run(1)
		for range 4 {
			w.sell(2, "one more")
		}
		w.counted(w.member(1))
		w.committedOutputs()
		w.stop(1)
		w.transactionsEnded()
	})
}

// Goal: records that each take less than a transaction may are committed, however many wait. Method: each takes two thirds of the
// timeout; none may be processed twice.
func TestSlowRecordsFitTheirTransactions(t *testing.T) {
	withHosts(t, 4, func(w *hosts) {
		const records = 6
		var calls atomic.Int64
		w.build(func(s salesStream) salesStream {
			return s.Peek(func(string, string) { calls.Add(1); <-time.After(2 * time.Second) })
		}, topology.ExactlyOnce(), topology.TransactionTimeout(3*time.Second))
		w.ok(client.SendAll(w.ctx, w.member(1).Client(), salesIn, func(yield func(string, string) bool) {
			for n := 0; n < records && yield("k", "slow"); n++ {
			}
		}))
		w.run(1)
		ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
		defer cancel()
		k := w.member(1).Client().Consumer(client.ReadCommitted)
		defer k.Close()
		w.until("the output topic", func() bool { return k.Assign(ctx, salesOut.Name, client.FromEarliest()) == nil })
		for left := records; left > 0; {
			got, err := k.Poll(ctx)
			w.ok(err)
			left -= len(got)
		}
		if n := calls.Load(); n != records {
			w.t.Fatalf("%d records took %d calls", records, n)
		}
	})
}

// Goal: a task that fails aborts what it cannot commit, so that readers do not wait for the timeout. Method: a record that the
// output topic rejects, after one that it has accepted.
func TestFailedTaskAbortsItsTransaction(t *testing.T) {
	withHosts(t, 3, func(w *hosts) {
		b := topology.NewBuilder("app", topology.ExactlyOnce(), topology.TransactionTimeout(10*time.Minute))
		topology.MapValues(topology.From(b, salesIn), func(v string) string { return strings.Repeat(v, 1<<18) }).
			To(topology.NewTopic("padded", serde.String, serde.String))
		topo, err := b.Build()
		w.ok(err)
		w.ok(client.SendAll(w.ctx, w.member(1).Client(), salesIn, func(yield func(string, string) bool) {
			_ = yield("k", "a") && yield("k", "too large")
		}))
		ctx, cancel := context.WithTimeout(w.ctx, time.Minute)
		defer cancel()
		if err := w.member(1).Run(ctx, topo); !errors.As(err, new(*topology.RecordError)) {
			w.t.Fatalf("Run returns %v", err)
		}
		w.transactionsEnded()
	})
}

// transactionsEnded waits until tasks have had transactions, and none is open.
func (w *hosts) transactionsEnded() {
	w.t.Helper()
	w.until("no open transaction", func() bool {
		all := listTransactions(w.t, w.member(1))
		return len(all) > 0 && !slices.ContainsFunc(all, func(t broker.DescribedTransaction) bool { return len(t.Partitions) > 0 })
	})
}

// Goal: what a task of an earlier topology has left open blocks no reader, and other transactions are left alone. Method: open
// ones under the name of a sub-topology that is gone, and of another application.
func TestOrphanedTransactionsAreAborted(t *testing.T) {
	withHosts(t, 4, func(w *hosts) {
		w.sell(1, "x")
		for _, id := range []string{"app/1_0", "other/1_0"} {
			x := newTransactor(w.t, w.member(2), id, 15*time.Minute, true)
			w.ok(retryRequest(func() error { return x.add("", broker.PartitionName{Topic: salesIn.Name}) }))
		}
		w.run(1)
		w.until("the abort", func() bool { return describeTransaction(w.t, w.member(2), "app/1_0").State == "CompleteAbort" })
		if state := describeTransaction(w.t, w.member(2), "other/1_0").State; state != "Ongoing" {
			w.t.Errorf("that of another application is %s", state)
		}
	})
}

// Goal: a skip does not wait for the timeout of what a dead task has left open, and leaves other transactions alone. Method: one
// under the name of a task is about to move an offset, as after a kill; the application has not run here. Others are open under
// the names of another partition and another application.
func TestSkipAbortsWhatADeadTaskLeft(t *testing.T) {
	alone(t, Config{}, func(t *testing.T, m *Member) {
		dead := newTransactor(t, m, "app/0_0", 15*time.Minute, true)
		dead.write(1, "a")
		dead.write(1, "poison")
		dead.position("app", 1)
		dead.end(true)
		dead.position("app", 2)
		others := []string{"app/0_1", "other/0_0"}
		for _, id := range others {
			newTransactor(t, m, id, 15*time.Minute, true).write(1, "open")
		}
		skip := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			_, err := m.SkipRecord(ctx, "app", "t", 0, 1, true)
			return err
		}
		if err := skip(); err != nil {
			t.Fatal(err)
		}
		refusedWith(t, "a late commit of the dead task", dead.tryEnd(true), fault.ProducerFenced)
		if at := stableOffset(t, m, "app"); at != 1 {
			t.Errorf("the application is at %d", at)
		}
		newTransactor(t, m, "stranger", 15*time.Minute, true).position("app", 2)
		refusedWith(t, "behind the transaction of a stranger", skip(), fault.UnstableOffsetCommit)
		for _, id := range append(others, "stranger") {
			if state := describeTransaction(t, m, id).State; state != "Ongoing" {
				t.Errorf("that of %s is %s", id, state)
			}
		}
	})
}
