//go:build integration

package real

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
)

// testUser is a client of a TLS listener, with a token or else a password.
type testUser struct {
	tls                   *tls.Config
	user, password, token string
	plain                 bool                    // Kafka's PLAIN in the place of SCRAM
	watch                 func(net.Conn) net.Conn // sees each socket; may be nil
}

// DialContext opens a socket, without TLS.
func (v testUser) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil && v.watch != nil {
		c = v.watch(c)
	}
	return c, err
}

// Dial is the same for nats.go.
func (v testUser) Dial(network, address string) (net.Conn, error) {
	return v.DialContext(context.Background(), network, address)
}

// clientConn is a connected client. work performs one operation that needs an ACL of userACLs.
type clientConn struct {
	work  func(context.Context) error
	leave func()
}

// endpoint is one of the four listeners, with its usual client.
type endpoint struct {
	name  string
	at    func(*harness.Server) string
	enter func(ctx context.Context, v testUser, address string) (clientConn, error)
}

var endpoints = []endpoint{
	{"kafka", (*harness.Server).Kafka, enterKafka}, {"grpc", (*harness.Server).GRPC, enterGRPC},
	{"nats", (*harness.Server).NATS, enterNATS}, {"http", (*harness.Server).HTTP, enterHTTP},
}

// once authenticates, works and disconnects.
func (d endpoint) once(v testUser, s *harness.Server) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	in, err := d.enter(ctx, v, d.at(s))
	if err != nil {
		return err
	}
	defer in.leave()
	return in.work(ctx)
}

const workTopic = "visited" // a topic, and a subject

func userACLs(user string) []access.Rule {
	return slices.Concat(harness.Rules(user, access.Topic, workTopic, access.Write),
		harness.Rules(user, access.Subject, workTopic, access.Read, access.Write),
		harness.Rules(user, access.Cluster, access.ClusterName, access.Describe))
}

// createUser creates the topic, and a user with permission to work on every listener.
func createUser(t *testing.T, k *harness.Keys, s *harness.Server, user, password string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	admin := dialAdmin(ctx, t, k, s)
	_, err := admin.CreateTopic(ctx, client.NewTopic{Name: workTopic, Partitions: 1})
	if err = cmp.Or(err, admin.SetPassword(ctx, user, password), admin.CreateRules(ctx, userACLs(user)...), admin.Close()); err != nil {
		t.Fatal(err)
	}
}

func dialAdmin(ctx context.Context, t *testing.T, k *harness.Keys, s *harness.Server) *client.Client {
	t.Helper()
	admin, err := remote.Dial(ctx, s.GRPC(), remote.WithTLS(k.TLS()), remote.WithPassword("admin", k.Admin))
	if err != nil {
		t.Fatal(err)
	}
	return admin
}

func asAdmin(t *testing.T, k *harness.Keys, s *harness.Server) *kgo.Client {
	c := connect(t, s.Kafka(), k.As("admin", k.Admin)...)
	t.Cleanup(c.Close)
	return c
}

// startSecured starts a node where the test user may work.
func startSecured(t *testing.T) (*harness.Keys, *harness.Server, testUser) {
	k := harness.NewKeys(t)
	s, v := harness.StartServer(t, t.TempDir(), k.Options()...), testUser{tls: k.TLS(), user: "ann", password: "of ann"}
	createUser(t, k, s, v.user, v.password)
	return k, s, v
}

func (v testUser) mechanism() sasl.Mechanism {
	switch {
	case v.token != "":
		return oauth.Auth{Token: v.token}.AsMechanism()
	case v.plain:
		return plain.Auth{User: v.user, Pass: v.password}.AsMechanism()
	}
	return scram.Auth{User: v.user, Pass: v.password}.AsSha512Mechanism()
}

func enterKafka(ctx context.Context, v testUser, address string) (clientConn, error) {
	c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(v.mechanism()), kgo.ProducerLinger(0), kgo.ConnIdleTimeout(5*limit),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := v.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return tls.Client(c, v.tls), nil
		}))
	if err != nil {
		return clientConn{}, err
	}
	if _, err := kadm.NewClient(c).ListBrokers(ctx); err != nil { // a write would try again after a wrong password
		c.Close()
		return clientConn{}, err
	}
	return clientConn{func(ctx context.Context) error { return c.ProduceSync(ctx, &kgo.Record{Topic: workTopic}).FirstErr() }, c.Close}, nil
}

func enterGRPC(ctx context.Context, v testUser, address string) (clientConn, error) {
	login := remote.WithPassword(v.user, v.password)
	if v.token != "" {
		login = remote.WithToken(func(context.Context) (string, error) { return v.token, nil })
	}
	c, err := remote.Dial(ctx, address, remote.WithTLS(v.tls), login,
		remote.WithDialer(func(ctx context.Context, address string) (net.Conn, error) { return v.DialContext(ctx, "tcp", address) }))
	if err != nil {
		return clientConn{}, err
	}
	return clientConn{func(ctx context.Context) error {
		_, err := c.Produce(ctx, client.Record{Topic: workTopic})
		return err
	}, func() { _ = c.Close() }}, nil
}

func (v testUser) connectNATS(address string) (*nats.Conn, error) {
	login := nats.UserInfo(v.user, v.password)
	if v.token != "" {
		login = nats.Token(v.token)
	}
	return nats.Connect(address, login, nats.Secure(v.tls), nats.SetCustomDialer(v), nats.NoReconnect(), nats.Timeout(limit),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
}

func enterNATS(_ context.Context, v testUser, address string) (clientConn, error) {
	c, err := v.connectNATS(address)
	if err != nil {
		return clientConn{}, err
	}
	own, err := c.SubscribeSync(workTopic)
	if err != nil {
		c.Close()
		return clientConn{}, err
	}
	return clientConn{func(ctx context.Context) error {
		if err := cmp.Or(c.Publish(workTopic, nil), c.FlushWithContext(ctx), c.LastError()); err != nil {
			return err
		}
		_, err := own.NextMsgWithContext(ctx)
		return err
	}, c.Close}, nil
}

func enterHTTP(_ context.Context, v testUser, address string) (clientConn, error) {
	web := v.web()
	return clientConn{func(ctx context.Context) error {
		_, err := v.get(ctx, web, address, "/metrics")
		return err
	}, web.CloseIdleConnections}, nil
}

func (v testUser) web() *http.Transport {
	return &http.Transport{TLSClientConfig: v.tls, DialContext: v.DialContext}
}

// get returns a page; the error of an error has its headers and text.
func (v testUser) get(ctx context.Context, web *http.Transport, address, path string) ([]byte, error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+path, nil)
	if err != nil {
		return nil, err
	}
	if q.SetBasicAuth(v.user, v.password); v.token != "" {
		q.Header.Set("Authorization", "Bearer "+v.token)
	}
	a, err := web.RoundTrip(q)
	if err != nil {
		return nil, err
	}
	page, err := io.ReadAll(a.Body)
	if err = errors.Join(err, a.Body.Close()); err == nil && a.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s %v: %s", path, a.Status, a.Header, page)
	}
	return page, err
}

// Goal: a user and ACLs that are created on one node of three work on every listener of all nodes, also after all were killed;
// what is not granted is denied. Method: each listener of each node as that user, with a wrong password, and as a user without
// ACLs. Then NATS requests go from node to node.
func TestSecuredCluster(t *testing.T) {
	onlyLong(t)
	t.Parallel()
	k, w := harness.NewKeys(t), harness.NewCluster(t)
	w.Options = append(k.Options(), "--link-secret", "of the members of this test")
	w.Found()
	admin, ann := asAdmin(t, k, w.Servers[1]), testUser{tls: k.TLS(), user: "ann", password: "of ann"}
	if err := harness.AddUser(t.Context(), admin, "bob", "of bob"); err != nil {
		t.Fatal(err)
	}
	createUser(t, k, w.Servers[1], ann.user, ann.password)
	everywhere := func() {
		for i, s := range w.Servers {
			for _, d := range endpoints {
				harness.Await(t, limit, func() bool { return d.once(ann, s) == nil }, "ann to work at the %s listener of node %d", d.name, i)
				for _, v := range []testUser{{tls: ann.tls, user: "ann", password: "of bob"}, {tls: ann.tls, user: "bob", password: "of bob"}} {
					if err := d.once(v, s); err == nil || errors.Is(err, context.DeadlineExceeded) {
						t.Errorf("%s with the password %s at the %s listener of node %d: %v", v.user, v.password, d.name, i, err)
					}
				}
			}
		}
	}
	everywhere()
	for _, s := range w.Servers {
		s.Kill()
	}
	w.Start(0, 1, 2)
	everywhere()
	requestAcross(t, k, w)
}
