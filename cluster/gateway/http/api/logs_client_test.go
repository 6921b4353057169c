//go:build node || integration

package api_test

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"strings"

	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
)

func (d testNode) begin(path string) *http.Response {
	d.t.Helper()
	r, err := http.NewRequestWithContext(d.ctx, "GET", d.base+path, nil)
	check(d.t, err)
	a, err := d.http.Do(r)
	check(d.t, err)
	d.t.Cleanup(func() { _ = a.Body.Close() })
	return a
}

func (d testNode) get(path string) (status int, body string) {
	d.t.Helper()
	a := d.begin(path)
	b, err := io.ReadAll(a.Body)
	check(d.t, err)
	return a.StatusCode, string(b)
}

// followLogs returns what reads the next line of a response; false: it has ended.
func (d testNode) followLogs(query string) func() (logbuffer.Line, bool) {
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

func (d testNode) logLines(query string) (all []logbuffer.Line) {
	d.t.Helper()
	next := d.followLogs(query)
	for l, ok := next(); ok; l, ok = next() {
		all = append(all, l)
	}
	return all
}

// says is the messages of the lines, with commas.
func (d testNode) says(query string) string {
	d.t.Helper()
	var all []string
	for _, l := range d.logLines(query) {
		all = append(all, l.Message)
	}
	return strings.Join(all, ",")
}

func (d testNode) eventually(what string, fact func() bool) {
	d.t.Helper()
	d.poll(what, func() (string, bool) { return "nothing", fact() })
}
