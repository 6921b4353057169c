package listener

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
)

// Door says where a listener listens.
type Door struct {
	Name     string       // for errors: "Kafka"
	Given    net.Listener // an open listener, which is used as it is; Address is ignored then
	Address  string       // "host:port"; without a host it is loopback; empty: no listener
	Anywhere bool         // addresses other than loopback are allowed
}

// Open opens the listener, which the caller closes. It returns nil and no error if none is configured. Errors name the listener
// and the address, and say what to try.
func (d Door) Open() (net.Listener, error) {
	if d.Given != nil || d.Address == "" {
		return d.Given, nil
	}
	address, err := Resolve(d.Address, d.Anywhere)
	if err != nil {
		return nil, fmt.Errorf("open the %s listener: %w", d.Name, err)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("open the %s listener on %s: %w; free the port, or give another address", d.Name, address, err)
	}
	return l, nil
}

// ErrExposed is the error of Resolve for an address that other machines can reach.
var ErrExposed = errors.New("not a loopback address")

// Resolve completes a listen address: no host means loopback. Any other host than loopback is rejected unless anywhere is set.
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

// Exposed reports whether other machines may reach a listener with this address.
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
