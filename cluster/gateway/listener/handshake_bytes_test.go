package listener

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster/security/certs"
)

// Goal: a handshake is bounded, and what follows it is not. Method: a client shows a chain of 16 KiB and then sends a megabyte;
// another shows one of 200 KiB, which crypto/tls would take.
func TestHandshakeIsBounded(t *testing.T) {
	authority, err := certs.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	made, err1 := authority.Server("member")
	pair, err2 := tls.X509KeyPair(made.Cert, made.Key)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	e := Security{TLS: &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequestClientCert, SessionTicketsDisabled: true}}
	for size, want := range map[int]error{16 << 10: nil, 200 << 10: errLongHandshake} {
		chain := pair
		for len(chain.Certificate)*len(pair.Certificate[0]) < size {
			chain.Certificate = append(chain.Certificate, pair.Certificate[0])
		}
		here, there := net.Pipe()
		var client sync.WaitGroup
		client.Go(func() {
			_, _ = tls.Client(there, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{chain}}).Write(make([]byte, 1<<20))
		})
		secure, _, err := e.Secure(t.Context(), here)
		if err == nil {
			_, err = io.CopyN(io.Discard, secure, 1<<20)
		}
		if !errors.Is(err, want) {
			t.Errorf("a chain of %d bytes: %v, want %v", size, err, want)
		}
		_ = here.Close()
		client.Wait()
	}
}
