package schemasync

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
)

// hosted is a registry with the habits of foreign ones: short pages, no flag for soft deletions, and listings that hide subjects.
type hosted struct {
	*httptest.Server
	mu       sync.Mutex
	versions []schema.Version
	configs  map[string]string // JSON by subject
	hidden   string            // a subject
	unpaged  bool
	status   int // of every response, unless it is 0
	paths    []string

	hidesContexts bool
	losesAt       int // it loses everything when it has had this many requests, unless that is 0
}

func (w *world) host(h *hosted) *hosted {
	h.Server = httptest.NewTLSServer(h)
	w.t.Cleanup(h.Close)
	maps.Copy(w.config, connect.Config{
		keyURL: h.URL + "/api/", prefix + "token": "hush",
		prefix + "tls.ca": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: h.Certificate().Raw})),
	})
	return h
}

func (h *hosted) change(f func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	f()
}

func (h *hosted) add(subject string, n, id int, doc string) {
	v := schema.Version{Subject: subject, Number: schema.Number(n), ID: schema.ID(id), Schema: schema.Schema{Text: documented(doc)}}
	h.change(func() { h.versions = append(h.versions, v) })
}

func (h *hosted) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.paths = append(h.paths, r.URL.Path); len(h.paths) == h.losesAt {
		h.versions = nil
	}
	path := strings.Split(strings.TrimPrefix(r.URL.EscapedPath(), "/api/"), "/")
	status, body := http.StatusOK, h.respond(path, r)
	switch {
	case r.Method != http.MethodGet || r.Header.Get("Authorization") != "Bearer hush":
		status = http.StatusUnauthorized
	case h.status != 0:
		status = h.status
	case len(path) > 1 && path[1] == h.hidden, path[0] == "contexts" && h.hidesContexts:
		status = http.StatusForbidden
	case body == nil:
		status = http.StatusNotFound
	}
	if w.WriteHeader(status); status != http.StatusOK {
		body = r.Header.Get("Authorization")
	}
	_ = json.NewEncoder(w).Encode(body)
}

// respond returns nil for "not found".
func (h *hosted) respond(path []string, r *http.Request) any {
	var shown []schema.Version
	for _, v := range h.versions {
		ofPath := path[0] != "subjects" || len(path) == 1 || path[1] == escaped(v.Subject)
		if prefix := r.FormValue("subjectPrefix"); path[0] == "schemas" { // which lists one context
			ofPath = strings.HasPrefix(v.Subject, prefix) && inContext(v.Subject) == inContext(prefix)
		}
		if ofPath && v.Subject != h.hidden && (!v.Deleted || r.FormValue("deleted") == "true" || path[0] == "schemas" && len(path) > 1) {
			v.Deleted = false
			shown = append(shown, v)
		}
	}
	subjects, numbers := []string{}, []schema.Number{}
	for _, v := range shown {
		subjects, numbers = append(subjects, v.Subject), append(numbers, v.Number)
		if key := strings.Join(path, "/"); key == fmt.Sprint("schemas/ids/", v.ID) || len(path) == 4 && path[3] == fmt.Sprint(v.Number) {
			return v
		}
	}
	switch config := h.configs[strings.Join(path[1:], "")]; {
	case path[0] == "config" && config != "":
		return json.RawMessage(config)
	case path[0] == "contexts":
		return []string{".", ".east"}
	case path[0] == "schemas" && len(path) == 1 && !h.unpaged:
		offset, _ := strconv.Atoi(r.FormValue("offset"))
		return append([]schema.Version{}, shown[min(offset, len(shown)):min(offset+2, len(shown))]...)
	case path[0] == "subjects" && len(path) == 1:
		return slices.Compact(slices.Sorted(slices.Values(subjects)))
	case path[0] == "subjects" && len(path) == 3 && len(shown) > 0:
		return numbers
	}
	return nil
}

// Goal: a hosted registry is copied and followed, with or without the route /schemas, and only what it has deleted goes. Method: it
// soft-deletes, deletes, hides a subject, and at last loses everything.
func TestHostedRegistry(t *testing.T) {
	integration.Slow(t)
	for name, unpaged := range map[string]bool{"pages": false, "subjects": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			h := w.host(&hosted{unpaged: unpaged, configs: map[string]string{
				"": `{"compatibilityLevel":"FORWARD"}`, "a": `{"compatibility":"none","defaultRuleSet":{"domainRules":[{}]}}`,
			}})
			h.add("a", 1, 1, "1")
			h.add("a", 2, 2, "2")
			h.add("b/c d?", 1, 1, "1")
			h.add("h", 7, 4, "4")
			h.add(":.east:a", 1, 1, "east")
			plan := w.plan()
			w.finds(plan, true, "contexts", `":.east:", ":.east:a"`)
			w.finds(plan, false, "rule sets", `"a"`)
			s, _ := w.run(0, 1)
			w.await(s)
			w.is(w.here()+" "+string(w.level("a")+" "+w.level("h")), "a/1=1 a/2=2 b/c d?/1=1 h/7=4 NONE FORWARD")

			h.change(func() { h.versions[0].Deleted, h.versions, h.hidden = true, slices.Delete(h.versions, 1, 2), "h" })
			w.becomes("~a/1=1 b/c d?/1=1 h/7=4")
			w.warns(s, "does not confirm", `"h" version 7`)
			h.change(func() { h.versions = nil })
			w.becomes("b/c d?/1=1 h/7=4")
			w.warns(s, "does not confirm", `"b/c d?" version 1`)
		})
	}
}

// Goal: a registry that loses its data in the middle of a read deletes nothing here, not even softly. Method: the loss comes at each
// request of a copy in turn, and another copy follows.
func TestLossDuringARead(t *testing.T) {
	for _, unpaged := range []bool{false, true} {
		w := newWorld(t)
		h := w.host(&hosted{unpaged: unpaged})
		env := w.env(0, 1)
		from, err := newSource(env)
		sitetest.Must(t, err)
		t.Cleanup(from.close)
		copyAll := func() {
			_, err := copyOnce(t.Context(), env, from, settingsTurn{})
			sitetest.Must(t, err)
		}
		for at := 1; at <= 14; at++ {
			h.change(func() { h.versions, h.losesAt = nil, 0 })
			for id, subject := range []string{"a", "b", "c"} {
				h.add(subject, 1, id+1, subject)
			}
			copyAll()
			h.change(func() { h.paths, h.losesAt = nil, at })
			copyAll()
			copyAll()
			w.is(fmt.Sprint(at, " ", w.here()), fmt.Sprint(at, " a/1=1 b/1=2 c/1=3"))
		}
	}
}

// Goal: records wait for a new schema, and a large registry is not listed for that while it has none. Method: a refresh that never
// comes, and the paths that the second task requests.
func TestAwaitOfHostedRegistry(t *testing.T) {
	w := newWorld(t)
	h := w.host(&hosted{})
	h.add("large", 1, 1, strings.Repeat("x", smallBytes))
	w.config[site.KeyRefresh] = "1h"
	w.run(0, 2)
	s, _ := w.run(1, 2)
	w.await(s)
	h.add("a", 1, 3, "after a gap")
	w.await(s)
	w.is(w.here(), "a/1=3 large/1=1")

	sitetest.Await(t, "a check without a listing", func() bool {
		h.change(func() { h.paths = nil })
		w.await(s)
		var paths []string
		h.change(func() { paths = slices.Compact(slices.Sorted(slices.Values(h.paths))) })
		return fmt.Sprint(paths) == "[/api/schemas/ids/4 /api/schemas/ids/5]"
	})
}

// Goal: while the registry fails, records wait and a warning says why, without a secret; a promotion needs force. Method: statuses,
// whose bodies repeat the token.
func TestFailingRegistryHoldsRecords(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	h := w.host(&hosted{})
	h.add("a", 1, 1, "1")
	s, _ := w.run(0, 1)
	for status, remedy := range map[int]string{http.StatusUnauthorized: prefix + "token", http.StatusNotFound: keyURL, 500: "500"} {
		h.change(func() { h.status = status })
		w.holds(s, remedy)
		w.warns(s, remedy)
		w.finds(w.plan(), true, remedy)
		_, err := Finish(t.Context(), w.env(0, 1), false, false)
		w.is(hasAll(fmt.Sprint(err), remedy, "--force"), true)
		w.is(strings.Contains(fmt.Sprint(err, s.Warnings(), s.Await(t.Context(), w.Now())), "hush"), false)
	}
	h.change(func() { h.status = 0 })
	w.await(s)
	w.is(w.here(), "a/1=1")
	h.Close()
	warnings, err := Finish(t.Context(), w.env(0, 1), true, true)
	w.is(fmt.Sprint(err, hasAll(fmt.Sprint(warnings), "may be missing"), w.register("b", "b")), "<nil> true 2")
}

// Goal: requests go through the task's Dial, and credentials to no other server. Method: a Dial that refuses, and a redirect.
func TestRequestsStayWithinTheTask(t *testing.T) {
	w := newWorld(t)
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("another server was asked") }))
	defer other.Close()
	redirecting := httptest.NewServer(http.RedirectHandler(other.URL, http.StatusTemporaryRedirect))
	defer redirecting.Close()
	w.config = connect.Config{keyURL: redirecting.URL, prefix + "username": "u", prefix + "password": "hush"}
	w.finds(w.plan(), true, "another origin")

	w.config[keyURL] = other.URL
	env := w.env(0, 1)
	env.Task.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, io.ErrClosedPipe }
	w.holds(New(env), io.ErrClosedPipe.Error())
}

// Goal: whatever a server responds, reading it ends, and what is read can be copied. Method: fuzzing one body for all paths.
func FuzzResponses(f *testing.F) {
	for _, body := range []string{`[]`, `null`, `["a"]`, `<html>`, `[{"subject":"a","version":1,"id":1,"schema":"\"int\""}]`, `[{"id":-1}]`} {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
		defer server.Close()
		env := &site.Env{Task: connect.Task{Config: connect.Config{keyURL: server.URL}, Dial: new(net.Dialer).DialContext}}
		env.Target.Schemas = sitetest.NewSchemas()
		from, err := newSource(env)
		sitetest.Must(t, err)
		defer from.close()
		if _, err := copyOnce(t.Context(), env, from, refreshTurn); err != nil && !hasAll(err.Error(), "registr") {
			t.Fatal(err)
		}
	})
}

// Goal: settings that cannot work, or would be ignored, are rejected by their name. Method: a table.
func TestValidate(t *testing.T) {
	for i, c := range []struct {
		config connect.Config
		key    string
	}{
		{connect.Config{}, ""},
		{connect.Config{keyURL: "https://registry.example/path", prefix + "username": "u", prefix + "password": "hush"}, ""},
		{connect.Config{keyEnabled: "false", "source.topics": registryTopic}, ""},
		{connect.Config{"source.topics": "a," + registryTopic}, "source.topics"},
		{connect.Config{keyUnchecked: "("}, keyUnchecked},
		{connect.Config{keyURL: "registry.example:8081"}, keyURL},
		{connect.Config{keyURL: "https://u:hush@registry.example"}, keyURL},
		{connect.Config{keyURL: "https://registry.example?key=hush"}, keyURL},
		{connect.Config{prefix + "token": "hush"}, prefix + "token"},
		{connect.Config{keyURL: "http://registry.example", prefix + "password": "hush"}, prefix + "username"},
		{connect.Config{keyURL: "https://registry.example", prefix + "tls.ca": "hush"}, prefix + "tls.ca"},
	} {
		settled, _ := connect.Settle(Keys(), c.config)
		problems := append(Validate(settled), connect.Problem{})
		if problems[0].Key != c.key || strings.Contains(fmt.Sprint(problems), "hush") {
			t.Errorf("case %d: %v, want a problem of %q", i, problems, c.key)
		}
	}
}
