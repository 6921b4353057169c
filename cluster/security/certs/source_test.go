package certs

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

func sure[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func write(t testing.TB, name string, parts ...[]byte) string {
	t.Helper()
	if err := os.WriteFile(name, bytes.Join(parts, nil), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// site is a source with its files and its log.
type site struct {
	*Source
	ca  *Authority
	dir string
	log bytes.Buffer
}

func newSite(t *testing.T) *site {
	s := &site{ca: sure(NewAuthority("test")), dir: t.TempDir()}
	pair := sure(s.ca.Server("one", "127.0.0.1"))
	files := Files{write(t, s.dir+"/cert", pair.Cert), write(t, s.dir+"/key", pair.Key), write(t, s.dir+"/clients", s.ca.Pair().Cert)}
	s.Source = sure(Open(files, slog.New(slog.NewTextHandler(&s.log, nil))))
	return s
}

func (s *site) client(t *testing.T, pair Pair) *tls.Config {
	files := ClientFiles{CA: write(t, s.dir+"/ca", s.ca.Pair().Cert), ServerName: "127.0.0.1"}
	if pair.Cert != nil {
		files.Cert = write(t, s.dir+"/client", pair.Key, pair.Cert)
	}
	return sure(Client(files))
}

// shake connects over loopback, and returns what each side knows then.
func shake(server, client *tls.Config) (atServer, atClient tls.ConnectionState, err error) {
	l := sure(net.Listen("tcp", "127.0.0.1:0"))
	defer func() { _ = l.Close() }()
	c := tls.Client(sure(net.Dial("tcp", l.Addr().String())), client)
	s := tls.Server(sure(l.Accept()), server)
	served := make(chan error)
	go func() {
		_, err := s.Write([]byte("hello"))
		_ = s.Close()
		served <- err
	}()
	_, err = io.ReadAll(c)
	_ = c.Close()
	err = errors.Join(<-served, err)
	return s.ConnectionState(), c.ConnectionState(), err
}

func shown(t *testing.T, server, client *tls.Config) string {
	t.Helper()
	_, state, err := shake(server, client)
	if err != nil {
		t.Fatal(err)
	}
	return state.PeerCertificates[0].Subject.CommonName
}

// Goal: a client needs no certificate, but one that it shows must be good. Method: handshakes with each kind.
func TestClientsAreVerified(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	if state, _, err := shake(s.Config(), s.client(t, Pair{})); err != nil || len(state.VerifiedChains) != 0 {
		t.Errorf("without a certificate: %v, %d chains", err, len(state.VerifiedChains))
	}
	state, _, err := shake(s.Config(), s.client(t, sure(s.ca.Client("test"))))
	if err != nil || state.VerifiedChains[0][0].Subject.String() != "CN=test" {
		t.Errorf("with a certificate: %v", err)
	}
	old, member := s.client(t, Pair{}), s.client(t, Pair{})
	old.MinVersion, old.MaxVersion = tls.VersionTLS10, tls.VersionTLS11
	member.Certificates = s.now.Load().config.Certificates
	for name, client := range map[string]*tls.Config{
		"of another authority": s.client(t, sure(sure(NewAuthority("other")).Client("ann"))),
		"expired":              s.client(t, sure(s.ca.Between(time.Now().Add(-time.Hour), time.Now().Add(-time.Minute)).Client("ann"))),
		"of a member":          member,
		"TLS 1.1":              old,
	} {
		if _, _, err := shake(s.Config(), client); err == nil {
			t.Errorf("%s: let in", name)
		}
	}
}

// Goal: a pair that is half exchanged changes nothing, is told once, and is taken when it is whole. Method: write the two files
// with reloads between, and keep their times.
func TestReloadKeepsWhatWorks(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	server, client := s.Config(), s.client(t, Pair{})
	before := sure(os.Stat(s.files.Key)).ModTime()
	next := sure(s.ca.Server("two", "127.0.0.1"))
	write(t, s.files.Cert, next.Cert)
	s.Reload()
	s.Reload()
	if got := shown(t, server, client); got != "one" || !errors.Is(s.Problem(), fault.InvalidConfig) {
		t.Errorf("half exchanged: shows %s, problem %v", got, s.Problem())
	}
	if err := os.Chtimes(write(t, s.files.Key, next.Key), before, before); err != nil {
		t.Fatal(err)
	}
	s.Reload()
	s.Reload()
	if got := shown(t, server, client); got != "two" || s.Problem() != nil {
		t.Errorf("exchanged: shows %s, problem %v", got, s.Problem())
	}
	if log := s.log.String(); strings.Count(log, "level=WARN") != 1 || strings.Count(log, "certificate exchanged") != 1 {
		t.Errorf("the log has:\n%s", log)
	}
}

// Goal: the files of a secret of Kubernetes are followed. Method: swap the link to their folder, as it does.
func TestReloadFollowsLinks(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	data := filepath.Join(s.dir, "..data")
	mount := func(name string) {
		dir, pair := t.TempDir(), sure(s.ca.Server(name, "127.0.0.1"))
		write(t, dir+"/tls.pem", pair.Cert, pair.Key)
		if err := errors.Join(os.Symlink(dir, data+"_tmp"), os.Rename(data+"_tmp", data)); err != nil {
			t.Skipf("no links here: %v", err)
		}
	}
	mount("first")
	if err := os.Symlink("..data/tls.pem", s.dir+"/tls.pem"); err != nil {
		t.Fatal(err)
	}
	source := sure(Open(Files{Cert: s.dir + "/tls.pem"}, nil))
	mount("second")
	source.Reload()
	if got := shown(t, source.Config(), s.client(t, Pair{})); got != "second" {
		t.Errorf("shows %s", got)
	}
}

// Goal: an authority that was taken out lets nobody in, not by a resumed session either, and not while the key is broken.
// Method: resume as a control, then exchange the authority.
func TestSessionsEndWithTheirAuthority(t *testing.T) {
	t.Parallel()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		s := newSite(t)
		server, client := s.Config(), s.client(t, sure(s.ca.Client("ann")))
		client.MaxVersion, client.ClientSessionCache = version, tls.NewLRUClientSessionCache(1)
		shown(t, server, client)
		s.Reload()
		if state, _, err := shake(server, client); err != nil || !state.DidResume || len(state.VerifiedChains) == 0 {
			t.Fatalf("%x: not resumed while nothing has changed: %v", version, err)
		}
		write(t, s.files.ClientCA, sure(NewAuthority("next")).Pair().Cert)
		write(t, s.files.Key)
		s.Reload()
		if _, _, err := shake(server, client); err == nil {
			t.Errorf("%x: let in after its authority has gone", version)
		}
	}
}

// Goal: a source tells what it names and when it ends. Method: ask one with known files.
func TestNamesAndExpiries(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	if err := errors.Join(s.Names("ONE"), s.Names("127.0.0.1")); err != nil {
		t.Error(err)
	}
	if err := s.Names("two"); err == nil || !strings.Contains(err.Error(), `does not name "two", only one, 127.0.0.1`) {
		t.Errorf("another host: %v", err)
	}
	all := s.Expiries()
	if len(all) != 2 || all[0].File != s.files.Cert || all[0].Subject != "CN=one" || all[1].File != s.files.ClientCA {
		t.Fatalf("expiries: %v", all)
	}
	for i, years := range []int{2, 10} {
		if off := time.Now().AddDate(years, 0, 0).Sub(all[i].NotAfter).Abs(); off > 48*time.Hour {
			t.Errorf("%s ends %v", all[i].Subject, all[i].NotAfter)
		}
	}
}

// Goal: an expired issuer makes a certificate invalid, an unrelated one in the file does not, and a failed renewal is named. Method: an
// expired CA after a leaf of another CA, then after its own leaf, then with a broken key.
func TestWhyInvalid(t *testing.T) {
	t.Parallel()
	s, now := newSite(t), time.Now()
	expired := sure(NewAuthorityBetween("old", now.Add(-2*time.Hour), now.Add(-time.Hour)))
	expect := func(pair Pair, want string) {
		t.Helper()
		write(t, s.files.Cert, pair.Cert, expired.Pair().Cert)
		write(t, s.files.Key, pair.Key)
		s.Reload()
		if got := s.WhyInvalid(now); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	expect(sure(s.ca.Server("one")), "")
	pair := sure(expired.Server("one"))
	expect(pair, "the issuer's certificate from "+s.files.Cert+" expired at")
	expect(Pair{Cert: pair.Cert, Key: []byte("half a file")}, "the changed files cannot be used")
}
