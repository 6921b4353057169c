//go:build integration

package real

import (
	"context"
	"flag"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/tests/harness"
)

var stormSize = flag.Int("storm", 2000, "clients that log in at the same time")

// storm is many clients of one address that all connect to a NATS listener, whose clients are the cheapest.
type storm struct {
	address string

	dialling    sync.WaitGroup // those without their first socket
	in, sockets atomic.Int64
}

// insist authenticates, and stays connected until the test ends. It backs off as Kafka's Java client does, the most eager of the
// common clients: from 50 ms, doubling up to a second, plus or minus 20 %.
func (s *storm) insist(ctx context.Context, t *testing.T, v testUser) {
	together := sync.OnceFunc(func() { s.dialling.Done(); s.dialling.Wait() })
	v.watch = func(c net.Conn) net.Conn { s.sockets.Add(1); together(); return c }
	policy := backoff.Policy{Min: 60 * time.Millisecond, Max: 1200 * time.Millisecond, Jitter: 1.0 / 3}
	for attempt := 0; ctx.Err() == nil; attempt++ {
		if c, err := v.connectNATS(s.address); err == nil {
			s.in.Add(1)
			t.Cleanup(c.Close)
			return
		}
		together()
		_ = policy.Wait(ctx, attempt) // the loop checks ctx
	}
}

// Goal: all legitimate clients get in, also when more connect at once than the limit on pending connections, as after a restart.
// Method: all open their sockets, and then begin TLS and password authentication at the same time; an evicted client retries.
// Eviction that outpaces authentication shows with -storm 5000 on two busy cores, and always in the tests of package listener.
func TestStormOfLogins(t *testing.T) {
	onlyLong(t)
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil || files.Cur < uint64(2**stormSize) {
		t.Skipf("a process may have %d files: %v", files.Cur, err)
	}
	_, member, v := startSecured(t)
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	s, begun := &storm{address: member.NATS()}, time.Now()
	s.dialling.Add(*stormSize)
	var clients sync.WaitGroup
	for range *stormSize {
		clients.Go(func() { s.insist(ctx, t, v) })
	}
	clients.Wait()
	t.Logf("%d of %d are in after %v, with %d sockets", s.in.Load(), *stormSize, time.Since(begun), s.sockets.Load())
	if s.in.Load() != int64(*stormSize) {
		t.Error("the others starve")
	}
	harness.Await(t, limit, func() bool { return strings.Contains(member.Log(), "too many are pending") }, "the pending connection limit")
}
