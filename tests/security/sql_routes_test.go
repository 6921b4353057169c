//go:build node || integration

package security

import (
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
)

// sqlRouteRow is a route of SQL, a body for it, and what that takes. Statements have their own permissions: these rows show that
// each route tells the engine the caller.
type sqlRouteRow struct{ route, body, needs string }

var sqlRouteTable = []sqlRouteRow{
	{"POST /ksql", "INSERT INTO sthere VALUES (1);", "write topic s@"},
	{"POST /query", "SELECT * FROM sthere;", "read topic s@"},
	{"POST /query-stream", "SELECT * FROM sthere;", "read topic s@"},
	{"POST /inserts-stream", `{"target":"sthere"}` + "\n" + `{"n":2}`, "write topic s@"},
	{"POST /close-query", `{"queryId":"none"}`, aLogin},
	{"GET /api/v1/sql/catalog", "", aLogin},
	{"POST /api/v1/sql/parse", `{"sql":"SELECT 1"}`, aLogin},
	{"GET /info", "", aLogin},
	{"GET /healthcheck", "", "anybody"},
}

// Goal: every route of SQL needs authentication and the ACL of its row. Method: each is asked for without authentication, without
// an ACL, and with its ACL, which is the control.
func TestSQLEveryRoute(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(c *cluster.Config) { c.SQL = &statements.Config{} })
	admin := "Basic " + base64.StdEncoding.EncodeToString([]byte("admin:"+adminPassword))
	if a, body := w.httpAsk(t, w.trust(), admin, "POST", "/ksql", "CREATE STREAM sthere (n INT) WITH (PARTITIONS = 1)"); a.StatusCode != 200 {
		t.Fatalf("%s %q", a.Status, body)
	}
	nobody := w.certificateOf(t, "nobody")
	for _, r := range sqlRouteTable {
		method, path, _ := strings.Cut(r.route, " ")
		a, body := w.httpAsk(t, w.trust(), "", method, path, r.body)
		if (a.StatusCode == http.StatusUnauthorized) == (r.needs == "anybody") {
			t.Errorf("%s without a login: %s %q", r.route, a.Status, body)
		}
		a, body = w.httpAsk(t, nobody, "", method, path, r.body)
		if !strings.Contains(r.needs, "topic") {
			if a.StatusCode == http.StatusUnauthorized {
				t.Errorf("%s with a login: %s %q", r.route, a.Status, body)
			}
			continue
		}
		if a.StatusCode/100 != 4 {
			t.Errorf("%s without a rule: %s %q", r.route, a.Status, body)
		}
		user := path[1:]
		check(t, w.Client().CreateRules(within(t), rpcRow{needs: r.needs}.rules(t, user, -1)...))
		if a, body = w.httpAsk(t, w.certificateOf(t, user), "", method, path, r.body); a.StatusCode != 200 || strings.Contains(body, "error") {
			t.Errorf("%s with its rule: %s %q", r.route, a.Status, body)
		}
	}
}
