//go:build node || integration

package calls

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/tests/kafkaserver"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// app has a dot and a dash, which also separate the parts of subjects and topics.
const app = "shop.eu-1"

// Goal: all protocols keep the contract for actors on a node. Method: see checkContract.
func TestOneNode(t *testing.T) {
	m := startNode(t)
	checkContract(t, counter.Run(t, app, m), false, protocolsOf(t, m))
}

// Goal: every node serves every actor, and so does a job. Method: the application runs on two of three nodes. Clients retry, because
// tasks may still move.
func TestThreeNodes(t *testing.T) {
	integration.Only(t)
	nodes := clustertest.StartThree(t, nodeConfig())
	var all []protocol
	for _, m := range nodes {
		for _, p := range protocolsOf(t, m) {
			all = append(all, protocol{fmt.Sprint(p.name, m.ID()), call.WithRetries(t.Context(), p)})
		}
	}
	all = append(all, protocol{"job", openHost(t, nodes[2].KafkaAddr())})
	checkContract(t, counter.Run(t, app, nodes[0], nodes[1]), false, all)
}

// Goal: a node and the job itself serve the actors of a job. Method: a job without a listener.
func TestJobOnMillstream(t *testing.T) {
	integration.Only(t)
	m := startNode(t)
	h := openHost(t, m.KafkaAddr())
	running := counter.Run(t, app, h)
	check(t, actor.Send(t.Context(), m, app, counter.Type, "listed", counter.Change{Add: 1, Timer: "later"}))
	harness.Await(t, patience, func() bool {
		page, err := m.ListActors(t.Context(), call.Scan{App: app, Type: counter.Type.Name})
		return err == nil && len(page.Actors) == 1 && len(page.Actors[0].Timers) == 1
	}, "the node lists the job's actor")
	check(t, m.PauseApp(t.Context(), app))
	awaitType(t, protocol{"the node", m}, call.Paused, true)
	if state, _, err := actor.State(t.Context(), m, app, counter.Type, "listed"); err != nil || state.N != 1 {
		t.Errorf("the state during the pause: %v, %v", state, err)
	}
	check(t, m.ResumeApp(t.Context(), app))
	checkContract(t, running, true, append(protocolsOf(t, m), protocol{"job", h}))
}

// Goal: calls need no node. Method: a job on Apache Kafka, called by itself and by another host.
func TestJobOnApacheKafka(t *testing.T) {
	address := kafkaserver.Start(t)
	h, other := openHost(t, address), openHost(t, address)
	checkContract(t, counter.Run(t, app, h), true, []protocol{{"job", h}, {"other", other}})
}

func openHost(t *testing.T, address string) *host.Host {
	h, err := host.Open(t.Context(), host.Config{Address: address, Dir: t.TempDir()})
	check(t, err)
	t.Cleanup(func() { check(t, h.Close()) })
	return h
}

// checkContract checks what holds for every protocol, wherever the actors run. It stops the application.
func checkContract(t *testing.T, running counter.App, job bool, all []protocol) {
	for _, p := range all {
		awaitType(t, p, call.Running, job)
	}
	for i, p := range all {
		t.Run(p.name, func(t *testing.T) {
			other := all[(i+7)%len(all)]
			checkIDs(t, p, other, int64(i))
			checkRetries(t, p, all)
			checkErrors(t, p)
			checkState(t, p)
		})
	}
	check(t, running.Stop())
	for _, p := range all {
		awaitType(t, p, call.Stopped, false)
		_, err := p.CallActor(t.Context(), request(app, "a", "{}", ""))
		expectError(t, err, fault.AppNotRunning, "is stopped")
		_, _, err = actor.State(t.Context(), p, app, counter.Type, "a")
		expectError(t, err, fault.AppNotRunning, "is stopped")
	}
}

func awaitType(t *testing.T, p protocol, status call.Status, job bool) {
	want := []call.Type{{App: app, Name: "counter", Partitions: counter.Partitions, Status: status, Job: job}}
	harness.Await(t, patience, func() bool {
		types, err := p.ActorTypes(t.Context(), app)
		return err == nil && slices.Equal(types, want)
	}, "%s lists %v", p.name, want)
}

// checkIDs requires that an id means the same actor in all protocols, and that a read sees the call before it.
func checkIDs(t *testing.T, p, other protocol, before int64) {
	longest := strings.Repeat("é", mailbox.MaxIDBytes/2)
	for _, id := range []string{"a.b", "a/b", "a%2Fb", "a b+c", "Zoë 世界 🙂", "..", "/", "-", "*", ">", "?#\r\n\x00", longest} {
		reply, err := actor.Call(t.Context(), p, app, counter.Type, id, counter.Change{Add: 1})
		check(t, err)
		state, _, err := actor.State(t.Context(), other, app, counter.Type, id)
		if err != nil || reply.N != before+1 || state != reply {
			t.Errorf("%.20q: the reply is %v and %s reads %v, want %d: %v", id, reply, other.name, state, before+1, err)
		}
	}
	for _, id := range []string{"", "\xff", longest + "x"} {
		_, err := p.CallActor(t.Context(), request(app, id, "{}", ""))
		expectError(t, err, fault.InvalidRequest, "")
	}
}

// checkRetries repeats a call and a send through all protocols at once.
func checkRetries(t *testing.T, p protocol, all []protocol) {
	first := request(app, p.name, `{"add":1}`, "first")
	for range 2 {
		var retries sync.WaitGroup
		for _, other := range all {
			retries.Go(func() {
				reply, err := other.CallActor(t.Context(), first)
				err = errors.Join(err, actor.Send(t.Context(), other, app, counter.Type, p.name, counter.Change{Add: 10}, actor.RequestID("second")))
				if err != nil || string(reply) != `{"n":1}` {
					t.Errorf("the retry by %s: %s, %v", other.name, reply, err)
				}
			})
		}
		retries.Wait()
	}
	_, err := p.CallActor(t.Context(), request(app, p.name, `{"add":2}`, "first"))
	expectError(t, err, fault.RequestIDReused, "first")
	expectCount(t, p, p.name, 11)
}

func checkErrors(t *testing.T, p protocol) {
	for _, c := range []struct {
		request call.Request
		code    fault.Code
		text    string
	}{
		{request("shop", "e", "{}", ""), fault.UnknownApp, `"shop"`},
		{call.Request{To: call.Address{App: app, Type: "cart", ID: "e"}}, fault.UnknownActorType, "it has: counter"},
		{request(app, "e", `{"add":"one"}`, ""), fault.InvalidRecord, "cannot take"},
		{request(app, "e", "", ""), fault.InvalidRecord, "cannot take"},
		{request(app, "e", `{"add":1,"refuse":"no\r\nfunds"}`, ""), fault.ActorFailed, "no\r\nfunds"},
		{request(app, "e", "{}", "two words"), fault.InvalidRequest, "request id"},
		{request(app, "e", strings.Repeat(" ", mailbox.MaxMessageBytes+1), ""), fault.RecordTooLarge, "limit"},
	} {
		_, err := p.CallActor(t.Context(), c.request)
		expectError(t, err, c.code, c.text)
	}
	check(t, p.SendToActor(t.Context(), request(app, "e", "not JSON", "")))
	_, err := p.CallActor(t.Context(), request(app, "e", strings.Repeat(" ", mailbox.MaxMessageBytes-2)+"{}", ""))
	check(t, err)
	_, err = actor.Call(t.Context(), p, app, counter.Type, "e", counter.Change{Refuse: "closed"})
	if refusal, ok := errors.AsType[*actor.Refusal](err); !ok || refusal.Reason != "closed" {
		t.Errorf("a refusal: %#v", err)
	}
	expectCount(t, p, "e", 0)
}

func checkState(t *testing.T, p protocol) {
	r := request(app, "timer of "+p.name, `{"add":9007199254740993,"timer":"later","silent":true}`, "")
	if s, err := p.ActorState(t.Context(), r.To); err != nil || s.State != nil || len(s.Timers) > 0 {
		t.Errorf("a new actor: %+v, %v", s, err)
	}
	if reply, err := p.CallActor(t.Context(), r); err != nil || len(reply) > 0 {
		t.Errorf("a call without a reply: %q, %v", reply, err)
	}
	s, err := p.ActorState(t.Context(), r.To)
	if check(t, err); string(s.State) != `{"n":9007199254740993}` || len(s.Timers) != 1 || s.Timers[0].Name != "later" ||
		time.Until(time.UnixMilli(s.Timers[0].DueMs)).Round(time.Hour) != time.Hour {
		t.Errorf("the state is %s, with the timers %v", s.State, s.Timers)
	}
}

// expectCount asks by a call, which follows all earlier messages.
func expectCount(t *testing.T, c call.Caller, id string, want int64) {
	t.Helper()
	if got, err := actor.Call(t.Context(), c, app, counter.Type, id, counter.Change{}); err != nil || got.N != want {
		t.Errorf("%s has counted %d, want %d: %v", id, got.N, want, err)
	}
}

func expectError(t *testing.T, err error, code fault.Code, text string) {
	t.Helper()
	if fault.CodeOf(err) != code || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v (%v), want %v with %q", err, fault.CodeOf(err), code, text)
	}
}
