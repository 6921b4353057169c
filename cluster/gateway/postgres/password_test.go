//go:build node || integration

package postgres_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/proto/access"
)

// Goal: a password that SASLprep changes works for a client that normalizes it, and as typed on the other listeners, until it is
// replaced. Method: the admin's password and those set by the Go client and by HTTP, with pgx, franz-go and HTTP.
func TestNormalizedPasswords(t *testing.T) {
	t.Parallel()
	const spaced, accented, free = "a long\u00a0password", "a long cafe\u0301 password", "127.0.0.1:0"
	node := startNode(t, cluster.Config{Postgres: free, Kafka: free, HTTP: free, Security: cluster.Security{AdminPassword: spaced}})
	request := func(user, password, method, path, body string) int {
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+node.HTTPAddr()+"/api/v1/"+path, strings.NewReader(body))
		ok(t, err)
		r.Close = true
		r.SetBasicAuth(user, password)
		r.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(r)
		ok(t, err)
		ok(t, response.Body.Close())
		return response.StatusCode
	}
	accepting := func(user, password string) (listeners []string) {
		config, err := pgconn.ParseConfig("postgres://" + node.PostgresAddr() + "?sslmode=disable")
		ok(t, err)
		config.User, config.Password = user, password
		if conn, err := pgconn.ConnectConfig(t.Context(), config); err == nil {
			ok(t, conn.Close(t.Context()))
			listeners = append(listeners, "postgres")
		}
		cl, err := kgo.NewClient(kgo.SeedBrokers(node.KafkaAddr()), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()))
		ok(t, err)
		defer cl.Close()
		if cl.Ping(t.Context()) == nil {
			listeners = append(listeners, "kafka")
		}
		if request(user, password, http.MethodGet, "topics", "") == http.StatusOK {
			listeners = append(listeners, "http")
		}
		return listeners
	}
	const all = "[postgres kafka http]"
	equal(t, accepting("admin", spaced), all)
	ok(t, node.Client().SetPassword(t.Context(), "ann", spaced))
	equal(t, accepting("ann", spaced), all)
	equal(t, accepting("ann", "a long password"), "[postgres]")
	equal(t, request("admin", spaced, http.MethodPost, "users", fmt.Sprintf(`{"name":"bob","password":"%s"}`, accented)), "204")
	equal(t, accepting("bob", accented), all)
	equal(t, accepting("bob", spaced), "[]")

	users, err := node.Client().Users(t.Context())
	ok(t, err)
	equal(t, len(users), "2")
	ok(t, node.Client().SetPassword(t.Context(), "ann", "another password"))
	equal(t, accepting("ann", spaced), "[]")
	ok(t, node.Client().SetPassword(t.Context(), "bob", accented, access.ScramSHA512))
	equal(t, accepting("bob", accented), "[http]")
}
