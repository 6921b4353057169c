//go:build node || integration

package icebergapi_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	password = "of this test alone"
	rest     = "/iceberg/v1/"
	tables   = "/api/v1/iceberg/tables"
)

// bearer sends a user's password as a token below /iceberg, as readers do, and with basic authentication elsewhere.
type bearer string

func (u bearer) RoundTrip(q *http.Request) (*http.Response, error) {
	q = q.Clone(q.Context())
	if q.SetBasicAuth(string(u), password); strings.HasPrefix(q.URL.Path, rest) {
		q.Header.Set("Authorization", "Bearer "+string(u)+":"+password)
	}
	return http.DefaultTransport.RoundTrip(q)
}

type site struct {
	*cluster.Member
	t    *testing.T
	user bearer
}

func config() cluster.Config {
	return cluster.Config{HTTP: "127.0.0.1:0", Connect: &worker.Config{Plugins: []connect.Plugin{clustertest.TableSink()}}}
}

func (s site) ok(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// write creates a connector, and a record in each of its topics.
func (s site) write(connector, topics, table string) {
	for topic := range strings.SplitSeq(topics, ",") {
		_, err := s.Client().EnsureTopic(s.t.Context(), client.NewTopic{Name: topic, Partitions: 1})
		s.ok(err)
		_, err = s.Client().Produce(s.t.Context(), client.Record{Topic: topic, Value: []byte("1")})
		s.ok(err)
	}
	_, err := s.Connect().Create(s.t.Context(), caller.Who{}, report.Create{Name: connector, Config: map[string]string{
		"connector.class": iceberg.SinkName, "topics": topics, "table": table,
	}})
	s.ok(err)
}

// try sends a request such as "GET /path", and compares its response. The node's own routes are checked against its OpenAPI document.
func (s site) try(request string, status int, parts ...string) (string, error) {
	method, path, _ := strings.Cut(request, " ")
	base, c := "http://"+s.HTTPAddr(), &http.Client{Transport: s.user}
	if strings.HasPrefix(path, tables) {
		c = routertest.Client(s.t, base, s.user)
	}
	q, err := http.NewRequestWithContext(s.t.Context(), method, base+path, nil)
	s.ok(err)
	r, err := c.Do(q)
	s.ok(err)
	body, err := io.ReadAll(r.Body)
	s.ok(errors.Join(err, r.Body.Close()))
	if r.StatusCode != status || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(string(body), part) }) {
		return "", fmt.Errorf("%s: got %d %.3000s, want %d with %q", request, r.StatusCode, body, status, parts)
	}
	return string(body), nil
}

func (s site) is(request string, status int, parts ...string) string {
	s.t.Helper()
	body, err := s.try(request, status, parts...)
	s.ok(err)
	return body
}

func (s site) becomes(request string, parts ...string) {
	s.t.Helper()
	clustertest.Eventually(s.t, func() error {
		_, err := s.try(request, http.StatusOK, parts...)
		return err
	})
}

// Goal: every node serves a table as the specification says, in plaintext although the cluster encrypts, and refuses writes. Method: three
// nodes on one folder, and a connector whose name has a dot.
func TestCatalog(t *testing.T) {
	c := config()
	c.ObjectStore = cluster.ObjectStore{URL: t.TempDir(), KeyFile: keyFile(t)}
	nodes := clustertest.StartThree(t, c)
	site{Member: nodes[0], t: t}.write("my.lake", "shop.orders", "")
	for _, node := range nodes {
		s := site{Member: node, t: t}
		s.becomes("GET "+tables, `"rows":1`, `"bytes":10`)
		s.is("GET "+rest+"config?warehouse=", 200, `"endpoints":["GET /v1/{prefix}/namespaces"`, `"overrides":{}`)
		s.is("GET "+rest+"namespaces", 200, `{"namespaces":[["my.lake"]]}`)
		s.is("GET "+rest+"namespaces?parent=my.lake", 200, `{"namespaces":[]}`)
		s.is("GET "+rest+"namespaces/my%1Flake/tables", 200, `[{"namespace":["my.lake"],"name":"shop.orders"}]`)
		s.is("HEAD "+rest+"namespaces/my.lake", 204)
		s.is("HEAD "+rest+"namespaces/my.lake/tables/shop.orders", 204)
		s.is("GET "+rest+"namespaces/other", 404, "NoSuchNamespaceException")
		s.is("GET "+rest+"namespaces/my.lake/tables/other", 404, "NoSuchTableException", `"code":404`)
		s.is("DELETE "+rest+"namespaces/my.lake/tables/shop.orders", 403, "read-only")
		s.is("GET /metrics", 200, `millstream_iceberg_table_rows{connector="my.lake",table="shop.orders"} 1`,
			"millstream_iceberg_table_last_commit_timestamp_seconds{")
		var loaded struct {
			File     string          `json:"metadata-location"`
			Metadata json.RawMessage `json:"metadata"`
		}
		s.ok(json.Unmarshal([]byte(s.is("GET "+rest+"namespaces/my.lake/tables/shop.orders", 200, `"config":{}`)), &loaded))
		if stored, err := os.ReadFile(strings.TrimPrefix(loaded.File, "file://")); err != nil || string(stored) != string(loaded.Metadata) {
			t.Errorf("%s is not what was served: %v", loaded.File, err)
		}
	}
	s := site{Member: nodes[1], t: t}
	s.becomes("GET /metrics/cluster", `group="connect-my.lake"`) // for the alert on stale tables
	s.is("GET "+tables+"/my.lake/shop.orders?base=https://proxy/ms/", 200, "day(ms_timestamp)", "timestamptz", "'https://proxy/ms/iceberg'")
	s.is("GET "+tables+"/my.lake/shop.orders?base=http://a'b", 400, "not the URL")
	s.ok(os.RemoveAll(filepath.Join(c.ObjectStore.URL, "iceberg")))
	s.is("GET "+rest+"namespaces/my.lake/tables/shop.orders", 503, "does not exist")
	s.is("GET "+tables+"/my.lake/shop.orders", 200, `"problem":"object file://`)
}

func keyFile(t *testing.T) string {
	name := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(name, []byte(encrypted.NewKey().Line()), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// Goal: a table needs Read on all its topics, and its removal Delete and a connector that does not run. Method: a user who gains one ACL
// after the other, at a node without an object store.
func TestPermissions(t *testing.T) {
	c := config()
	c.Security.AdminPassword = password
	admin := site{clustertest.Start(t, c), t, "admin"}
	ann, both := site{admin.Member, t, "ann"}, "namespaces/lake/tables/both"
	allow := func(topic string, op access.Operation) {
		admin.ok(admin.Client().CreateRules(t.Context(), harness.Rules("ann", access.Topic, topic, op)...))
	}
	ann.is("GET "+rest+"config", 401, "NotAuthorizedException", "USER:PASSWORD")
	admin.ok(admin.Client().SetPassword(t.Context(), "ann", password))
	admin.write("lake", "a,b", "both")
	admin.becomes("GET "+tables, `"rows":2`)

	allow("a", access.Read)
	ann.becomes("GET "+rest+"namespaces", `{"namespaces":[]}`)
	ann.is("GET "+tables, 200, `{"tables":[]}`)
	for _, request := range []string{
		"GET " + rest + "namespaces/lake", "GET " + rest + "namespaces/lake/tables", "GET " + rest + both, "HEAD " + rest + both,
		"GET " + tables + "/lake/both", "DELETE " + tables + "/lake/both",
	} {
		ann.is(request, 404)
	}
	allow("b", access.Read)
	ann.is("GET "+rest+both, 200, `"current-snapshot-id":2`)
	ann.is("GET "+tables+"/lake/both", 200, "TOKEN 'USER:PASSWORD'")

	allow("a", access.Delete)
	ann.is("DELETE "+tables+"/lake/both", 403)
	allow("b", access.Delete)
	ann.is("DELETE "+tables+"/lake/both", 403, "millstream connect stop lake")
	_, err := admin.Connect().Delete(t.Context(), caller.Who{}, "lake", false)
	admin.ok(err)
	ann.is("GET "+rest+both, 200)
	ann.is("DELETE "+tables+"/lake/both?uuid=other", 412)
	ann.is("DELETE "+tables+"/lake/both", 200, `"files":5`)
	admin.is("GET "+tables, 200, `{"tables":[]}`)
	admin.becomes("GET /api/v1/topics/"+audit.Topic+"/records?from=earliest", "remove table", "lake.both")
	if _, err := os.Stat(filepath.Join(admin.DataDir(), "objects", "iceberg")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("files are left: %v", err)
	}
}

// Goal: a copy of a cluster leaves the original's tables alone, also those without a connector. Method: a copied data directory.
func TestRemovalInACopy(t *testing.T) {
	c := config()
	c.DataDir, c.ObjectStore.URL = t.TempDir(), t.TempDir()
	original := site{Member: clustertest.StartRestartable(t, c).Member, t: t}
	original.write("lake", "orders", "")
	original.becomes("GET "+tables, `"rows":1`)
	_, err := original.Connect().Delete(t.Context(), caller.Who{}, "lake", false)
	original.ok(errors.Join(err, original.Close()))
	copied := t.TempDir()
	original.ok(os.CopyFS(copied, os.DirFS(c.DataDir)))
	c.DataDir = copied
	s := site{Member: clustertest.Start(t, c), t: t}
	s.is("DELETE "+tables+"/lake/orders", 403, "copied data directories")
	s.is("GET "+rest+"namespaces/lake/tables/orders", 200)
}
