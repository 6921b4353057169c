package central_test

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// door is a member, and a client of its HTTP door that holds answers to the OpenAPI document.
type door struct {
	*cluster.Member
	t      *testing.T
	ctx    context.Context
	base   string
	client *http.Client
}

func check(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}

// start opens a member that was given no logger. Its door has no client yet.
func start(t *testing.T, c cluster.Config) door {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	c.HTTP = "127.0.0.1:0"
	m, err := cluster.Start(ctx, c)
	check(t, err)
	t.Cleanup(func() { check(t, m.Close()) })
	return door{Member: m, t: t, ctx: ctx, base: "http://" + m.HTTPAddr()}
}

func open(t *testing.T, c cluster.Config) door {
	d := start(t, c)
	d.client = routertest.Client(t, d.base, nil)
	return d
}

func (d door) begin(path string) *http.Response {
	d.t.Helper()
	r, err := http.NewRequestWithContext(d.ctx, "GET", d.base+path, nil)
	check(d.t, err)
	a, err := d.client.Do(r)
	check(d.t, err)
	d.t.Cleanup(func() { _ = a.Body.Close() })
	return a
}

func (d door) get(path string) (status int, body string) {
	d.t.Helper()
	a := d.begin(path)
	b, err := io.ReadAll(a.Body)
	check(d.t, err)
	return a.StatusCode, string(b)
}

// follow returns what reads the next line of an answer; false: it has ended.
func (d door) follow(query string) func() (logbuffer.Line, bool) {
	d.t.Helper()
	a := d.begin("/api/v1/logs?" + query)
	if a.StatusCode != http.StatusOK {
		d.t.Fatalf("%s: %s", query, a.Status)
	}
	in := bufio.NewScanner(a.Body)
	return func() (l logbuffer.Line, ok bool) {
		d.t.Helper()
		for in.Scan() {
			if in.Text() != "" {
				check(d.t, json.Unmarshal(in.Bytes(), &l))
				return l, l.Message != ""
			}
		}
		check(d.t, in.Err())
		return l, false
	}
}

func (d door) lines(query string) (all []logbuffer.Line) {
	d.t.Helper()
	next := d.follow(query)
	for l, ok := next(); ok; l, ok = next() {
		all = append(all, l)
	}
	return all
}

// says is the messages of the lines, with commas.
func (d door) says(query string) string {
	d.t.Helper()
	var all []string
	for _, l := range d.lines(query) {
		all = append(all, l.Message)
	}
	return strings.Join(all, ",")
}

func (d door) until(what string, fact func() bool) {
	d.t.Helper()
	for !fact() {
		select {
		case <-d.ctx.Done():
			d.t.Fatalf("%s did not come", what)
		case <-time.After(20 * time.Millisecond):
		}
	}
}
