package certs

import (
	"bytes"
	"crypto/x509"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: an authority that was written and read again signs what strict verifiers take. Method: look at the fields, and verify
// with a clock that is behind.
func TestAuthority(t *testing.T) {
	t.Parallel()
	own := sure(NewAuthority("test")).Pair()
	ca, root := sure(LoadAuthority(own.Cert, own.Key)), sure(x509.ParseCertificate(derOf(own.Cert)))
	long := strings.Repeat("a.", 40) + "b"
	member := sure(ca.Server(long, "Kafka.Shop.", "*.pods", "10.0.0.1", "[::1]"))
	leaf := sure(x509.ParseCertificate(derOf(member.Cert)))
	for host, ok := range map[string]bool{long: true, "kafka.shop": true, "a.pods": true, "10.0.0.1": true, "::1": true, "shop": false} {
		o := x509.VerifyOptions{DNSName: host, Roots: poolOf([]*x509.Certificate{root}), CurrentTime: time.Now().Add(-backDating / 2)}
		if _, err := leaf.Verify(o); (err == nil) != ok {
			t.Errorf("%s: %v", host, err)
		}
	}
	if len(leaf.SubjectKeyId) == 0 || len(root.SubjectKeyId) == 0 || !bytes.Equal(leaf.AuthorityKeyId, root.SubjectKeyId) || leaf.IsCA {
		t.Error("the ids of the keys do not fit")
	}
	second := func(_ any, err error) error { return err }
	for i, err := range []error{
		second(ca.Server()), second(ca.Server("")), second(ca.Server("a:9092")), second(ca.Server("bücher")), second(ca.Client("")),
		second(ca.Client(long)), second(NewAuthority("")),
		second(LoadAuthority(member.Cert, member.Key)), second(LoadAuthority(own.Cert, member.Key)),
	} {
		if !errors.Is(err, fault.InvalidConfig) {
			t.Errorf("row %d: %v", i, err)
		}
	}
}

// Goal: OpenSSL, which Python, Node and librdkafka verify with, takes the certificates at its strictest, each for its own side
// only. Method: ask it.
func TestOpenSSLAgrees(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("openssl is not installed")
	}
	ca, dir := sure(NewAuthority("test")), t.TempDir()
	root := write(t, dir+"/ca", ca.Pair().Cert)
	for side, pair := range map[string]Pair{"sslserver": sure(ca.Server("test")), "sslclient": sure(ca.Client("test"))} {
		for _, purpose := range []string{"sslserver", "sslclient"} {
			verify := exec.Command("openssl", "verify", "-x509_strict", "-purpose", purpose, "-CAfile", root, write(t, dir+"/cert", pair.Cert))
			if out, err := verify.CombinedOutput(); (err == nil) != (side == purpose) {
				t.Errorf("%s as %s: %v, %s", side, purpose, err, out)
			}
		}
	}
}
