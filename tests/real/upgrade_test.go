//go:build integration

package real

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/stateful"
)

var upgradeFrom = flag.String("upgrade-from", "", "upgrade a cluster from this commit, which has no transactions; the last such is 8434e65")

// Goal: a cluster of a build without transactions becomes one of this build node by node, and a node can go back until the last
// one has come. Meanwhile producers and groups continue, the earlier nodes keep the tasks, and a client that needs a transaction
// gets a retryable error with the reason. Nothing is lost or counted twice. Method: three programs with a stateful topology,
// under load; each is stopped cleanly and started on its directory as the other build. At the end the store is compared with a
// batch; the control lacks an order.
func TestRollingUpgrade(t *testing.T) {
	if *upgradeFrom == "" || testing.Short() {
		t.Skip("only with -upgrade-from COMMIT and without -short: it builds that commit")
	}
	earlier, this := harness.EarlierTests(t, *upgradeFrom, "./tests/real"), os.Args[0]
	u := startUpgrade(t, earlier)
	stopLoad := load(t, u.Brokers(), 0, &u.acked, kgo.MaxBufferedRecords(20))
	defer stopLoad()
	leave := u.group.consume(t, u.Brokers(), "readers", kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer leave()
	stopOrders := u.ledger.Feed(t, u.Kafka[0], 0)
	defer stopOrders()
	u.awaitTraffic()
	for _, step := range []struct {
		member int
		build  string
		hosts  int // that have the tasks afterwards
	}{{0, this, 2}, {0, earlier, 3}, {0, this, 2}, {1, this, 1}, {2, this, 3}} {
		if u.replace(step.member, step.build); step.hosts < 3 {
			u.awaitWaiting(step.member)
		}
		stateful.AwaitShared(t, u.Servers[step.member], step.hosts)
		u.awaitTraffic()
		u.ledger.AwaitProgress(t, u.Kafka[step.member])
	}
	stopOrders()
	stopLoad()

	u.checkTransactions()
	harness.Await(t, limit, func() bool { return u.group.caughtUp(&u.acked) }, "the group to read everything")
	if faults := append(check(t, u.Brokers(), &u.acked), u.group.missing(&u.acked)...); len(faults) > 0 {
		t.Errorf("%d faults, the first ones %v", len(faults), faults[:min(5, len(faults))])
	}
	leave()
	u.checkCounts()
	u.checkNoWayBack(earlier, this)
	t.Logf("%d records and %d orders acknowledged", u.acked.len(), u.ledger.Acked())
}

// upgrade is a cluster whose nodes change their builds, and its clients' acknowledgements.
type upgrade struct {
	*harness.Cluster
	t            *testing.T
	builds       [3]string
	incarnations []*harness.Server // that have ended

	acked  journal
	group  *reading
	ledger *stateful.Ledger
}

func startUpgrade(t *testing.T, build string) *upgrade {
	u := &upgrade{t: t, builds: [3]string{build, build, build}, group: newReading(), ledger: stateful.NewLedger()}
	u.Cluster = stateful.StartBuilds(t, func(i int) string { return u.builds[i] })
	t.Cleanup(u.showLogs)
	createWith(t, u.Brokers(), 3)
	stateful.AwaitShared(t, u.Servers[0], 3)
	return u
}

// showLogs prints the end of the log of every process, if the test has failed.
func (u *upgrade) showLogs() {
	for _, s := range slices.Concat(u.incarnations, u.Servers[:]) {
		if log := s.Log(); u.t.Failed() {
			u.t.Logf("the log of process %d ends with:\n%s", s.Pid(), log[max(0, len(log)-8000):])
		}
	}
}

// replace stops a node, sees the others continue, and starts it as a build.
func (u *upgrade) replace(i int, build string) {
	u.t.Helper()
	u.stop(i)
	u.awaitTraffic()
	u.incarnations, u.builds[i] = append(u.incarnations, u.Servers[i]), build
	u.Start(i)
}

// stop fails the test for a node that has ended by itself, has met a bug, or does not end well.
func (u *upgrade) stop(i int) {
	u.t.Helper()
	s := u.Servers[i]
	running := s.Running()
	s.Stop()
	if !running || s.End() != 0 || strings.Contains(s.Log(), "panic") {
		u.t.Fatalf("process %d was running: %v, has ended with %d, or logs a panic", s.Pid(), running, s.End())
	}
}

// awaitTraffic waits for more orders, and for awaitLog.
func (u *upgrade) awaitTraffic() {
	u.t.Helper()
	u.ledger.AwaitMore(u.t, 400)
	u.awaitLog()
}

// awaitLog waits until more is written to every partition, and the group has read and committed it.
func (u *upgrade) awaitLog() {
	u.t.Helper()
	u.acked.awaitAll(u.t, 100)
	u.group.awaitCommits(u.t, 100)
}

// earlierBuild is what errors say of a build without transactions.
const earlierBuild = "reads up to 6"

// awaitWaiting waits until a node of this build says why it takes no tasks, and checks that a producer gets the same reason.
func (u *upgrade) awaitWaiting(i int) {
	u.t.Helper()
	harness.Await(u.t, limit, func() bool { return strings.Contains(u.Servers[i].Log(), earlierBuild) }, "a node to say why it waits")
	c := connect(u.t, u.Kafka[i])
	defer c.Close()
	find, begin := kmsg.NewPtrFindCoordinatorRequest(), kmsg.NewPtrInitProducerIDRequest()
	find.CoordinatorType, find.CoordinatorKeys = 1, []string{"early"}
	begin.TransactionalID, begin.TransactionTimeoutMillis = kmsg.StringPtr("early"), 10_000
	found, err1 := find.RequestWith(u.t.Context(), c.SeedBrokers()[0])
	begun, err2 := begin.RequestWith(u.t.Context(), c.SeedBrokers()[0])
	if err := errors.Join(err1, err2); err != nil {
		u.t.Fatal(err)
	}
	answer, want := found.Coordinators[0], kerr.CoordinatorNotAvailable.Code
	if answer.ErrorCode != want || begun.ErrorCode != want {
		u.t.Fatalf("a transactional producer hears the codes %d and %d", answer.ErrorCode, begun.ErrorCode)
	}
	if why := answer.ErrorMessage; why == nil || !strings.Contains(*why, earlierBuild) {
		u.t.Fatal("a transactional producer is not told which node it waits for")
	}
}

// checkTransactions aborts one transaction and commits the next; a read_committed consumer sees the second.
func (u *upgrade) checkTransactions() {
	u.t.Helper()
	ctx, cancel := context.WithTimeout(u.t.Context(), limit)
	defer cancel()
	c := connect(u.t, u.Brokers(), kgo.TransactionalID("early"), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("decided"))
	defer c.Close()
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		r := kgo.KeyStringRecord("one partition", fmt.Sprint(end))
		if err := errors.Join(c.BeginTransaction(), c.ProduceSync(ctx, r).FirstErr(), c.EndTransaction(ctx, end)); err != nil {
			u.t.Fatal(err)
		}
	}
	reader := connect(u.t, u.Brokers(), kgo.ConsumeTopics("decided"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer reader.Close()
	var got []*kgo.Record
	for len(got) == 0 && ctx.Err() == nil {
		got = reader.PollFetches(ctx).Records()
	}
	if len(got) != 1 || string(got[0].Value) != fmt.Sprint(kgo.TryCommit) {
		u.t.Errorf("a reader of committed records gets %v", got)
	}
}

// checkCounts compares the changelog of the counts with a batch, stops a node, and compares its rows with the changelogs.
func (u *upgrade) checkCounts() {
	u.t.Helper()
	u.ledger.AwaitCounted(u.t, u.Kafka[0])
	var batch map[string]stateful.Progress
	var logs map[string]*stateful.Changelog
	var faults []error
	defer func() {
		if len(faults) > 0 {
			u.t.Errorf("%d faults, the first ones %v", len(faults), faults[:min(5, len(faults))])
		}
	}()
	// What is written out may be ahead of its commit, and an order that was not acknowledged may come late.
	harness.Await(u.t, limit, func() bool {
		batch, logs = stateful.Batch(u.t, u.Kafka[0]), stateful.Changelogs(u.t, u.Kafka[0])
		faults = append(u.ledger.Judge(batch), stateful.CompareCounts(batch, logs)...)
		return len(faults) == 0
	}, "the counts to be those of the batch")
	if batch["counter of k0"].Seen[0]--; len(stateful.CompareCounts(batch, logs)) != 1 {
		u.t.Error("the control passes")
	}
	u.stop(2)
	left := stateful.Left(u.t, u.Dirs[2])
	faults = stateful.Compare(left, stateful.Changelogs(u.t, u.Kafka[0]), false)
	if len(left) == 0 {
		u.t.Error("the node has left no rows")
	}
}

// checkNoWayBack has the earlier build refuse the directory of the node that is stopped, and this build take it again.
func (u *upgrade) checkNoWayBack(earlier, this string) {
	u.t.Helper()
	u.builds[2] = earlier
	s, err := u.TryMember(2, u.Dirs[2])
	u.incarnations = append(u.incarnations, u.Servers[2], s)
	if err == nil || s.End() != 1 || !strings.Contains(s.Log(), earlierBuild) {
		u.t.Fatalf("the earlier build does not refuse the directory: %v", err)
	}
	u.builds[2] = this
	u.Start(2)
	stateful.AwaitShared(u.t, u.Servers[2], 3)
	for i := range u.Servers {
		u.stop(i)
	}
}
