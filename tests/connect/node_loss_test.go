//go:build integration

package connect

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: the tasks of a node that dies continue at the others, and each record arrives once.
// Method: on three real nodes, files that grow become a topic and that files again. A node whose source and sink tasks are both
// running gets kill -9 and stays down; the files grow until those tasks have moved.
func TestMemberDies(t *testing.T) {
	w, nodes := newTrio(t)
	w.topic(t, "lines")
	w.create(t,
		settings{
			"name": "in", "connector.class": "file-source", "file": "in-*.txt", "topic": "lines", "tasks.max": "3", "last.line.after.ms": "1h",
		},
		settings{"name": "out", "connector.class": "file-sink", "file": "out/${topic}-${partition}.txt", "topics": "lines", "tasks.max": "3"})
	stop := w.growFiles(t, 12)

	var victim string
	await(t, func() bool {
		sinks := w.atWork("out")
		for _, m := range w.atWork("in") {
			if slices.Contains(sinks, m) {
				victim = m
			}
		}
		return victim != ""
	}, "a node with a source and a sink at work")
	nodes[victim].Kill()
	delete(nodes, victim)
	for _, m := range nodes {
		w.kafka, w.http = m.Kafka(), m.HTTP()
	}
	w.admin = kadm.NewClient(w.client(t))
	await(t, func() bool {
		all := append(w.atWork("in"), w.atWork("out")...)
		return len(all) == 6 && !slices.Contains(all, victim)
	}, "all tasks to be at work without %s", victim)

	n := stop()
	exactlyOnce(t, n, func() []int { return w.numbers(t, "lines", n) })
	exactlyOnce(t, n, func() []int { return numbersIn(filepath.Join(w.files, "out", "lines-*.txt")) })
}

// newTrio starts three nodes that share their folder of files, and returns them by the names that a status has for them.
func newTrio(t *testing.T) (*world, map[string]*harness.Server) {
	t.Helper()
	w, binary := &world{t: t, files: t.TempDir()}, harness.Binary(t)
	c := harness.NewCluster(t)
	c.Program = func(i int, dir string) *exec.Cmd {
		return exec.Command(binary, "server", "--data", dir, "--join", strings.Join(c.Link[:], ","), "--link-listen", c.Link[i],
			"--kafka-listen", c.Kafka[i], "--http-listen", "127.0.0.1:0", "--grpc-listen", "127.0.0.1:0", "--nats-listen", "127.0.0.1:0",
			"--connect-files", w.files)
	}
	c.Found()
	w.kafka, w.http = c.Kafka[0], c.Servers[0].HTTP()
	w.admin = kadm.NewClient(w.client(t))
	nodes := map[string]*harness.Server{}
	await(t, func() bool {
		brokers, _ := w.admin.ListBrokers(t.Context())
		for _, b := range brokers {
			nodes[fmt.Sprint("member-", b.NodeID)] = c.Servers[slices.Index(c.Kafka[:], net.JoinHostPort(b.Host, fmt.Sprint(b.Port)))]
		}
		return len(nodes) == len(c.Servers)
	}, "three nodes")
	return w, nodes
}

// atWork names the node of each task of a connector that runs, and has passed records on there.
func (w *world) atWork(connector string) (nodes []string) {
	var status report.Status
	_, answer := w.call("GET", "/connectors/"+connector+"/status", nil)
	_ = json.Unmarshal(answer, &status) // an error has no tasks
	for _, task := range status.Tasks {
		if task.State == report.Running && task.Records > 0 {
			nodes = append(nodes, task.WorkerID)
		}
	}
	return nodes
}

// growFiles adds numbers to the given number of files in turn, until stop, which returns the count.
func (w *world) growFiles(t *testing.T, files int) (stop func() int) {
	over, total := make(chan struct{}), make(chan int)
	go func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for step, n := 0, 0; ; step++ {
			select {
			case <-over:
				total <- n
				return
			case <-tick.C:
			}
			if err := appendNumbers(filepath.Join(w.files, fmt.Sprintf("in-%d.txt", step%files)), n, 20); err != nil {
				t.Error(err)
			}
			n += 20
		}
	}()
	stop = sync.OnceValue(func() int { close(over); return <-total })
	t.Cleanup(func() { stop() })
	return stop
}

// appendNumbers adds a line for each to a file.
func appendNumbers(path string, first, count int) error {
	var text []byte
	for i := range count {
		text = fmt.Appendln(text, first+i)
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Close())
}
