package link_test

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// wire forwards connections to an address until it is frozen: from then on those that are open stay so and carry nothing,
// as when a cable is pulled.
type wire struct {
	net.Listener
	to     string
	frozen atomic.Pointer[chan struct{}] // closed by freeze
	wg     sync.WaitGroup
}

func newWire(t *testing.T, to string) *wire {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	w := &wire{Listener: l, to: to}
	stop := make(chan struct{})
	w.frozen.Store(&stop)
	var open sync.Map
	w.wg.Go(func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", to)
			if err != nil {
				_ = in.Close()
				continue
			}
			open.Store(in, out)
			frozen := *w.frozen.Load()
			w.wg.Go(func() { forward(in, out, frozen) })
			w.wg.Go(func() { forward(out, in, frozen) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		open.Range(func(in, out any) bool {
			_, _ = in.(net.Conn).Close(), out.(net.Conn).Close()
			return true
		})
		w.freeze()
		w.wg.Wait()
	})
	return w
}

func (w *wire) freeze() {
	next := make(chan struct{})
	close(*w.frozen.Swap(&next))
}

// forward copies until either side closes, which it passes on unless the wire is frozen.
func forward(from, to net.Conn, frozen chan struct{}) {
	b := make([]byte, 32<<10)
	for {
		n, err := from.Read(b)
		select {
		case <-frozen:
			_, _ = io.Copy(io.Discard, from)
			return
		default:
		}
		if err == nil {
			_, err = to.Write(b[:n])
		}
		if err != nil {
			_ = to.Close()
			return
		}
	}
}

// Goal: a node whose network falls silent is noticed within seconds, and found again. Method: both ways lead over a wire that is
// frozen once; connections that are made later work.
func TestSilence(t *testing.T) {
	integration.Only(t)
	if testing.Short() {
		t.Skip("it waits for 13 s")
	}
	t.Parallel()
	overBoth(t, func(t *testing.T, open opener) {
		t.Parallel()
		silence(t, open, 2)
	})
}

// Goal: both nodes notice when the framed lanes of one direction, or of both, fall silent. Method: as above, with short times.
func TestSilentLanes(t *testing.T) {
	t.Parallel()
	silence(t, link.OpenHasty, 1)
	silence(t, link.OpenHasty, 2)
}

// silence freezes the wires to so many of two nodes.
func silence(t *testing.T, opens opener, frozen int) {
	type event struct {
		id   record.MemberID
		came bool
	}
	events := make(chan event, 100)
	book := map[record.MemberID]string{}
	var wires []*wire
	var listeners [3]net.Listener
	for id := record.MemberID(1); id < 3; id++ {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		w := newWire(t, l.Addr().String())
		listeners[id], wires = l, append(wires, w)
		book[id] = w.Addr().String()
	}
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = closed.Close()
	open := func(id record.MemberID) link.Link {
		l, err := opens(link.Options{
			Cluster: "test", Member: id, Listener: listeners[id], Receive: func(link.Arrival) {},
			Addresses: func(_ context.Context, id record.MemberID) ([]string, error) {
				return []string{closed.Addr().String(), book[id]}, nil // the first one answers no more
			},
			Came: func(link.Peer) { events <- event{id, true} },
			Gone: func(record.MemberID, error) { events <- event{id, false} },
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(l.Close)
		return l
	}
	open(1).Connect(2)
	open(2).Connect(1)
	late := time.After(20 * time.Second)
	wait := func(came bool) {
		for heard := map[record.MemberID]bool{}; len(heard) < 2; {
			select {
			case e := <-events:
				if e.came == came {
					heard[e.id] = true
				}
			case <-late:
				t.Fatalf("only %v have heard: came %t", heard, came)
			}
		}
	}
	wait(true)
	for _, w := range wires[:frozen] {
		w.freeze()
	}
	begun := time.Now()
	wait(false)
	t.Logf("noticed after %s", time.Since(begun))
	wait(true)
}
