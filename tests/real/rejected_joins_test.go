//go:build integration

package real

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: a node or client that does not belong to a cluster is rejected with a one-line reason; the cluster accepts records all
// the time. Method: one mistake at a time, each with the binary, beside a cluster that is written to.
func TestStrangersAreRefused(t *testing.T) {
	onlyLong(t)
	secret := []string{"--link-secret", "of the members of this test"}
	w := harness.NewCluster(t)
	w.Options = secret
	foreign := foreignNode(t, w.Link[2], secret)
	w.Found()
	createWith(t, w.Brokers(), 3)
	var acked journal
	stop := load(t, w.Brokers(), 0, &acked)
	join := func(options ...string) func(*testing.T) *harness.Server {
		return func(t *testing.T) *harness.Server {
			options := append([]string{"--join", w.Link[0], "--link-listen", "127.0.0.1:0"}, options...)
			return harness.LaunchServer(t, t.TempDir(), options...)
		}
	}
	for name, test := range map[string]struct {
		come func(*testing.T) *harness.Server // the node whose log says why
		says string
	}{
		"another secret":  {join("--link-secret", "of somebody else altogether"), "the other side has another cluster secret"},
		"no secret":       {join(), "the other side has a cluster secret and this node has none"},
		"another cluster": {foreign, "check the addresses: they lead to another cluster"},
		"another node's address": {join(append(secret, "--link-advertise", w.Link[1])...),
			w.Link[1] + " is the address of node "},
		"a copy of a node": {func(t *testing.T) *harness.Server { return startCopy(t, w, secret) }, "or used twice"},
		"a client of Kafka": {func(t *testing.T) *harness.Server {
			c := connect(t, w.Link[0])
			defer c.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if c.Ping(ctx) == nil {
				t.Error("the port for nodes answers a client")
			}
			return w.Servers[0]
		}, "it speaks the protocol of Kafka, and this port is for nodes"},
	} {
		t.Run(name, func(t *testing.T) {
			s := test.come(t)
			t.Cleanup(func() {
				if t.Failed() {
					t.Log(s.Log())
				}
			})
			harness.Await(t, limit, func() bool { return strings.Contains(s.Log(), test.says) }, "%q in the log", test.says)
			acked.awaitAll(t, 100)
		})
	}
	stop()
	if faults := check(t, w.Brokers(), &acked); len(faults) > 0 {
		t.Errorf("%d faults, the first ones %v", len(faults), faults[:min(5, len(faults))])
	}
	w.Stop()
}

// foreignNode creates a node of another cluster, whose peer is at the given address, and stops both. comeBack restarts the node
// when that address belongs to a different cluster.
func foreignNode(t *testing.T, other string, secret []string) (comeBack func(*testing.T) *harness.Server) {
	t.Helper()
	dir, link := t.TempDir(), harness.FreeAddress(t)
	options := append(secret, "--link-listen", link)
	one := harness.StartServer(t, dir, options...)
	harness.StartServer(t, t.TempDir(), append(secret, "--join", link, "--link-listen", other)...).Kill()
	one.Kill()
	return func(t *testing.T) *harness.Server { return harness.LaunchServer(t, dir, options...) }
}

// startCopy runs a second process with what a node has on its disk.
func startCopy(t *testing.T, w *harness.Cluster, secret []string) *harness.Server {
	t.Helper()
	w.Servers[2].Stop()
	dir := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(dir, os.DirFS(w.Dirs[2])); err != nil {
		t.Fatal(err)
	}
	w.Start(2)
	return harness.LaunchServer(t, dir, append(secret, "--link-listen", "127.0.0.1:0")...)
}
