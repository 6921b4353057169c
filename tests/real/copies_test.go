//go:build integration

package real

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: a node that returns with an older copy of its directory is rejected, and says so; it is rejected again the next time, and
// the cluster keeps working; with an empty directory it rejoins. Method: copy a directory between two starts.
func TestOlderCopyIsRefused(t *testing.T) {
	onlyLong(t)
	w := startTrio(t)
	createWith(t, w.Brokers(), 3)
	var acked journal
	round := 0
	write := func() {
		t.Helper()
		stop := load(t, w.Brokers(), round, &acked)
		acked.awaitMore(t, 100)
		stop()
		round++
	}
	write()
	dir := w.Dirs[2]
	w.Servers[2].Stop()
	older := filepath.Join(t.TempDir(), "older")
	if err := os.CopyFS(older, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	w.Start(2)
	write()
	w.Servers[2].Stop()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(older, dir); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s, err := w.TryMember(2, dir)
		if err == nil {
			harness.Await(t, limit, func() bool { return !s.Running() }, "the end of the older copy")
		}
		if s.End() == 0 || !strings.Contains(s.Log(), "older copy") {
			t.Fatalf("it ended with status %d and said\n%s", s.End(), s.Log())
		}
	}
	write()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	w.Start(2)
	write()
	if faults := check(t, w.Brokers(), &acked); len(faults) > 0 {
		t.Errorf("%d faults, the first ones %v", len(faults), faults[:min(5, len(faults))])
	}
	w.Stop()
}
