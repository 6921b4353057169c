package listener

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/cluster/caller"
)

// dialer is a listener whose next connection comes from the address in from.
type dialer struct {
	net.Listener
	from byte
	made []*fromAddress
}

type fromAddress struct {
	net.Conn
	from   byte
	closed bool
}

func (d *dialer) Accept() (net.Conn, error) {
	d.made = append(d.made, &fromAddress{from: d.from})
	return d.made[len(d.made)-1], nil
}

func (c *fromAddress) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.from), Port: 1}
}
func (c *fromAddress) Close() error { c.closed = true; return nil }

// Goal: a client may have all slots, but gives half of them to another, newest first, and takes none back. Method: two addresses, and
// two users at one address, connect six times each to a listener with four slots.
func TestSlotsAreShared(t *testing.T) {
	for _, byUser := range []bool{false, true} {
		d, displaced := &dialer{}, 0
		security := Security{Rejected: func(_ string, why Reason, _ error) {
			if why == Displaced {
				displaced++
			}
		}}
		if byUser {
			security.TLS = &tls.Config{}
		}
		l := Limit(d, Limits{Security: security, Connections: 4, Overflow: 100})
		got := ""
		for _, client := range "aaaaabbbab" {
			var user *caller.Principal
			if byUser {
				user = &caller.Principal{Name: string(client)}
			} else {
				d.from = byte(client)
			}
			c, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			if err := AdmitAs(c, user); errors.Is(err, ErrFull) {
				client = '-'
			}
			got += string(client)
			t.Cleanup(func() { _ = c.Close() })
		}
		var closed []int
		for i, c := range d.made {
			if c.closed {
				closed = append(closed, i)
			}
		}
		if got != "aaaa-bb---" || !slices.Equal(closed, []int{2, 3}) || displaced != 2 {
			t.Errorf("by user %t: admitted %s, closed %v, reported %d", byUser, got, closed, displaced)
		}
	}
}

// Goal: the connections of all listeners together fit into their room, and a flood at one leaves half of it to another. Method: one
// address floods two listeners in turn, whose connections cost 1 and 3.
func TestListenersShareTheirRoom(t *testing.T) {
	room, cheap, costly := &Room{Bytes: 12}, &dialer{}, &dialer{}
	listeners := map[*dialer]net.Listener{}
	for d, bytes := range map[*dialer]int64{cheap: 1, costly: 3} {
		listeners[d] = Limit(d, Limits{Security: Security{Room: room, ConnBytes: bytes}, Connections: 100, Overflow: 100})
	}
	var admitted [3]int
	for i, d := range []*dialer{cheap, costly, cheap} {
		for range 20 {
			c, err := listeners[d].Accept()
			if err != nil {
				t.Fatal(err)
			}
			if Admit(c) == nil {
				admitted[i]++
			}
		}
	}
	closed := len(slices.DeleteFunc(cheap.made, func(c *fromAddress) bool { return !c.closed }))
	if o := listeners[costly].(*limitedListener).occupancy(); admitted != [3]int{12, 2, 0} || closed != 6 || o.Used != o.Limit {
		t.Errorf("admitted %v, closed %d, %+v", admitted, closed, o)
	}
}

// Goal: clients with one connection each, of which none can be displaced, do not close another listener. Method: they fill the room.
func TestFullRoomLeavesSomeSlots(t *testing.T) {
	room, d := &Room{Bytes: 10, Least: 2}, &dialer{}
	for _, want := range []int{10, 2} {
		l := Limit(d, Limits{Security: Security{Room: room, ConnBytes: 1}, Connections: 100, Overflow: 100})
		for range 20 {
			d.from++
			if _, err := l.Accept(); err != nil {
				t.Fatal(err)
			}
		}
		if o := l.(*limitedListener).occupancy(); o.Used != want {
			t.Errorf("%+v, want %d", o, want)
		}
	}
}
