//go:build integration && linux

package overload

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// cgroup is the folder of a memory cgroup below that of this process. No other group is ever changed.
type cgroup string

// cgroupFiles names the group of a process and the files of its limits.
type cgroupFiles struct {
	dir, limit, swap  string
	swapIncludesLimit bool
}

// ownCgroup reads the text of /proc/self/cgroup. A machine with both versions has its memory controller in version 1.
func ownCgroup(listing string) (own cgroupFiles) {
	for line := range strings.Lines(listing) {
		switch fields := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(fields) < 3:
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			return cgroupFiles{filepath.Join("/sys/fs/cgroup/memory", fields[2]), "memory.limit_in_bytes", "memory.memsw.limit_in_bytes", true}
		case fields[0] == "0":
			own = cgroupFiles{filepath.Join("/sys/fs/cgroup", fields[2]), "memory.max", "memory.swap.max", false}
		}
	}
	return own
}

// newCgroup makes a group with a limit in bytes, and without swap. In version 2 that fails unless the memory controller is already
// enabled for the children of this process's group.
func newCgroup(limit int64) (cgroup, error) {
	if !*cgroupFlag {
		return "", errors.New("-cgroup=false")
	}
	listing, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	own := ownCgroup(string(listing))
	if _, err := os.Stat(filepath.Join(own.dir, "cgroup.procs")); err != nil {
		return "", fmt.Errorf("find the cgroup of this process: %w", err)
	}
	dir, err := os.MkdirTemp(own.dir, "millstream-overload-")
	if err != nil {
		return "", err
	}
	group, swap := cgroup(dir), int64(0)
	if own.swapIncludesLimit {
		swap = limit
	}
	if err := group.set(own.limit, limit); err != nil {
		return "", errors.Join(err, group.remove())
	}
	if err := group.set(own.swap, swap); err != nil && !errors.Is(err, os.ErrNotExist) { // a kernel may not count swap
		return "", errors.Join(err, group.remove())
	}
	trial := group.around("true")
	if out, err := exec.Command(trial[0], trial[1:]...).CombinedOutput(); err != nil {
		return "", errors.Join(fmt.Errorf("enter the cgroup: %w: %s", err, out), group.remove())
	}
	return group, nil
}

func (g cgroup) set(file string, value int64) error {
	f, err := os.OpenFile(filepath.Join(string(g), file), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(strconv.FormatInt(value, 10))
	return errors.Join(err, f.Close())
}

// around returns a command that enters the group before its program starts, so that the program finds its limit.
func (g cgroup) around(command ...string) []string {
	return append([]string{"sh", "-c", `echo $$ > "$0/cgroup.procs" && exec "$@"`, string(g)}, command...)
}

func (g cgroup) remove() error { return os.Remove(string(g)) }

// Goal: groups are made below the process's own, in either version. Method: the listings of three kinds of machine.
func TestCheckerFindsOwnCgroup(t *testing.T) {
	for listing, want := range map[string]string{
		"4:memory:/ci/job\n3:cpu:/\n":          "/sys/fs/cgroup/memory/ci/job/memory.limit_in_bytes",
		"0::/other\n4:cpu,memory:/ci/job\n":    "/sys/fs/cgroup/memory/ci/job/memory.limit_in_bytes",
		"1:name=systemd:/\n0::/ci/job.scope\n": "/sys/fs/cgroup/ci/job.scope/memory.max",
	} {
		if own := ownCgroup(listing); filepath.Join(own.dir, own.limit) != want {
			t.Errorf("%q gives %+v, want %s", listing, own, want)
		}
	}
}
