//go:build node || integration

package security

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/proto/access"
)

// patience bounds every wait of these tests.
const patience = 2 * time.Minute

// adminPassword is that of the user "admin".
const adminPassword = "the admin's password"

// world is one node with four listeners that ask for TLS and an authentication. Its Client is inside, and may do everything.
type world struct {
	*cluster.Member
	ca  *certs.Authority
	dir string // has ca.pem, cert.pem and key.pem
	log *logBook
}

// newWorld starts a node, which ends with the test. A client's certificate names the user of its CN.
func newWorld(t testing.TB, change ...func(*cluster.Config)) *world {
	t.Helper()
	w := &world{dir: t.TempDir(), log: &logBook{}}
	var err error
	w.ca, err = certs.NewAuthority("tests")
	check(t, err)
	check(t, os.WriteFile(filepath.Join(w.dir, "ca.pem"), w.ca.Pair().Cert, 0o600))
	w.certify(t, "127.0.0.1", "localhost")
	c := cluster.Config{
		DataDir: t.TempDir(), Kafka: "127.0.0.1:0", GRPC: "127.0.0.1:0", NATS: "127.0.0.1:0", HTTP: "127.0.0.1:0",
		Logger: slog.New(slog.NewTextHandler(w.log, &slog.HandlerOptions{Level: slog.LevelDebug})),
		Security: cluster.Security{
			TLS: cluster.TLS{
				Cert: filepath.Join(w.dir, "cert.pem"), Key: filepath.Join(w.dir, "key.pem"), ClientCA: filepath.Join(w.dir, "ca.pem"),
			},
			AdminPassword: adminPassword, CertificateNames: []string{"RULE:^CN=([^,]*).*$/$1/"},
		},
	}
	for _, f := range change {
		f(&c)
	}
	w.Member = clustertest.Start(t, c)
	return w
}

// certify writes a new certificate of the node.
func (w *world) certify(t testing.TB, hosts ...string) {
	t.Helper()
	pair, err := w.ca.Server(hosts...)
	check(t, err)
	check(t, os.WriteFile(filepath.Join(w.dir, "key.pem"), pair.Key, 0o600))
	check(t, os.WriteFile(filepath.Join(w.dir, "cert.pem"), pair.Cert, 0o600))
}

// trust is the TLS of a client without a certificate.
func (w *world) trust() *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(w.ca.Pair().Cert)
	return &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"}
}

// certificateOf is the TLS of a client whose certificate names a user.
func (w *world) certificateOf(t testing.TB, user string) *tls.Config {
	t.Helper()
	pair, err := w.ca.Client(user)
	check(t, err)
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	check(t, err)
	c := w.trust()
	c.Certificates = []tls.Certificate{cert}
	return c
}

// addUser makes a user with credentials of both mechanisms, and returns the password.
func (w *world) addUser(t testing.TB, name string) (password string) {
	t.Helper()
	password = "password of " + name
	check(t, w.Client().SetPassword(within(t), name, password))
	return password
}

// allow makes rules for a user and one resource. A name that ends in "…" is a prefix.
func (w *world) allow(t testing.TB, user string, kind access.Kind, name string, ops ...access.Operation) {
	t.Helper()
	rule := access.Rule{Principal: access.UserPrefix + user, Host: "*", Permission: access.Allow, Kind: kind, Pattern: access.Literal}
	var prefixed bool
	if rule.Name, prefixed = strings.CutSuffix(name, "…"); prefixed {
		rule.Pattern = access.Prefixed
	}
	var rules []access.Rule
	for _, rule.Operation = range ops {
		rules = append(rules, rule)
	}
	check(t, w.Client().CreateRules(within(t), rules...))
}

// addTopic makes a topic with one partition.
func (w *world) addTopic(t testing.TB, name string) {
	t.Helper()
	_, err := w.Client().CreateTopic(within(t), client.NewTopic{Name: name, Partitions: 1})
	check(t, err)
}

// within is the context of one step of a test.
func within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// logBook keeps what a node logs.
type logBook struct {
	mu   sync.Mutex
	text bytes.Buffer
	news chan struct{} // closed by the next line
}

func (l *logBook) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.news != nil {
		close(l.news)
		l.news = nil
	}
	return l.text.Write(p)
}

func (l *logBook) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// await returns when the log has a text.
func (l *logBook) await(t testing.TB, text string) {
	t.Helper()
	for ctx := within(t); ; {
		l.mu.Lock()
		if l.news == nil {
			l.news = make(chan struct{})
		}
		news, found := l.news, bytes.Contains(l.text.Bytes(), []byte(text))
		l.mu.Unlock()
		if found {
			return
		}
		select {
		case <-news:
		case <-ctx.Done():
			t.Fatalf("the log has no %q:\n%s", text, l)
		}
	}
}
