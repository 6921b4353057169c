//go:build unix

package link_test

import (
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/actors/link"
)

// The benchmarks have two nodes in one process, over TCP on the loopback interface: the CPU time and the memory are those of
// both.

// benchBoth runs a benchmark over both carriers.
func benchBoth(b *testing.B, name string, secured bool, run func(*testing.B, opener)) {
	for _, c := range carriers {
		b.Run(fmt.Sprintf("%s/tls=%t/%s", name, secured, c.name), func(b *testing.B) {
			b.ReportAllocs()
			run(b, func(o link.Options) (link.Link, error) {
				if o.Lost = func(l link.Lost) { b.Errorf("lost %+v", l) }; secured {
					o.Secret = []byte(formerSecret)
				}
				return c.open(o)
			})
		})
	}
}

// stream sends m again and again, with 8 under way, and returns the CPU time of each in nanoseconds.
func stream(b *testing.B, open opener, m *raftpb.Message) float64 {
	room := make(chan struct{}, 8)
	one, _ := connect(b, open, func(o *link.Options) { o.Receive = func(a link.Arrival) { a.Done(); <-room } })
	// A node has a heap. Without one the collector would run for every few entries, and be all that is measured.
	heap := make([]byte, 64<<20)
	b.Cleanup(func() { heap[0] = 1 })
	begun := cpuTime(b)
	for b.Loop() {
		room <- struct{}{}
		one.Send(2, m, false)
	}
	for range cap(room) { // until all have arrived
		room <- struct{}{}
	}
	return float64(cpuTime(b)-begun) / float64(b.N)
}

// converse has partitions exchange small appends and responses, one at a time each, and returns the CPU time of a message in
// nanoseconds. Each replica is a goroutine, as it is an actor in a node.
func converse(b *testing.B, open opener, partitions int) float64 {
	mailboxes := make([]chan struct{}, 2*partitions) // a leader's, then its follower's
	for i := range mailboxes {
		mailboxes[i] = make(chan struct{}, 1)
	}
	one, two := connect(b, open, func(o *link.Options) {
		o.Receive = func(a link.Arrival) { a.Done(); mailboxes[a.Message.To] <- struct{}{} }
	})
	var wg sync.WaitGroup
	b.ResetTimer()
	begun := cpuTime(b)
	for p := range partitions {
		m, rounds := appendOf(200), (b.N+p)/partitions
		m.From, m.To = uint64(2*p), uint64(2*p+1)
		response := &raftpb.Message{Type: raftpb.MsgAppResp, From: m.To, To: m.From, Term: 3, Index: 1 << 20}
		wg.Go(func() {
			for range rounds {
				one.Send(2, m, false)
				<-mailboxes[m.From]
			}
		})
		wg.Go(func() {
			for range rounds {
				<-mailboxes[m.To]
				two.Send(1, response, false)
			}
		})
	}
	wg.Wait()
	return float64(cpuTime(b)-begun) / float64(2*b.N)
}

func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkLarge sends large appends, 8 at a time.
func BenchmarkLarge(b *testing.B) {
	for _, secured := range []bool{true, false} {
		for _, kib := range []int{16, 256, 1024} {
			benchBoth(b, fmt.Sprintf("append=%dKiB", kib), secured, func(b *testing.B, open opener) {
				b.SetBytes(int64(kib << 10))
				b.ReportMetric(stream(b, open, appendOf(kib<<10))/float64(kib<<10), "cpu-ns/B")
			})
		}
	}
}

// BenchmarkSmall sends appends of 200 bytes, each of which gets a response. With few partitions, each pays for its own system calls and
// wake-ups.
func BenchmarkSmall(b *testing.B) {
	for _, secured := range []bool{true, false} {
		for _, partitions := range []int{1, 16, 256} {
			benchBoth(b, fmt.Sprintf("partitions=%d", partitions), secured, func(b *testing.B, open opener) {
				b.ReportMetric(converse(b, open, partitions), "cpu-ns/msg")
			})
		}
	}
}
