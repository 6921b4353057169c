package relay

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: requests about several partitions go to those who lead, and their responses come back in order. Method: partitions that
// three nodes lead, and one that does not exist; then one moves while it is asked for, and has no leader at last.
func TestErrand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, Options{}, on(1), on(2), on(3), on(1, 2, 3), on(2))
		q := make([]broker.OffsetQuery, 6)
		for i := range q {
			q[i] = broker.OffsetQuery{Topic: "t", Partition: record.Partition(5 - i)}
		}
		ask := func() []broker.OffsetAnswer {
			got := make(chan []broker.OffsetAnswer, 1)
			w.members[1].ListOffsets(broker.Who{}, q, time.Now().Add(10*time.Second), func(a []broker.OffsetAnswer) { got <- a })
			return <-got
		}
		for i, a := range ask() {
			p := record.Partition(5 - i)
			want := record.Offset(100*int(w.leader(p)) + int(p))
			if i > 0 && (a.Offset != want || a.Err != nil) || i == 0 && fault.CodeOf(a.Err) != fault.UnknownTopicOrPartition {
				t.Errorf("partition %d: %+v, want offset %d", p, a, want)
			}
		}
		w.move(3, 0)
		time.AfterFunc(time.Second, func() { w.move(3, 2) })
		if a := ask()[2]; a.Offset != 203 || a.Err != nil {
			t.Errorf("after a move: %+v", a)
		}
		w.move(3, 0)
		began := time.Now()
		if a := ask()[2]; fault.CodeOf(a.Err) != fault.NotLeader || time.Since(began) > 10*time.Second {
			t.Errorf("without a leader: %+v after %s", a, time.Since(began))
		}
	})
}

// wait is a Fetch of all partitions by node 1, on its way.
func (w *testCluster) wait(most int) (cancel func(), response func() (text string, took time.Duration)) {
	f := broker.Fetch{MinBytes: 1, MaxBytes: most, Deadline: time.Now().Add(10 * time.Second)}
	for p := range w.topic.Partitions {
		f.Partitions = append(f.Partitions, broker.FetchPartition{Topic: "t", Partition: record.Partition(p), MaxBytes: most})
	}
	got, began := make(chan broker.Fetched, 1), time.Now()
	cancel = w.members[1].Fetch(f, func(a broker.Fetched) { got <- a })
	return cancel, func() (string, time.Duration) {
		a := <-got
		a.Release()
		parts := make([]string, len(a.Partitions))
		for i, p := range a.Partitions {
			if parts[i] = fault.CodeOf(p.Err).String(); p.Err == nil {
				parts[i] = fmt.Sprintf("%s", p.Batches)
			}
		}
		return strings.Join(parts, " "), time.Since(began).Truncate(time.Second)
	}
}

// Goal: a Fetch that waits at several nodes ends with the first news, when the client goes, when its time is up, or when a leader
// moves to where there is news; and a node that does not answer holds nobody up. Method: each of these, by the time that it took.
func TestFetch(t *testing.T) {
	for name, test := range map[string]struct {
		most int
		do   func(w *testCluster, cancel func())
		want string
		took time.Duration
	}{
		"at its deadline":      {99, func(*testCluster, func()) {}, "[] [] []", 10 * time.Second},
		"with news":            {99, func(w *testCluster, _ func()) { w.members[3].fake.serve(2, "c") }, "[] [] [c]", time.Second},
		"when the client goes": {99, func(_ *testCluster, cancel func()) { cancel() }, "[] [] []", time.Second},
		"without who is slow": {99, func(w *testCluster, _ func()) {
			w.net.Set(2, 1, mem.Faults{Delay: time.Hour})
			w.members[3].fake.serve(2, "c")
		}, "[] request timed out [c]", 2 * time.Second},
		"without who is cut off": {99, func(w *testCluster, _ func()) {
			w.net.Set(2, 1, mem.Faults{Cut: true})
			time.AfterFunc(time.Second, func() { w.members[3].fake.serve(2, "c") })
		}, "[] member unreachable [c]", 2 * time.Second},
		"where the leader is now": {99, func(w *testCluster, _ func()) {
			w.members[2].fake.serve(2, "new")
			w.move(2, 2)
			w.members[3].fake.serve(0, "") // wakes who waits there
		}, "[] [] [new]", time.Second},
		"within its limit": {3, func(w *testCluster, _ func()) {
			w.members[1].fake.serve(0, "aaaa")
		}, "[aaaa] [] []", time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestCluster(t, Options{}, on(1), on(2), on(3))
				cancel, response := w.wait(test.most)
				time.AfterFunc(time.Second, func() { test.do(w, cancel) })
				if got, took := response(); got != test.want || took != test.took {
					t.Errorf("got %s after %s, want %s after %s", got, took, test.want, test.took)
				}
			})
		})
	}
}

// Goal: a response that takes seconds is delivered, and a leader that never responds holds a fetch up only until another node leads.
// Method: the leader's messages are delayed, beyond the deadline of the fetch.
func TestFetchFromSlowLeader(t *testing.T) {
	for name, test := range map[string]struct {
		delay     time.Duration
		successor bool
		want      string
		took      time.Duration
	}{
		"busy":                   {13 * time.Second, false, "[old]", 13 * time.Second},
		"frozen":                 {time.Hour, false, "request timed out", 10*time.Second + fetchTransferTimeout},
		"frozen, and superseded": {time.Hour, true, "[new]", 2 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newTestCluster(t, Options{}, on(2, 3))
				w.members[2].fake.serve(0, "old")
				w.members[3].fake.serve(0, "new")
				w.net.Set(2, 1, mem.Faults{Delay: test.delay})
				_, response := w.wait(99)
				if test.successor {
					time.AfterFunc(2*time.Second, func() { w.move(0, 3) })
				}
				if got, took := response(); got != test.want || took != test.took {
					t.Errorf("got %s after %s, want %s after %s", got, took, test.want, test.took)
				}
			})
		})
	}
}

// Goal: a canceled fetch ends soon, although the leader confirms the cancel and its records are late. Method: a leader that has
// lost the response.
func TestCanceledFetchAwaitsNoTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, Options{}, on(2))
		w.members[2].fake.frozen.Store(true)
		cancel, response := w.wait(99)
		time.AfterFunc(time.Second, cancel)
		if got, took := response(); got != "request timed out" || took != time.Second+cancelTimeout {
			t.Errorf("got %s after %s", got, took)
		}
	})
}

// Goal: what a replica of this node has is read here, though others lead, and what it does not have comes from them. Method: two
// partitions that node 2 leads, of which node 1 has one.
func TestFetchNear(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, Options{}, on(2, 1), on(2, 1))
		w.members[1].fake.serve(0, "here")
		w.members[2].fake.serve(0, "there")
		w.members[2].fake.serve(1, "far")
		if _, response := w.wait(99); true {
			if got, took := response(); got != "[here] [far]" || took != 0 {
				t.Errorf("got %s after %s", got, took)
			}
		}
	})
}

// Goal: what goes to other nodes has limits, and its room comes back. Method: appends of four bytes with room for six, the second
// before the first is answered.
func TestLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, Options{MaxBytes: broker.FrameRoom + 6, MaxRequests: 2}, on(1), on(2))
		produce := func(p record.Partition, text string) chan error {
			done := make(chan error, 1)
			frame := append(make([]byte, broker.FrameRoom), text...)
			w.members[1].Produce(broker.Produce{Topic: "t", Partition: p, Frame: frame, Deadline: time.Now().Add(time.Minute)},
				func(a broker.Produced) { done <- a.Err })
			return done
		}
		w.net.Set(2, 1, mem.Faults{Delay: time.Millisecond}) // fake time stands still until both are asked
		first, second := produce(1, "aaaa"), produce(1, "bbbb")
		if err := <-second; fault.CodeOf(err) != fault.ThrottlingQuotaExceeded {
			t.Errorf("beyond the limit: %v", err)
		}
		here := produce(0, "a record of any size stays here")
		for _, done := range []chan error{first, here} {
			if err := <-done; err != nil {
				t.Error(err)
			}
		}
		if err := <-produce(1, "a record that is larger goes alone"); err != nil {
			t.Error(err)
		}
		if n, b := w.members[1].open.Load(), w.members[1].bytes.Load(); n != 0 || b != 0 {
			t.Errorf("%d questions and %d bytes are left", n, b)
		}
	})
}

// Goal: who writes through a node hears soon that the leader has changed, though the old one is frozen and its connection stays;
// as long as nobody else leads, it waits. Method: a leader that does not answer, and another one two seconds later.
func TestFrozenLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, Options{}, on(2, 3, 1))
		w.members[2].fake.frozen.Store(true)
		var begun = time.Now()
		answered := make(chan broker.Produced, 1)
		w.members[1].Produce(broker.Produce{Topic: "t", Deadline: begun.Add(time.Minute), Frame: make([]byte, broker.FrameRoom+1)},
			func(p broker.Produced) { answered <- p })
		<-time.After(2 * time.Second)
		w.move(0, 0)
		<-time.After(2 * time.Second)
		select {
		case p := <-answered:
			t.Fatalf("answered while nobody else leads: %v", p.Err)
		default:
		}
		w.move(0, 3)
		p := <-answered
		if took := time.Since(begun); fault.CodeOf(p.Err) != fault.Unreachable || took > 5*time.Second {
			t.Errorf("answered after %v: %v", took, p.Err)
		}
	})
}

// Goal: the leader hears of the transaction that a batch belongs to. Method: a produce at another node, and what arrives.
func TestProduceWithin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, Options{}, on(2))
		p := broker.Produce{
			Topic: "t", Frame: append(make([]byte, broker.FrameRoom), "batch"...), TransactionalID: "txn:", Deadline: time.Now().Add(time.Second),
		}
		produced := make(chan error, 1)
		w.members[1].Produce(p, func(a broker.Produced) { produced <- a.Err })
		err := <-produced
		_, response := w.wait(100)
		if got, _ := response(); err != nil || got != "[txn:batch]" {
			t.Errorf("%s, %v", got, err)
		}
	})
}
