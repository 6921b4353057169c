//go:build integration

package foreign

import (
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/tests/harness"
)

// pauses tracks the longest gap in the scripts' output for a partition, for each kind of line.
type pauses struct {
	mu      sync.Mutex
	since   time.Time
	last    map[string]time.Time // by word and partition
	lines   map[string]int       // the same
	longest map[string]time.Duration
}

// begin forgets what was, and counts from now.
func (p *pauses) begin(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.since, p.last, p.lines, p.longest = now, map[string]time.Time{}, map[string]int{}, map[string]time.Duration{}
}

func (p *pauses) note(now time.Time, line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	words := strings.SplitN(line, " ", 3)
	if len(words) < 3 {
		return
	}
	at := words[0] + " " + words[1]
	last, heard := p.last[at]
	if !heard {
		last = p.since
	}
	p.longest[words[0]] = max(p.longest[words[0]], now.Sub(last))
	p.last[at] = now
	p.lines[at]++
}

// goneOn reports whether the given number of records of every partition were written and read.
func (p *pauses) goneOn(n int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, word := range []string{"produced ", "read "} {
		for i := range partitions {
			if p.lines[word+strconv.Itoa(i)] < n {
				return false
			}
		}
	}
	return true
}

func (p *pauses) of(word string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.longest[word].Round(10 * time.Millisecond)
}

// notIdempotent is the client whose producer may write a record again when the response was lost.
const notIdempotent = "kafka-python-2.0.2"

// Goal: with its defaults, a client of a cluster continues when the leader of a partition and the coordinator of its group die.
// It meets no error that it would have to handle, nothing acknowledged is lost, and an idempotent producer writes nothing twice.
// Method: a writer and a member of a group, which end with any error; kill -9 of the node with either role, often the same, which
// is restarted when both clients have resumed; then everything is read and committed.
func TestMembersOfClusterDie(t *testing.T) {
	onEach(t, func(t *testing.T, c *client, run func(args ...string) *exec.Cmd) {
		if len(c.balancer) == 0 {
			t.Skip("consumers of this client do not get over a new leader epoch: see doc.go")
		}
		t.Parallel()
		w, l, p := harness.StartCluster(t), newLedger(), &pauses{}
		if _, err := adminOf(t, w.Brokers()).CreateTopic(withLimit(t), partitions, 3, nil, "shared"); err != nil {
			t.Fatal(err)
		}
		script := func(name string, args ...string) *child {
			note := l.note(name)
			return play(t, name, run(args...), func(line string) { note(line); p.note(time.Now(), line) })
		}
		p.begin(time.Now())
		writer, reader := script("writer", "load", w.Brokers(), "shared"), script("reader", "follow", w.Brokers(), "readers", "shared")
		await(t, l, func() bool { return p.goneOn(10) }, "records of every partition", writer, reader)
		kill := func(victim int, who string) {
			p.begin(time.Now())
			w.Servers[victim].Kill()
			await(t, l, func() bool { return p.goneOn(50) }, "life without "+who, writer, reader)
			t.Logf("%s dies: writes wait for %s, reads for %s", who, p.of("produced"), p.of("read"))
			w.Start(victim)
		}
		if a := adminOf(t, w.Brokers()); leader(t, w, a) == coordinator(t, w, a) {
			kill(leader(t, w, a), "the leader of a partition and coordinator of the group")
		} else {
			kill(leader(t, w, a), "the leader of a partition")
			kill(coordinator(t, w, a), "the coordinator of the group")
		}
		writer.stop()
		await(t, l, func() bool { return l.missing() == 0 }, "everything to be read", reader)
		reader.stop()
		if n := l.doubled(); n > 0 && c.name != notIdempotent {
			t.Errorf("%d records stand there twice", n)
		}
		atEnd(t, l, w.Brokers())
	})
}

// leader returns which node leads partition 0.
func leader(t *testing.T, w *harness.Cluster, a *kadm.Client) int {
	t.Helper()
	m, err := a.Metadata(withLimit(t), "shared")
	if err != nil {
		t.Fatal(err)
	}
	id := m.Topics["shared"].Partitions[0].Leader
	at := slices.IndexFunc(m.Brokers, func(b kadm.BrokerDetail) bool { return b.NodeID == id })
	if at < 0 {
		t.Fatalf("nobody leads: %+v", m)
	}
	return member(t, w, m.Brokers[at].Host, m.Brokers[at].Port)
}

// coordinator returns which node coordinates the group.
func coordinator(t *testing.T, w *harness.Cluster, a *kadm.Client) int {
	t.Helper()
	c := a.FindGroupCoordinators(withLimit(t), "readers")["readers"]
	if c.Err != nil {
		t.Fatal(c.Err)
	}
	return member(t, w, c.Host, c.Port)
}

func member(t *testing.T, w *harness.Cluster, host string, port int32) int {
	t.Helper()
	i := slices.Index(w.Kafka[:], net.JoinHostPort(host, strconv.Itoa(int(port))))
	if i < 0 {
		t.Fatalf("%s:%d is no node", host, port)
	}
	return i
}
