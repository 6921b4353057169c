//go:build integration

package fault

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// fileCalls are the system calls on files that a signal may interrupt.
const fileCalls = syncCalls + ",fallocate,ftruncate,pread64,preadv2,pwrite64,read,write,openat,flock,statfs,fadvise64," +
	"newfstatat,getdents64,unlinkat,renameat,mkdirat"

// Goal: a signal that interrupts a system call costs nothing: Go's scheduler sends them all the time, and some file systems
// return EINTR. Method: strace interrupts every seventh call of each thread of a running node that writes, rolls and reads; the
// storage engine is not fenced, and all that was acknowledged is there, then and after a start.
func TestInterrupted(t *testing.T) {
	t.Parallel()
	needRoot(t, "strace")
	dir := t.TempDir()
	s := harness.StartServer(t, dir, smallBuckets...)
	create(t, s.Kafka(), topics...)
	var acked journal
	l := startLoad(t, s.Kafka(), rand.New(rand.NewPCG(*seed, 15)), &acked)
	acked.awaitMore(t, 100)
	tr := injectInto(t, s, fileCalls, "error=EINTR:when=1+7")
	want := acked.len() + 1000
	harness.Await(t, limit, func() bool { return acked.len() >= want || strings.Contains(s.Log(), fenced) }, "writes")
	if strings.Contains(s.Log(), fenced) {
		t.Fatalf("a signal fenced the store:\n%s", s.Log())
	}
	if err := l.failure(); err != nil {
		t.Errorf("a write with interrupted calls ends with %v", err)
	}
	l.stop()
	mustAgree(t, s.Kafka(), &acked, "interrupted calls")
	s.Stop()
	if tr.injected() == 0 || strings.Contains(s.Log(), fenced) || crashed(s.Log()) != "" {
		t.Fatalf("%d calls were interrupted:\n%s", tr.injected(), s.Log())
	}
	s = harness.StartServer(t, dir, smallBuckets...)
	mustAgree(t, s.Kafka(), &acked, "a start after interrupted calls")
	t.Logf("%d calls were interrupted; %d acknowledged records, all there", tr.injected(), acked.len())
	s.Stop()
}
