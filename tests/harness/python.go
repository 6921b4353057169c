package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// pythonFolder has the Python package, with its sources and tests.
const pythonFolder = "cluster/client/python"

// Python returns a command of the interpreter that `.ci/install python/newest` has put into CI_TOOLS, or skips the test. It imports
// this checkout's package millstream.
func Python(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	interpreter := filepath.Join(os.Getenv("CI_TOOLS"), "python", "newest", "bin", "python")
	if _, err := os.Stat(interpreter); err != nil {
		t.Skip("the Python environment is not in $CI_TOOLS; `.ci/install python/newest` puts it there")
	}
	cmd := exec.Command(interpreter, args...)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+CurrentPython().Sources())
	return cmd
}

// PythonPackage is the Python package of one commit.
type PythonPackage struct {
	Dir string // has its pyproject.toml
}

// CurrentPython returns the package of this checkout.
func CurrentPython() PythonPackage { return PythonPackage{filepath.Join(Root(), pythonFolder)} }

// EarlierPython is EarlierTests for the Python package. The manual comes with it, because its tests run the manual's programs.
func EarlierPython(t testing.TB, commit string) PythonPackage {
	t.Helper()
	return PythonPackage{filepath.Join(unpackEarlier(t, commit, pythonFolder, "docs/python.md"), pythonFolder)}
}

// Sources is the folder from which millstream is imported.
func (p PythonPackage) Sources() string { return filepath.Join(p.Dir, "src") }

// checkedImport imports millstream before the program does, and exits if it comes from another folder than its first argument.
const checkedImport = `
import os, runpy, sys, millstream
_, sources, *sys.argv = sys.argv
if not os.path.samefile(millstream.__path__[0], os.path.join(sources, "millstream")):
    sys.exit(f"millstream was imported from {millstream.__path__[0]}, not from {sources}")
if sys.argv[0] == "-m":
    del sys.argv[0]
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
else:
    runpy.run_path(sys.argv[0], run_name="__main__")
`

// Command is Python with this package. The arguments begin with a file, or with -m and a module. The process fails if it has imported
// any other copy of the package.
func (p PythonPackage) Command(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	cmd := Python(t, append([]string{"-c", checkedImport, p.Sources()}, args...)...)
	cmd.Env = append(cmd.Env, "PYTHONPATH="+p.Sources())
	return cmd
}
