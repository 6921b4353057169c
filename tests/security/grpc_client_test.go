//go:build node || integration

package security

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// mint makes tokens, by the clock of the node that believes them.
type mint struct {
	key   ed25519.PrivateKey
	oauth cluster.OAuth
	ahead atomic.Int64 // of the real clock
}

// tokenLife is long enough for any call to arrive, and short beside the deadlines that a clock set ahead by it eats into.
const tokenLife = 20 * time.Second

func newMint(t *testing.T) *mint {
	public, key, err := ed25519.GenerateKey(nil)
	check(t, err)
	m := &mint{key: key, oauth: cluster.OAuth{Issuer: "https://issuer.test", Audience: "tests", Keys: filepath.Join(t.TempDir(), "keys.json")}}
	keys := fmt.Sprintf(`{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`, base64.RawURLEncoding.EncodeToString(public))
	check(t, os.WriteFile(m.oauth.Keys, []byte(keys), 0o600))
	return m
}

func (m *mint) now() time.Time { return time.Now().Add(time.Duration(m.ahead.Load())) }

func (m *mint) believed(c *cluster.Config) { c.Security.OAuth, c.Now = m.oauth, m.now }

func (m *mint) token(user string) string {
	encode := base64.RawURLEncoding.EncodeToString
	claims := fmt.Appendf(nil, `{"iss":%q,"aud":"tests","sub":%q,"exp":%d}`, m.oauth.Issuer, user, m.now().Add(tokenLife).Unix())
	signed := encode([]byte(`{"alg":"EdDSA"}`)) + "." + encode(claims)
	return signed + "." + encode(ed25519.Sign(m.key, []byte(signed)))
}

func (m *mint) tokensOf(user string) remote.Option {
	return remote.WithToken(func(context.Context) (string, error) { return m.token(user), nil })
}

// goClient connects the Go client, with TLS unless an option says otherwise.
func (w *world) goClient(t *testing.T, o ...remote.Option) *client.Client {
	t.Helper()
	c, err := remote.Dial(within(t), w.GRPCAddr(), append([]remote.Option{remote.WithTLS(w.trust())}, o...)...)
	check(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// goWorker is all that a program may have open. Its topic, group, queue and transactional id have the name of its user.
type goWorker struct {
	*client.Client
	name     string
	group    *client.Group
	consumer *client.Consumer
}

// newGoWorker gives a user the fewest ACLs, and connects.
func (w *world) newGoWorker(t *testing.T, name string, login ...remote.Option) *goWorker {
	w.addTopic(t, name)
	w.allow(t, name, access.Topic, name, access.Read, access.Write)
	w.allow(t, name, access.Group, name, access.Read)
	w.allow(t, name, access.TransactionalID, name, access.Write)
	k := &goWorker{Client: w.goClient(t, login...), name: name}
	var err error
	// With such timeouts, a member that has not left holds up the next one for longer than a test waits.
	k.group, err = k.Group(within(t), name, []string{name}, client.WithStart(client.FromEarliest()), client.WithManualCommit(),
		client.ReadCommitted, client.WithSessionTimeout(2*patience), client.WithRebalanceTimeout(2*patience))
	check(t, err)
	k.consumer = k.Consumer()
	t.Cleanup(k.consumer.Close)
	check(t, k.consumer.Assign(within(t), name, client.FromEarliest()))
	check(t, k.Queue(name, name).Ensure(within(t), client.QueueConfig{}))
	return k
}

// awaitValue polls until a value comes.
func awaitValue(ctx context.Context, poll func(context.Context) ([]client.Record, error), value string) error {
	for {
		got, err := poll(ctx)
		if err != nil || len(got) > 0 && string(got[len(got)-1].Value) == value {
			return err
		}
	}
}

// round writes a value and reads it in every way.
func (k *goWorker) round(t *testing.T, value string) {
	t.Helper()
	ctx := within(t)
	_, err := k.Produce(ctx, client.Record{Topic: k.name, Value: []byte(value)})
	check(t, err)
	check(t, awaitValue(ctx, k.consumer.Poll, value))
	check(t, awaitValue(ctx, k.group.Poll, value))
	check(t, k.group.Commit(ctx))
	taken, err := k.Queue(k.name, k.name).Take(ctx, 10)
	check(t, err)
	check(t, k.Queue(k.name, k.name).Ack(ctx, taken...))
}

// refused wants every way of working to end with a code, and not to be tried until the time is over.
func (k *goWorker) refused(t *testing.T, want fault.Code) {
	t.Helper()
	ctx, r := within(t), client.Record{Topic: k.name}
	_, produced := k.Produce(ctx, r)
	for way, err := range map[string]error{
		"produce":  produced,
		"consume":  awaitValue(ctx, k.consumer.Poll, "never"),
		"group":    awaitValue(ctx, k.group.Poll, "never"),
		"ended":    awaitValue(ctx, k.group.Poll, "never"),
		"work":     k.Queue(k.name, k.name).Work(ctx, func(context.Context, *client.Taken) error { return nil }),
		"transact": k.Transact(ctx, k.name, func(tx *client.Tx) error { _, err := tx.Produce(ctx, r); return err }),
	} {
		if !errors.Is(err, want) || ctx.Err() != nil {
			t.Errorf("%s: %v, want %v", way, err, want)
		}
	}
}

// Goal: the Go client works with each kind of authentication and the fewest ACLs. Method: produce, consume alone and in a group,
// a queue and a transaction; then a topic of somebody else, which must be denied. No secret is in the node's log.
func TestGoClientLogsIn(t *testing.T) {
	t.Parallel()
	m := newMint(t)
	w := newWorld(t, m.believed)
	password, token := w.addUser(t, "password"), m.token("token")
	for method, login := range map[string]remote.Option{
		"password": remote.WithPassword("password", password), "token": m.tokensOf("token"),
		"certificate": remote.WithTLS(w.certificateOf(t, "certificate")),
	} {
		ctx, k := within(t), w.newGoWorker(t, method, login)
		if me, err := k.WhoAmI(ctx); err != nil || me.User != method || me.Method != method || me.Super || me.Host != "127.0.0.1" {
			t.Errorf("%s is %+v, %v", method, me, err)
		}
		k.round(t, "one")
		check(t, k.group.Transact(ctx, method, func(tx *client.Tx) error {
			_, err := tx.Produce(ctx, client.Record{Topic: method, Value: []byte("two")})
			return err
		}))
		check(t, awaitValue(ctx, k.group.Poll, "two"))
		if _, err := k.Produce(ctx, client.Record{Topic: "another"}); !errors.Is(err, fault.TopicDenied) {
			t.Errorf("%s writes to another topic: %v", method, err)
		}
	}
	both := w.goClient(t, remote.WithTLS(w.certificateOf(t, "certificate")), remote.WithPassword("admin", adminPassword))
	if me, err := both.WhoAmI(within(t)); err != nil || me.User != "admin" || !me.Super {
		t.Errorf("a password beside a certificate: %+v, %v", me, err)
	}
	header, _, _ := strings.Cut(token, ".")
	for _, secret := range []string{password, adminPassword, header, "Basic "} {
		if strings.Contains(w.log.String(), secret) {
			t.Errorf("the log has %q", secret)
		}
	}
}

// Goal: what is open when a token or a certificate expires goes on with the next one, and the group does not wait for its old
// member. Method: the clock of the node passes the expiry between two rounds. The control is a client that keeps its token.
func TestGoClientRenews(t *testing.T) {
	t.Parallel()
	m := newMint(t)
	w := newWorld(t, m.believed)
	renewing := w.newGoWorker(t, "renewing", m.tokensOf("renewing"))
	renewing.round(t, "one")
	short := &world{ca: w.ca.Between(time.Now().Add(-time.Hour), time.Now().Add(tokenLife))}
	old, next, shown := short.certificateOf(t, "certified").Certificates, w.certificateOf(t, "certified").Certificates, atomic.Bool{}
	renewed := w.trust()
	renewed.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if shown.Swap(true) {
			return &next[0], nil
		}
		return &old[0], nil
	}
	certified := w.newGoWorker(t, "certified", remote.WithTLS(renewed))
	certified.round(t, "one")
	var frozen atomic.Pointer[string]
	keeping := w.newGoWorker(t, "keeping", remote.WithToken(func(context.Context) (string, error) {
		if token := frozen.Load(); token != nil {
			return *token, nil
		}
		return m.token("keeping"), nil
	}))
	keeping.round(t, "one")
	first, _ := renewing.group.Member()
	frozen.Store(new(m.token("keeping")))
	m.ahead.Store(int64(tokenLife + time.Second))
	renewing.round(t, "two")
	certified.round(t, "two")
	if me, err := certified.WhoAmI(within(t)); err != nil || me.Expires.Before(m.now()) {
		t.Errorf("the connection has outlived its certificate: %+v, %v", me, err)
	}
	if second, _ := renewing.group.Member(); second == first {
		t.Error("the membership has outlived its token")
	}
	keeping.refused(t, fault.AuthenticationFailed)
}

// Goal: a user who is deleted, or loses the ACLs, hears of it in every way of working and gets nothing that is written later.
// Method: both happen while producer, consumer and group are open and waiting.
func TestGoClientHearsOfLostRights(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	for name, want := range map[string]fault.Code{"deleted": fault.AuthenticationFailed, "denied": fault.TopicDenied} {
		ctx, k := within(t), w.newGoWorker(t, name, remote.WithPassword(name, w.addUser(t, name)))
		k.round(t, "one")
		if name == "deleted" {
			check(t, w.Client().DeleteUser(ctx, name))
		} else {
			_, err := w.Client().DeleteRules(ctx, access.Filter{Kind: access.Topic, Name: name})
			check(t, err)
		}
		_, err := w.Client().Produce(ctx, client.Record{Topic: name, Value: []byte("never")})
		check(t, err)
		k.refused(t, want)
	}
}

// Goal: Dial says at once what is wrong, and as what it is. Method: one mistake each, and a user without an ACL as the control.
func TestGoClientIsTold(t *testing.T) {
	t.Parallel()
	w, plain := newWorld(t), newWorld(t, func(c *cluster.Config) { c.Security.TLS = cluster.TLS{} })
	open := newWorld(t, func(c *cluster.Config) { c.Security = cluster.Security{} })
	other, err := certs.NewAuthority("another")
	check(t, err)
	foreign, misnamed := (&world{ca: other}).certificateOf(t, "alice"), w.trust()
	misnamed.ServerName = "elsewhere.test"
	forged := w.trust()
	forged.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &foreign.Certificates[0], nil }
	secure, alice := remote.WithTLS(w.trust()), remote.WithPassword("alice", w.addUser(t, "alice"))
	noToken := remote.WithToken(func(context.Context) (string, error) { return "", errors.New("the vault is shut") })
	type options = []remote.Option
	for name, c := range map[string]struct {
		at   *world
		with options
		code fault.Code
		says string
	}{
		"no rule":              {w, options{secure, alice}, fault.None, ""},
		"loopback":             {plain, options{remote.WithPassword("admin", adminPassword)}, fault.None, ""},
		"several addresses":    {nil, options{remote.WithTLS(&tls.Config{RootCAs: w.trust().RootCAs}), alice}, fault.None, ""},
		"wrong password":       {w, options{secure, remote.WithPassword("alice", "wrong")}, fault.AuthenticationFailed, "password"},
		"no login":             {w, options{secure}, fault.AuthenticationFailed, "requires authentication"},
		"no token":             {w, options{secure, noToken}, fault.AuthenticationFailed, "the vault is shut"},
		"forged certificate":   {w, options{remote.WithTLS(forged)}, fault.AuthenticationFailed, "rejected the client's certificate"},
		"plain at TLS":         {w, options{alice}, fault.AuthenticationFailed, "speaks TLS only"},
		"TLS at plain":         {plain, options{secure}, fault.Unreachable, "does not speak TLS"},
		"TLS where none asks":  {open, options{secure}, fault.Unreachable, "does not speak TLS"},
		"an unknown authority": {w, options{remote.WithTLS(foreign)}, fault.Unreachable, "the CA that signed"},
		"a wrong name":         {w, options{remote.WithTLS(misnamed)}, fault.Unreachable, "elsewhere.test"},
	} {
		addr := w.GRPCAddr() + "," + w.GRPCAddr()
		if c.at != nil {
			addr = c.at.GRPCAddr()
		}
		got, err := remote.Dial(within(t), addr, c.with...)
		if err == nil {
			check(t, got.Close())
		}
		if fault.CodeOf(err) != c.code || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%s: %v (%v), want %v with %q", name, err, fault.CodeOf(err), c.code, c.says)
		}
		if name == "a wrong name" && !errors.As(err, new(x509.HostnameError)) {
			t.Errorf("the error of TLS is not in %v", err)
		}
	}
	w.log.await(t, "plain_text")
}
