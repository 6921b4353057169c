//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/replica"
	txnactor "github.com/millstream-io/millstream/actors/txn"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/coordinators"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/txn"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// alone runs f in fake time with a node whose topic "t" has two partitions.
func alone(t *testing.T, c Config, f func(t *testing.T, m *Member)) {
	synctest.Test(t, func(t *testing.T) {
		m := startGroups(t, c)
		defer func() { _ = m.Close() }()
		f(t, m.Member)
	})
}

func refusedWith(t *testing.T, what string, err error, want fault.Code) {
	t.Helper()
	if fault.CodeOf(err) != want {
		t.Errorf("%s: %v, want %s", what, err, want)
	}
}

// Goal: records and offsets of a transaction count when it commits, and never when it aborts, in both versions of the protocol; a
// new producer fences the one before. Method: fake time; a reader of uncommitted records is the control.
func TestTransactionsEnd(t *testing.T) {
	for _, bump := range []bool{false, true} {
		t.Run(fmt.Sprint("bump=", bump), func(t *testing.T) {
			alone(t, Config{}, func(t *testing.T, m *Member) {
				x := newTransactor(t, m, "x", time.Minute, bump)
				x.write(2, "a")
				x.position("g", 1)
				if got, open, err := valuesOf(t, m, 0, true); len(got) > 0 || !open || err != nil {
					t.Errorf("before the commit: %q, open: %v, %v", got, open, err)
				}
				x.end(true)
				x.write(2, "aborted")
				x.position("g", 2)
				x.end(false)
				x.write(2, "b")
				x.end(true)
				x.write(2, "fenced")
				y := newTransactor(t, m, "x", time.Minute, bump)
				refusedWith(t, "a write of who was fenced", x.send(0, "late"), fault.InvalidProducerEpoch)
				refusedWith(t, "its commit", x.tryEnd(true), fault.ProducerFenced)
				y.write(2, "c")
				y.end(true)
				settles(t, m, 2, "a", "b", "c")
				if at := stableOffset(t, m, "g"); at != 1 {
					t.Errorf("the group is at %d", at)
				}
				if got, _, _ := valuesOf(t, m, 1, false); !slices.Equal(got, []string{"a", "aborted", "b", "fenced", "c"}) {
					t.Errorf("uncommitted: %q", got)
				}
				synctest.Wait()
				expectMetrics(t, m, `ended_transactions_total{cause="commit"} 3`, `ended_transactions_total{cause="abort"} 2`,
					"open_transactions 0", "oldest_open_seconds 0")
			})
		})
	}
}

// Goal: the metrics show how near the fullest partition is to its limits of open and of aborted transactions. Method: two
// partitions with different numbers of each; then one transaction ends.
func TestTransactionsOfPartitionsAreMeasured(t *testing.T) {
	alone(t, Config{}, func(t *testing.T, m *Member) {
		x, y := newTransactor(t, m, "x", time.Minute, true), newTransactor(t, m, "y", time.Minute, true)
		expectMetrics(t, m, "partition_max_open_transactions 0", "partition_max_aborted_transactions 0")
		for _, partitions := range []record.Partition{2, 1, 1} {
			x.write(partitions, "aborted")
			x.end(false)
		}
		x.write(2, "open")
		y.write(1, "open")
		synctest.Wait()
		expectMetrics(t, m, "partition_max_open_transactions 2", "partition_max_aborted_transactions 3")
		y.end(true)
		synctest.Wait()
		expectMetrics(t, m, "partition_max_open_transactions 1", "partition_max_aborted_transactions 3")
	})
}

// Goal: a producer that vanishes blocks readers until its timeout and no longer, also where its coordinator fails and a term ends
// meanwhile; it can be seen, and aborted by hand before. Method: fake time; no request reaches the coordinator.
func TestAbandonedTransactions(t *testing.T) {
	alone(t, Config{}, func(t *testing.T, m *Member) {
		x := newTransactor(t, m, "x", 40*time.Second, true)
		begin := time.Now()
		x.write(2, "abandoned")
		<-time.After(5 * time.Second)
		expectMetrics(t, m, "open_transactions 1", "oldest_open_seconds 5")
		if l := listTransactions(t, m); len(l) != 1 || l[0].Transactor != x.Transactor || l[0].State != "Ongoing" ||
			l[0].ClientID != "teller" || l[0].StartMs != begin.UnixMilli() || len(l[0].Partitions) != 2 {
			t.Errorf("listed: %+v", l)
		}
		keeper, _, err := m.transactions.Partition("x")
		if err != nil {
			t.Fatal(err)
		}
		groupMember{t, m}.restart(keeper)
		<-time.After(5 * time.Second)
		ref, ok := m.system.Lookup(txnactor.KindName, "x")
		if !ok {
			t.Fatal("no coordinator in the new term")
		}
		<-m.system.Stop(txnactor.KindName, "x")
		m.transactions.Stopped(ref.Identity(), fault.New(fault.CoordinatorNotAvailable, "its row could not be read"))
		settles(t, m, 2)
		if took := time.Since(begin); took < 40*time.Second || took > 41*time.Second {
			t.Errorf("readers waited for %v", took)
		}
		refusedWith(t, "a commit after the timeout", x.tryEnd(true), fault.ProducerFenced)
		expectMetrics(t, m, "open_transactions 0", `ended_transactions_total{cause="timeout"} 1`, `ended_transactions_total{cause="abort"} 0`)

		y := newTransactor(t, m, "y", 10*time.Minute, true)
		y.write(2, "by hand")
		refusedWith(t, "abort by hand", abortTransaction(t, m, "y"), fault.None)
		if _, open, _ := valuesOf(t, m, 1, true); open || describeTransaction(t, m, "y").State != "CompleteAbort" {
			t.Errorf("after the abort: open: %v, %+v", open, describeTransaction(t, m, "y"))
		}
		refusedWith(t, "once more", abortTransaction(t, m, "y"), fault.InvalidTransactionState)
		refusedWith(t, "its commit", y.tryEnd(true), fault.ProducerFenced)
		settles(t, m, 2)
	})
}

// Goal: a commit that was acknowledged reaches every partition although the node ended between its markers, and a transaction
// that was open continues. Method: fake time; one partition is stopped before the commit, then a restart.
func TestTransactionsSurviveRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Config{DataDir: t.TempDir()}
		m := startGroups(t, c).Member
		x, y := newTransactor(t, m, "x", time.Minute, true), newTransactor(t, m, "y", time.Minute, false)
		x.write(2, "decided")
		x.position("g", 7)
		y.write(2, "open")
		second := m.directory.Residents().At(record.TopicPartition{Topic: m.table.Load().Topics["t"].ID, Partition: 1})
		<-m.system.Stop(replica.KindName, replica.Name(second.ID()))
		x.end(true)
		<-time.After(time.Second)
		if d := describeTransaction(t, m, "x"); d.State != "PrepareCommit" || len(d.Partitions) != 1 {
			t.Errorf("with one partition away: %+v", d)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}

		m = startGroups(t, c).Member
		defer func() { _ = m.Close() }()
		y.at = m
		y.write(2, "goes on")
		y.end(true)
		settles(t, m, 2, "decided", "open", "goes on")
		if at := stableOffset(t, m, "g"); at != 7 {
			t.Errorf("the group is at %d", at)
		}
	})
}

// Goal: a transaction ends although a topic of it was deleted. Method: the next one of its producer waits for that.
func TestTransactionOutlivesItsTopic(t *testing.T) {
	alone(t, Config{}, func(t *testing.T, m *Member) {
		x := newTransactor(t, m, "x", time.Minute, true)
		x.write(2, "gone")
		if err := m.Client().DeleteTopic(context.Background(), "t"); err != nil {
			t.Fatal(err)
		}
		x.end(true)
		x.position("g", 1)
	})
}

// Goal: what cannot be is rejected, and looking does not begin anything: without transactions a node has neither their topic nor
// their actors. Method: one call for each.
func TestTransactionsRefused(t *testing.T) {
	alone(t, Config{MaxTransactionTimeout: time.Minute}, func(t *testing.T, m *Member) {
		refusedWith(t, "describe", describeTransaction(t, m, "x").Err, fault.TransactionalIDNotFound)
		refusedWith(t, "abort", abortTransaction(t, m, "x"), fault.TransactionalIDNotFound)
		refusedWith(t, "an empty id", tryInit(t, m, "", time.Second).Err, fault.InvalidRequest)
		if len(listTransactions(t, m)) > 0 || m.table.Load().Topics[config.TransactionsTopic] != nil ||
			len(m.system.Living(txnactor.SweeperKind)) > 0 {
			t.Error("transactions have begun")
		}
		x := newTransactor(t, m, "x", time.Minute, false)
		refusedWith(t, "a long timeout", tryInit(t, m, "y", 61*time.Second).Err, fault.InvalidTransactionTimeout)
		refusedWith(t, "describe", describeTransaction(t, m, "y").Err, fault.TransactionalIDNotFound)
		refusedWith(t, "no such partition", x.add("", broker.PartitionName{Topic: "t", Partition: 2}), fault.UnknownTopicOrPartition)
		refusedWith(t, "an internal one", x.add("", broker.PartitionName{Topic: config.TransactionsTopic}), fault.InvalidTopic)
		refusedWith(t, "a partition that was not added", x.send(0, "stray"), fault.InvalidTransactionState)
		if d := describeTransaction(t, m, "x"); d.State != "Empty" {
			t.Errorf("%+v", d)
		}
	})
}

// Goal: ids cost nothing forever: idle ones lose their actor and continue later, there are no more than a partition may keep, and
// unused ones make room. Method: fake time; two ids of one partition, which keeps one.
func TestTransactionalIDsAreBounded(t *testing.T) {
	alone(t, Config{TransactionalIDExpiration: time.Minute, maxStoredIDs: 1}, func(t *testing.T, m *Member) {
		other := "y"
		for n := 0; txn.PartitionOf(other, config.TransactionsPartitions) != txn.PartitionOf("x", config.TransactionsPartitions); n++ {
			other = fmt.Sprint("y", n)
		}
		x := newTransactor(t, m, "x", time.Minute, true)
		refusedWith(t, "one more", tryInit(t, m, other, time.Minute).Err, fault.PolicyViolation)
		<-time.After(31 * time.Second)
		if awake := m.system.Living(txnactor.KindName); len(awake) > 0 {
			t.Errorf("awake: %v", awake)
		}
		x.write(1, "a")
		x.end(true)
		<-time.After(31 * time.Second) // the first sweep has found it young
		refusedWith(t, "an id in use", describeTransaction(t, m, "x").Err, fault.None)
		<-time.After(coordinators.SweepIDsEvery)
		refusedWith(t, "an unused one", describeTransaction(t, m, "x").Err, fault.TransactionalIDNotFound)
		refusedWith(t, "its producer", x.send(0, "b"), fault.InvalidProducerIDMapping)
		newTransactor(t, m, other, time.Minute, true)
	})
}

// Goal: the limit of transactional ids follows the node's memory and the length of the id. Method: long ids of one partition on a
// small node, until one is refused.
func TestTransactionalIDsFitIntoMemory(t *testing.T) {
	alone(t, Config{MemoryBytes: 384 << 20}, func(t *testing.T, m *Member) {
		n := 0
		next := func(prefix string) string {
			for {
				n++
				if id := fmt.Sprint(prefix, n); txn.PartitionOf(id, config.TransactionsPartitions) == 0 {
					return id
				}
			}
		}
		long := strings.Repeat("x", 99*256) // counts as 100 ids
		var id string
		for range m.memory.Plan.TransactionalIDs() / config.TransactionsPartitions / 100 {
			id = next(long)
			newTransactor(t, m, id, time.Minute, true)
		}
		refusedWith(t, "one more", tryInit(t, m, next(long), time.Minute).Err, fault.PolicyViolation)
		refusedWith(t, "a known id", tryInit(t, m, id, time.Minute).Err, fault.None)
		refusedWith(t, "a short id", tryInit(t, m, next("x"), time.Minute).Err, fault.None)
	})
}
