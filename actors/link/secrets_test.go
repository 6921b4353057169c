package link_test

import (
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/millstream-io/millstream/actors/link"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
)

const formerSecret, laterSecret = "0123456789abcdef", "fedcba9876543210"

func endpointOf(t *testing.T, secrets ...string) (*endpoint, *link.Secrets) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	var raw [][]byte
	for _, s := range secrets {
		raw = append(raw, []byte(s))
	}
	signal, err := link.NewSecrets(raw...)
	if err != nil {
		t.Fatal(err)
	}
	p := &endpoint{l: l}
	if p.Bootstrap, err = link.OpenBootstrap(link.BootstrapOptions{Listener: l, Secrets: signal, Contact: host{}}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p, signal
}

// Goal: two nodes speak when each knows the first secret of the other, and only then. Method: each pair of the four stages of a
// change, in both directions.
func TestStagesOfAChange(t *testing.T) {
	var stages []*endpoint
	for _, secrets := range [][]string{{formerSecret}, {formerSecret, laterSecret}, {laterSecret, formerSecret}, {laterSecret}} {
		p, _ := endpointOf(t, secrets...)
		stages = append(stages, p)
	}
	for i, from := range stages {
		for j, to := range stages {
			if _, err := from.meet(t.Context(), to.l.Addr().String(), &peerv1.Introduction{}); err == nil != (max(i-j, j-i) <= 1) {
				t.Errorf("stage %d asks stage %d: %v", i, j, err)
			}
		}
	}
}

// Goal: builds that know one secret link with one that knows several, and a connection ends with its secret, not before. Method: a
// client that derives its key as they do, and takes only that one.
func TestConnectionEndsWithItsSecret(t *testing.T) {
	p, signal := endpointOf(t, formerSecret, laterSecret)
	seed, err := hkdf.Key(sha256.New, []byte(formerSecret), nil, "millstream link v1", ed25519.SeedSize)
	if err != nil {
		t.Fatal(err)
	}
	key := ed25519.NewKeyFromSeed(seed)
	var shown []byte
	conn, err := tls.Dial("tcp", p.l.Addr().String(), &tls.Config{
		InsecureSkipVerify: true, NextProtos: []string{"h2"},
		VerifyConnection: func(s tls.ConnectionState) error {
			if shown = s.PeerCertificates[0].Raw; !key.Public().(ed25519.PublicKey).Equal(s.PeerCertificates[0].PublicKey) {
				return errors.New("another key")
			}
			return nil
		},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &tls.Certificate{Certificate: [][]byte{shown}, PrivateKey: key}, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, err = conn.Read(make([]byte, 1)) // the port speaks when it has taken the connection
	if err := errors.Join(err, conn.SetDeadline(time.Now().Add(time.Minute))); err != nil {
		t.Fatal(err)
	}
	if _, err := signal.Replace([]byte(laterSecret), []byte("short")); err == nil {
		t.Error("a short secret is taken")
	}
	if ended, err := signal.Replace([]byte(laterSecret), []byte(formerSecret)); ended != 0 || err != nil {
		t.Errorf("swapping ends %d connections: %v", ended, err)
	}
	if ended, err := signal.Replace([]byte(laterSecret)); ended != 1 || err != nil {
		t.Errorf("removing ends %d connections: %v", ended, err)
	}
	if _, err := io.Copy(io.Discard, conn); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection goes on")
	}
}
