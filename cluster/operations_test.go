//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// operate runs a test in fake time on the given number of nodes, which transfer their leaderships when they stop.
func operate(t *testing.T, size int, test func(w *trio), adjust ...func(int, *Config)) {
	synctest.Test(t, func(t *testing.T) {
		w := newNodes(t, size, 1, append(adjust, func(_ int, c *Config) { c.network.crashes = false })...)
		defer w.close()
		w.awaitHealth(1, 0, "")
		test(w)
	})
}

// within waits for a condition that may take minutes of fake time.
func (w *trio) within(limit time.Duration, what string, fact func() (seen any, ok bool)) {
	w.t.Helper()
	for began := time.Now(); ; <-time.After(200 * time.Millisecond) {
		if seen, ok := fact(); ok {
			return
		} else if time.Since(began) > limit {
			w.t.Fatalf("%s did not come within %s: %+v", what, limit, seen)
		}
	}
}

func (w *trio) state(n int) client.ClusterState {
	w.t.Helper()
	s, err := w.member(n).Client().ClusterState(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return s
}

// awaitHealth waits until a node reports a health level with a given text.
func (w *trio) awaitHealth(n, level int, says string) {
	w.t.Helper()
	w.within(time.Minute, fmt.Sprintf("health %d with %q", level, says), func() (any, bool) {
		checks := w.state(n).Checks
		worst := slices.MaxFunc(checks, func(a, b client.HealthCheck) int { return a.Level - b.Level })
		return checks, worst.Level == level && strings.Contains(fmt.Sprint(checks), says)
	})
}

// awaitEven waits until the given number of nodes have replicas and leaders within one of each other, and nothing is left to
// move.
func (w *trio) awaitEven(members int) {
	w.t.Helper()
	w.within(5*time.Minute, fmt.Sprintf("%d even nodes", members), func() (any, bool) {
		var replicas, leaders []int
		for _, m := range w.state(1).Members {
			replicas, leaders = append(replicas, m.Replicas), append(leaders, m.Leads)
		}
		b, err := w.member(1).Client().Balancer(w.t.Context())
		return fmt.Sprint(replicas, leaders, b, err), err == nil && b.MovingTotal+b.PlannedTotal+b.Transfers == 0 && len(replicas) == members &&
			slices.Max(replicas)-slices.Min(replicas) <= 1 && slices.Max(leaders)-slices.Min(leaders) <= 1
	})
}

func (w *trio) kafka(opts ...kgo.Opt) *kgo.Client {
	w.t.Helper()
	usual := []kgo.Opt{kgo.SeedBrokers("m1:9092"), kgo.Dialer(w.dial), kgo.DefaultProduceTopic("t"),
		kgo.RecordPartitioner(kgo.ManualPartitioner())}
	cl, err := kgo.NewClient(append(usual, opts...)...)
	if err != nil {
		w.t.Fatal(err)
	}
	return cl
}

// fill writes n records of some size to each partition of topic t.
func (w *trio) fill(cl *kgo.Client, partitions, n, size int) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	for i := range partitions * n {
		r := &kgo.Record{Partition: int32(i % partitions), Value: marked(uint64(i), size)}
		if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
			w.t.Fatal(err, w.state(1).Checks)
		}
	}
}

func (w *trio) create(partitions int) {
	w.t.Helper()
	if _, err := w.member(1).Client().CreateTopic(w.t.Context(), client.NewTopic{Name: "t", Partitions: partitions}); err != nil {
		w.t.Fatal(err)
	}
}

func (w *trio) placed(p int) placement.Partition {
	return w.member(1).table.Load().Topics["t"].Partitions[p]
}

// epochs is the sum of the leader epochs of topic t.
func (w *trio) epochs(cl *kgo.Client) (sum int32) {
	w.t.Helper()
	topics, err := kadm.NewClient(cl).ListTopics(w.t.Context(), "t")
	if err != nil {
		w.t.Fatal(err)
	}
	for _, p := range topics["t"].Partitions {
		sum += p.LeaderEpoch
	}
	return sum
}

// Goal: a cluster goes from one node to three, five and three with no command but remove, is even at each size, and then neither
// a replica nor a leader moves for an hour. Method: real nodes in fake time; the control is the cluster right after it has grown.
func TestQuietHour(t *testing.T) {
	integration.Only(t)
	operate(t, 1, func(w *trio) {
		cl := w.kafka()
		defer cl.Close()
		w.create(20)
		w.fill(cl, 20, 2, 100)
		for w.size < 5 {
			w.size += 2
			w.start(w.size - 1)
			w.start(w.size)
			if s := w.state(1); s.Members[0].Leads-s.Members[w.size-1].Leads <= 1 {
				w.t.Errorf("the control passes: %+v", s.Members)
			}
			w.awaitEven(w.size)
		}
		for _, id := range []record.MemberID{2, 5} {
			if _, err := w.member(1).Client().ChangeMember(w.t.Context(), client.MemberChange{Member: id, State: client.MemberLeaving}); err != nil {
				w.t.Fatal(err)
			}
		}
		w.awaitEven(3)
		w.awaitHealth(1, 0, "3 of 3 voters")
		table, epochs := w.member(1).table.Load().Version, w.epochs(cl)
		<-time.After(time.Hour)
		if now := w.member(1).table.Load().Version; now != table || w.epochs(cl) != epochs {
			w.t.Errorf("in an hour of rest the metadata went from %d to %d, and the epochs from %d to %d", table, now, epochs, w.epochs(cl))
		}
		if got := readAll(w.t.Context(), w.t, w.member(3).Client(), "t", 20, 40); len(got) != 40 {
			w.t.Errorf("%d records are left", len(got))
		}
	})
}

// Goal: the replicas of a node that stays down go to a spare one by themselves, and health is green again. Method: four nodes in
// fake time, with the shortest repair delay.
func TestAwayMemberIsRepaired(t *testing.T) {
	operate(t, 4, func(w *trio) {
		w.create(4)
		if err := w.member(1).Client().AlterBalancer(w.t.Context(), client.BalancerChange{ReplaceAfter: 10 * time.Second}); err != nil {
			w.t.Fatal(err)
		}
		w.stop(3)
		w.awaitHealth(1, 1, "node 3 is away")
		w.awaitHealth(1, 0, "keeps nothing")
		w.stop(2)
		cl := w.kafka()
		defer cl.Close()
		w.fill(cl, 4, 1, 10)
	})
}

// Goal: a node that stops has transferred its leaderships, so that a writer hardly pauses; after its start it is ready only when
// it has caught up. Method: fake time; franz-go with its defaults writes through a rolling restart, and then a node starts behind
// a slow link.
func TestRollingRestart(t *testing.T) {
	operate(t, 3, func(w *trio) {
		w.create(6)
		cl := w.kafka(kgo.SeedBrokers(w.addresses()...))
		defer cl.Close()
		ctx, stop := context.WithCancel(w.t.Context())
		longest := make(chan time.Duration)
		go func() {
			var most time.Duration
			for i := int32(0); ctx.Err() == nil; i++ {
				began := time.Now()
				if err := cl.ProduceSync(w.t.Context(), &kgo.Record{Partition: i % 6}).FirstErr(); err != nil {
					w.t.Error(err)
				}
				most = max(most, time.Since(began))
				<-time.After(20 * time.Millisecond)
			}
			longest <- most
		}()
		for n := 1; n <= 3; n++ {
			<-time.After(6 * time.Second)
			w.stop(n)
			w.start(n)
			w.awaitHealth(n, 0, "")
		}
		if stop(); <-longest >= time.Second {
			w.t.Error("a writer has paused for a second")
		}

		w.stop(3)
		w.fill(cl, 6, 10, 200_000)
		w.awaitHealth(1, 1, "node 3 is away")
		w.between(3, mem.Faults{Delay: 100 * time.Millisecond})
		w.start(3)
		w.until("readiness", func() bool { return len(w.member(3).status.Unready(w.t.Context())) == 0 })
		for p := range w.member(3).directory.Residents().Served() {
			if v := p.View(); p.TopicName() == "t" && v.LogEnd < w.member(1).directory.Residents().At(p.Partition()).View().LogEnd {
				w.t.Errorf("it is ready, and %s ends at %d", p.Name(), v.LogEnd)
			}
		}
	})
}

// Goal: a partition that has lost two of three replicas for good continues with the third on request, and regains its replicas.
// Method: five nodes in fake time, two of which stop.
func TestRecoverPartition(t *testing.T) {
	operate(t, 5, func(w *trio) {
		ctx, c, p := w.t.Context(), w.member(1).Client(), client.TopicPartition{Topic: "t"}
		w.spread(ctx, "t", []record.MemberID{4, 5, 1})
		cl := w.kafka()
		w.fill(cl, 1, 5, 100)
		cl.Close()
		w.awaitHealth(1, 0, "")
		if _, err := c.RecoverPartition(ctx, p, true); fault.CodeOf(err) != fault.InvalidRequest {
			w.t.Errorf("a partition with a leader is recovered: %v", err)
		}
		w.stop(4)
		w.stop(5)
		w.within(time.Minute, "the end of their leases", func() (any, bool) { s := w.state(1).Members; return s, s[3].Away && s[4].Away })
		w.awaitHealth(1, 2, "topic recover")
		for _, execute := range []bool{false, true} {
			if r, err := c.RecoverPartition(ctx, p, execute); err != nil || r.Member != 1 || r.End != 5 || len(r.Dropped) != 2 {
				w.t.Fatalf("%+v, %v", r, err)
			}
		}
		cl = w.kafka()
		defer cl.Close()
		w.fill(cl, 1, 1, 10)
		w.within(time.Minute, "three replicas", func() (any, bool) { return w.placed(0), len(w.placed(0).Replicas) == 3 })
		w.start(4)
		w.start(5)
		w.acknowledgeLost("[from 5 on]")
		w.awaitHealth(1, 0, "")
		w.stop(1)
		if got := readAll(ctx, w.t, w.member(4).Client(), "t", 1, 6); len(got) != 6 {
			w.t.Errorf("%d records", len(got))
		}
	})
}

// Goal: an operation that the cluster cannot afford is rejected, and one that it can reports beforehand what it moves. Method:
// three nodes, then four.
func TestMemberChangesAreChecked(t *testing.T) {
	operate(t, 3, func(w *trio) {
		ctx, c := w.t.Context(), w.member(1).Client()
		w.create(3)
		leave := client.MemberChange{Member: 2, State: client.MemberLeaving, DryRun: true}
		_, tooFew := c.ChangeMember(ctx, leave)
		_, unknown := c.ChangeMember(ctx, client.MemberChange{Member: 9, State: client.MemberDraining})
		_, first := c.ChangeMember(ctx, client.MemberChange{Member: 2, State: client.MemberDraining})
		_, second := c.ChangeMember(ctx, client.MemberChange{Member: 3, State: client.MemberDraining})
		_, last := c.ChangeMember(ctx, client.MemberChange{Member: 1, State: client.MemberDraining})
		if tooFew == nil || unknown == nil || last == nil || errors.Join(first, second) != nil {
			w.t.Fatal(tooFew, unknown, first, second, last)
		}
		w.within(time.Minute, "all leaders at node 1", func() (any, bool) {
			s := w.state(1)
			return s, s.Controller == 1 && s.Members[0].Leads == s.Partitions
		})
		w.start(4)
		w.awaitHealth(1, 0, "")
		if plan, err := c.ChangeMember(ctx, leave); err != nil || plan.Total != w.state(1).Partitions ||
			w.state(1).Members[1].State != client.MemberDraining {
			w.t.Errorf("%+v, %v", plan, err)
		}
	})
}
