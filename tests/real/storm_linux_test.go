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

// storm is clients of one address who all want in at a door of NATS, whose clients are the cheapest.
type storm struct {
	address string

	dialling    sync.WaitGroup // those without their first socket
	in, sockets atomic.Int64
}

// insist logs in, and stays until the test ends. Between its tries it pauses as Kafka's Java client does, the most eager of the
// usual ones: 50 ms, then twice as long up to a second, give or take a fifth.
func (s *storm) insist(ctx context.Context, t *testing.T, v visitor) {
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

// Goal: honest clients all get in, also when more come at once than the lobby holds, as after a restart. Method: all open their
// sockets, and then begin TLS and a login by password at the same time; who is thrown out tries again. A lobby that
// undoes logins faster than they finish shows with -storm 5000 on two busy cores, and always in the tests of entrance.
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
	harness.Await(t, limit, func() bool { return strings.Contains(member.Log(), "too many wait") }, "the lobby to have been full")
}
