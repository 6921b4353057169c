package mem_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/actors/link/mem"
	"github.com/millstream-io/millstream/proto/record"
)

// fated sends numbered messages from one node to another through faults, and returns what arrives.
func fated(t *testing.T, seed uint64, f mem.Faults) (arrived []uint64, took time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		n := mem.New(seed)
		heard := make(chan uint64, 10_000)
		open := func(id record.MemberID) link.Link {
			l, err := n.Open(link.Options{Cluster: "test", Member: id, Receive: func(a link.Arrival) {
				a.Done()
				heard <- a.Message.Index
			}})
			if err != nil {
				t.Fatal(err)
			}
			return l
		}
		one, two := open(1), open(2)
		one.Connect(2)
		two.Connect(1)
		synctest.Wait()
		begun := time.Now()
		n.Set(1, 2, f)
		for i := range uint64(1000) {
			one.Send(2, &raftpb.Message{Type: raftpb.MsgApp, From: 1, To: 2, Index: i, Entries: []raftpb.Entry{{Index: i + 1}}}, false)
		}
		two.Send(1, &raftpb.Message{Type: raftpb.MsgHeartbeat, Index: 5000}, false)
		for all := time.After(time.Minute); all != nil; {
			select {
			case i := <-heard:
				if i != 5000 {
					arrived, took = append(arrived, i), time.Since(begun)
				}
			case <-all:
				all = nil
			}
		}
		one.Close()
		two.Close()
	})
	return arrived, took
}

// Goal: each fault does what it says and nothing else. Method: a thousand messages through one fault at a time.
func TestFaults(t *testing.T) {
	unique := func(of []uint64) int { return len(slices.Compact(slices.Sorted(slices.Values(of)))) }
	if got, took := fated(t, 1, mem.Faults{}); len(got) != 1000 || !slices.IsSorted(got) || took != 0 {
		t.Errorf("none: %d arrive in %s", len(got), took)
	}
	if got, _ := fated(t, 1, mem.Faults{Drop: 0.5}); len(got) < 400 || len(got) > 600 || !slices.IsSorted(got) {
		t.Errorf("drop: %d arrive", len(got))
	}
	if got, _ := fated(t, 1, mem.Faults{Duplicate: 0.5}); len(got) < 1400 || len(got) > 1600 || unique(got) != 1000 {
		t.Errorf("duplicate: %d arrive, %d different", len(got), unique(got))
	}
	if got, _ := fated(t, 1, mem.Faults{Reorder: 0.5}); len(got) != 1000 || unique(got) != 1000 || slices.IsSorted(got) {
		t.Errorf("reorder: %d arrive, sorted %t", len(got), slices.IsSorted(got))
	}
	if got, took := fated(t, 1, mem.Faults{Delay: time.Second, Jitter: time.Second}); len(got) != 1000 ||
		!slices.IsSorted(got) || took < time.Second || took > 2*time.Second {
		t.Errorf("delay: %d arrive in %s, sorted %t", len(got), took, slices.IsSorted(got))
	}
	if got, _ := fated(t, 1, mem.Faults{Cut: true}); len(got) != 0 {
		t.Errorf("cut: %d arrive", len(got))
	}
}

// Goal: what actors say arrives once and in order where that is asked for, and not else. Method: letters through a network that
// doubles and reorders half of all messages.
func TestOrderlyLetters(t *testing.T) {
	for _, orderly := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			n, heard := mem.New(1), make(chan byte, 1000)
			open := func(id record.MemberID) link.Link {
				l, err := n.Open(link.Options{
					Cluster: "test", Member: id, Receive: func(a link.Arrival) { a.Done() },
					Letter: func(_ record.MemberID, letter []byte) error {
						heard <- letter[0]
						return nil
					},
				})
				if err != nil {
					t.Fatal(err)
				}
				return l
			}
			one, two := open(1), open(2)
			defer two.Close()
			defer one.Close()
			one.Connect(2)
			two.Connect(1)
			synctest.Wait()
			n.Set(1, 2, mem.Faults{Duplicate: 0.5, Reorder: 0.5, OrderlyLetters: orderly})
			for i := range byte(200) {
				if err := one.Post(2, []byte{i}, false); err != nil {
					t.Fatal(err)
				}
			}
			<-time.After(time.Minute)
			var arrived []byte
			for len(heard) > 0 {
				arrived = append(arrived, <-heard)
			}
			if well := len(arrived) == 200 && slices.IsSorted(arrived); well != orderly {
				t.Errorf("%d of 200 arrive, in order %t", len(arrived), slices.IsSorted(arrived))
			}
		})
	}
}

// Goal: one seed gives the same fates in each run, and another gives others. Method: the same messages again.
func TestSeeds(t *testing.T) {
	f := mem.Faults{Drop: 0.1, Duplicate: 0.1, Reorder: 0.1, Delay: time.Millisecond}
	first, _ := fated(t, 7, f)
	if again, _ := fated(t, 7, f); !slices.Equal(first, again) {
		t.Error("the same seed, other fates")
	}
	if other, _ := fated(t, 8, f); slices.Equal(first, other) {
		t.Error("another seed, the same fates")
	}
}
