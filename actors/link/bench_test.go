//go:build unix

package link_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/actors/link"
)

// The benchmarks have two members in one process, over TCP on the loopback interface: the CPU time and the memory are those of both.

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

// exchange sends m again and again, with so many under way, and returns the CPU time of each in nanoseconds. With answers, one is under
// way until its response has come back.
func exchange(b *testing.B, open opener, m *raftpb.Message, inFlight int, answers bool) float64 {
	room := make(chan struct{}, inFlight)
	response := &raftpb.Message{Type: raftpb.MsgAppResp, From: 2, To: 1, Term: 3, Index: 1 << 20}
	var one, two *end
	one, two = connect(b, open, func(o *link.Options) {
		o.Receive = func(a link.Arrival) {
			if a.Done(); answers && a.From == 1 {
				two.Send(1, response, false)
			} else {
				<-room
			}
		}
	})
	// A node has a heap. Without one the collector would run for every few entries, and be all that is measured.
	heap := make([]byte, 64<<20)
	b.Cleanup(func() { heap[0] = 1 })
	begun := cpuTime(b)
	for b.Loop() {
		room <- struct{}{}
		one.Send(2, m, false)
	}
	for range inFlight { // until all have arrived
		room <- struct{}{}
	}
	return float64(cpuTime(b)-begun) / float64(b.N)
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
				b.ReportMetric(exchange(b, open, appendOf(kib<<10), 8, false)/float64(kib<<10), "cpu-ns/B")
			})
		}
	}
}

// BenchmarkSmall sends appends of 200 bytes, each of which gets a response. With few under way, each pays for its own system calls and
// wake-ups.
func BenchmarkSmall(b *testing.B) {
	for _, secured := range []bool{true, false} {
		for _, inFlight := range []int{1, 16, 256} {
			benchBoth(b, fmt.Sprintf("inflight=%d", inFlight), secured, func(b *testing.B, open opener) {
				b.ReportMetric(exchange(b, open, appendOf(200), inFlight, true)/2, "cpu-ns/msg")
			})
		}
	}
}
