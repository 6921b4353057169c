//go:build integration

package real

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/tests/harness"
)

// embeddedVariable makes this test binary a program with a node inside. It holds an embedded as JSON.
const embeddedVariable = "MILLSTREAM_TEST_EMBEDDED"

// embedded is the configuration of such a program. It counts up in a topic, under its name, by the client in its process.
type embedded struct {
	Name, Dir, Link, Kafka string
	Join                   []string
}

func (e embedded) command(t *testing.T) *exec.Cmd {
	told, err := json.Marshal(e)
	if err != nil {
		t.Error(err)
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), embeddedVariable+"="+string(told), "TMPDIR="+t.TempDir())
	return cmd
}

// embeddedChild does not return where this process is such a program.
func embeddedChild() {
	if told := os.Getenv(embeddedVariable); told != "" {
		fmt.Fprintln(os.Stderr, runEmbedded(told))
		os.Exit(1)
	}
}

const (
	countsTopic = "counts"
	countedLine = `"msg":"counted"`
)

func runEmbedded(told string) error {
	var e embedded
	if err := json.Unmarshal([]byte(told), &e); err != nil {
		return err
	}
	ctx, log := context.Background(), slog.New(slog.NewJSONHandler(os.Stderr, nil))
	m, err := cluster.Start(ctx, cluster.Config{DataDir: e.Dir, Link: e.Link, Kafka: e.Kafka, Join: e.Join, Logger: log})
	if err != nil {
		return err
	}
	pace := time.Tick(5 * time.Millisecond)
	for n := 0; ; n++ {
		if _, err := m.Client().Produce(ctx, client.Record{Topic: countsTopic, Key: []byte(e.Name), Value: fmt.Append(nil, n)}); err != nil {
			return err
		}
		log.Info("counted")
		<-pace
	}
}

// counted is how many records of a program were acknowledged.
func counted(s *harness.Server) int { return strings.Count(s.Log(), countedLine) }

func awaitCounting(t *testing.T, s *harness.Server) {
	t.Helper()
	from := counted(s)
	harness.Await(t, limit, func() bool { return counted(s) >= from+20 || !s.Running() }, "a program to count on")
	if !s.Running() {
		t.Fatalf("a program has ended:\n%s", s.Log())
	}
}

// Goal: three programs that embed a node each are a cluster from their first write on: when one is killed, the clients in the
// others see no error, and nothing is lost or duplicated. Method: each writes as soon as Start returns, to a topic that does not
// exist yet; each is killed in turn and restarted; then all is read back.
func TestEmbeddedMembers(t *testing.T) {
	if testing.Short() {
		t.Skip("three processes, killed in turns")
	}
	w := harness.NewCluster(t)
	names := [3]string{"a", "b", "c"}
	w.Program = func(i int, dir string) *exec.Cmd {
		return embedded{Name: names[i], Dir: dir, Link: w.Link[i], Kafka: w.Kafka[i], Join: w.Link[:]}.command(t)
	}
	w.Found()
	acked := map[string]int{}
	for i := range names {
		awaitCounting(t, w.Servers[i])
		w.Servers[i].Kill()
		acked[names[i]] = counted(w.Servers[i])
		awaitCounting(t, w.Servers[(i+1)%3])
		awaitCounting(t, w.Servers[(i+2)%3])
		names[i] += " again"
		w.Start(i)
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	c := connect(t, w.Brokers(), kgo.ConsumeTopics(countsTopic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer c.Close()
	for read := map[string]int{}; len(acked) > 0; {
		got := c.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("acknowledged %v, read %v", acked, read)
		}
		for _, r := range got.Records() {
			name := string(r.Key)
			if string(r.Value) != fmt.Sprint(read[name]) {
				t.Fatalf("record %d of %q is %s", read[name], name, r.Value)
			}
			read[name]++
			if read[name] == acked[name] {
				delete(acked, name)
			}
		}
	}
}

// Goal: a node without a configured address has no socket. Method: the open files of a program that writes; one with a Kafka
// listener is the control.
func TestEmbeddedOpensNoPort(t *testing.T) {
	if _, err := os.Stat("/proc/self/fd"); err != nil {
		t.Skip("open files cannot be seen here:", err)
	}
	for kafka, want := range map[string]int{"": 0, "127.0.0.1:0": 1} {
		s, err := harness.TryProgram(t, embedded{Kafka: kafka}.command(t))
		if err != nil {
			t.Fatal(err)
		}
		awaitCounting(t, s)
		files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", s.Pid()))
		sockets := 0
		for _, f := range files {
			if to, _ := os.Readlink(f); strings.HasPrefix(to, "socket:") {
				sockets++
			}
		}
		if s.Kill(); sockets != want {
			t.Errorf("with the Kafka listener at %q: %d sockets", kafka, sockets)
		}
	}
}
