//go:build integration

package backups

import (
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
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/harness"
)

func request(t *testing.T, c *http.Client, method, url, body string) (int, string) {
	t.Helper()
	q, err := http.NewRequestWithContext(within(t), method, url, strings.NewReader(body))
	check(t, err)
	r, err := c.Do(q)
	check(t, err)
	text, err := io.ReadAll(r.Body)
	check(t, errors.Join(err, r.Body.Close()))
	return r.StatusCode, string(text)
}

const password = "of this test alone"

// user authenticates requests.
type user string

func (u user) RoundTrip(q *http.Request) (*http.Response, error) {
	q = q.Clone(q.Context())
	q.SetBasicAuth(string(u), password)
	return http.DefaultTransport.RoundTrip(q)
}

// Goal: the routes need alter on the cluster, and reach only configured locations. Method: a user with all rights to topics, before
// and after that ACL; folders of this test. The responses are checked against the OpenAPI document.
func TestRoutes(t *testing.T) {
	t.Parallel()
	ctx, dir := within(t), t.TempDir()
	allowed := filepath.Join(dir, "backups")
	m := start(t, cluster.Config{Backup: backup.Config{URL: allowed}, Security: cluster.Security{AdminPassword: password}}, 1)[0]
	_, err := m.Client().CreateTopic(ctx, client.NewTopic{Name: "log"})
	check(t, errors.Join(err, m.Client().SetPassword(ctx, "ann", password), m.Client().CreateRules(ctx, slices.Concat(
		harness.Rules("ann", access.Topic, "*", access.All), harness.Rules("ann", access.Cluster, access.ClusterName, access.Describe))...)))
	base := "http://" + m.HTTPAddr()
	c := routertest.Client(t, base, user("ann"))
	both := func(url, want string) {
		t.Helper()
		for _, route := range [][2]string{{"", `{"url":%q}`}, {"/restore", `{"url":%q,"topic":"log","as":"copy"}`}} {
			status, body := request(t, c, http.MethodPost, base+"/api/v1/backups"+route[0], fmt.Sprintf(route[1], url))
			if !strings.Contains(body, want) {
				t.Errorf("%q with %s: %d %s", route[0], url, status, body)
			}
		}
	}
	both(allowed, fault.ClusterDenied.Reason())
	check(t, m.Client().CreateRules(ctx, harness.Rules("ann", access.Cluster, access.ClusterName, access.Alter)...))
	for _, url := range []string{dir, allowed + "2", allowed + "/../other", "file://" + allowed + "/%2e%2e/other"} {
		both(url, fault.PolicyViolation.Reason())
	}
	if written, err := os.ReadDir(dir); err != nil || len(written) > 0 {
		t.Fatalf("refused requests have written %v (%v)", written, err)
	}
	both(allowed+"/daily", `"backup":{"id"`)
}
