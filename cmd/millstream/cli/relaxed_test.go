//go:build node || integration

package cli

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: nobody can miss that a topic is not durable when it acknowledges: describe says so, and doctor does, of a
// running member and of a directory; what does not go with it is refused with the reason. Method: make such a topic
// by command, look, make it durable again, look.
func TestRelaxedTopicIsShown(t *testing.T) {
	dir := t.TempDir()
	m, err := cluster.Start(t.Context(), cluster.Config{DataDir: dir, GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	env := []string{"MILLSTREAM_ADDR=" + m.GRPCAddr()}
	cmd := func(line string) outcome { return commandLine(t, "", env, strings.Fields(line)...) }
	cmd("topic create clicks --config flush.policy=interval --config flush.ms=250").must(t, 0)
	cmd("topic create odd --config flush.policy=interval --config cleanup.policy=compact").says(t, "does not go with")
	commandLine(t, "a\nb\n", env, "produce", "clicks").must(t, 0)
	const risk = "power cut may lose"
	says := func(when, text string, want bool) {
		t.Helper()
		if strings.Contains(text, risk) != want || want && !strings.Contains(text, "250 ms") {
			t.Errorf("%s:\n%s", when, text)
		}
	}
	says("describe", cmd("topic describe clicks").must(t, 0).stdout, true)
	says("describe as JSON", cmd("topic describe clicks --output json").stdout, false)
	says("doctor asks the member", cmd("doctor --http "+m.HTTPAddr()).stdout, true)
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	says("doctor looks at the data", cmd("doctor --data "+dir).stdout, true)

	m, err = cluster.Start(t.Context(), cluster.Config{DataDir: dir, GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	env = []string{"MILLSTREAM_ADDR=" + m.GRPCAddr()}
	cmd("topic alter clicks --config flush.policy=durable").must(t, 0)
	says("describe a durable one", cmd("topic describe clicks").must(t, 0).stdout, false)
	says("doctor asks about a durable one", cmd("doctor --http "+m.HTTPAddr()).stdout, false)
	if o := cmd("consume clicks -o start --exit-at-end").must(t, 0); o.stdout != "a\nb\n" {
		t.Errorf("left is %q", o.stdout)
	}
}

// startThree starts a cluster whose nodes log into one file.
func startThree(t *testing.T) (nodes []*cluster.Member, logPath string) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	nodes, links, errs := make([]*cluster.Member, 3), make([]string, 3), make([]error, 3)
	var held []net.Listener
	for i := range links {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		held, links[i] = append(held, l), l.Addr().String()
	}
	for _, l := range held {
		_ = l.Close() // a port that stays taken fails the start
	}
	var starting sync.WaitGroup
	for i := range nodes {
		c := cluster.Config{
			DataDir: t.TempDir(), GRPC: "127.0.0.1:0", HTTP: "127.0.0.1:0", Link: links[i], Join: links,
			Logger: slog.New(slog.NewTextHandler(log, nil)),
		}
		starting.Go(func() {
			if nodes[i], errs[i] = cluster.Start(t.Context(), c); errs[i] == nil {
				t.Cleanup(func() { _ = nodes[i].Close() })
			}
		})
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
	return nodes, log.Name()
}

// Goal: flush.policy=interval is accepted on a replicated topic, with a note and a warning that it has no effect, and nobody claims a
// risk for it. Method: three nodes; each way to bring the setting and replicas together, and two that do not.
func TestIntervalOnReplicatedTopic(t *testing.T) {
	integration.Only(t)
	nodes, logPath := startThree(t)
	env := []string{"MILLSTREAM_ADDR=" + nodes[0].GRPCAddr()}
	const interval, note = " --config flush.policy=interval", "flush.policy=interval: no effect, a partition with more than one replica"
	for _, c := range []struct {
		line  string
		noted bool
	}{
		{"topic create made" + interval, true},
		{"topic describe made", true},
		{"topic create altered --replicas 3", false},
		{"topic alter altered --dry-run" + interval, true},
		{"topic alter altered" + interval, true},
		{"topic alter altered --config retention.ms=60000", false},
		{"topic create single --replicas 1" + interval, false},
		{"topic describe single", false},
		{"topic alter single --replicas 3 --dry-run", true},
		{"topic alter single --replicas 3 --dry-run --delete-config flush.policy", false},
	} {
		o := commandLine(t, "", env, strings.Fields(c.line)...).must(t, 0)
		said := o.stdout + o.stderr
		if strings.Contains(said, note) != c.noted || strings.Contains(said, "power cut") != (c.line == "topic describe single") {
			t.Errorf("%s:\n%s", c.line, said)
		}
	}
	if said := commandLine(t, "", env, "doctor", "--http", nodes[0].HTTPAddr()).stdout; strings.Count(said, "is not durable") != 1 ||
		!strings.Contains(said, "topic single is not durable") {
		t.Errorf("doctor:\n%s", said)
	}
	logged, err := os.ReadFile(logPath)
	if err != nil {
		t.Fatal(err)
	}
	for topic, want := range map[string]bool{"made": true, "altered": true, "single": false} {
		if n := strings.Count(string(logged), `is set on a replicated topic" topic=`+topic); n > len(nodes) || (n > 0) != want {
			t.Errorf("%d warnings of topic %s in\n%s", n, topic, logged)
		}
	}
}
