//go:build node || integration

package clustertest_test

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func createTopic(t *testing.T, m *cluster.Member, name string) {
	t.Helper()
	if _, err := m.Client().CreateTopic(t.Context(), client.NewTopic{Name: name, Partitions: 1}); err != nil {
		t.Fatal(err)
	}
}

func awaitTopic(t *testing.T, m *cluster.Member, name string) {
	t.Helper()
	clustertest.Eventually(t, func() error {
		_, err := m.Client().Topic(t.Context(), name)
		return err
	})
}

// isInUse reports whether a node holds the directory, by starting another on it.
func isInUse(t *testing.T, dir string) bool {
	nodes, err := clustertest.Launch(cluster.Config{DataDir: dir})
	if err := clustertest.Close(nodes...); err != nil {
		t.Error(err)
	}
	return err != nil
}

// Goal: a node serves during its test, and is closed after it. Method: a subtest, and a second node on the same directory.
func TestNodeEndsWithItsTest(t *testing.T) {
	dir := t.TempDir()
	t.Run("running", func(t *testing.T) {
		createTopic(t, clustertest.Start(t, cluster.Config{DataDir: dir}), "orders")
		if !isInUse(t, dir) {
			t.Error("the directory is free while the node runs")
		}
	})
	if isInUse(t, dir) {
		t.Error("the node has outlived its test")
	}
}

// Goal: a node keeps its data through restarts, also after Close and after a failed start, and outlives the cleanups that follow its
// first start. Method: the same steps in real time and in a bubble, which fails if a goroutine is left.
func TestRestart(t *testing.T) {
	steps := func(t *testing.T) {
		node := clustertest.StartRestartable(t, cluster.Config{})
		t.Cleanup(func() {
			if !isInUse(t, node.DataDir()) {
				t.Error("the restarted node was closed before this cleanup")
			}
		})
		createTopic(t, node.Member, "orders")
		node.Restart(cluster.Config{})
		awaitTopic(t, node.Member, "orders")
		if err := node.Close(); err != nil {
			t.Fatal(err)
		}
		if err := node.TryRestart(cluster.Config{DefaultReplicas: 2}); err == nil {
			t.Fatal("a node has started with an invalid configuration")
		}
		node.Restart(cluster.Config{})
		awaitTopic(t, node.Member, "orders")
	}
	t.Run("real time", steps)
	t.Run("bubble", func(t *testing.T) { synctest.Test(t, steps) })
}

// Goal: three nodes are one cluster. Method: a topic that one creates, on each of them.
func TestThreeAreOneCluster(t *testing.T) {
	t.Parallel()
	nodes := clustertest.StartThree(t, cluster.Config{})
	createTopic(t, nodes[0], "orders")
	for _, m := range nodes {
		awaitTopic(t, m, "orders")
	}
}

// Goal: a node of a cluster comes back as itself. Method: it is closed, misses a topic, and is started with its configuration.
func TestFounderComesBack(t *testing.T) {
	t.Parallel()
	configs := clustertest.Founders(t, cluster.Config{DefaultReplicas: 1}, 3)
	nodes := clustertest.StartEach(t, configs...)
	id := nodes[2].ID()
	if err := nodes[2].Close(); err != nil {
		t.Fatal(err)
	}
	createTopic(t, nodes[0], "missed")
	nodes[2] = clustertest.Start(t, configs[2])
	awaitTopic(t, nodes[2], "missed")
	if nodes[2].ID() != id {
		t.Errorf("node %d came back as %d", id, nodes[2].ID())
	}
}

// Goal: a founder that cannot start is reported at once, and no other is left waiting for it. Method: one invalid configuration.
func TestFailedStartEndsTheOthers(t *testing.T) {
	configs := clustertest.Founders(t, cluster.Config{}, 3)
	configs[1].DefaultReplicas = 2
	began := time.Now()
	_, err := clustertest.Launch(configs...)
	if took := time.Since(began); !strings.Contains(fmt.Sprint(err), "DefaultReplicas") || took > time.Minute {
		t.Errorf("after %s: %v", took, err)
	}
}

// fatalRecorder keeps the message of Fatalf, and does not fail the test.
type fatalRecorder struct {
	testing.TB
	message string
}

func (r *fatalRecorder) Fatalf(format string, args ...any) {
	r.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func failureOf(t *testing.T, wait func(testing.TB)) string {
	recorder := &fatalRecorder{TB: t}
	var waiting sync.WaitGroup
	waiting.Go(func() { wait(recorder) })
	waiting.Wait()
	return recorder.message
}

// Goal: a wait returns when its fact holds, and otherwise fails with what is missing. Method: fake time.
func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		due := time.Now().Add(time.Minute)
		clustertest.Await(t, "a minute", func() bool { return !time.Now().Before(due) })
		if late := time.Since(due); late < 0 || late > 10*time.Millisecond {
			t.Errorf("it returned %s after the fact", late)
		}
		got := []string{
			failureOf(t, func(t testing.TB) { clustertest.Await(t, "a leader", func() bool { return false }) }),
			failureOf(t, func(t testing.TB) { clustertest.Eventually(t, func() error { return errors.New("2 of 3 rows") }) }),
		}
		if want := []string{"waited 3m0s in vain: a leader", "waited 3m0s in vain: 2 of 3 rows"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
