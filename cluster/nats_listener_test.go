//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	natsgo "github.com/nats-io/nats.go"
)

// natsPipes is the NATS listener of a node in a bubble, and the way there for nats.go.
type natsPipes struct {
	*pipeListener
	port int
}

func (p natsPipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4zero, Port: p.port} }

func (p natsPipes) Dial(_, _ string) (net.Conn, error) { return p.dial(context.Background()) }

func (p natsPipes) connect(t *testing.T) *natsgo.Conn {
	t.Helper()
	address := fmt.Sprintf("m%d:%d", p.port-4220, p.port)
	c, err := natsgo.Connect(address, natsgo.SetCustomDialer(p), natsgo.SkipHostLookup(), natsgo.NoReconnect())
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Goal: clients of different nodes publish, share work, and send requests and replies as if they shared one node; they learn of
// the other listeners; a node without that listener is no obstacle; and a node's subscriptions disappear and return with it.
// Method: nats.go on four nodes in fake time, the last without a NATS listener. Only calls with a context are used: the timers of
// the others outlive a bubble.
func TestNATSAcrossMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listeners := map[int]natsPipes{}
		w := newNodes(t, 4, 1, func(n int, c *Config) {
			if n < 4 {
				listeners[n] = natsPipes{newPipes(), 4220 + n}
				c.NATSListener = listeners[n]
			}
		})
		defer w.close()
		one, two, three := listeners[1].connect(t), listeners[2].connect(t), listeners[3].connect(t)
		defer one.Close()
		defer two.Close()
		defer three.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var seen, worked [4]atomic.Int64
		serve := func(n int, c *natsgo.Conn) {
			_, _ = c.Subscribe("work.>", func(*natsgo.Msg) { seen[n].Add(1) })
			_, _ = c.QueueSubscribe("work.*", "workers", func(m *natsgo.Msg) { worked[n].Add(1); _ = m.Respond(m.Data) })
			_, _ = c.Subscribe(fmt.Sprint("at.", n), func(m *natsgo.Msg) { _ = m.Respond(nil) })
			w.until("the subscriptions are known", func() bool {
				_, err := one.RequestWithContext(ctx, fmt.Sprint("at.", n), nil)
				return err == nil
			})
		}
		serve(1, one)
		serve(2, two)
		serve(3, three)
		for i := range 90 {
			data := []byte(strings.Repeat("x", i*i*10))
			if m, err := one.RequestWithContext(ctx, "work.x", data); err != nil || len(m.Data) != len(data) {
				t.Fatalf("request %d: %v", i, err)
			}
		}
		w.until("all have seen all", func() bool { return seen[1].Load()+seen[2].Load()+seen[3].Load() == 270 })
		if a, b, c := worked[1].Load(), worked[2].Load(), worked[3].Load(); a+b+c != 90 || a*b*c == 0 {
			t.Errorf("the workers got %d, %d and %d of 90", a, b, c)
		}
		w.until("the other listeners are known", func() bool { return len(one.DiscoveredServers()) == 2 })

		if err := w.member(3).Close(); err != nil {
			t.Fatal(err)
		}
		w.until("the listener is forgotten", func() bool { return fmt.Sprint(one.DiscoveredServers()) == "[nats://m2:4222]" })
		w.until("its subscriptions are forgotten", func() bool { anywhere, _ := w.member(1).router.Listening("at.3"); return !anywhere })
		if _, err := one.RequestWithContext(ctx, "at.3", nil); !errors.Is(err, natsgo.ErrNoResponders) {
			t.Errorf("a request to a node that has gone: %v", err)
		}
		w.start(3)
		again := listeners[3].connect(t)
		defer again.Close()
		w.until("it hears of old subscriptions", func() bool { _, err := again.RequestWithContext(ctx, "at.2", nil); return err == nil })
		serve(3, again)
	})
}

// Goal: a NATS address that is in use stops a start with a clear error, unless that listener is optional: then the node works
// without it and says so. Method: a listener in the way.
func TestNATSAddressInUse(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	c := Config{NATS: taken.Addr().String()}
	if _, err := Start(t.Context(), c); err == nil || !strings.Contains(err.Error(), "open the NATS listener on "+c.NATS) {
		t.Errorf("a listener that was asked for: %v", err)
	}
	var log strings.Builder
	c.NATSOptional, c.Logger = true, slog.New(slog.NewTextHandler(&log, nil))
	m, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if err := m.Close(); err != nil || m.NATSAddr() != "" || !strings.Contains(log.String(), "nats listener stays closed") {
		t.Errorf("%v, address %q, log:\n%s", err, m.NATSAddr(), &log)
	}
}
