//go:build node || integration

package cli

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/tests/counter"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Goal: the actor commands print what scripts rely on, and their errors have exit codes and hints. Method: a node with counters.
func TestActor(t *testing.T) {
	m, err := cluster.Start(t.Context(), cluster.Config{GRPC: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	counter.Run(t, "shop", m)
	cmd := func(line string) outcome {
		return commandLine(t, `{"add":10}`, []string{"MILLSTREAM_ADDR=" + m.GRPCAddr()}, strings.Fields("actor "+line)...)
	}
	var out strings.Builder
	for _, line := range []string{
		"types", "types shop --output json", "send shop counter ada -", `call shop counter ada {"add":1} --request-id r`,
		`call shop counter ada {"add":1} --request-id r`, "call shop counter ../zoë -", "state shop counter ada",
		"state shop counter ada --output yaml", "state shop counter nobody --output json", "ls shop counter",
		"ls shop counter --prefix a --output json",
	} {
		out.WriteString("$ " + line + "\n" + cmd(line).must(t, 0).stdout)
	}
	golden(t, "actor.txt", out.String())
	cmd("ls shop counter --limit 1").must(t, 0).says(t, "raise --limit")
	cmd("call shop counter ada").must(t, exitUsage).says(t, "MESSAGE")
	cmd("call shop cart ada {}").must(t, exitNotFound).says(t, "it has: counter")
	cmd("state bank counter ada").must(t, exitNotFound).says(t, "actor types")
	cmd("call shop counter ada {} --request-id r").must(t, exitConflict).says(t, "another message")
	cmd(`call shop counter ada {"refuse":"closed"}`).must(t, exitFailure).says(t, "closed")
	f := actorFailure("", &call.UnknownOutcomeError{RequestID: "r7"})
	if f.code != exitUnreachable || !strings.Contains(f.try, "--request-id r7") {
		t.Errorf("after a time-out: %v", f)
	}
}
