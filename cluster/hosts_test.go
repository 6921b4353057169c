//go:build node || integration

package cluster

import (
	"errors"
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology"
)

var comingAndGoing = flag.Duration("coming-and-going", 20*time.Second, "how long the hosts of TestHostsComeAndGo do so")

// Goal: nodes that run the same topology share its tasks with their state, hand them back when they end, repeat nothing, and say
// why tasks move. Method: one, two and three hosts and one again, with records before each change.
func TestTasksAreShared(t *testing.T) {
	integration.Only(t)
	withHosts(t, 1, func(w *hosts) {
		for n, want := range [][]int{{6, 0, 0}, {3, 3, 0}, {2, 2, 2}} {
			w.sell(3, "x")
			w.run(n + 1)
			w.shared(want...)
			w.counted(w.member(3))
		}
		w.sell(3, "x")
		w.stop(1)
		w.shared(0, 3, 3)
		w.counted(w.member(1))
		if n, left := w.logged(string(placement.Balance)), w.logged(string(placement.HostLeft)); n < 5 || left != 2 {
			w.t.Errorf("%d moves for balance, %d because a host left", n, left)
		}
		w.stop(2, 3)
		if a := w.table(); len(a.Hosts)+len(a.Tasks) > 0 || w.metric(3, "millstream_task_moves_total") < 3 {
			w.t.Errorf("left is %+v, or moves are not counted", a)
		}
	})
}

// Goal: a node that is cut off stops by itself and answers no query; standbys take over within a second of its lease, and read
// nothing again, on disk or in memory. Method: cut off one that is not the controller; then let it come back.
func TestStandbysTakeOver(t *testing.T) {
	integration.Only(t)
	withHosts(t, 1, func(w *hosts) {
		w.run(1, 2, 3)
		w.shared(2, 2, 2)
		w.sell(1, "x")
		w.counted(w.member(1))
		synctest.Wait()
		const restored = "millstream_task_restored_records_total"
		before, began := w.metric(1, restored)+w.metric(2, restored), time.Now()
		w.cut(3, true)
		w.shared(2, 2, 0)
		for p := range record.Partition(salesTasks) {
			if _, _, err := topology.Get(w.ctx, w.member(3), "app", salesLast, "0", topology.OnPartition(p)); !errors.Is(err, fault.TaskNotRunning) {
				w.t.Errorf("cut off, it answers for partition %d: %v", p, err)
			}
		}
		w.shared(3, 3, 0)
		again := w.metric(1, restored) + w.metric(2, restored) - before
		if took := time.Since(began); took > placement.HostLease+time.Second || again > 0 || w.logged(string(placement.LeaseOver)) != 2 {
			w.t.Errorf("taken over after %s, with %v records restored", took, again)
		}
		w.sell(1, "x")
		w.cut(3, false)
		w.shared(2, 2, 2)
		w.counted(w.member(3))
	})
}

// Goal: hosts that come and go make no storm: tasks work at least 80 % of the time, and none moves for balance twice within the
// pause. Method: two of three start and stop every few seconds, over links that take 5 ms; look every 10 ms.
func TestHostsComeAndGo(t *testing.T) {
	integration.Only(t)
	withHosts(t, 1, func(w *hosts) {
		w.slow(5 * time.Millisecond)
		w.run(1)
		w.shared(6, 0, 0)
		rng := rand.New(rand.NewPCG(1, 1))
		looks, worked, was, moved := 0, 0, w.table(), map[string]time.Time{}
		for end := time.Now().Add(*comingAndGoing); time.Now().Before(end); {
			w.sell(1, "x")
			done, n := make(chan struct{}), 2+rng.IntN(2)
			go func() { w.toggle(n); close(done) }()
			for range 100 + rng.IntN(200) {
				<-time.After(10 * time.Millisecond)
				looks, worked = looks+salesTasks, worked+w.working(1)+w.working(2)+w.working(3)
				is := w.table()
				for name, at := range is.Tasks {
					if at.Member == was.Tasks[name].Member {
						continue
					}
					if at.Why != placement.HostLeft && time.Since(moved[name]) < placement.MovePause {
						w.t.Errorf("%s moves again after %s: %+v", name, time.Since(moved[name]), at)
					}
					moved[name] = time.Now()
				}
				was = is
			}
			<-done
		}
		w.counted(w.member(1))
		w.t.Logf("%d moves; tasks worked %.1f %% of the time", w.logged("task moved"), 100*float64(worked)/float64(looks))
		if worked*10 < looks*8 || len(moved) == 0 {
			w.t.Fail()
		}
	})
}

// Goal: a task that crashes stays where it is, and its crashes go with it when its host ends; any node has it skip the record.
// Method: count the tries of one poisonous record.
func TestPoisonIsNotSentRound(t *testing.T) {
	integration.Only(t)
	withHosts(t, 1, func(w *hosts) {
		var tries atomic.Int64
		w.build(func(s salesStream) salesStream {
			return s.Filter(func(_, v string) bool {
				if v == "poison" {
					tries.Add(1)
					panic(v)
				}
				return true
			})
		})
		w.run(1)
		w.shared(6, 0, 0)
		at, err := client.Send(w.ctx, w.member(1).Client(), salesIn, "0", "poison")
		w.ok(err)
		p := record.PartitionFor([]byte("0"), salesTasks)
		w.until("a crash", func() bool { return tries.Load() >= 2 })
		w.run(2)
		w.until("nine crashes", func() bool { return w.table().Tasks[placement.TaskName(0, p)].Crashes == 9 })
		w.shared(2, 3, 0)
		w.stop(1)
		w.until("the end of its budget", func() bool { return w.member(2).ListApps()[0].Failed == 1 })
		if n := tries.Load(); n != int64(supervise.Task().Restarts)+1 {
			w.t.Errorf("%d tries", n)
		}
		_, err = w.member(3).SkipRecord(w.ctx, "app", salesIn.Name, p, at, true)
		w.ok(err)
		w.sell(3, "x")
		w.counted(w.member(3))
	})
}

// Goal: a version with other operators is rolled out node by node; one with another store is rejected, says so, and stops no
// task.
// Method: both, while records come.
func TestRollingDeployment(t *testing.T) {
	integration.Only(t)
	withHosts(t, 1, func(w *hosts) {
		w.run(1, 2)
		w.shared(3, 3, 0)
		synctest.Wait()
		before := w.table()
		w.build(func(s salesStream) salesStream {
			s.GroupByKey().Count(topology.KV("more", serde.String, serde.Int64))
			return s
		})
		err := w.member(3).Run(w.ctx, w.topo)
		if !errors.Is(err, fault.PolicyViolation) || !strings.Contains(err.Error(), "store more is new") {
			w.t.Errorf("another store: %v", err)
		}
		if w.table().Revision != before.Revision || w.member(3).table.Load().Topics["app-more-changelog"] != nil {
			w.t.Error("what was refused has changed something")
		}
		w.build(func(s salesStream) salesStream { return s.Filter(func(_, _ string) bool { return true }) })
		for n := 1; n <= 2; n++ {
			w.sell(3, "x")
			w.stop(n)
			w.run(n)
			w.shared(3, 3, 0)
			w.counted(w.member(3))
			if all := w.table().Hosts; (all[1].Fingerprint == all[2].Fingerprint) != (n == 2) {
				w.t.Errorf("%d of two are new: %+v", n, all)
			}
		}
	})
}

// Goal: any node speaks for the whole application, over gRPC too, and a pause outlasts moves. Method: ask the one of three that
// does not run it.
func TestQuestionsToAnyMember(t *testing.T) {
	withHosts(t, 1, func(w *hosts) {
		w.run(1, 2)
		w.shared(3, 3, 0)
		c := w.connect(w.ctx, w.member(3))
		defer c.Close()
		w.sell(3, "x")
		w.counted(c)
		synctest.Wait()
		for _, bytes := range []int{1, 1 << 20} {
			var keys []string
			for row, err := range topology.Scan(w.ctx, c, "app", salesLast, topology.PageBytes(bytes)) {
				w.ok(err)
				keys = append(keys, row.Key)
			}
			if slices.Sort(keys); len(keys) != salesKeys || len(slices.Compact(keys)) != salesKeys {
				w.t.Errorf("a scan gives %v", keys)
			}
		}
		if _, _, err := topology.Get(w.ctx, c, "app", topology.KV("no", serde.String, serde.String), ""); !errors.Is(err, fault.UnknownStore) {
			w.t.Errorf("a store that is not there: %v", err)
		}
		d, err := c.DescribeApp(w.ctx, "app", true)
		w.ok(err)
		if first := d.Tasks[0]; len(d.Tasks) != salesTasks || d.Stores[0].Rows != salesKeys || len(d.Hosts[1].CaughtUp) != 3 ||
			first.Member+first.Standbys[0] != 3 || len(first.Inputs) != 1 {
			w.t.Errorf("described as %+v", d)
		}
		if text, err := c.DrawApp(w.ctx, "app", "text"); !strings.Contains(text, salesIn.Name) {
			w.t.Errorf("drawn as %q, %v", text, err)
		}
		w.ok(c.PauseApp(w.ctx, "app"))
		w.sell(3, "x")
		w.stop(1)
		w.until("all tasks, paused", func() bool {
			all, _ := c.Apps(w.ctx)
			for i := range all {
				all[i].Usage = app.Usage{}
			}
			return slices.Equal(all, []app.Listing{{Name: "app", State: app.Paused, Tasks: salesTasks, Running: salesTasks}})
		})
		<-time.After(time.Second)
		if d, err = c.DescribeApp(w.ctx, "app", false); err != nil || d.LagRecords != salesKeys {
			w.t.Errorf("paused: %+v, %v", d, err)
		}
		w.ok(c.ResumeApp(w.ctx, "app"))
		w.counted(c)
	})
}

// Goal: a task waits for records at the replica of its own node. Method: a follower's broker, which forwards nothing, is asked
// before the record is written; a reader that is not near is the control.
func TestNearReaders(t *testing.T) {
	withHosts(t, 1, func(w *hosts) {
		w.spread(w.ctx, salesIn.Name, []record.MemberID{1, 2, 3})
		w.sell(1, "x")
		synctest.Wait()
		b := w.member(int(w.member(1).broker.Leader(own.Who, broker.TopicRef{Name: salesIn.Name}, 0).Member)%3 + 1).broker
		answers, end := make(chan broker.FetchedPartition, 2), time.Now().Add(time.Minute)
		part := broker.FetchPartition{Topic: salesIn.Name, From: salesKeys, MaxBytes: 1, Epoch: record.NoEpoch, LastEpoch: record.NoEpoch}
		w.until("the follower's records", func() bool { // the other two replicas may have acknowledged them
			last := part
			last.From--
			b.Fetch(broker.Fetch{Partitions: []broker.FetchPartition{last}, MaxBytes: 1, Deadline: end},
				func(a broker.Fetched) { answers <- a.Partitions[0] })
			return len((<-answers).Batches) > 0
		})
		for _, near := range []bool{false, true} {
			b.Fetch(broker.Fetch{Partitions: []broker.FetchPartition{part}, MinBytes: 1, MaxBytes: 1, Deadline: end, Near: near},
				func(a broker.Fetched) { answers <- a.Partitions[0] })
		}
		synctest.Wait()
		w.sell(1, "x")
		written := time.Now()
		if far, near := <-answers, <-answers; !errors.Is(far.Err, fault.NotLeader) || len(near.Batches) == 0 || time.Since(written) > 0 {
			w.t.Errorf("far: %+v, near: %+v after %s", far, near, time.Since(written))
		}
	})
}
