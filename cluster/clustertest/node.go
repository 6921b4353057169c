package clustertest

import (
	"cmp"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
)

// limit bounds each start and each wait. It is generous, because the machine may be busy.
const limit = 3 * time.Minute

// Start runs a node until the test ends, and returns when it is ready. The configuration is used as it is: without a DataDir, the
// node's data is gone once it is closed.
func Start(t testing.TB, c cluster.Config) *cluster.Member {
	t.Helper()
	return StartEach(t, c)[0]
}

// Node is a node that a test restarts. Member is its latest incarnation: a restart replaces it, so other goroutines need a copy.
type Node struct {
	*cluster.Member
	t testing.TB
}

// StartRestartable is Start for a node that keeps its data when it is closed: an empty DataDir becomes a t.TempDir.
//
// All incarnations share one cleanup. So what a test opens after this call is closed before the node, also after a restart.
func StartRestartable(t testing.TB, c cluster.Config) *Node {
	t.Helper()
	if c.DataDir == "" {
		c.DataDir = t.TempDir()
	}
	started, err := Launch(c)
	if err != nil {
		t.Fatalf("start a node: %v", err)
	}
	n := &Node{Member: started[0], t: t}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Errorf("close the node: %v", err)
		}
	})
	return n
}

// Restart closes the node, unless the test has done so, and starts it with c. An empty DataDir means the node's previous directory.
func (n *Node) Restart(c cluster.Config) {
	n.t.Helper()
	if err := n.TryRestart(c); err != nil {
		n.t.Fatalf("restart the node: %v", err)
	}
}

// TryRestart is Restart for a start that may fail. The node then stays closed, and can be restarted again.
func (n *Node) TryRestart(c cluster.Config) error {
	n.t.Helper()
	if err := n.Close(); err != nil {
		n.t.Fatalf("close the node: %v", err)
	}
	c.DataDir = cmp.Or(c.DataDir, n.DataDir())
	started, err := Launch(c)
	if err != nil {
		return err
	}
	n.Member = started[0]
	return nil
}
