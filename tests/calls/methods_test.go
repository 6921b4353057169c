//go:build node || integration

package calls

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Goal: every protocol and an input record reach the methods of actors on a node. Method: see checkMethods.
func TestMethodsOnNode(t *testing.T) {
	m := startNode(t)
	checkMethods(t, m, m, protocolsOf(t, m))
}

// Goal: the same for a job. Method: it is called through a node, and by itself.
func TestMethodsOnJob(t *testing.T) {
	integration.Only(t)
	m := startNode(t)
	h := openHost(t, m.KafkaAddr())
	checkMethods(t, m, h, append(protocolsOf(t, m), protocol{"job", h}))
}

func checkMethods(t *testing.T, m *cluster.Member, h counter.Host, all []protocol) {
	_, err := m.Client().CreateTopic(t.Context(), client.NewTopic{Name: "changes", Partitions: 1})
	check(t, err)
	counter.RunMethods(t, app, []string{"changes"}, h)
	ctx := t.Context()
	for _, p := range all {
		harness.Await(t, patience, func() bool {
			types, err := p.ActorTypes(ctx, app)
			return err == nil && types[0].Status == call.Running && types[0].Methods == "add,times"
		}, "%s lists the methods", p.name)
		checkMethodCalls(t, p)
	}

	for _, method := range []string{"add", "times", "minus"} {
		headers := []record.Header{{Key: "ms-method", Value: []byte(method)}}
		_, err := m.Client().Produce(ctx, client.Record{Topic: "changes", Key: []byte("fed"), Value: []byte("3"), Headers: headers})
		check(t, err)
	}
	c := newConsole(t, m)
	c.await("ACTORS/fed/description", `"state":{"n":9}`, `"blocked":{`, `"method":"minus"`, `"method":"times"`, "only: add, times")
	c.post("ACTORS/a/call?method=times", "1", "400", "end of the path")
	c.post("ACTORS/a/call/a.b", "1", "400", "not a valid name for a method")
}

func checkMethodCalls(t *testing.T, p protocol) {
	ctx, id := t.Context(), p.name+"/call"
	check(t, actor.Send(ctx, p, app, counter.Add, id, 2))
	for range 2 {
		if text, err := actor.Call(ctx, p, app, counter.Times, id, 3, actor.RequestID("r")); text != "6" || err != nil {
			t.Errorf("%s: got %q, %v", p.name, text, err)
		}
	}
	for _, c := range []struct {
		method, requestID string
		code              fault.Code
		text              string
	}{
		{"add", "r", fault.RequestIDReused, "method"},
		{"minus", "", fault.InvalidRecord, "only: add, times"},
		{"", "", fault.InvalidRecord, "one of: add, times"},
	} {
		r := request(app, id, "3", c.requestID)
		r.Method = c.method
		if _, err := p.CallActor(ctx, r); !errors.Is(err, c.code) || !strings.Contains(fmt.Sprint(err), c.text) {
			t.Errorf("%s, method %q: %v", p.name, c.method, err)
		}
	}
	if count, err := actor.Call(ctx, p, app, counter.Add, id, 1); count.N != 7 || err != nil {
		t.Errorf("%s: got %v, %v", p.name, count, err)
	}
}
