//go:build node || integration

package security

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
)

// routeRow says what one route of the HTTP listener takes. Names are those of rpcRow.
type routeRow struct {
	route, path, needs string
	lists              bool
}

var routeTable = []routeRow{
	{"/healthz", "/healthz", "anybody", false},
	{"/readyz", "/readyz", "anybody", false},
	{"/metrics", "/metrics", "describe cluster", false},
	{"/damage", "/damage", "describe cluster", false},
	{"/groups/{name}", "/groups/g@", "describe group g@", false},
	{"/apps", "/apps", "describe topic a@-", true},
	{"/apps/{name}", "/apps/a@", "describe topic a@-", false},
	{"/debug/pprof/{$}", "/debug/pprof/", "alter cluster", false},
	{"/debug/pprof/{name}", "/debug/pprof/threadcreate", "alter cluster", false},
	{"/debug/pprof/profile", "/debug/pprof/profile?seconds=0", "alter cluster", false},
	{"/debug/pprof/trace", "/debug/pprof/trace?seconds=0", "alter cluster", false},
}

// httpGet asks over a connection of its own, with HTTP/2.
func (w *world) httpGet(t *testing.T, c *tls.Config, authorization, path string) (*http.Response, string) {
	t.Helper()
	return w.httpAsk(t, c, authorization, "GET", path, "")
}

// httpAsk is httpGet with any method, and a body.
func (w *world) httpAsk(t *testing.T, c *tls.Config, authorization, method, path, sent string) (*http.Response, string) {
	t.Helper()
	way := &http.Transport{TLSClientConfig: c, ForceAttemptHTTP2: true}
	defer way.CloseIdleConnections()
	r, err := http.NewRequestWithContext(within(t), method, "https://"+w.HTTPAddr()+path, strings.NewReader(sent))
	check(t, err)
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	a, err := way.RoundTrip(r)
	check(t, err)
	body, err := io.ReadAll(a.Body)
	check(t, err)
	check(t, a.Body.Close())
	if a.ProtoMajor != 2 {
		t.Errorf("%s is answered with %s", path, a.Proto)
	}
	return a, string(body)
}

// describedRoutes are those of the OpenAPI document.
func (w *world) describedRoutes(t *testing.T) []string {
	t.Helper()
	_, body := w.httpGet(t, w.certificateOf(t, "reader"), "", "/api/openapi.json")
	var document struct {
		Mounted []string `json:"x-mounted"`
	}
	check(t, json.Unmarshal([]byte(body), &document))
	return document.Mounted
}

// Goal: every route needs authentication and the ACL of its row, and who lacks it does not learn what exists. Method: the routes
// are the promised ones. Each is asked for without authentication, without an ACL, and with its ACL, which is the control. Those
// of the registry, of SQL, of connectors and of mirrors have tables and tests of their own. Those of the OpenAPI document are asked
// for without authentication here, and without their ACLs in the packages that have them.
func TestHTTPEveryRoute(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	promised, err := os.ReadFile("../compatibility/testdata/promised_routes.txt")
	check(t, err)
	described := w.describedRoutes(t)
	for _, route := range described {
		method, path, _ := strings.Cut(strings.NewReplacer("{$}", "", "...}", "", "{", "", "}", "").Replace(route), " ")
		if a, body := w.httpAsk(t, w.trust(), "", method, path, ""); a.StatusCode != http.StatusUnauthorized {
			t.Errorf("%s without a login: %s %q", route, a.Status, body)
		}
	}
	for line := range strings.Lines(string(promised)) {
		if line[0] != '#' && !slices.Contains(described, strings.TrimSpace(line)) &&
			!slices.ContainsFunc(routeTable, func(r routeRow) bool { return "GET "+r.route+"\n" == line }) &&
			!slices.ContainsFunc(registryTable, func(r registryRow) bool { return r.route+"\n" == line }) &&
			!slices.ContainsFunc(connectRouteTable, func(r connectRouteRow) bool { return r.route+"\n" == line }) &&
			!slices.ContainsFunc(mirrorRouteTable, func(r mirrorRouteRow) bool { return r.route+"\n" == line }) &&
			!slices.ContainsFunc(sqlRouteTable, func(r sqlRouteRow) bool { return r.route+"\n" == line }) {
			t.Errorf("%q has no row: say who may ask for it", line)
		}
	}
	w.addTopic(t, "in")
	check(t, w.Client().SetGroupOffsets(within(t), "gthere", client.GroupOffset{TopicPartition: client.TopicPartition{Topic: "in"}}))
	w.runCounting(t, "athere")
	nobody := w.certificateOf(t, "nobody")
	for _, r := range routeTable {
		there, ghost := strings.ReplaceAll(r.path, "@", "there"), strings.ReplaceAll(r.path, "@", "ghost")
		a, body := w.httpGet(t, w.trust(), "", there)
		if r.needs == "anybody" {
			if body != "ok\n" && body != "unavailable\n" {
				t.Errorf("%s tells a stranger %q", there, body)
			}
			continue
		}
		if a.StatusCode != http.StatusUnauthorized || len(a.Header.Values("WWW-Authenticate")) != 2 || strings.Contains(body, "there") {
			t.Errorf("%s without a login: %s %v %q", there, a.Status, a.Header, body)
		}
		a, body = w.httpGet(t, nobody, "", there)
		_, other := w.httpGet(t, nobody, "", ghost)
		if r.lists && strings.Contains(body, "there") || !r.lists && a.StatusCode != http.StatusForbidden ||
			strings.ReplaceAll(body, "there", "ghost") != other {
			t.Errorf("%s without a rule: %s %q, and of what does not exist %q", there, a.Status, body, other)
		}
		user := strings.ReplaceAll(r.needs, " ", "-")
		check(t, w.Client().CreateRules(within(t), rpcRow{needs: r.needs}.rules(t, user, -1)...))
		want := http.StatusOK
		if strings.HasSuffix(there, "seconds=0") { // the process has one such profile at a time: it is enough to get as far as the form
			want = http.StatusBadRequest
		}
		if a, body = w.httpGet(t, w.certificateOf(t, user), "", there); a.StatusCode != want || r.lists && !strings.Contains(body, "there") {
			t.Errorf("%s with its rule: %s %q", there, a.Status, body)
		}
	}
}

// Goal: passwords and tokens authenticate at the HTTP listener, wrong ones do not, and the command line is nobody's to see.
// Method: one request each.
func TestHTTPLogins(t *testing.T) {
	t.Parallel()
	m := newMint(t)
	w := newWorld(t, m.believed)
	basic := func(user, password string) string {
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	}
	password := w.addUser(t, "scraper")
	w.allow(t, "scraper", access.Cluster, access.ClusterName, access.Describe)
	for _, c := range []struct {
		authorization, path string
		want                int
	}{
		{basic("scraper", password), "/metrics", http.StatusOK},
		{"Bearer " + m.token("scraper"), "/metrics", http.StatusOK},
		{basic("scraper", password), "/debug/pprof/heap", http.StatusForbidden},
		{basic("scraper", "wrong"), "/metrics", http.StatusUnauthorized},
		{"Bearer x" + m.token("scraper"), "/metrics", http.StatusUnauthorized},
		{"Digest " + password, "/metrics", http.StatusUnauthorized},
		{basic("scraper", "wrong"), "/healthz", http.StatusOK},
		{basic("admin", adminPassword), "/debug/pprof/cmdline", http.StatusNotFound},
	} {
		if a, body := w.httpGet(t, w.trust(), c.authorization, c.path); a.StatusCode != c.want || strings.Contains(body, password) {
			t.Errorf("%s with %.12s: %s %.200q, want %d", c.path, c.authorization, a.Status, body, c.want)
		}
	}
}
