package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Python returns a command of the interpreter that `.ci/install python/newest` has put into CI_TOOLS, or skips the test. It imports
// this checkout's package millstream.
func Python(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	interpreter := filepath.Join(os.Getenv("CI_TOOLS"), "python", "newest", "bin", "python")
	if _, err := os.Stat(interpreter); err != nil {
		t.Skip("the Python environment is not in $CI_TOOLS; `.ci/install python/newest` puts it there")
	}
	cmd := exec.Command(interpreter, args...)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+filepath.Join(Root(), "cluster", "client", "python", "src"))
	return cmd
}
