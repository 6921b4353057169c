package kafka

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/proto/fault"
)

// wordLogins knows the mechanism WORD, whose message is a user's name, or says what is to happen.
type wordLogins struct {
	listener.Authenticator
	lasts   time.Duration // a login; 0: for ever
	deleted atomic.Bool   // all users are

	mu     sync.Mutex
	turned []listener.Reason
}

func (l *wordLogins) entrance(config *tls.Config) listener.Security {
	return listener.Security{TLS: config, Authenticator: l, Rejected: func(_ string, why listener.Reason, _ error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.turned = append(l.turned, why)
	}}
}

func (l *wordLogins) hasTurned(want ...listener.Reason) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Equal(l.turned, want)
}

func (*wordLogins) Mechanisms(listener.Origin) []string { return []string{"WORD"} }

func (l *wordLogins) Begin(_ listener.Origin, mechanism string) (listener.SASLSession, error) {
	if mechanism != "WORD" {
		return nil, fault.New(fault.UnsupportedSASLMechanism, "take WORD")
	}
	return l, nil
}

func (l *wordLogins) Step(ctx context.Context, message []byte) ([]byte, *caller.Principal, error) {
	switch string(message) {
	case "":
		return []byte("who?"), nil, nil
	case "wrong":
		return nil, nil, fault.New(fault.AuthenticationFailed, "name or password is wrong")
	case "slow":
		<-ctx.Done()
		fallthrough
	case "early":
		return nil, nil, fault.New(fault.LoginUnavailable, "the member starts")
	}
	p := &caller.Principal{Name: string(message)}
	if l.lasts > 0 {
		p.Expires = time.Now().Add(l.lasts)
	}
	return []byte("hello"), p, nil
}

func (*wordLogins) Certificate(o listener.Origin) (*caller.Principal, error) {
	if len(o.TLS.VerifiedChains) == 0 {
		return nil, nil
	}
	if name := o.TLS.PeerCertificates[0].Subject.CommonName; name != "nameless" {
		return &caller.Principal{Name: name}, nil
	}
	return nil, fault.New(fault.AuthenticationFailed, "no rule names the certificate")
}

func (l *wordLogins) Check(p *caller.Principal) error {
	if l.deleted.Load() || !p.Expires.IsZero() && !time.Now().Before(p.Expires) {
		return fault.New(fault.AuthenticationFailed, "over")
	}
	return nil
}

func (r *raw) handshake(version int16, mechanism string) *kmsg.SASLHandshakeResponse {
	r.t.Helper()
	return r.ask(&kmsg.SASLHandshakeRequest{Version: version, Mechanism: mechanism}).(*kmsg.SASLHandshakeResponse)
}

func (r *raw) authenticate(version int16, word string) *kmsg.SASLAuthenticateResponse {
	r.t.Helper()
	return r.ask(&kmsg.SASLAuthenticateRequest{Version: version, SASLAuthBytes: []byte(word)}).(*kmsg.SASLAuthenticateResponse)
}

func (r *raw) logIn(word string) *kmsg.SASLAuthenticateResponse {
	r.t.Helper()
	if h := r.handshake(1, "WORD"); h.ErrorCode != 0 {
		r.t.Fatalf("handshake: %+v", h)
	}
	return r.authenticate(2, word)
}

// sendBare sends a message of SASL as version 0 of the handshake has it.
func (r *raw) sendBare(word string) {
	r.write(append(binary.BigEndian.AppendUint32(nil, uint32(len(word))), word...))
}

// writesAs fails unless a record of the connection reaches the port in a user's name.
func (r *raw) writesAs(port *memPort, user string) {
	r.t.Helper()
	r.ask(produceRequest(9, "t", [16]byte{}, 0, testBatch("v", 1)))
	port.mu.Lock()
	defer port.mu.Unlock()
	if p := port.produced[len(port.produced)-1].Who.Principal; p == nil || p.Name != user {
		r.t.Fatalf("written as %+v, want %s", p, user)
	}
}

// withLogins runs a test in fake time, against a listener that requires authentication and has the topic "t".
func withLogins(t *testing.T, o Options, test func(t *testing.T, dial func() *raw, port *memPort, logins *wordLogins)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		port, logins := newMemPort(), &wordLogins{}
		port.topic("t", 1)
		o.Security = logins.entrance(nil)
		dial, stop := servePipes(t, port, o)
		defer stop()
		test(t, dial, port, logins)
	})
}

// Goal: a login works in every version, and requests carry its principal. Method: a mechanism that is not offered, then one of
// two rounds, framed and bare.
func TestLoginEveryVersion(t *testing.T) {
	withLogins(t, Options{}, func(t *testing.T, dial func() *raw, port *memPort, _ *wordLogins) {
		for v := range int16(3) {
			r := dial()
			if h := r.handshake(1, "GSSAPI"); h.ErrorCode != 33 || !slices.Equal(h.SupportedMechanisms, []string{"WORD"}) {
				t.Fatalf("another mechanism: %+v", h)
			}
			r.handshake(1, "WORD")
			first, last := r.authenticate(v, ""), r.authenticate(v, "ann")
			if string(first.SASLAuthBytes)+string(last.SASLAuthBytes) != "who?hello" || last.ErrorCode != 0 || last.SessionLifetimeMillis != 0 {
				t.Fatalf("v%d: %+v, %+v", v, first, last)
			}
			r.writesAs(port, "ann")
		}
		r := dial()
		r.handshake(0, "WORD")
		for _, round := range [][2]string{{"", "\x00\x00\x00\x04who?"}, {"bob", "\x00\x00\x00\x05hello"}} {
			r.sendBare(round[0])
			got := make([]byte, len(round[1]))
			if _, err := io.ReadFull(r.r, got); err != nil || string(got) != round[1] {
				t.Fatalf("bare: %q, %v", got, err)
			}
		}
		r.writesAs(port, "bob")
	})
}

// Goal: a login that fails ends its connection at once: with its message where it is wrong, without a word where it may pass.
// Method: each way to fail, in fake time that must not move.
func TestLoginRefused(t *testing.T) {
	withLogins(t, Options{}, func(t *testing.T, dial func() *raw, _ *memPort, _ *wordLogins) {
		for name, fails := range map[string]func(r *raw) bool{
			"wrong": func(r *raw) bool {
				a := r.logIn("wrong")
				return a.ErrorCode == 58 && strings.Contains(*a.ErrorMessage, "is wrong")
			},
			"wrong and bare":  func(r *raw) bool { r.handshake(0, "WORD"); r.sendBare("wrong"); return true },
			"no handshake":    func(r *raw) bool { return r.authenticate(1, "ann").ErrorCode == 34 },
			"two handshakes":  func(r *raw) bool { r.handshake(1, "WORD"); return r.handshake(1, "WORD").ErrorCode == 34 },
			"as another user": func(r *raw) bool { r.logIn("ann"); return r.logIn("bob").ErrorCode == 58 },
			"half way again": func(r *raw) bool {
				r.logIn("ann")
				r.handshake(1, "WORD")
				return r.send(metadataRequest(9, nil, false)) > 0
			},
			"too early": func(r *raw) bool {
				r.handshake(1, "WORD")
				return r.send(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte("early")}) > 0
			},
		} {
			r, began := dial(), time.Now()
			told := fails(r)
			if r.closed(); !told || time.Since(began) != 0 {
				t.Errorf("%s: told %t, closed after %v", name, told, time.Since(began))
			}
		}
	})
}

// Goal: before its login a connection gets nothing, and costs little and not for long. Method: every other key, a large frame,
// many tags, many requests and silence, at a node that has no credit left, where a login must succeed all the same.
func TestBeforeLogin(t *testing.T) {
	member := newShares(1 << 20)
	member.fill()
	withLogins(t, member.options(), func(t *testing.T, dial func() *raw, port *memPort, logins *wordLogins) {
		var want []listener.Reason
		ends := func(r *raw, why listener.Reason) {
			t.Helper()
			r.closed()
			if want = append(want, why); !logins.hasTurned(want...) {
				t.Fatalf("turned away for %v, want %v", logins.turned, want)
			}
		}
		for _, a := range served() {
			if a.key != keyApiVersions && !ofSASL(a.key) {
				r := dial()
				r.send(refusable(a.key, a.min, [16]byte{}))
				ends(r, listener.Unauthenticated)
			}
		}
		large, tagged, talker, secure := dial(), dial(), dial(), dial()
		large.write(binary.BigEndian.AppendUint32(nil, maxLoginFrame+1))
		ends(large, listener.Unreadable)
		req := &kmsg.ApiVersionsRequest{Version: 3}
		for tag := range uint32(maxLoginElements + 1) {
			req.UnknownTags.Set(tag, nil)
		}
		tagged.send(req)
		ends(tagged, listener.Unreadable)
		for range maxAuthRequests {
			talker.ask(&kmsg.ApiVersionsRequest{})
		}
		talker.send(&kmsg.ApiVersionsRequest{})
		ends(talker, listener.Unauthenticated)
		secure.write([]byte("\x16\x03\x01\x02\x00"))
		ends(secure, listener.SpeaksTLS)
		began := time.Now()
		if ends(dial(), listener.Late); time.Since(began) != listener.AuthTimeout {
			t.Errorf("silent for %v", time.Since(began))
		}
		if a := dial().logIn(strings.Repeat("a", 2*inputBytes)); a.ErrorCode != 0 || !port.takenAre(0, 0) || member.Used() != 2<<20 {
			t.Errorf("%+v; %d bytes of the member's", a, member.Used())
		}
	})
}

// Goal: a login is good for as long as it says, and may be renewed; once it is over its connection ends, asking or waiting. Method:
// logins of a minute, in fake time.
func TestLoginEnds(t *testing.T) {
	withLogins(t, Options{}, func(t *testing.T, dial func() *raw, port *memPort, logins *wordLogins) {
		logins.lasts = time.Minute
		r := dial()
		for range 2 * maxAuthRequests {
			if a := r.logIn("ann"); a.SessionLifetimeMillis != 60_000 {
				t.Fatalf("%+v", a)
			}
			<-time.After(50 * time.Second)
			r.writesAs(port, "ann")
		}
		began := time.Now()
		poll := fetchRequest(12, "t", [16]byte{}, 2*maxAuthRequests)
		poll.MaxWaitMillis = 3_600_000
		r.send(poll)
		_, _ = io.Copy(io.Discard, r.r) // the poll is given up, and its empty response may get out before the end
		if r.closed(); time.Since(began) < 10*time.Second || time.Since(began) > 10*time.Second+authCheckInterval {
			t.Errorf("a long poll was ended after %v", time.Since(began))
		}
		synctest.Wait()
		r, began = dial(), time.Now()
		r.logIn("ann")
		logins.deleted.Store(true)
		r.send(metadataRequest(9, nil, false))
		if r.closed(); time.Since(began) != 0 {
			t.Errorf("a deleted user stayed for %v", time.Since(began))
		}
	})
}

// Goal: a full listener refuses so that the client comes again, and a listener that closes waits for no login. Method: room for
// one.
func TestLoginAtFullDoor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logins := &wordLogins{}
		dial, stop := servePipes(t, newMemPort(), Options{MaxConnections: 1, Security: logins.entrance(nil)})
		began, first, second, slow := time.Now(), dial(), dial(), dial()
		first.logIn("ann")
		for r, word := range map[*raw]string{second: "bob", slow: "slow"} {
			r.handshake(1, "WORD")
			r.send(&kmsg.SASLAuthenticateRequest{SASLAuthBytes: []byte(word)})
		}
		second.closed()
		if stop(); time.Since(began) != 0 || !logins.hasTurned(listener.Full) {
			t.Errorf("closed after %v, turned away for %v", time.Since(began), logins.turned)
		}
	})
}

// testTLS makes the configuration of a listener, and those of clients with a certificate of a name, or without one.
func testTLS(t *testing.T) (server *tls.Config, client func(name string) *tls.Config) {
	t.Helper()
	ca, err := certs.NewAuthority("test")
	if err != nil {
		t.Fatal(err)
	}
	load := func(p certs.Pair, err error) []tls.Certificate {
		c, loadErr := tls.X509KeyPair(p.Cert, p.Key)
		if err != nil || loadErr != nil {
			t.Fatal(err, loadErr)
		}
		return []tls.Certificate{c}
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca.Pair().Cert)
	server = &tls.Config{Certificates: load(ca.Server("127.0.0.1")), ClientCAs: pool, ClientAuth: tls.VerifyClientCertIfGiven}
	return server, func(name string) *tls.Config {
		c := &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"}
		if name != "" {
			c.Certificates = load(ca.Client(name))
		}
		return c
	}
}

// readCounter counts the bytes that a connection has read.
type readCounter struct {
	net.Conn
	n int
}

func (c *readCounter) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.n += n
	return n, err
}

func (r *raw) secured(c *tls.Config) *raw {
	secure := tls.Client(&readCounter{Conn: r.nc}, c)
	return &raw{t: r.t, nc: secure, r: bufio.NewReader(secure)}
}

// Goal: a certificate logs in, and SASL may replace that once; without a name in it, SASL is needed. Method: clients of each kind.
func TestLoginByCertificate(t *testing.T) {
	server, client := testTLS(t)
	port, logins := newMemPort(), &wordLogins{}
	port.topic("t", 1)
	d := openDoor(t, port, func(o *Options) { o.Security = logins.entrance(server) })
	r := d.dial().secured(client("carl"))
	r.writesAs(port, "carl")
	r.logIn("ann")
	r.writesAs(port, "ann")
	if a := r.logIn("carl"); a.ErrorCode != 58 {
		t.Errorf("a second change of the user: %+v", a)
	}
	for _, name := range []string{"", "nameless"} {
		r = d.dial().secured(client(name))
		r.send(metadataRequest(9, nil, false))
		r.closed()
		r = d.dial().secured(client(name))
		r.logIn("bob")
		r.writesAs(port, "bob")
	}
}

// Goal: batches pass TLS unchanged, and small ones do not cost a record each. Method: 200 small batches and a large one in one
// response; a record adds 22 bytes to what the socket carries.
func TestTLSJoinsPieces(t *testing.T) {
	server, client := testTLS(t)
	port := newMemPort()
	port.topic("t", 1)
	d := openDoor(t, port, func(o *Options) { o.Security.TLS = server })
	r := d.dial().secured(client(""))
	for _, value := range append(slices.Repeat([]string{"small"}, 200), strings.Repeat("large", 10_000)) {
		r.ask(produceRequest(9, "t", [16]byte{}, 0, testBatch(value, 1)))
	}
	socket := r.nc.(*tls.Conn).NetConn().(*readCounter)
	before := socket.n
	got := r.ask(fetchRequest(12, "t", [16]byte{}, 0)).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches
	if bytes.Count(got, []byte("small")) != 200 || bytes.Count(got, []byte("large")) != 10_000 {
		t.Fatalf("%d bytes came back", len(got))
	}
	if records := (socket.n - before - len(got)) / 22; records > 20 {
		t.Errorf("about %d records", records)
	}
}

// Goal: who cannot log in as they try it is told why, before they send a password. Method: the requests that clients begin with,
// without TLS at a listener with it, and at a listener without authentication.
func TestMistakenClientsAreTold(t *testing.T) {
	server, _ := testTLS(t)
	logins := &wordLogins{}
	secure := openDoor(t, newMemPort(), func(o *Options) { o.Security = logins.entrance(server) })
	for d, want := range map[*door]string{secure: "speaks TLS only", openDoor(t, newMemPort()): "requires no authentication"} {
		r := d.dial()
		r.ask(&kmsg.ApiVersionsRequest{})
		if h := r.handshake(1, "PLAIN"); h.ErrorCode != 33 || !strings.Contains(h.SupportedMechanisms[0], want) {
			t.Errorf("PLAIN: %+v", h)
		}
		h := r.handshake(1, "SCRAM-SHA-512")
		if a := r.authenticate(1, "ann"); h.ErrorCode != 0 || a.ErrorCode != 58 || !strings.Contains(*a.ErrorMessage, want) {
			t.Errorf("SCRAM: %+v, %+v", h, a)
		}
	}
	r := secure.dial()
	java := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: javaClient, ClientSoftwareVersion: "4"}
	if keys := r.ask(java).(*kmsg.ApiVersionsResponse).ApiKeys; len(keys) != 3 {
		t.Errorf("Java is told of %+v", keys)
	}
	r.handshake(1, "WORD")
	if a := r.authenticate(1, "ann"); a.ErrorCode != 58 {
		t.Errorf("a login without TLS: %+v", a)
	}
	r.send(metadataRequest(9, nil, false))
	if r.closed(); !logins.hasTurned(listener.PlainText, listener.PlainText) {
		t.Errorf("turned away for %v", logins.turned)
	}
	r = openDoor(t, newMemPort(), func(o *Options) { o.Security.TLS = server }).dial()
	r.send(&kmsg.ApiVersionsRequest{})
	r.closed()
}
