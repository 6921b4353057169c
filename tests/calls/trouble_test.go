//go:build integration

package calls

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/nats-io/nats.go/micro"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// maxAppRequests is the limit of waiting requests for one application, as docs/process/actor-calls.md gives it.
const maxAppRequests = 1024

// Goal: a time-out says that the outcome is unknown, and its request id makes the retry safe. Method: a blocked handler; the id is
// cut out of the error, and used in another protocol.
func TestTimeout(t *testing.T) {
	m := startNode(t)
	running, all := counter.Run(t, app, m), protocolsOf(t, m)
	var retries []call.Request
	for _, p := range all {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		r := request(app, "a", `{"add":1,"block":true}`, "")
		_, err := p.CallActor(ctx, r)
		cancel()
		expectError(t, err, fault.RequestTimedOut, "the outcome is unknown")
		r.RequestID = regexp.MustCompile(`request id (\w+)`).FindStringSubmatch(err.Error())[1]
		retries = append(retries, r)
	}
	running.Unblock()
	for i, r := range retries {
		_, err := all[(i+1)%len(all)].CallActor(t.Context(), r)
		check(t, err)
	}
	expectCount(t, m, "a", int64(len(all)))
}

// Goal: waiting calls are bounded, and those of a blocked application hold up no other, even on one connection. Method: one NATS
// request more than the limit.
func TestWaitingCallsAreBounded(t *testing.T) {
	m := startNode(t)
	running, conn := counter.Run(t, "slow", m), dialNATS(t, m)
	counter.Run(t, app, m)
	replies, err := conn.SubscribeSync("replies")
	check(t, err)
	for range maxAppRequests + 1 {
		check(t, conn.PublishRequest("$ACTOR.CALL.slow.counter.a", "replies", []byte(`{"add":1,"block":true}`)))
	}
	first, err := replies.NextMsg(patience)
	check(t, err)
	expectError(t, errorOf(first.Header.Get(micro.ErrorCodeHeader), first.Data), fault.TooManyCalls, "slow")
	expectCount(t, textCaller{exchange: overNATS(conn)}, "a", 0)
	running.Unblock()
	if got, err := actor.Call(t.Context(), m, "slow", counter.Type, "a", counter.Change{}); err != nil || got.N != maxAppRequests {
		t.Errorf("after the calls that were admitted: %v, %v", got, err)
	}
}

// Goal: plain NATS publishes keep their order, and get backpressure instead of being dropped. Method: many times the limit; the
// actor refuses a message that is out of order.
func TestPublishesKeepTheirOrder(t *testing.T) {
	const messages = 10 * maxAppRequests
	m := startNode(t)
	counter.Run(t, app, m)
	conn := dialNATS(t, m)
	for i := range messages {
		check(t, conn.Publish("$ACTOR.SEND.shop%2Eeu-1.counter.a.b", fmt.Appendf(nil, `{"add":1,"expect":%d}`, i+1)))
	}
	check(t, conn.FlushTimeout(patience))
	expectCount(t, m, "a.b", messages)
}

// Goal: a paused or stopped application rejects calls but keeps what is sent, and calls work again after a reset. Method: one node.
func TestPauseStopAndReset(t *testing.T) {
	m, ctx, one := startNode(t), t.Context(), counter.Change{Add: 1}
	running := counter.Run(t, app, m)
	_, err := actor.Call(ctx, m, app, counter.Type, "a", one)
	check(t, errors.Join(err, m.PauseApp(ctx, app), actor.Send(ctx, m, app, counter.Type, "a", one)))
	_, err = actor.Call(ctx, m, app, counter.Type, "a", one)
	expectError(t, err, fault.AppNotRunning, "app resume")
	if state, _, err := actor.State(ctx, m, app, counter.Type, "a"); err != nil || state.N != 1 {
		t.Errorf("the state during the pause: %v, %v", state, err)
	}
	check(t, errors.Join(running.Stop(), actor.Send(ctx, m, app, counter.Type, "a", one)))
	waited := make(chan error)
	go func() {
		_, err := actor.Call(ctx, m, app, counter.Type, "a", one, actor.WaitRunning())
		waited <- err
	}()
	running = counter.Run(t, app, m)
	check(t, <-waited)
	expectCount(t, m, "a", 4)

	check(t, running.Stop())
	_, err = m.ResetApp(ctx, app, true)
	check(t, err)
	expectError(t, actor.Send(ctx, m, app, counter.Type, "a", one), fault.UnknownApp, app)
	counter.Run(t, app, m)
	expectCount(t, m, "a", 0)
}

// Goal: the caller whose message stops the application gets the handler's error, and is not told that it had no effect. Method: the
// default policy, over gRPC.
func TestFailureStopsTheApplication(t *testing.T) {
	m := startNode(t)
	running := counter.Run(t, app, m)
	_, err := actor.Call(t.Context(), protocolsOf(t, m)[1], app, counter.Type, "a", counter.Change{Fail: "broken"}, actor.RequestID("r"))
	expectError(t, err, fault.RequestTimedOut, "broken")
	if unknown, ok := errors.AsType[*call.UnknownOutcomeError](err); !ok || unknown.RequestID != "r" || running.Stop() == nil {
		t.Errorf("the call returns %#v, and Run %v", err, running.Stop())
	}
}

// Goal: the transaction that a task begins for the next call ends by a commit if none comes, and when the task stops. Method: its
// state at the coordinator; a commit interval that never ends it.
func TestEarlyTransactionEnds(t *testing.T) {
	m := clustertest.Start(t, cluster.Config{CommitInterval: time.Hour})
	running := counter.Run(t, app, m)
	id := fmt.Sprint(app, "/0_", record.PartitionFor([]byte("a"), counter.Partitions))
	state := func() string {
		transaction, err := m.Client().DescribeTransaction(t.Context(), id)
		check(t, err)
		return transaction.State
	}
	for _, then := range []func() error{func() error { return nil }, running.Stop} {
		harness.Await(t, patience, func() bool {
			expectCount(t, m, "a", 0)
			_, _, err := actor.State(t.Context(), m, app, counter.Type, "a") // waits for the end of the call's transaction
			return err == nil && state() == "Ongoing"
		}, "a transaction has begun early")
		check(t, then())
		harness.Await(t, patience, func() bool { return state() == "CompleteCommit" }, "it is committed")
	}
}
