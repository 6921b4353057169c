package listener

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
)

// Door says where a door listens.
type Door struct {
	Name     string       // as errors call it: "Kafka"
	Given    net.Listener // one that is open already; it is taken as it is, and Address does not count
	Address  string       // "host:port"; without a host it is loopback; empty: the door stays closed
	Anywhere bool         // other addresses than loopback are fine too
}

// Open opens the door's listener, which is the caller's to close. It is nil without an error where the door stays closed.
// Errors name the door and the address, and say what to try.
func (d Door) Open() (net.Listener, error) {
	if d.Given != nil || d.Address == "" {
		return d.Given, nil
	}
	address, err := Resolve(d.Address, d.Anywhere)
	if err != nil {
		return nil, fmt.Errorf("open the %s door: %w", d.Name, err)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("open the %s door on %s: %w; free the port, or give another address", d.Name, address, err)
	}
	return l, nil
}

// ErrExposed is why Resolve refuses an address that others can reach.
var ErrExposed = errors.New("not a loopback address")

// Resolve completes the address of a door: no host means loopback. Another host than loopback is refused unless anywhere.
func Resolve(address string, anywhere bool) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", fmt.Errorf("%q is not host:port: %w", address, err)
	}
	if host == "" || host == "localhost" {
		return net.JoinHostPort("127.0.0.1", port), nil
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsLoopback() || anywhere {
		return address, nil
	}
	return "", fmt.Errorf("%q is %w", address, ErrExposed)
}

// Exposed reports whether other machines may reach a listener, by the address that it tells.
func Exposed(listens string) bool {
	at, err := netip.ParseAddrPort(listens)
	return err == nil && !at.Addr().IsLoopback()
}

// Close closes a listener that was not served. Nil is fine.
func Close(l net.Listener) {
	if l != nil {
		_ = l.Close()
	}
}
