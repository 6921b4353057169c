//go:build integration

package groups

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

const (
	java      = "java"
	confluent = "confluent"
	franz     = "franz"
)

var clients = []string{java, confluent, franz}

// workerCommands returns the command of each client's worker, or skips the test if a client is not installed.
func workerCommands(t *testing.T) map[string][]string {
	jars, err := kafkaserver.Jars("java", "4.4.0")
	kafkaserver.Require(t, err)
	packages := filepath.Join(os.Getenv("FOREIGN_CLIENTS"), "python")
	if _, err := os.Stat(packages); err != nil {
		t.Skip("python is not in $FOREIGN_CLIENTS: tests/foreign/fetch puts it there")
	}
	classes := t.TempDir()
	compile := exec.Command("javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-d", classes, "-cp", jars, "workers/Worker.java")
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	return map[string][]string{
		java: {
			"java", "-XX:TieredStopAtLevel=1", "-Xmx128m", "-XX:+UseSerialGC", "-XX:-UsePerfData",
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", classes + string(os.PathListSeparator) + jars, "Worker",
		},
		confluent: {"env", "PYTHONPATH=" + packages, filepath.Join(packages, "bin", "python3"), "-B", "workers/worker.py"},
		franz:     {os.Args[0], workerArgument},
	}
}

// worker is a client's process.
type worker struct {
	name, client string
	input        io.Closer
	process      *harness.Server
}

func (r *run) start(client, role, topic string, properties ...string) *worker {
	r.started++
	w := &worker{name: fmt.Sprint(client, r.started), client: client}
	words := slices.Concat(r.commands[client], []string{
		w.name, role, topic, "bootstrap.servers=" + strings.Join(r.addresses, ","), "group.id=" + r.name, "client.id=" + w.name,
	}, properties)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdout = r.eventsOut
	var err error
	w.input, err = cmd.StdinPipe()
	r.must(err)
	w.process = harness.LaunchProgram(r, cmd)
	r.workers = append(r.workers, w)
	r.Cleanup(func() {
		if log := w.process.Log(); r.Failed() && log != "" {
			r.Logf("the log of %s ends with:\n%s", w.name, tail(log))
		}
	})
	return w
}

// stop lets workers close their clients.
func (r *run) stop(workers ...*worker) {
	r.Helper()
	for _, w := range workers {
		r.forget(w)
		r.must(w.input.Close())
	}
	for _, w := range workers {
		if status := w.process.End(); status != 0 {
			r.Fatalf("%s ended with status %d", w.name, status)
		}
	}
}

func (r *run) killWorker(w *worker) {
	r.forget(w)
	w.process.Kill()
}

// forget copies the list, so that callers can range over r.workers while they replace workers.
func (r *run) forget(w *worker) {
	r.workers = slices.DeleteFunc(slices.Clone(r.workers), func(other *worker) bool { return other == w })
}
