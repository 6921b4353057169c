//go:build node || integration

package remote_test

import (
	"context"
	"errors"
	"net"
	"reflect"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: users, ACLs and quotas are managed alike in the process and over a connection. Method: each is made, listed, changed and
// removed on a node without authentication, with one mistake each.
func TestAccess(t *testing.T) {
	forEach(t, cluster.Config{}, func(w *world) {
		ctx, c := within(w.t), w.client()
		is := func(what string, got any, err error, want any) {
			w.t.Helper()
			if err != nil || !reflect.DeepEqual(got, want) {
				w.t.Errorf("%s: %+v, %v, want %+v", what, got, err, want)
			}
		}
		me, err := c.WhoAmI(ctx)
		is("who", []any{me.User, me.Super}, err, []any{access.Anonymous, true})

		err = errors.Join(c.SetPassword(ctx, "alice", "old"), c.SetPassword(ctx, "alice", "new", access.ScramSHA512))
		users, listed := c.Users(ctx)
		only512 := []access.Password{{Mechanism: access.ScramSHA512, Iterations: access.DefaultIterations}}
		is("users", users, errors.Join(err, listed), []access.User{{Name: "alice", Passwords: only512}})
		is("an empty password", fault.CodeOf(c.SetPassword(ctx, "bob", "")), nil, fault.UnacceptableCredential)
		err = c.DeleteUser(ctx, "alice")
		is("deleted twice", fault.CodeOf(c.DeleteUser(ctx, "alice")), err, fault.ResourceNotFound)

		rule := access.Rule{
			Principal: "User:alice", Host: "10.0.0.1", Permission: access.Allow, Operation: access.Write, Kind: access.Topic, Name: "or",
			Pattern: access.Prefixed,
		}
		is("a rule and half a one", fault.CodeOf(c.CreateRules(ctx, rule, access.Rule{Name: "x"})), nil, fault.InvalidRequest)
		rules, err := c.Rules(ctx, access.Filter{Name: "orders", Pattern: access.Matching})
		is("rules", rules, err, []access.Rule{rule})
		why, err := c.Explain(ctx, access.Question{
			User: "alice", Host: "10.0.0.1", Operation: access.Describe, Resource: access.Resource{Kind: access.Topic, Name: "orders"},
		})
		is("why", []any{why.Allowed, why.Rule}, err, []any{true, &rule})
		rules, err = c.DeleteRules(ctx, access.Filter{Principal: "User:bob"}, access.Filter{Kind: access.Topic}, access.Filter{})
		is("deleted rules", rules, err, []access.Rule{rule})

		of := access.Entity{User: access.Party{Name: "alice"}, ClientID: access.Party{Default: true}}
		both := map[string]float64{access.ProduceBytes: 5, access.FetchBytes: 7}
		err = errors.Join(c.AlterQuotas(ctx, access.QuotaChange{Entity: of, Set: both}),
			c.AlterQuotas(ctx, access.QuotaChange{Entity: of, Remove: []string{access.FetchBytes}}))
		quotas, listed := c.Quotas(ctx)
		is("quotas", quotas, errors.Join(err, listed), []access.Quota{{Entity: of, Limits: map[string]float64{access.ProduceBytes: 5}}})
		err = c.AlterQuotas(ctx, access.QuotaChange{Entity: of, Set: map[string]float64{"speed": 1}})
		is("an unknown limit", fault.CodeOf(err), nil, fault.InvalidRequest)
	})
}

// distant is a connection that seems to lead to another machine, and tells when it is written to.
type distant struct {
	net.Conn
	wrote func()
}

func (distant) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 7070} }

func (d distant) Write(b []byte) (int, error) {
	d.wrote()
	return d.Conn.Write(b)
}

// Goal: neither a password nor a token leaves this machine in plain text. Method: a connection to a node here that says it is
// elsewhere: not a byte is written to it. The control is a client without a secret.
func TestNoSecretInPlainText(t *testing.T) {
	t.Parallel()
	w := &world{t: t}
	w.start(cluster.Config{GRPC: ":0"})
	for name, login := range map[string]remote.Option{
		"password": remote.WithPassword("alice", "secret"), "none": remote.WithClientID("nobody"),
		"token": remote.WithToken(func(context.Context) (string, error) { return "secret", nil }),
	} {
		c, err := remote.Dial(within(t), w.member.GRPCAddr(), login, remote.WithDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
			return distant{conn, func() {
				if name != "none" {
					t.Errorf("with a %s something is sent", name)
				}
			}}, err
		}))
		switch {
		case name == "none" && err == nil:
			w.keep(c)
		case name == "none" || !errors.Is(err, fault.AuthenticationFailed) || !strings.Contains(err.Error(), "connect with TLS"):
			t.Errorf("%s: %v", name, err)
		}
	}
}
