package login

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/security/login/logintest"
	"github.com/millstream-io/millstream/proto/fault"
)

// proxiedHost is known only to the proxy of a test.
const proxiedHost = "issuer.invalid"

// serveKeys serves those of an issuer over TLS on loopback, and returns the file of its certificate.
func serveKeys(t *testing.T, issuer *logintest.Issuer) (_ *httptest.Server, ca string) {
	public, private, _ := ed25519.GenerateKey(nil)
	own := &x509.Certificate{
		DNSNames: []string{proxiedHost}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	der, ca := sure(x509.CreateCertificate(rand.Reader, own, own, public, private)), filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(issuer.KeySet()) }))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return server, ca
}

// Goal: keys come from an issuer with a private authority once that is named. Method: with the file, without, and with a missing one.
func TestAuthorityOfIssuer(t *testing.T) {
	t.Parallel()
	issuer := logintest.NewFileIssuer(t)
	server, ca := serveKeys(t, issuer)
	o := OAuth{Issuer: issuer.URL, Audience: logintest.Audience, Keys: server.URL}
	w := newWorld(t, Options{OAuth: o})
	_, err := w.Token(t.Context(), near, issuer.Token("ann", time.Hour))
	if !errors.Is(err, fault.LoginUnavailable) || !strings.Contains(fmt.Sprint(w.Problem()), "oauth.ca") {
		t.Errorf("without the authority: %v, problem %v", err, w.Problem())
	}
	o.CA = ca
	if _, err := newWorld(t, Options{OAuth: o}).Token(t.Context(), near, issuer.Token("ann", time.Hour)); err != nil {
		t.Errorf("with the authority: %v", err)
	}
	o.CA += ".missing"
	if _, err := New(Options{Table: w.table.Load, OAuth: o}); !errors.Is(err, fault.InvalidConfig) {
		t.Errorf("with a missing file: %v", err)
	}
}

// Goal: keys are fetched through the proxy, except from the hosts of NoProxy. Method: a proxy on loopback whose every tunnel leads to
// the test's issuer; the exception is only looked up.
func TestProxyToIssuer(t *testing.T) {
	t.Parallel()
	issuer := logintest.NewFileIssuer(t)
	server, ca := serveKeys(t, issuer)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || r.Host != proxiedHost+":443" {
			http.NotFound(w, r)
			return
		}
		to := sure(net.Dial("tcp", server.Listener.Addr().String()))
		from, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		_, _ = io.WriteString(from, "HTTP/1.1 200 OK\r\n\r\n")
		var both sync.WaitGroup
		for _, ends := range [][2]net.Conn{{to, from}, {from, to}} {
			both.Go(func() { _, _ = io.Copy(ends[0], ends[1]); _ = ends[0].Close() })
		}
		both.Wait()
	}))
	defer proxy.Close()
	o := OAuth{Issuer: issuer.URL, Audience: logintest.Audience, Keys: "https://" + proxiedHost, CA: ca, Proxy: proxy.URL}
	proxied := func(o OAuth) bool {
		return sure(sure(o.client()).Transport.(*http.Transport).Proxy(httptest.NewRequest(http.MethodGet, o.Keys, nil))) != nil
	}
	except := o
	if except.NoProxy = "other, .invalid"; !proxied(o) || proxied(except) {
		t.Fatalf("through the proxy: %t, and with an exception: %t", proxied(o), proxied(except))
	}
	w := newWorld(t, Options{OAuth: o})
	if _, err := w.Token(t.Context(), near, issuer.Token("ann", time.Hour)); err != nil {
		t.Errorf("%v, problem %v", err, w.Problem())
	}
}
