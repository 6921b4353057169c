package link

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"time"
)

// secretUse separates this key from any other that is derived from the secret.
const secretUse = "millstream link v1"

var errOtherSecret = errors.New("the other side has another cluster secret")

// key is derived from a cluster secret by every node. No certificate has to be issued or renewed: the one here only carries the
// key.
type key struct {
	cert   *tls.Certificate
	public ed25519.PublicKey
}

func keyOf(secret []byte) (key, error) {
	seed, err := hkdf.Key(sha256.New, secret, nil, secretUse, ed25519.SeedSize)
	if err != nil {
		return key{}, fmt.Errorf("derive the key of the link: %w", err)
	}
	private := ed25519.NewKeyFromSeed(seed)
	public := private.Public().(ed25519.PublicKey)
	form := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "millstream node"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC),
	}
	cert, err := x509.CreateCertificate(rand.Reader, form, form, public, private)
	if err != nil {
		return key{}, fmt.Errorf("make the certificate of the link: %w", err)
	}
	return key{&tls.Certificate{Certificate: [][]byte{cert}, PrivateKey: private}, public}, nil
}

// config returns a mutual TLS configuration in which each side proves that it has the key of a secret that the other knows.
func (s *Secrets) config() *tls.Config {
	first := func() (*tls.Certificate, error) { return (*s.keys.Load())[0].cert, nil }
	return &tls.Config{
		GetCertificate:       func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return first() },
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return first() },
		MinVersion:           tls.VersionTLS13,
		// Host names and CAs do not apply. The public key is verified below, and TLS makes the peer sign with the key that it
		// presents.
		InsecureSkipVerify:     true,
		ClientAuth:             tls.RequireAnyClientCert,
		SessionTicketsDisabled: true,
		VerifyConnection: func(state tls.ConnectionState) error {
			if !s.knows(shownKey(state)) {
				return errOtherSecret
			}
			return nil
		},
	}
}

// shownKey returns the peer's public key, or nil if it did not present one as nodes do.
func shownKey(state tls.ConnectionState) ed25519.PublicKey {
	if len(state.PeerCertificates) != 1 {
		return nil
	}
	theirs, _ := state.PeerCertificates[0].PublicKey.(ed25519.PublicKey)
	return theirs
}
