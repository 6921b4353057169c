//go:build node || integration

package calls

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology/actor"
)

// callSeries returns a node's series about calls, without the prefix of their names.
func callSeries(t *testing.T, m *cluster.Member) string {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+m.HTTPAddr()+"/metrics", nil)
	check(t, err)
	response, err := http.DefaultClient.Do(r)
	check(t, err)
	text, err := io.ReadAll(response.Body)
	check(t, errors.Join(err, response.Body.Close()))
	var series strings.Builder
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, "millstream_calls_"); ok {
			series.WriteString(rest)
		}
	}
	return series.String()
}

// Goal: each request is counted once by its outcome, invented names get no series, and those of an application end with it. Method: one
// request for each outcome.
func TestCallMetrics(t *testing.T) {
	m := startNode(t)
	running := counter.RunWith(t, app, []actor.Option{actor.FailCalls(), actor.BlockOnError()}, m)
	c, labels := newConsole(t, m), fmt.Sprintf(`{app=%q,type="counter"}`, app)
	c.post("ACTORS/a/call", `{"add":1}`, "200 ")
	c.post("ACTORS/a/call", `{"refuse":"no"}`, "refused")
	c.post("ACTORS/a/call", `{"fail":"broken"}`, "broken")
	c.post("ACTORS/a/call", `{"add":"one"}`, "400 ")
	c.post("ACTORS/stuck/send", `{"fail":"always"}`, "202 ")
	c.await("BLOCKED", `"total":1`)
	c.post("ACTORS/stuck/call", `{"add":1}`, "blocks actor")
	c.post("virtual-actors/invented/counter/a/call", "{}", "404 ")
	c.post("virtual-actors/"+app+"/invented/a/call", "{}", "404 ")

	ctx, giveUp := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := m.CallActor(ctx, request(app, "slow", `{"block":true}`, ""))
		ended <- err
	}()
	harness.Await(t, patience, func() bool { return strings.Contains(callSeries(t, m), "waiting_requests"+labels+" 1\n") }, "a waiting call")
	giveUp()
	if err := <-ended; err == nil {
		t.Fatal("the call has a reply")
	}

	want := []string{
		"waiting_requests" + labels + " 0", "duration_seconds_count" + labels + " 6",
		fmt.Sprintf(`requests_total{app=%q,kind="send",outcome="ok",type="counter"} 1`, app),
		`requests_total{app="(other)",kind="call",outcome="rejected",type="(other)"} 2`,
	}
	for _, outcome := range []string{"ok", "refused", "failed", "blocked", "timed_out", "rejected"} {
		want = append(want, fmt.Sprintf(`requests_total{app=%q,kind="call",outcome=%q,type="counter"} 1`, app, outcome))
	}
	got := callSeries(t, m)
	for _, line := range want {
		if !strings.Contains(got, line+"\n") || strings.Contains(got, "invented") {
			t.Fatalf("%s is missing, or an invented name is there:\n%s", line, got)
		}
	}
	check(t, running.Stop())
	harness.Await(t, patience, func() bool { return !strings.Contains(callSeries(t, m), labels) }, "the end of the series")
}
