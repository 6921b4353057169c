package nats

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// office is logins and rules. A token names its user before "-secret", and lasts an hour. Everybody may do everything to the
// subjects that begin with "open", until that is revoked.
type office struct {
	listener.Authenticator
	revoked atomic.Uint64
}

func (f *office) options() Options {
	return Options{Security: listener.Security{Authenticator: f}, Rules: f}
}

func (*office) Token(_ context.Context, _ listener.Origin, token string) (*caller.Principal, error) {
	if name, _, ok := strings.Cut(token, "-secret"); ok {
		return &caller.Principal{Name: name, Expires: time.Now().Add(time.Hour)}, nil
	}
	return nil, fault.AuthenticationFailed
}

func (*office) Password(context.Context, listener.Origin, string, string) (*caller.Principal, error) {
	return nil, fault.LoginUnavailable
}

func (*office) Certificate(listener.Origin) (*caller.Principal, error) { return nil, nil }

func (*office) Check(p *caller.Principal) error {
	if time.Now().After(p.Expires) {
		return fault.AuthenticationFailed
	}
	return nil
}

func (f *office) MetadataVersion() uint64 { return f.revoked.Load() }

func (f *office) Operations(_ caller.Who, r access.Resource) access.Operations {
	if f.revoked.Load() == 0 && strings.HasPrefix(r.Name, "open") {
		return r.Kind.Operations()
	}
	return 0
}

func (f *office) Authorize(who caller.Who, op access.Operation, r access.Resource) error {
	if f.Operations(who, r).Has(op) {
		return nil
	}
	return fault.SubjectDenied
}

func loginOf(token string) string {
	return fmt.Sprintf(`CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true,"auth_token":%q}|`, token)
}

// Goal: nothing but a good CONNECT is taken before the login, each failure is told in the words that clients know, and none is
// logged with its secret. Method: a table of first words, in fake time.
func TestLoginRefusals(t *testing.T) {
	const violation = "-ERR 'Authorization Violation'|"
	o := new(office).options()
	o.MaxConnections = 1
	inBubble(t, o, func(t *testing.T, d *door) {
		for first, want := range map[string]string{
			"":                        "-ERR 'Authentication Timeout'|",
			"CONNECT {":               "-ERR 'Authentication Timeout'|",
			"PING|":                   violation,
			"SUB open 1|":             violation,
			"CONNECT {}|":             violation,
			loginOf("wrong secret"):   violation,
			`CONNECT {"pass":secret|`: "-ERR 'Unknown Protocol Operation'|",
			"\x16\x03\x01":            "",

			`CONNECT {"user":"a","pass":"secret"}|`:                "", // it cannot be checked now, and the client is to come again
			loginOf("a-secret") + loginOf("b-secret"):              violation,
			"CONNECT " + strings.Repeat("x", nats.MaxLoginBytes-8): "-ERR 'maximum control line exceeded'|",
		} {
			d.connect(first).endsWith(want)
			synctest.Wait()
		}
		d.connect("") // one who waits takes no place
		d.connect(loginOf("a-secret"+strings.Repeat("x", 8000)) + "PING|").gets("PONG|")
		d.connect(loginOf("b-secret")).endsWith("-ERR 'maximum connections exceeded'|")
		if synctest.Wait(); strings.Contains(d.log.String(), "secret") {
			t.Errorf("the log has a secret: %s", &d.log)
		}
	})
}

// Goal: a connection that only listens loses its subscription with the ACL, and ends with its login. Method: fake time.
func TestRightsEnd(t *testing.T) {
	f := new(office)
	o := f.options()
	o.PingInterval = 2 * time.Hour
	inBubble(t, o, func(_ *testing.T, d *door) {
		c := d.connect(loginOf("a-secret") + "SUB open q 1|SUB _INBOX.> 2|SUB shut 3|SUB _SEALED_.> 4|" + publish("open", 1) + publish("shut", 1))
		c.gets(`-ERR 'Permissions Violation for Subscription to "shut"'|-ERR 'Permissions Violation for Subscription to "_SEALED_.>"'|`)
		c.gets(delivery("open", 1) + `-ERR 'Permissions Violation for Publish to "shut"'|`)
		f.revoked.Add(1)
		c.gets(`-ERR 'Permissions Violation for Subscription to "open" using queue "q"'|`)
		c.say(publish("open", 1)).gets(`-ERR 'Permissions Violation for Publish to "open"'|`)
		c.endsWith("-ERR 'User Authentication Expired'|")
		d.hasEnded(map[Cause]int{CauseLogin: 1})
	})
}

// twoDoors serves those of two nodes with authentication, in a bubble.
func twoDoors(t *testing.T) (a, b *door) {
	var routers [2]*router.Router
	var doors [2]*door
	var letters sync.WaitGroup
	t.Cleanup(letters.Wait)
	connected := make(chan struct{})
	for i := range record.MemberID(2) {
		var last atomic.Pointer[chan struct{}] // frames keep their order, as on a link
		last.Store(&connected)
		routers[i] = router.New(router.Options{Post: func(to record.MemberID, parts [][]byte, done func(error)) {
			arrived := make(chan struct{})
			before := last.Swap(&arrived)
			letters.Go(func() {
				<-*before
				err := routers[to].Receive(i, slices.Concat(parts...))
				close(arrived)
				done(err)
			})
		}})
		t.Cleanup(routers[i].Close)
		o := new(office).options()
		o.Router = routers[i]
		doors[i] = onPipes(t, o)
		routers[i].Came(1 - i)
	}
	close(connected)
	return doors[0], doors[1]
}

// Goal: who gets a request can answer it without an ACL, and can do nothing else with its reply subject. Method: a responder at
// another node that also listens to the requester's inbox, and tries the inbox itself and the seal on another subject.
func TestSealedReplies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, d := twoDoors(t)
		responder := d.connect(loginOf("b-secret") + "SUB open 1|SUB open.elsewhere 2|SUB _INBOX.a.* 3|").works()
		synctest.Wait()
		asker := here.connect(loginOf("a-secret") + "SUB _INBOX.a.* 1|PUB open _INBOX.a.1 0||PUB open open.elsewhere 0||").works()
		var replies [2]string
		for i := range replies {
			if _, err := fmt.Fscanf(responder.in, "MSG open 1 %s 0\r\n\r\n", &replies[i]); err != nil {
				t.Fatal(err)
			}
		}
		responder.say(publish(replies[1], 1) + publish(strings.TrimSuffix(replies[0], "1")+"2", 2) + publish(replies[0], 3)).works()
		responder.say("UNSUB 3|" + publish("_INBOX.a.1", 4)).gets(`-ERR 'Permissions Violation for Publish to "_INBOX.a.1"'|`)
		synctest.Wait()
		asker.gets(delivery("_INBOX.a.1", 3)).works()
	})
}

// Goal: the ACLs cost a publish no memory once they have been asked, and what is remembered of them is bounded. Method: a count.
func TestRulesAreRemembered(t *testing.T) {
	s := &server{o: new(office).options()}
	s.o.Router = router.New(router.Options{})
	defer s.o.Router.Close()
	u := &user{c: &conn{s: s}, known: map[string]bool{}}
	subject := []byte("open.a")
	if n := testing.AllocsPerRun(100, func() { _ = u.mayPublish(subject) && s.o.Router.Wanted(subject) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
	for i := range 5000 {
		u.mayPublish(fmt.Append(nil, "open.", i))
	}
	if len(u.known) > knownBytes/knownEntryBytes {
		t.Errorf("%d subjects are remembered", len(u.known))
	}
}

// Goal: behind TLS a message of the largest size comes back whole, also at a listener without authentication. Method: a socket.
func TestTLS(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ca, err := certs.NewAuthority("test")
	must(err)
	pair, err := ca.Server("127.0.0.1")
	must(err)
	cert, err := tls.X509KeyPair(pair.Cert, pair.Key)
	must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca.Pair().Cert)
	d, _ := onSockets(t, Options{Security: listener.Security{TLS: &tls.Config{Certificates: []tls.Certificate{cert}}}})
	d.connect(terse).endsWith("-ERR 'Secure Connection - TLS Required'|")
	c := d.connect("")
	if !strings.HasSuffix(c.info, `"client_id":0,"tls_required":true}`+"\r\n") {
		t.Errorf("the greeting is %s", c.info)
	}
	c.conn = tls.Client(c.conn, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"})
	c.in = bufio.NewReader(c.conn)
	c.say(terse + "SUB a 1|" + publish("a", nats.MaxPayloadBytes)).gets(delivery("a", nats.MaxPayloadBytes)).works()
}

// tariff is a quota of one published byte a second.
type tariff struct{}

func (tariff) Any() bool { return true }

func (tariff) Charge(_ caller.Who, use listener.Use) time.Duration {
	return time.Duration(use.Produced) * time.Second
}

// Goal: who publishes beyond a quota is read later, and its message is not held back. Method: fake time.
func TestQuotaSlowsTheReader(t *testing.T) {
	inBubble(t, Options{Security: listener.Security{Quotas: tariff{}}}, func(t *testing.T, d *door) {
		begun := time.Now()
		c := d.connect(terse + "SUB a 1|" + publish("a", 5)).gets(delivery("a", 5))
		delivered := time.Since(begun)
		if c.works(); delivered != 0 || time.Since(begun) != 5*time.Second {
			t.Errorf("delivered after %v, read again after %v", delivered, time.Since(begun))
		}
	})
}
