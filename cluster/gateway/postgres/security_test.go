//go:build node || integration

package postgres_test

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/security/login/logintest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: each kind of credential authenticates over TLS, and nothing else does. Method: connection strings with the user that they
// become, or their SQLSTATE.
func TestAuthentication(t *testing.T) {
	t.Parallel()
	keys, issuer := harness.NewKeys(t), logintest.NewFileIssuer(t)
	node := startNode(t, cluster.Config{Postgres: "127.0.0.1:0", Security: cluster.Security{
		PostgresTLS: cluster.TLS{Cert: keys.Cert, Key: keys.Key, ClientCA: keys.CA}, AdminPassword: keys.Admin,
		OAuth:            cluster.OAuth{Issuer: issuer.URL, Audience: logintest.Audience, Keys: issuer.Keys},
		CertificateNames: []string{harness.CommonName},
	}})
	ok(t, node.Client().SetPassword(t.Context(), "ann", "anns-password"))
	ok(t, node.Client().SetPassword(t.Context(), "old", "olds-password", access.ScramSHA512))
	cert, key := keys.Client("cy")
	certified := fmt.Sprintf(" sslcert=%s sslkey=%s", cert, key)
	host, port, _ := net.SplitHostPort(node.PostgresAddr())
	for _, c := range [][2]string{
		{"user=ann password=anns-password", "[[ann]]"},
		{"user=ann password=anns-password sslnegotiation=direct max_protocol_version=latest", "[[ann]]"},
		{"user=ann password=anns-password sslmode=disable", "28000"},
		{"user=admin password=anns-password", "28P01"},
		{"user=nobody password=anns-password", "28P01"},
		{"user=old password=olds-password options='-c millstream.auth=password'", "[[old]]"},
		{"user=old password=wrong millstream.auth=password", "28P01"},
		{"user=admin millstream.auth=none", "28000"},
		{"user=admin millstream.auth=token password=" + issuer.Token("tom", time.Hour), "[[tom]]"},
		{"user=tom millstream.auth=token password=" + issuer.Token("tom", -time.Hour), "28P01"},
		{"user=cy" + certified, "[[cy]]"},
		{"user=admin password=wrong" + certified, "28P01"},
	} {
		conn, err := pgx.Connect(t.Context(), fmt.Sprintf("host=%s port=%s sslmode=verify-full sslrootcert=%s %s", host, port, keys.CA, c[0]))
		got := sqlstate(err)
		if err == nil {
			got = collect(t, conn, "SELECT current_user")
			ok(t, conn.Close(t.Context()))
		}
		if got != c[1] {
			t.Errorf("%.80s: %s, want %s", c[0], got, c[1])
		}
	}
}

// Goal: ACLs, quotas and revocation apply as on the other listeners. Method: in fake time, a user gains and loses permissions, gets a
// quota, and is deleted.
func TestAuthorization(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const password = "a-long-enough-password"
		g := listen(t)
		admin := startNode(t, cluster.Config{PostgresListener: g, Security: cluster.Security{AdminPassword: password}}).Client()
		ok(t, admin.SetPassword(t.Context(), "ann", password))
		config := &g.config().Config
		config.Password = password
		ann := connect(t, config)
		config.User = "admin"
		connect(t, config).ask("CREATE STREAM notes (body text DEFAULT repeat('x', 20000)) WITH (PARTITIONS = 1)", "NOTICE | CREATE STREAM | I")
		config.RuntimeParams["millstream.auth"] = "password" // a pipe is neither encrypted nor loopback
		_, err := pgconn.ConnectConfig(t.Context(), config)
		equal(t, sqlstate(err), "28000")

		const list = "SELECT relname FROM pg_class WHERE relnamespace = 2200"
		ann.ask(list, "(relname:19) | SELECT 0 | I")
		ok(t, admin.CreateRules(t.Context(), harness.Rules("ann", access.Topic, "notes", access.Write, access.Describe)...))
		ann.ask("COPY notes FROM STDIN", "CopyInResponse")
		_, err = admin.DeleteRules(t.Context(), access.Filter{Principal: access.UserPrefix + "ann", Operation: access.Write})
		ok(t, err)
		ann.send(messages{copyData("too late\n"), &pgproto3.CopyDone{}})
		ann.expect("ERROR 42501@6 | I")
		ann.ask("COPY notes FROM STDIN", "ERROR 42501@6 | I")
		ok(t, admin.CreateRules(t.Context(), harness.Rules("ann", access.Topic, "notes", access.Write)...))
		ann.ask(list, "(relname:19) | [notes] | SELECT 1 | I")
		ann.ask("SELECT * FROM notes", "ERROR 42501@15 | I")
		ok(t, admin.CreateRules(t.Context(), harness.Rules("ann", access.Topic, "notes", access.Read)...))
		ann.send(synced(parse("s", "SELECT * FROM notes"), bind("", "s", 0), execute("", 0)))
		ann.expect("Parse | Bind | SELECT 0 | I")

		ok(t, admin.AlterQuotas(t.Context(), access.QuotaChange{
			Entity: access.Entity{User: access.Party{Name: "ann"}}, Set: map[string]float64{access.ProduceBytes: 1000, access.FetchBytes: 1000},
		}))
		loading := time.Now()
		for range 2 { // a few bytes of data, and a large record
			ann.ask("COPY notes FROM STDIN (DEFAULT 'D')", "CopyInResponse")
			ann.send(messages{copyData("D\n"), &pgproto3.CopyDone{}})
			ann.expect("COPY 1 | I")
		}
		equal(t, time.Since(loading) > 5*time.Second, "true")
		long := strings.Repeat("x", 20_000)
		for text, want := range map[string]string{
			"INSERT INTO notes VALUES ('" + long + "')": "INSERT 0 1 | I", "SELECT '" + long + "' AS a": "(a:25) | [" + long + "] | SELECT 1 | I",
		} {
			began := time.Now()
			ann.ask(text, want)
			ann.ask(text, want)
			equal(t, time.Since(began) > 5*time.Second, "true")
		}

		_, err = admin.DeleteRules(t.Context(), access.Filter{Principal: access.UserPrefix + "ann", Operation: access.Read})
		ok(t, err)
		ann.send(synced(bind("", "s", 0), execute("", 0)))
		ann.expect("Bind | ERROR 42501 | I")
		ok(t, admin.DeleteUser(t.Context(), "ann"))
		ann.expect("FATAL 28P01 | closed")
	})
}

// Goal: the listener needs SQL, and security beyond loopback. Method: validate configurations, which opens nothing.
func TestInvalidConfigurations(t *testing.T) {
	for want, c := range map[string]cluster.Config{
		"set Config.SQL":      {Postgres: "127.0.0.1:0"},
		"no TLS and no login": {Postgres: "0.0.0.0:0", SQL: &statements.Config{}},
	} {
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q is not in %v", want, err)
		}
	}
}
