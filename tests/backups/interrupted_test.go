//go:build integration

package backups

import (
	"bytes"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

// Goal: a killed backup or restore is never taken for complete and can be run again, and damage is named. Method: the binary and
// SeaweedFS; the proxy kills the coordinator before its manifest arrives, and the restore at a segment. The second backup can only
// begin once the other nodes' sessions have expired.
func TestInterruptedAndDamaged(t *testing.T) {
	t.Parallel()
	weed := seaweedfs.Shared(t)
	proxy, url, dir := weed.Proxy(t), weed.NewURL(), t.TempDir()
	killAt := func(method, path string, kill func()) {
		proxy.SetFaults(func(r *http.Request) seaweedfs.Fault {
			if r.Method != method || !strings.Contains(r.URL.Path, path) {
				return seaweedfs.NoFault
			}
			kill()
			return seaweedfs.DropRequest
		})
	}
	c := newProcesses(t, proxy.S3, "--backup-allowed", "s3://"+seaweedfs.S3Bucket)
	c.Found()
	createTopic(t, c.Brokers(), "log", 3)
	for p := range int32(3) {
		produce(t, c.Brokers(), "log", p, "a=1", "b=2")
	}
	killAt(http.MethodPut, ".manifest", c.Servers[0].Kill)
	wantFailure(t, command(t, weed.S3, "backup", "create", url, "--http", c.Servers[0].HTTP()), "not complete")
	wantFailure(t, command(t, weed.S3, "backup", "restore", url, "--data", dir), "no complete backup")
	proxy.SetFaults(nil)
	create := []string{"backup", "create", url, "--http", c.Servers[1].HTTP(), "--output", "json"}
	if out := run(t, weed.S3, create...); !strings.Contains(out, `"uploaded": 0`) || !strings.Contains(out, "password hashes") {
		t.Errorf("the second backup says %s", out)
	}

	restore, started := command(t, proxy.S3, "backup", "restore", url, "--data", dir), make(chan struct{})
	killAt(http.MethodGet, "/data/", func() { <-started; _ = restore.Process.Kill() })
	check(t, restore.Start())
	close(started)
	_ = restore.Wait() // it is killed
	proxy.SetFaults(nil)
	if _, err := harness.TryServer(t, dir); err == nil || !strings.Contains(err.Error(), "its restore is not complete") {
		t.Fatalf("a half-restored node: %v", err)
	}

	ctx, store := within(t), weed.Open(t, url)
	m, err := archive.Open(ctx, store, "")
	check(t, err)
	damaged, missing := m.Refs()[0].Key, m.Refs()[1].Key
	object, err := objectstore.GetBytes(ctx, store, damaged, 1<<20)
	check(t, err)
	object[70] ^= 1
	check(t, objectstore.PutBytes(ctx, store, damaged, object))
	wantFailure(t, command(t, weed.S3, "backup", "restore", url, "--data", dir), damaged)
	wantFailure(t, command(t, weed.S3, "backup", "restore", url, "--topic", "log", "--as", "copy", "--http", c.Servers[1].HTTP()), damaged)
	check(t, store.Delete(ctx, missing))
	wantFailure(t, command(t, weed.S3, "backup", "restore", url, "--data", dir), missing)
	wantFailure(t, command(t, weed.S3, "backup", "verify", url), damaged, missing)

	run(t, weed.S3, append(create, "--full")...)
	run(t, weed.S3, "backup", "restore", url, "--id", m.ID, "--data", dir)
	wantFailure(t, command(t, weed.S3, "backup", "restore", url, "--data", dir), "holds the data of a node")
	if got := read(t, harness.StartServer(t, dir).Kafka(), "log"); len(got) != 6 {
		t.Errorf("%d records are restored", len(got))
	}
}

func wantFailure(t *testing.T, cmd *exec.Cmd, texts ...string) {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err == nil || slices.ContainsFunc(texts, func(text string) bool { return !bytes.Contains(out, []byte(text)) }) {
		t.Fatalf("%q: %v, want a failure with %q:\n%s", cmd.Args[1:], err, texts, out)
	}
}
