//go:build integration

package bank

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: as TestNodes, for handlers in Python. Method: two workers and the nodes are killed in turn.
func TestPython(t *testing.T) { expectNone(t, Run(t, Scenario{Start: startWorkers})) }

// Goal: a run with workers notices a retry with a second effect. Method: the callers do not keep their request ids.
func TestPythonNegativeControl(t *testing.T) {
	violations := strings.Join(Run(t, Scenario{Start: startWorkers, Fault: FreshRequestIDs}), "\n")
	if !strings.Contains(violations, "has the events") {
		t.Errorf("no transfer was found twice: %q", violations)
	}
}

// Goal: a worker authenticates with a certificate, or with a token that it renews. Method: a secured node, and short-lived tokens.
func TestPythonCredentials(t *testing.T) { authenticate(t, harness.CurrentPython()) }

func authenticate(t *testing.T, pkg harness.PythonPackage) {
	keys := harness.NewKeys(t)
	node := harness.StartServer(t, t.TempDir(), append(keys.Options(), "--security-super-users", "ada")...)
	renew := func() string { return keys.Write("token", []byte(keys.Token("ada", 10*time.Second)+"\n")) }
	connects := func(times int, credentials ...string) {
		cmd := pkg.Command(t, "accounts.py", node.GRPC(), "1")
		cmd.Env = slices.Concat(cmd.Env, credentials, []string{"MILLSTREAM_TLS_CA=" + keys.CA})
		worker := harness.LaunchProgram(t, cmd)
		harness.Await(t, 2*time.Minute, func() bool {
			if renew(); !worker.Running() {
				t.Fatal("the worker has ended")
			}
			return strings.Count(worker.Log(), "is connected") >= times
		}, "%d connections with %v", times, credentials)
	}
	cert, key := keys.Client("ada")
	connects(1, "MILLSTREAM_CLIENT_CERT="+cert, "MILLSTREAM_CLIENT_KEY="+key)
	connects(2, "MILLSTREAM_TOKEN_FILE="+renew())
}

// workers is two processes of accounts.py. They begin on different nodes, and one runs its handlers on several threads.
type workers struct {
	t         *testing.T
	cluster   *Cluster
	restarted harness.PythonPackage // that a victim comes back with
	processes [2]*harness.Server
}

func startWorkers(t *testing.T, c *Cluster) Runner {
	return startWorkersWith(t, c, harness.CurrentPython(), harness.CurrentPython())
}

// startWorkersWith starts both workers with one package, and after a crash with another.
func startWorkersWith(t *testing.T, c *Cluster, first, restarted harness.PythonPackage) *workers {
	w := &workers{t: t, cluster: c, restarted: restarted}
	for i := range w.processes {
		w.start(i, first)
	}
	return w
}

func (w *workers) start(i int, pkg harness.PythonPackage) {
	addresses := strings.Join(slices.Concat(w.cluster.GRPC[i:], w.cluster.GRPC[:i]), ",")
	w.processes[i] = harness.LaunchProgram(w.t, pkg.Command(w.t, "accounts.py", addresses, []string{"1", "4"}[i]))
}

// Crash implements Runner.
func (w *workers) Crash(r *rand.Rand) { w.restart(r.IntN(len(w.processes))) }

func (w *workers) restart(victim int) {
	for i, process := range w.processes {
		if !process.Running() {
			w.t.Fatalf("worker %d has ended by itself", i)
		}
	}
	w.processes[victim].Kill()
	w.start(victim, w.restarted)
}
