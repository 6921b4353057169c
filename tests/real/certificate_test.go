//go:build integration

package real

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/pem"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/tests/harness"
)

// steady is a client that works on one listener without a break. Clients reconnect silently, so its sockets are watched.
type steady struct {
	endpoint
	done, closed atomic.Int64
	failed       atomic.Pointer[error]
}

type watched struct {
	net.Conn
	closed *atomic.Int64
}

func (w watched) Close() error {
	w.closed.Add(1)
	return w.Conn.Close()
}

func keepWorking(t *testing.T, d endpoint, v testUser, s *harness.Server) *steady {
	w := &steady{endpoint: d}
	v.watch = func(c net.Conn) net.Conn { return watched{c, &w.closed} }
	ctx, stop := context.WithTimeout(t.Context(), 4*limit)
	in, err := d.enter(ctx, v, d.at(s))
	if err != nil {
		t.Fatalf("%s: %v", d.name, err)
	}
	var working sync.WaitGroup
	working.Go(func() {
		for ctx.Err() == nil {
			if err := in.work(ctx); err != nil {
				w.failed.Store(&err)
				return
			}
			w.done.Add(1)
		}
	})
	t.Cleanup(func() {
		stop()
		in.leave() // franz-go gives up a write that is under way only then
		working.Wait()
	})
	return w
}

// goesOn waits for more work, and fails the test where a connection has ended.
func (w *steady) goesOn(t *testing.T, when string) {
	t.Helper()
	before := w.done.Load()
	harness.Await(t, limit, func() bool { return w.done.Load() > before+20 || w.failed.Load() != nil }, "work at %s %s", w.name, when)
	if err := w.failed.Load(); err != nil {
		t.Fatalf("%s, %s: %v", w.name, when, *err)
	}
	if n := w.closed.Load(); n > 0 {
		t.Fatalf("%s, %s: %d connections have ended", w.name, when, n)
	}
}

// shows reports whether a new connection to a listener is shown a certificate, and can work.
func shows(t *testing.T, d endpoint, v testUser, s *harness.Server, cert []byte) bool {
	want, _ := pem.Decode(cert)
	var other atomic.Bool
	v.tls = v.tls.Clone()
	v.tls.VerifyConnection = func(state tls.ConnectionState) error {
		other.CompareAndSwap(false, !bytes.Equal(state.PeerCertificates[0].Raw, want.Bytes))
		return nil
	}
	if err := d.once(v, s); err != nil {
		t.Fatalf("a new connection to %s: %v", d.name, err)
	}
	return !other.Load()
}

// Goal: a certificate is rotated under load: no connection breaks, new ones see the new one, and a mismatched key pair changes
// nothing. Method: a client works at each listener while the files get a certificate with the wrong key, and then the right one.
// The control: the end of the node is seen by each watch.
func TestCertificateIsExchanged(t *testing.T) {
	onlyLong(t)
	t.Parallel()
	k, s, v := startSecured(t)
	old, err := os.ReadFile(k.Cert)
	if err != nil {
		t.Fatal(err)
	}
	var load []*steady
	for _, d := range endpoints {
		load = append(load, keepWorking(t, d, v, s))
	}
	next := k.NewPair()
	for _, step := range []struct {
		install     certs.Pair
		logged      string
		shown, gone []byte
	}{
		{certs.Pair{Cert: next.Cert, Key: k.NewPair().Key}, "TLS files cannot be used", old, next.Cert},
		{next, "certificate exchanged", next.Cert, old},
	} {
		k.Install(step.install)
		harness.Await(t, limit, func() bool { return strings.Contains(s.Log(), step.logged) }, "%q in the log", step.logged)
		for _, w := range load {
			if !shows(t, w.endpoint, v, s, step.shown) || shows(t, w.endpoint, v, s, step.gone) {
				t.Errorf("after %q the %s listener shows the wrong certificate", step.logged, w.name)
			}
			w.goesOn(t, "after "+step.logged)
		}
	}
	s.Kill()
	for _, w := range load {
		harness.Await(t, limit, func() bool { return w.closed.Load() > 0 }, "the watch at %s to see the node's end", w.name)
		t.Logf("%s: %d requests", w.name, w.done.Load())
	}
}
