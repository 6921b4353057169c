package listener

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// fakeConn is a connection that only knows where it is from, and whether it is closed.
type fakeConn struct {
	net.Conn
	from   string
	closed bool
}

func (s *fakeConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(s.from), Port: 1} }
func (s *fakeConn) Close() error         { s.closed = true; return nil }

// fakeListener is a limited listener whose connections arrive when the test says so.
type fakeListener struct {
	net.Listener
	next    *fakeConn
	limiter net.Listener
	turned  chan Reason
}

func newFakeListener(connections int) *fakeListener {
	h := &fakeListener{turned: make(chan Reason, 20*MaxPending)}
	security := Security{TLS: &tls.Config{}, Rejected: func(_ string, why Reason, _ error) { h.turned <- why }}
	h.limiter = Limit(h, Limits{Security: security, Connections: connections})
	return h
}

func (h *fakeListener) Accept() (net.Conn, error) { return h.next, nil }

func (h *fakeListener) come(from string) (net.Conn, *fakeConn) {
	h.next = &fakeConn{from: from}
	c, _ := h.limiter.Accept()
	return c, h.next
}

// Goal: a crowd is bounded, and keeps nobody out. Method: somebody connects at the pending limit and stays while many more come:
// from another address, from the same one, silent, or stalled in their authentications. The control is one that must go.
func TestCrowdKeepsNobodyOut(t *testing.T) {
	for name, c := range map[string]struct {
		from, crowd     string
		stalled, speaks bool
		after           int
		stays           bool
	}{
		"another address":        {"10.0.0.1", "10.0.0.2", true, false, 10_000, true},
		"speaks among silent":    {"10.0.0.1", "10.0.0.1", false, true, 10_000, true},
		"new among stalled":      {"10.0.0.1", "10.0.0.1", true, false, MaxPending / 2, true},
		"another network of v6":  {"fd00:0:0:1::1", "fd00::2", false, false, 10_000, true},
		"control: same network":  {"fd00::1", "fd00::2", false, false, MaxPending, false},
		"control: silent itself": {"10.0.0.1", "10.0.0.1", false, false, MaxPending, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newFakeListener(1)
			crowd := func(n int) {
				for range n {
					if g, _ := h.come(c.crowd); c.stalled {
						Progress(g)
					}
				}
			}
			crowd(MaxPending)
			one, _ := h.come(c.from)
			if c.speaks {
				Progress(one)
			}
			crowd(c.after)
			if err := Admit(one); (err == nil) != c.stays || len(h.turned) != c.after+1 {
				t.Errorf("%s: admitted with %v, %d turned away", name, err, len(h.turned))
			}
		})
	}
}

// Goal: only those who wait have a deadline, and places come back once. Method: three connections at a listener for one, in fake
// time.
func TestPlacesAndDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeListener(1)
		first, in := h.come("10.0.0.1")
		second, out := h.come("10.0.0.1")
		if err := errors.Join(Admit(first), Admit(first)); err != nil {
			t.Fatal(err)
		}
		if err := Admit(second); !errors.Is(err, ErrFull) || <-h.turned != Full {
			t.Fatalf("the second: %v", err)
		}
		<-time.After(AuthTimeout)
		synctest.Wait()
		if why := <-h.turned; why != Late || in.closed || !out.closed || !errors.Is(Admit(second), net.ErrClosed) {
			t.Fatalf("%s; closed: the admitted one %v, the other %v", why, in.closed, out.closed)
		}
		_, _, _ = first.Close(), first.Close(), second.Close()
		third, _ := h.come("10.0.0.1")
		fourth, _ := h.come("10.0.0.1")
		if a, b := Admit(third), Admit(fourth); a != nil || !errors.Is(b, ErrFull) {
			t.Errorf("after the closes: %v, %v", a, b)
		}
	})
}

// Goal: unauthenticated clients cannot take the memory of a small machine. Method: a full crowd at listeners with little, some
// and much of it.
func TestLobbyFitsItsMemory(t *testing.T) {
	for bytes, want := range map[int64]int{1: minPending, 32 << 20: 128, 1 << 40: MaxPending} {
		synctest.Test(t, func(t *testing.T) {
			h, turned := &fakeListener{}, 0
			security := Security{TLS: &tls.Config{}, PendingBytes: bytes, Rejected: func(string, Reason, error) { turned++ }}
			h.limiter = Limit(h, Limits{Security: security, Connections: 1})
			for range 2 * MaxPending {
				h.come("10.0.0.1")
			}
			if waiting := 2*MaxPending - turned; waiting != want {
				t.Errorf("%d wait in %d bytes, want %d", waiting, bytes, want)
			}
		})
	}
}

// Goal: authentications finish although newcomers reach the pending limit in half the time that one takes, and few that have
// begun are undone. Method: in fake time one comes each millisecond, and authenticates after twice the pending limit has arrived.
// Then authentications stall, and newcomers must have places again.
func TestStormUndoesFewLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const takes, all = 2 * MaxPending, 12 * MaxPending
		h := newFakeListener(all)
		var seated [all]net.Conn
		in, undone := 0, 0
		for i := range all {
			<-time.After(time.Millisecond)
			if c, s := h.come("10.0.0.1"); !s.closed {
				seated[i] = c
			}
			if i == all/2 { // it has settled
				in, undone = 0, 0
			}
			if i%100 == 0 {
				other, s := h.come("10.0.0.2")
				if s.closed || other.Close() != nil {
					t.Fatal("another address is refused")
				}
			}
			if i < takes || seated[i-takes] == nil {
				continue
			}
			if Admit(seated[i-takes]) == nil {
				in++
			} else {
				undone++
			}
		}
		if in < 2*MaxPending || undone > in/10 {
			t.Errorf("%d logins have finished, and %d were undone", in, undone)
		}
		for range 5 * MaxPending {
			<-time.After(time.Millisecond)
			h.come("10.0.0.1")
		}
		for range MaxPending {
			if _, s := h.come("10.0.0.1"); s.closed {
				t.Fatal("a newcomer is refused for logins that stall")
			}
		}
	})
}

// Goal: without security, a bounded number of connections over the limit reach the gateway, and hold no slot. Method: one slot and
// one overflow connection; the third connection is closed in Accept, whose callback frees the slot for the fourth.
func TestOverflow(t *testing.T) {
	h := &fakeListener{}
	var first net.Conn
	h.limiter = Limit(h, Limits{Connections: 1, Overflow: 1, Full: func(net.Conn) {
		_ = first.Close()
		h.next = &fakeConn{}
	}})
	first, _ = h.come("10.0.0.1")
	second, _ := h.come("10.0.0.1")
	if a, b := Admit(first), Admit(second); a != nil || !errors.Is(b, ErrFull) {
		t.Fatalf("the first two: %v, %v", a, b)
	}
	fourth, _ := h.come("10.0.0.1")
	if a, b := Admit(fourth), Admit(second); a != nil || !errors.Is(b, ErrFull) {
		t.Errorf("after the slot was freed: %v, %v", a, b)
	}
	_ = second.Close()
	if fifth, socket := h.come("10.0.0.1"); !errors.Is(Admit(fifth), ErrFull) || socket.closed || connOf(fourth).state != admitted {
		t.Error("a closed overflow connection still counts")
	}
}
