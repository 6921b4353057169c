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
