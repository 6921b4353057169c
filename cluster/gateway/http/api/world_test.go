//go:build node || integration

package api_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/topology/connect/transform/expression"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const lines = "Content-Type: application/x-ndjson"

// testNode is a node, asked through a client that holds every response to the OpenAPI document.
type testNode struct {
	*cluster.Member
	t     testing.TB
	ctx   context.Context
	base  string
	http  *http.Client
	plain *http.Client // for routes that the document does not describe
}

// limit is how long a test waits for a named fact; far more than it takes.
const limit = 3 * time.Minute

const loopback = "127.0.0.1:0"

// start starts a node, and gives it no client yet.
func start(t testing.TB, c cluster.Config) testNode {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	c.DataDir, c.HTTP, c.Schemas, c.Filter = t.TempDir(), loopback, languages.All(), expression.Filter
	m := clustertest.Start(t, c)
	return testNode{Member: m, t: t, ctx: ctx, base: "http://" + m.HTTPAddr()}
}

func open(t testing.TB, c cluster.Config) testNode {
	t.Helper()
	d := start(t, c)
	way := &http.Transport{}
	t.Cleanup(way.CloseIdleConnections)
	d.http, d.plain = routertest.Client(t, d.base, way), &http.Client{Transport: way}
	return d
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// send takes a request like "GET topics", and headers like "Accept: text/plain".
func (d testNode) send(request, body string, headers ...string) *http.Response {
	d.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(d.ctx, method, d.base+"/api/v1/"+path, strings.NewReader(body))
	check(d.t, err)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded") // as curl -d
	for _, h := range headers {
		name, value, _ := strings.Cut(h, ": ")
		r.Header.Set(name, value)
	}
	a, err := d.http.Do(r)
	check(d.t, err)
	d.t.Cleanup(func() { _ = a.Body.Close() })
	return a
}

func (d testNode) ask(request, body string, headers ...string) (status int, answer string) {
	d.t.Helper()
	a := d.send(request, body, headers...)
	b, err := io.ReadAll(a.Body)
	check(d.t, err)
	return a.StatusCode, string(b)
}

// want returns a response that must have a status, and a text in it.
func (d testNode) want(status int, text, request, body string, headers ...string) string {
	d.t.Helper()
	got, answer := d.ask(request, body, headers...)
	if got != status || !strings.Contains(answer, text) {
		d.t.Errorf("%.200s %.200s: %d %.1500s\nwant %d with %s", request, body, got, answer, status, text)
	}
	return answer
}

// poll calls holds until it reports true. got is what the test prints if it never does.
func (d testNode) poll(want string, holds func() (got string, ok bool)) {
	d.t.Helper()
	clustertest.Eventually(d.t, func() error {
		if got, ok := holds(); !ok {
			return fmt.Errorf("got\n%s\nwant\n%s", got, want)
		}
		return nil
	})
}

// until repeats a request until the response contains a text.
func (d testNode) until(text, request string) {
	d.t.Helper()
	d.poll(request+": "+text, func() (string, bool) {
		_, response := d.ask(request, "")
		return response, strings.Contains(response, text)
	})
}

type line struct {
	Partition, Offset int
	Key, Value        string
	Progress          *struct {
		Read, Matched, Total, Failed int
		Cursor                       string
		Done                         bool
	}
	Error *struct{ Code, Message string }
}

// follow returns the next line each time; the zero one is the end.
func (d testNode) follow(path string, headers ...string) (next func() line) {
	d.t.Helper()
	in := bufio.NewScanner(d.send("GET "+path, "", headers...).Body)
	in.Buffer(nil, 8<<20)
	return func() (l line) {
		d.t.Helper()
		for in.Scan() {
			if text := strings.TrimPrefix(in.Text(), "data: "); strings.HasPrefix(text, "{") {
				check(d.t, json.Unmarshal([]byte(text), &l))
				return l
			}
		}
		check(d.t, in.Err())
		return l
	}
}

func (d testNode) read(path string) (all []line) {
	d.t.Helper()
	next := d.follow(path)
	for l := next(); l != (line{}); l = next() {
		all = append(all, l)
	}
	return all
}

// finds compares the values of the records that a read gives, and the code of its error.
func (d testNode) finds(want, path string) {
	d.t.Helper()
	var got []string
	for _, l := range d.read(path) {
		if l.Error != nil {
			got = append(got, l.Error.Code)
		} else if l.Progress == nil {
			got = append(got, l.Value)
		}
	}
	if strings.Join(got, " ") != want {
		d.t.Errorf("%s finds %.500q, want %q", path, strings.Join(got, " "), want)
	}
}

// numbered is n lines of a format with the number in it.
func numbered(n int, format string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format+"\n", i)
	}
	return b.String()
}
