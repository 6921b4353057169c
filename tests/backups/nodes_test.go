//go:build integration

package backups

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// limit is generous, because the machine may be busy.
const limit = 2 * time.Minute

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	harness.Remove()
	os.Exit(code)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func within(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

// location is a store for backups whose requests a test can intercept.
type location struct {
	*objectstoretest.Memory
	backups cluster.BackupStore
}

func newLocation() location {
	m := new(objectstoretest.Memory)
	return location{m, cluster.BackupStore{URL: "mem://backups", Drivers: []objectstore.Driver{m.Driver()}}}
}

func (l location) config() cluster.Config {
	return cluster.Config{ObjectStore: cluster.ObjectStore{Drivers: l.backups.Drivers}, Backup: backup.Config{URL: l.backups.URL}}
}

// stall blocks the requests of an operation for the keys with a prefix. reached is closed at the first.
func (l location) stall(operation, prefix string) (reached <-chan struct{}, resume func()) {
	first, resumed := make(chan struct{}), make(chan struct{})
	note := sync.OnceFunc(func() { close(first) })
	l.SetHook(func(ctx context.Context, op, key string) error {
		if op != operation || !strings.HasPrefix(key, prefix) {
			return nil
		}
		note()
		select {
		case <-resumed:
		case <-ctx.Done():
		}
		return ctx.Err()
	})
	return first, func() { close(resumed) }
}

// restore starts a node from a backup.
func (l location) restore(t *testing.T, id string) *cluster.Member {
	t.Helper()
	c := l.config()
	c.DataDir = t.TempDir()
	_, err := l.backups.Restore(within(t), backup.RestoreOptions{Source: backup.Source{ID: id}, DataDir: c.DataDir})
	check(t, err)
	return start(t, c, 1)[0]
}

// start runs one embedded node, or a new cluster of several, until the test ends.
func start(t *testing.T, c cluster.Config, count int) []*cluster.Member {
	t.Helper()
	if count == 1 {
		return startEach(t, c)
	}
	return startEach(t, clustertest.Founders(t, c, count)...)
}

// startEach runs a node for each configuration, with the listeners that these tests use.
func startEach(t *testing.T, configs ...cluster.Config) []*cluster.Member {
	t.Helper()
	var listening []cluster.Config
	for _, c := range configs {
		c.Kafka, c.NATS, c.HTTP = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
		listening = append(listening, c)
	}
	return clustertest.StartEach(t, listening...)
}

func backUp(t *testing.T, m *cluster.Member) backup.Summary {
	t.Helper()
	made, err := m.Backup(within(t), backup.Options{})
	check(t, err)
	return made
}

// command runs the binary against an S3 server on loopback, without the settings of whoever runs the test.
func command(t *testing.T, s3 seaweedfs.S3, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), harness.Binary(t), args...)
	cmd.Env = append(s3.Environ(), "HOME="+t.TempDir())
	return cmd
}

func run(t *testing.T, s3 seaweedfs.S3, args ...string) string {
	t.Helper()
	out, err := command(t, s3, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return string(out)
}

// newProcesses prepares three nodes of the binary that reach an S3 server.
func newProcesses(t *testing.T, s3 seaweedfs.S3, options ...string) *harness.Cluster {
	c := harness.NewCluster(t)
	c.Options = append(options, "--groups-rebalance-delay", "10ms")
	for i := range c.Through {
		c.Through[i] = append([]string{"env", "-i", "HOME=" + t.TempDir()}, s3.Environ()...)
	}
	return c
}
