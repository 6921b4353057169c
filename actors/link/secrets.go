package link

import (
	"crypto/ed25519"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
)

// MaxSecrets is how many cluster secrets a node may have at a time. A rotation needs two.
const MaxSecrets = 8

// Secrets are the cluster secrets of a node, which can be rotated while it runs. The node authenticates with the first, and
// accepts peers with any of them. They are safe for concurrent use, and may serve a Bootstrap and then a link.
type Secrets struct {
	keys atomic.Pointer[[]key] // copied on write, under mu

	mu         sync.Mutex
	secretConn map[*secretConn]struct{}
}

// NewSecrets takes 1 to MaxSecrets secrets of at least MinSecretBytes each. Its errors do not reveal them.
func NewSecrets(secrets ...[]byte) (*Secrets, error) {
	s := &Secrets{secretConn: map[*secretConn]struct{}{}}
	if _, err := s.Replace(secrets...); err != nil {
		return nil, err
	}
	return s, nil
}

// Replace installs new secrets, closes the connections that were authenticated with a removed one, and returns their number. Its
// errors are those of NewSecrets, and leave everything unchanged.
func (s *Secrets) Replace(secrets ...[]byte) (ended int, err error) {
	if len(secrets) == 0 || len(secrets) > MaxSecrets {
		return 0, fmt.Errorf("there are %d secrets, 1 to %d are taken", len(secrets), MaxSecrets)
	}
	keys := make([]key, len(secrets))
	for i, secret := range secrets {
		if len(secret) < MinSecretBytes {
			return 0, fmt.Errorf("secret %d has %d bytes, at least %d are needed; take random ones", i+1, len(secret), MinSecretBytes)
		}
		if keys[i], err = keyOf(secret); err != nil {
			return 0, err
		}
	}
	var gone []*secretConn
	s.mu.Lock()
	s.keys.Store(&keys)
	for c := range s.secretConn {
		if !s.knows(c.theirs) {
			gone = append(gone, c)
		}
	}
	s.mu.Unlock()
	for _, c := range gone {
		_ = c.Close() // its reader cleans up the rest
	}
	return len(gone), nil
}

// knows reports whether a key is that of one of the secrets.
func (s *Secrets) knows(theirs ed25519.PublicKey) bool {
	return slices.ContainsFunc(*s.keys.Load(), func(k key) bool { return k.public.Equal(theirs) })
}

// secretConn is a connection below TLS, with the key that its peer has authenticated with.
type secretConn struct {
	net.Conn
	s      *Secrets
	theirs ed25519.PublicKey
}

// keep ties a connection to its secret, which may have been removed since the handshake checked it.
func (c *secretConn) keep(state tls.ConnectionState) error {
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	c.theirs = shownKey(state)
	if !c.s.knows(c.theirs) {
		return errOtherSecret
	}
	c.s.secretConn[c] = struct{}{}
	return nil
}

// Close implements net.Conn.
func (c *secretConn) Close() error {
	c.s.mu.Lock()
	delete(c.s.secretConn, c)
	c.s.mu.Unlock()
	return c.Conn.Close()
}
