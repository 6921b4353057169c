//go:build integration && linux

package matrix

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// isolatedVariable is set for the process that has the namespaces, and names a folder for what its tests share.
const isolatedVariable = "TEST_MATRIX_ISOLATED"

func TestMain(m *testing.M) {
	flag.Parse()
	if os.Getenv(isolatedVariable) == "" && os.Getuid() == 0 {
		os.Exit(runIsolated())
	}
	code := m.Run()
	servers.StopAll()
	harness.Remove()
	os.Exit(code)
}

// runIsolated runs this program again in new namespaces, and returns its exit code. They end with it, and so does all that it starts.
func runIsolated() int {
	shared, err := os.MkdirTemp("", "millstream-matrix-")
	if err == nil {
		defer func() { _ = os.RemoveAll(shared) }()
		cmd := exec.Command(os.Args[0], os.Args[1:]...)
		cmd.Stdout, cmd.Stderr, cmd.Env = os.Stdout, os.Stderr, append(os.Environ(), isolatedVariable+"="+shared)
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL,
		}
		err = cmd.Run()
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	} else if err != nil {
		fmt.Fprintln(os.Stderr, "run the tests in namespaces of their own:", err)
		return 1
	}
	return 0
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
