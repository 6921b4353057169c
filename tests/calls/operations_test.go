//go:build node || integration

package calls

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/gateway/http/router/routertest"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// console operates the counters of a node or a job over gRPC and HTTP.
type console struct {
	*testing.T
	call.Operator
	node *cluster.Member
	http *http.Client
}

func newConsole(t *testing.T, m *cluster.Member) console {
	c, err := remote.Dial(t.Context(), m.GRPCAddr())
	check(t, err)
	t.Cleanup(func() { check(t, c.Close()) })
	return console{t, c.ActorOperator(), m, routertest.Client(t, "http://"+m.HTTPAddr(), nil)}
}

func (c console) send(id string, messages ...string) {
	for _, m := range messages {
		check(c, c.node.SendToActor(c.Context(), request(app, id, m, "")))
	}
}

func hasAll(text string, parts ...string) bool {
	return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
}

// ask makes an HTTP request, whose response is checked against the OpenAPI document, and returns its status and compact body.
func (c console) ask(method, path, body string) string {
	path = strings.NewReplacer("ACTORS", "virtual-actors/"+app+"/counter", "BLOCKED", "blocked-actors/"+app+"/counter").Replace(path)
	r, err := http.NewRequestWithContext(c.Context(), method, "http://"+c.node.HTTPAddr()+"/api/v1/"+path, strings.NewReader(body))
	check(c, err)
	response, err := c.http.Do(r)
	check(c, err)
	text, err := io.ReadAll(response.Body)
	check(c, errors.Join(err, response.Body.Close()))
	compact, err := json.Marshal(json.RawMessage(text))
	check(c, err)
	return fmt.Sprint(response.StatusCode, " ", string(compact))
}

func (c console) post(path, body string, parts ...string) {
	c.Helper()
	if got := c.ask(http.MethodPost, path, body); !hasAll(got, parts...) {
		c.Fatalf("POST %s: %q are not all in %s", path, parts, got)
	}
}

func (c console) await(path string, parts ...string) {
	c.Helper()
	var got strings.Builder
	harness.Await(c.T, patience, func() bool {
		got.Reset()
		got.WriteString(c.ask(http.MethodGet, path, ""))
		return hasAll(got.String(), parts...)
	}, "%q in %v", parts, &got)
}

func (c console) describe(id string) call.Description {
	d, err := c.DescribeActor(c.Context(), request(app, id, "", "").To, false)
	check(c, err)
	return d
}

// Goal: an operator finds and repairs the actors of a node, and sees them while it is paused. Method: see checkOperations.
func TestOperationsOnNode(t *testing.T) {
	m := startNode(t)
	counter.RunWith(t, app, []actor.Option{actor.BlockOnError()}, m)
	c := newConsole(t, m)
	checkOperations(c)
	c.await("virtual-actors", `"blocked":1`)
	check(t, m.PauseApp(t.Context(), app))
	c.await("virtual-actors", `"paused"`)
	c.post("ACTORS/stuck/skip", "", "paused")
	c.await("BLOCKED", `"total":1`)
	c.send("stuck", `{"add":7}`)
	c.await("ACTORS/stuck/description", `"waiting":2`, `{\"add\":7}`, `"recent_messages":[]`, `"notes":[]`)
}

// Goal: the same for a job, whose tasks are asked through their mailbox. Method: a job without a listener.
func TestOperationsOnJob(t *testing.T) {
	integration.Only(t)
	m := startNode(t)
	counter.RunWith(t, app, []actor.Option{actor.BlockOnError()}, openHost(t, m.KafkaAddr()))
	c := newConsole(t, m)
	checkOperations(c)
	c.await("virtual-actors", `"blocked":1`)
}

// checkOperations leaves the actor "stuck" blocked.
func checkOperations(c console) {
	c.send("a", `{"add":1,"timer":"later"}`, `{"needs":5}`, `{"add":2}`)
	c.await("ACTORS/a/description", `"state":{"n":1}`, `"later"`, `"error":"the count is too low"`, `"waiting":2`,
		`"text":"{\"add\":1,\"timer\":\"later\"}"`, `"notes":[]`)
	d := c.describe("a")
	if len(d.WaitingMessages) != 2 || len(d.RecentMessages) != 1 || d.Blocked.Message.Text != `{"needs":5}` {
		c.Fatalf("%+v", d)
	}
	c.post("ACTORS/a/edit", `{"n":"five"}`, "400 ", "cannot take the state")
	c.post("ACTORS/a/edit?if_state_version=none", `{"n":5}`, "412 ", "has changed")
	c.post("ACTORS/a/edit?if_state_version="+d.StateVersion, `{"n":5}`, "200 ", `"blocked":true`)
	c.post("ACTORS/a/retry?if_offset=99999", "", "412 ")
	c.post(fmt.Sprint("ACTORS/a/retry?if_offset=", d.Blocked.Message.Offset), "", `"actors":1`)
	c.await("ACTORS/a/description", `"state":{"n":7}`, `"waiting":0`, `"kind":"edit"`)
	c.post("ACTORS/a/skip", "", "412 ", "not blocked")
	c.post("ACTORS/a/delete", "", "200 ")
	c.await("ACTORS/a/description?brief", `"found":false`, `"timers":[]`)
	checkBlockedList(c)
	checkResend(c)
	c.send("stuck", `{"fail":"always"}`)
	c.await("BLOCKED", `"total":1`, "always")
}

const blockedActors = 9

// checkBlockedList leaves a dead letter of each of its actors, and one of a call.
func checkBlockedList(c console) {
	var want, got []string
	for i := range blockedActors {
		want = append(want, fmt.Sprint("b", i))
		c.send(want[i], `{"needs":1,"add":10}`)
		for sent := time.Now().UnixMilli(); time.Now().UnixMilli() == sent; { // the list is ordered by milliseconds
		}
	}
	if _, err := c.node.CallActor(c.Context(), request(app, "b0", `{"needs":1,"add":100}`, "")); !call.IsBlocked(err) {
		c.Fatal(err)
	}
	c.await("BLOCKED", fmt.Sprint(`"total":`, blockedActors))
	for scan, more := (call.Scan{App: app, Type: counter.Type.Name, Limit: 2}), true; more; more = scan.Cursor != "" {
		page, err := c.ListBlockedActors(c.Context(), scan)
		check(c, err)
		for _, f := range page.Actors {
			got = append(got, f.ID)
		}
		scan.Cursor = page.Cursor
	}
	if !slices.Equal(got, want) {
		c.Fatalf("blocked are %v, want %v", got, want)
	}
	listed, err := c.ListBlockedActors(c.Context(), call.Scan{App: app, Type: counter.Type.Name, Limit: 1})
	check(c, err)
	skip := call.Command{To: request(app, "", "", "").To, Verb: "skip", All: true, AsOf: listed.AsOf, RequestID: "once"}
	for range 2 {
		outcome, err := c.ControlActors(c.Context(), skip)
		if err != nil || outcome.Actors != blockedActors {
			c.Fatal(outcome, err)
		}
		c.await("BLOCKED", `"total":1`, `"id":"b0"`)
	}
	c.post("BLOCKED/skip?as_of="+listed.AsOf, "", `"actors":0`) // the request id is lost, and b0 has failed again since the list
	c.post("BLOCKED/skip?as_of=x", "", "400 ")
	c.post("BLOCKED/skip?as_of=now", "", `"actors":1`)
	c.await("ACTORS/b0/description", `"waiting":0`)
	c.post("BLOCKED/retry", "", `"actors":0`)
}

func (c console) resendAll(r call.Resend) string {
	var all call.Resent
	r.App = app
	for more := true; more; more = r.Cursor != "" {
		page, err := c.ResendDeadLetters(c.Context(), r)
		check(c, err)
		all.Sent, all.SentBefore, all.Left = all.Sent+page.Sent, all.SentBefore+page.SentBefore, append(all.Left, page.Left...)
		r.Cursor = page.Cursor
	}
	return fmt.Sprintf("%+v", all)
}

func checkResend(c console) {
	for i := range blockedActors {
		c.await(fmt.Sprint("ACTORS/b", i, "/description"), `"waiting":0`)
		c.post(fmt.Sprint("ACTORS/b", i, "/edit"), `{"n":1}`, "200 ")
	}
	claimed := (&mailbox.Message{Kind: mailbox.Send, ID: "b0", User: "admin"}).Record().Headers[0]
	letter := client.Record{Topic: app + "-dead-letter", Key: []byte("b0"), Value: []byte(`{"add":1000}`), Headers: []record.Header{
		claimed, {Key: "millstream-error"}, {Key: "millstream-topic", Value: []byte(mailbox.Topic(app, "counter"))},
		{Key: "millstream-offset", Value: []byte("0")},
	}}
	_, err := c.node.Client().Produce(c.Context(), letter)
	check(c, err)
	for _, step := range []struct {
		r    call.Resend
		want []string
	}{
		{call.Resend{Type: "counter", ID: "b1"}, []string{"Sent:1 SentBefore:0 Left:[]"}},
		{call.Resend{}, []string{"Sent:8 SentBefore:1", "it is a call", "no note of it"}},
		{call.Resend{Calls: true}, []string{"Sent:1 SentBefore:9", "no note of it"}},
	} {
		if got := c.resendAll(step.r); !hasAll(got, step.want...) {
			c.Fatalf("%+v: %s", step.r, got)
		}
	}
	c.await("ACTORS/b0", `{"n":111}`)
	c.await("ACTORS/b1", `{"n":11}`)
	resend := "actor-dead-letters/" + app + "/resend"
	c.post(resend, `{"calls":true}`, "200 ", `"sent":0`)
	c.post(resend, `{"offset":99999}`, "404 ")
}
