//go:build integration

package fault

import (
	"context"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: when all disks of a cluster are full, health exits with 2 and has one finding, whose remedy works. Method: three nodes on small
// volumes; write until that fails; delete the topic.
func TestAllDisksFull(t *testing.T) {
	t.Parallel()
	w := harness.NewCluster(t)
	for i := range w.Dirs {
		w.Dirs[i] = newTmpfs(t, "128m").data()
	}
	w.Found()
	create(t, w.Brokers(), "large", "small")
	run := func(words ...string) (string, int) {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		cmd := exec.CommandContext(ctx, harness.Binary(t), append(words, "--addr", w.Servers[0].GRPC())...)
		out, _ := cmd.CombinedOutput() // the exit code reports the error
		return string(out), cmd.ProcessState.ExitCode()
	}
	rng := rand.New(rand.NewPCG(*seed, 18))
	var said string
	defer func() { t.Log(said) }()
	harness.Await(t, limit, func() bool {
		if write(t, w.Brokers(), "large", newValue(rng, 900_000), &journal{}) == nil {
			return false
		}
		var code int
		said, code = run("cluster", "health")
		return code == 2 && strings.Contains(said, " are full") && strings.Count(said, "mend: ") == 1
	}, "failing writes, and exit code 2 with one remedy")
	if !strings.Contains(said, "mend: delete or trim topics") {
		t.Error("the remedy is not that for space")
	}
	if out, code := run("topic", "delete", "large", "--yes"); code != 0 {
		t.Fatal(out)
	}
	harness.Await(t, limit, func() bool {
		out, code := run("cluster", "health")
		return code == 1 && !strings.Contains(out, " full") && write(t, w.Brokers(), "small", newValue(rng, 1000), &journal{}) == nil
	}, "writes, and only the warning of little space")
}
