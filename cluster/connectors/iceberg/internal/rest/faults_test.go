package rest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect"
)

var draft = iceberg.Draft{Fields: []iceberg.Field{{ID: 1, Name: "id", Required: true, Type: iceberg.Type{Kind: iceberg.Long}}}}

// serve starts a mock with handlers by pattern, and returns its URL.
func serve(t *testing.T, routes map[string]http.HandlerFunc) string {
	mux := http.NewServeMux()
	for pattern, handler := range routes {
		mux.Handle(pattern, handler)
	}
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

func reject(status int, kind string) http.HandlerFunc {
	return respond(status, fmt.Sprintf(`{"error":{"type":%q,"message":"why","code":%d}}`, kind, status))
}

func respondWith(m *iceberg.Metadata) http.HandlerFunc {
	text, _ := json.Marshal(object{"metadata": m})
	return respond(http.StatusOK, string(text))
}

func open(t *testing.T, task connect.Task) *catalog {
	t.Helper()
	c, err := Open(t.Context(), task)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c.(*catalog)
}

// Goal: a commit is sent once, and counts as rejected only if that is certain. Method: a mock with one fault at a time, on a connection
// that was used before, since net/http repeats requests only there.
func TestOutcomesOfCommit(t *testing.T) {
	base := &iceberg.Table{Name: iceberg.Name{Namespace: "n", Table: "t"}, Metadata: iceberg.NewMetadata(draft, "u", "l", 1)}
	change := iceberg.Change{Snapshot: &iceberg.Snapshot{ID: 7}}
	before, after, conflict := respondWith(base.Metadata), respondWith(base.Apply(change, 2)), reject(409, "CommitFailedException")
	silent := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	for name, c := range map[string]struct {
		commit, load http.HandlerFunc
		want         error // nil: the outcome is unknown
		says         string
	}{
		"conflict":            {conflict, before, iceberg.ErrConflict, "why"},
		"dropped table":       {reject(404, "NoSuchTableException"), before, iceberg.ErrNoTable, "n.t"},
		"repeated by a proxy": {conflict, after, nil, "has applied"},
		"unconfirmed":         {conflict, respond(503, ""), nil, "503"},
		"a proxy's 409":       {respond(409, "<html>"), before, nil, "409"},
		"a proxy's 404":       {respond(404, "<html>"), before, nil, keyURI},
		"missing file":        {reject(404, "NotFoundException"), before, nil, "404"},
		"unknown state":       {reject(500, "CommitStateUnknownException"), before, nil, "500"},
		"expired token":       {reject(401, "NotAuthorizedException"), before, nil, keyCredential},
		"dropped response":    {func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }, before, nil, "EOF"},
		"no response":         {silent, before, nil, "no complete response"},
		"a page":              {respond(200, "<html>"), before, nil, "not that of a REST catalog"},
		"ignored":             {before, before, nil, "without it"},
		"huge":                {respond(200, strings.Repeat(" ", 65<<20)), before, nil, "MiB"},
	} {
		var commits atomic.Int32
		uri := serve(t, map[string]http.HandlerFunc{
			"POST /v1/oauth/tokens": grant(new(atomic.Int32)), "GET /v1/config": respond(200, "{}"), "GET /v1/namespaces/n/tables/t": c.load,
			"POST /v1/namespaces/n/tables/t": func(w http.ResponseWriter, r *http.Request) {
				commits.Add(1)
				_, _ = io.Copy(io.Discard, r.Body)
				c.commit(w, r)
			},
		})
		catalog := open(t, newTask(t, connect.Config{keyURI: uri, keyCredential: "ann:hush-secret"}))
		if name == "no response" {
			catalog.timeout = 300 * time.Millisecond
		}
		_, err := catalog.Commit(t.Context(), base, change)
		definite := errors.Is(err, iceberg.ErrConflict) || errors.Is(err, iceberg.ErrNoTable)
		if err == nil || definite != (c.want != nil) || definite && !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.says) ||
			commits.Load() > 1 {
			t.Errorf("%s: %d requests, %v", name, commits.Load(), err)
		}
	}
}

// grant is a token endpoint, whose tokens are numbered and last 100 seconds.
func grant(issued *atomic.Int32) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.PostFormValue("client_id") != "ann" || r.PostFormValue("client_secret") != "hush-secret" || r.PostFormValue("scope") != "catalog" {
			respond(401, `{"error":"invalid_client","error_description":"`+r.PostFormValue("client_secret")+`"}`)(w, r)
			return
		}
		respond(200, fmt.Sprintf(`{"access_token":"hush-%d","expires_in":100}`, issued.Add(1)))(w, r)
	}
}

// Goal: a token is reused, and renewed before its end and after a rejection. Method: a mock that takes only the newest token.
func TestTokens(t *testing.T) {
	var issued atomic.Int32
	uri := serve(t, map[string]http.HandlerFunc{"POST /token": grant(&issued), "GET /v1/": func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != fmt.Sprint("Bearer hush-", issued.Load()) {
			w.WriteHeader(http.StatusUnauthorized)
		}
		_, _ = io.WriteString(w, "{}")
	}})
	task, now := newTask(t, connect.Config{keyURI: uri, keyCredential: "ann:hush-secret\n", keyTokenServer: uri + "/token"}), time.Now()
	task.Now = func() time.Time { return now }
	c := open(t, task)
	for _, step := range []struct {
		passes        time.Duration
		revoked, want int32
	}{{70 * time.Second, 0, 1}, {15 * time.Second, 0, 2}, {0, 1, 4}} {
		now = now.Add(step.passes)
		issued.Add(step.revoked)
		if err := c.get(t.Context(), c.namespaces, nil); err != nil || issued.Load() != step.want {
			t.Errorf("%+v: %d tokens, %v", step, issued.Load(), err)
		}
	}
}

// Goal: Check names the setting to correct and shows no secret, and no request reaches a server that the settings do not name. Method:
// mocks that repeat secrets, or point to a second mock.
func TestCheck(t *testing.T) {
	other := serve(t, map[string]http.HandlerFunc{"/": func(_ http.ResponseWriter, r *http.Request) { t.Errorf("followed to %s", r.URL) }})
	redirect := http.RedirectHandler(other, http.StatusTemporaryRedirect).ServeHTTP
	echo := func(w http.ResponseWriter, r *http.Request) {
		reject(401, r.Header.Get("Authorization")+r.Header.Get("X-Key"))(w, r)
	}
	for name, c := range map[string]struct {
		credential string
		handler    http.HandlerFunc
		blamed     string
	}{
		"repeated secrets": {"ann:hush-secret", echo, keyCredential},
		"wrong secret":     {"ann:hush-wrong", echo, keyCredential},
		"redirect":         {"ann:hush-secret", redirect, keyURI},
		"no catalog":       {"ann:hush-secret", respond(200, "<html>"), keyURI},
		"read-only":        {"ann:hush-secret", respond(200, `{"endpoints":["GET /v1/{prefix}/namespaces"]}`), keyURI},
		"invalid prefix":   {"ann:hush-secret", respond(200, `{"overrides":{"prefix":"a?b"}}`), keyURI},
		"override":         {"ann:hush-secret", respond(200, `{"overrides":{"uri":"`+other+`","oauth2-server-uri":"`+other+`"}}`), ""},
	} {
		uri := serve(t, map[string]http.HandlerFunc{"POST /v1/oauth/tokens": grant(new(atomic.Int32)), "GET /v1/": c.handler})
		problems := Check(t.Context(), newTask(t, connect.Config{keyURI: uri, keyCredential: c.credential, keyHeader + "X-Key": "hush-key"}))
		if text := fmt.Sprint(problems); (problems == nil) != (c.blamed == "") || !strings.HasPrefix(text, "["+c.blamed) ||
			strings.Contains(text, "hush") {
			t.Errorf("%s: %v", name, problems)
		}
	}
	uri := serve(t, map[string]http.HandlerFunc{"/": redirect})
	if problems := Check(t.Context(), newTask(t, connect.Config{keyURI: uri, keyCredential: "a:b"})); len(problems) != 1 ||
		problems[0].Key != keyTokenServer {
		t.Errorf("a token endpoint that redirects: %v", problems)
	}
}

// Goal: a catalog's configuration decides the paths, and its overrides precede its defaults. Method: a mock that has all of them.
func TestConfiguration(t *testing.T) {
	uri := serve(t, map[string]http.HandlerFunc{
		"GET /api/v1/config": func(w http.ResponseWriter, r *http.Request) {
			respond(200, fmt.Sprintf(`{"defaults":{"prefix":"wrong","namespace-separator":"%%2E"},
				"overrides":{"uri":"http://%s/moved/","prefix":"main%%7C%s"}}`, r.Host, r.FormValue("warehouse")))(w, r)
		},
	})
	c := open(t, newTask(t, connect.Config{keyURI: uri + "/api/", keyWarehouse: "a&b"}))
	got := c.tableURL(iceberg.Name{Namespace: "x.y", Table: "a+b c/d"})
	if got != uri+"/moved/v1/main%7Ca&b/namespaces/x.y/tables/a%2Bb%20c%2Fd" {
		t.Error(got)
	}
}

// Goal: only an expiry depends on the table's tags and other branches.
func TestExpiryRequiresRefs(t *testing.T) {
	base := &iceberg.Table{Metadata: iceberg.NewMetadata(draft, "u", "l", 1)}
	base.Refs["audit"] = iceberg.Ref{SnapshotID: 7, Type: "tag"}
	for want, change := range map[bool]iceberg.Change{true: {Expired: []int64{3}}, false: {Snapshot: &iceberg.Snapshot{ID: 9}}} {
		if text, _ := json.Marshal(commitRequest(base, change)); strings.Contains(string(text), `"ref":"audit","snapshot-id":7`) != want {
			t.Errorf("%s", text)
		}
	}
}

// Goal: a large response is charged, and waits for a turn of the node, which a small one does not need. Method: the only turn is taken.
func TestLargeResponses(t *testing.T) {
	small, large := iceberg.NewMetadata(draft, "u", "l", 1), iceberg.NewMetadata(draft, "u", "l", 1)
	large.Properties["padding"] = strings.Repeat("x", 3<<20)
	task := newTask(t, connect.Config{keyURI: serve(t, map[string]http.HandlerFunc{
		"GET /v1/config":                    respond(200, "{}"),
		"GET /v1/namespaces/n/tables/small": respondWith(small), "GET /v1/namespaces/n/tables/large": respondWith(large),
	})})
	var held, most int64
	turns := make(chan struct{}, 1)
	task.Services = &iceberg.Services{LargeResponses: turns}
	task.Hold = func(bytes int64) int64 { held, most = bytes, max(most, bytes); return bytes }
	c := open(t, task)
	load := func(table string) (*iceberg.Table, error) {
		return c.Load(t.Context(), iceberg.Name{Namespace: "n", Table: table})
	}
	if got, err := load("large"); err != nil || got.Bytes < 3<<20 || most != responseCopies*3<<20 || held != 0 || len(turns) != 0 {
		t.Fatalf("%d bytes were held, %d still are, with %d turns: %v", most, held, len(turns), err)
	}
	turns <- struct{}{}
	if _, err := load("small"); err != nil {
		t.Error(err)
	}
	c.timeout = 200 * time.Millisecond
	if _, err := load("large"); err == nil || !strings.Contains(err.Error(), "this node was busy") || len(turns) != 1 {
		t.Errorf("without a turn: %v", err)
	}
}
