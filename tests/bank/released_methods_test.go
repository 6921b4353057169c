//go:build integration

package bank

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Goal: neither a job nor a node of 0.3.0 gives a message with a method to its only handler. Method: a credit with a method, as a call
// and as a send; the control has none.
func TestReleasedJobAndNodeRefuseMethods(t *testing.T) {
	release := harness.EarlierSuite(t, "6a023fc3", "./tests/bank")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	method, credit := actor.NewMethod[Message, Reply](accountType, "credit"), Message{Op: "credit", Transfer: "t", Amount: 1}
	check := func(c actor.Caller, wantFromSend error) {
		t.Helper()
		_, err := actor.Call(ctx, c, App, accountType, "a", credit, actor.WaitRunning())
		ok(err)
		if _, err := actor.Call(ctx, c, App, method, "a", credit); !errors.Is(err, fault.UnsupportedVersion) {
			t.Errorf("the call: %v", err)
		}
		if err := actor.Send(ctx, c, App, method, "a", credit); !errors.Is(err, wantFromSend) {
			t.Errorf("the send: %v", err)
		}
		_, err = actor.Call(ctx, c, App, accountType, "a", credit)
		ok(err)
		if state, _, err := actor.State(ctx, c, App, accountType, "a"); err != nil || state.Balance != OpeningBalance+2 {
			t.Errorf("the state is %+v, %v", state, err)
		}
	}

	node := clustertest.Start(t, cluster.Config{Kafka: "127.0.0.1:0"})
	_, err := node.Client().CreateTopic(ctx, client.NewTopic{Name: Ledger, Partitions: 1})
	ok(err)
	job := harness.LaunchProgram(t, program{Dir: t.TempDir(), Kafka: node.KafkaAddr()}.command(release))
	check(node, nil)
	resent, err := node.Client().ActorOperator().ResendDeadLetters(ctx, call.Resend{App: App})
	if !errors.Is(err, fault.UnsupportedVersion) { // it has found the send among the dead letters, and the job cannot take it back
		t.Errorf("the dead letters: %+v, %v", resent, err)
	}
	job.Kill()

	p := program{Dir: t.TempDir(), Kafka: harness.FreeAddress(t), GRPC: harness.FreeAddress(t), Link: harness.FreeAddress(t)}
	harness.LaunchProgram(t, p.command(release))
	var c *client.Client
	harness.Await(t, time.Minute, func() bool {
		c, err = remote.Dial(ctx, p.GRPC)
		return err == nil
	}, "the node of 0.3.0")
	defer func() { ok(c.Close()) }()
	check(c, fault.UnsupportedVersion)
}
