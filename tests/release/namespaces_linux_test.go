//go:build integration

package release

import (
	"errors"
	"flag"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

var (
	released = flag.String("released", "", "set by TestRelease for the tests that it runs apart: the folder of the files")
	scratch  = flag.String("scratch", "", "likewise: an empty folder")
)

// apart runs a test of this binary with mounts, processes and a network of its own, which all end with it.
func apart(t *testing.T, test, dist string) {
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^"+test+"$", "-test.v", "-test.timeout=10m",
		"-released", dist, "-scratch", t.TempDir())
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWIPC}
	out, err := cmd.CombinedOutput()
	switch {
	case errors.Is(err, syscall.EPERM):
		t.Skipf("namespaces need root: %v", err)
	case err != nil:
		t.Fatalf("%v\n%s", err, out)
	case strings.Contains(string(out), "--- SKIP"):
		t.Skipf("%s", out)
	}
	has(t, string(out), "--- PASS: "+test)
}

// enter begins a test that runs apart. It returns a folder in memory, and brings loopback up.
func enter(t *testing.T) string {
	if *released == "" || os.Getpid() != 1 {
		t.Skip("TestRelease runs it")
	}
	mount(t, "", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
	mount(t, "tmpfs", *scratch, "tmpfs", 0, "mode=755")
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	check(t, err)
	lo, err := unix.NewIfreq("lo")
	check(t, err)
	lo.SetUint16(unix.IFF_UP)
	check(t, errors.Join(unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, lo), unix.Close(socket)))
	return *scratch
}

func mount(t *testing.T, from, at, kind string, flags uintptr, options string) {
	t.Helper()
	if err := unix.Mount(from, at, kind, flags, options); err != nil {
		t.Skipf("%s %s cannot be mounted at %s: %v", kind, from, at, err)
	}
}

// changeRoot makes a folder the root of the test and of all that it starts. Of the machine's devices it has /dev/null.
func changeRoot(t *testing.T, root string) {
	sh(t, `mkdir -p "$1/dev" "$1/proc"`, root)
	mount(t, "tmpfs", root+"/dev", "tmpfs", 0, "mode=755")
	check(t, os.WriteFile(root+"/dev/null", nil, 0o666))
	mount(t, "/dev/null", root+"/dev/null", "", unix.MS_BIND, "")
	mount(t, "proc", root+"/proc", "proc", unix.MS_RDONLY, "")
	check(t, unix.Chroot(root))
	check(t, os.Chdir("/"))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// as makes a command of a user and a group.
func as(uid, gid int, dir string, words ...string) *exec.Cmd {
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
	return cmd
}
