//go:build integration

package jobs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Goal: a program that stalls for longer than its session, and then continues with what it was doing, changes no store and with
// ExactlyOnce no output, and gets tasks again. Method: SIGSTOP under steady input, SIGCONT once the other one has its tasks; each
// of the two in turn, so that the leader of the group is hit too.
func TestZombie(t *testing.T) {
	takesLong(t)
	t.Parallel()
	onBothBothWays(t, func(t *testing.T, address string, exact bool) {
		r := newRun(t, address, exact)
		stop := r.feed()
		two := []job{r.start(t.TempDir()), r.start(t.TempDir())}
		var pauses []time.Duration
		for _, zombie := range two {
			r.awaitShared(two...)
			zombie.Pause()
			pauses = append(pauses, r.awaitTakeOver())
			zombie.Resume()
		}
		t.Logf("all tasks committed again %v after SIGSTOP; the session is %s", pauses, session)
		ok(t, timely(pauses))
		r.finish(stop, two[0], two[1])
	})
}

// Goal: the program is small, soon ready, and listens only where it is asked to. Method: its file, the time from its start until it
// has processed a record, and the sockets that the kernel knows of it; asked to listen, it is found.
func TestSmallProgram(t *testing.T) {
	const (
		maxBytes = 21_000_000       // it has 20.1 MB; the limit notices a further library
		maxReady = 20 * time.Second // a second is meant; the machine may be busy
	)
	path, err := jobProgram()
	ok(t, err)
	file, err := os.Stat(path)
	ok(t, err)
	if t.Logf("%.1f MB, built with -ldflags='-s -w'", float64(file.Size())/1e6); file.Size() > maxBytes {
		t.Errorf("the program has %d bytes, more than %d", file.Size(), maxBytes)
	}
	onBoth(t, func(t *testing.T, address string) {
		r, dir := newRun(t, address, false), t.TempDir()
		for _, c := range []struct {
			life      string
			options   []string
			listeners int
		}{{"first", nil, 0}, {"second", []string{"-listen", "127.0.0.1:0"}, 1}} {
			ok(t, r.send(1))
			begin := time.Now()
			j := r.start(dir, c.options...)
			j.awaitWork(0)
			ready := time.Since(begin)
			if t.Logf("ready after %s in its %s life", ready.Round(time.Millisecond), c.life); ready > maxReady {
				t.Errorf("that is more than %s", maxReady)
			}
			r.awaitDone()
			if got := listeners(t, j.Pid()); len(got) != c.listeners {
				t.Errorf("with %q it listens on %q", c.options, got)
			}
			j.stop()
		}
	})
}

// listeners are the TCP addresses on which a process listens, as the kernel writes them.
func listeners(t *testing.T, pid int) (addresses []string) {
	t.Helper()
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	ok(t, err)
	own := map[string]bool{}
	for _, name := range files {
		target, _ := os.Readlink(name) // it may be closed by now
		own[target] = true
	}
	for _, table := range []string{"tcp", "tcp6"} {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", pid, table)) // a kernel may have no IPv6
		for line := range strings.Lines(string(text)) {
			const local, state, inode, listening = 1, 3, 9, "0A"
			if f := strings.Fields(line); len(f) > inode && f[state] == listening && own["socket:["+f[inode]+"]"] {
				addresses = append(addresses, f[local])
			}
		}
	}
	return addresses
}
