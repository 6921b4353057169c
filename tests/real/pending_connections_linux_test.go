//go:build integration

package real

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/tests/harness"
)

const (
	crowd = 10_000

	// crowdBytes is the additional memory that these connections may cost on all four listeners together: 160 KiB for each
	// pending connection, including the garbage that Go's collector allows.
	crowdBytes = 640 << 20
)

// unfinished is an incomplete first message for each listener, as long as the node accepts before authentication.
var unfinished = map[string][]byte{
	"kafka": slices.Concat(binary.BigEndian.AppendUint32(nil, 60_000), []byte{0, 36, 0, 1, 0, 0, 0, 1, 0, 0}, make([]byte, 59_000)),
	"grpc":  slices.Concat([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), []byte{0, 0x3f, 0xfc, 4, 0, 0, 0, 0, 0}, make([]byte, 16_000)),
	"nats":  []byte(`CONNECT {"name":"` + strings.Repeat("x", 4000)),
	"http":  []byte("GET /metrics HTTP/1.1\r\nHost: localhost\r\nX: " + strings.Repeat("x", 8000)),
}

// halfHello is records of TLS with most of a first message: nearly all that a handshake may have.
var halfHello = bytes.Repeat(append([]byte{22, 3, 1, 0x3f, 0, 1, 0, 0xff, 0xf0}, make([]byte, 0x3f00-4)...), listener.HandshakeBytes>>14)

// stall makes a connection stay silent, send noise, or send an incomplete message, before or after TLS. The node may close it at
// any time, so errors are ignored.
func stall(c net.Conn, d endpoint, n int, trust *tls.Config) {
	_ = c.SetDeadline(time.Now().Add(limit))
	if d.name == "nats" {
		_, _ = bufio.NewReader(c).ReadString('\n')
	}
	trust = trust.Clone()
	trust.CurvePreferences = []tls.CurveID{tls.X25519}
	if d.name == "grpc" {
		trust.NextProtos = []string{"h2"}
	}
	noise := bytes.Repeat([]byte{byte(n), 0xff, '\n'}, 100)
	switch n % 10 { // the rest is silent
	case 1:
		_, _ = c.Write(noise)
	case 2, 5, 8:
		_, _ = c.Write(halfHello)
	case 3:
		_, _ = tls.Client(c, trust).Write(noise)
	case 4, 9:
		_, _ = tls.Client(c, trust).Write(unfinished[d.name])
	}
}

// memory returns a figure of /proc/PID/status in bytes.
func memory(t *testing.T, s *harness.Server, name string) (kB int) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Pid()))
	if err == nil {
		_, after, _ := strings.Cut(string(status), name+":")
		_, err = fmt.Sscan(after, &kB)
	}
	if err != nil {
		t.Fatal(err)
	}
	return kB << 10
}

// keepLoggingIn authenticates on a listener repeatedly until ctx ends. A client that needs more connections than usual has had
// one closed.
func keepLoggingIn(ctx context.Context, t *testing.T, d endpoint, v testUser, s *harness.Server) (logins int) {
	var dialled atomic.Int64
	v.watch = func(c net.Conn) net.Conn { dialled.Add(1); return c }
	for tick := time.Tick(50 * time.Millisecond); ctx.Err() == nil; logins++ {
		<-tick
		err := d.once(v, s)
		if n := dialled.Swap(0); err != nil || n > 1 && d.name != "kafka" || n > 3 { // franz-go: the seed, the broker, and one to write
			t.Errorf("login %d at %s, with %d connections: %v", logins, d.name, n, err)
			break
		}
	}
	return logins
}

// Goal: ten thousand connections that never authenticate cost bounded memory and file descriptors, and lock no other client out.
// Method: they connect to all four listeners, from the same address as the other clients, and stay open; meanwhile a user keeps
// authenticating on each listener. The control: the node has held thousands at a time, and they have cost memory.
func TestCrowdBeforeLogin(t *testing.T) {
	onlyLong(t)
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil || files.Cur < crowd+1000 {
		t.Skipf("a process may have %d files: %v", files.Cur, err)
	}
	t.Parallel()
	_, s, v := startSecured(t)
	before := memory(t, s, "VmRSS")
	ctx, over := context.WithCancel(t.Context())
	var coming, others sync.WaitGroup
	for _, d := range endpoints {
		others.Go(func() { t.Logf("%s: %d logins beside", d.name, keepLoggingIn(ctx, t, d, v, s)) })
		coming.Go(func() {
			for n := range crowd / len(endpoints) {
				c, err := net.Dial("tcp", d.at(s))
				if err != nil {
					t.Errorf("connection %d to %s: %v", n, d.name, err)
					return
				}
				t.Cleanup(func() { _ = c.Close() })
				stall(c, d, n, v.tls)
			}
		})
	}
	most := 0
	others.Go(func() {
		for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
			open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", s.Pid()))
			most = max(most, len(open))
		}
	})
	coming.Wait()
	over()
	others.Wait()
	for _, d := range endpoints {
		if err := d.once(v, s); err != nil {
			t.Errorf("%s, behind the crowd: %v", d.name, err)
		}
	}
	more := memory(t, s, "VmHWM") - before
	t.Logf("at most %d files and %d MiB more than %d MiB; %d lines of log", most, more>>20, before>>20, strings.Count(s.Log(), "\n"))
	if most > len(endpoints)*listener.MaxPending+500 || more > crowdBytes || most < listener.MaxPending || more < 10<<20 {
		t.Error("that is beyond the bounds, or too little for a crowd")
	}
	if strings.Count(s.Log(), "\n") > crowd/5 {
		t.Errorf("the crowd fills the log:\n%.4000s", s.Log())
	}
}
