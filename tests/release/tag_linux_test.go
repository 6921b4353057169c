//go:build integration

package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

const module = "github.com/millstream-io/millstream"

// repository is a new Git repository with the files of this checkout. Its commits have the time of the checkout's.
type repository struct{ dir, time string }

func newRepository(t *testing.T) repository {
	r := repository{t.TempDir(), strings.TrimSpace(sh(t, `git -C "$1" log -1 --format=%cI`, harness.Root()))}
	r.sh(t, `git -C "$1" ls-files -z --cached --others --exclude-standard | tar -C "$1" --null -T - --ignore-failed-read -c | tar -x
		git init -q && git add -A && git commit -qm copy`, harness.Root())
	return r
}

func (r repository) sh(t *testing.T, script string, args ...string) {
	t.Helper()
	cmd := shell(script, args...)
	cmd.Dir = r.dir
	cmd.Env = append(cmd.Environ(), "GIT_CONFIG_GLOBAL=/dev/null", "GIT_COMMITTER_DATE="+r.time, "GIT_AUTHOR_NAME=a", "GIT_COMMITTER_NAME=a",
		"EMAIL=a@example.invalid")
	succeed(t, cmd)
}

// setVersion commits a version, as CONTRIBUTING.md says.
func (r repository) setVersion(t *testing.T, version string) {
	r.sh(t, `sed -i "s/^const release = .*/const release = \"$1\"/" cmd/millstream/cli/version.go
		sed -i "s/^version = .*/version = \"$1\"/" cluster/client/python/pyproject.toml
		sed -i -E "s/^((version|appVersion): \"?)[^\" ]+/\1$1/" cmd/release/chart/millstream/Chart.yaml
		git commit -qam "$1"`, version)
}

// testTag has a tag rejected for each way in which it can mislabel a release. The right tag gives the same bytes as dist has, in another
// folder and from the binary that is there, and users can install from it.
func testTag(t *testing.T, tool program, dist, binary string) {
	r := newRepository(t)
	tool.root = r.dir
	r.sh(t, "git tag v9.9.9-rc.1 && git tag -a -m candidate nine")
	for _, options := range []string{"", "-tag v9.9.9-rc.1"} {
		tool.rejects(t, options, "disagrees with the tree", "version.go has", "pyproject.toml has", "needs 9.9.9rc1", "Chart.yaml has")
	}
	tool.rejects(t, "-tag nine", "not a tag such as")

	const tag = "v" + later
	r.setVersion(t, later)
	tool.rejects(t, "-tag v9.9.9-rc.1", "does not have the tag")
	r.sh(t, `git tag -a -m release "$1" && touch cmd/millstream/forgotten.go`, tag)
	tool.rejects(t, "-tag "+tag, "differs from the tag", "forgotten.go")
	r.sh(t, "rm cmd/millstream/forgotten.go")

	again := t.TempDir()
	succeed(t, tool.command("-tag", tag, "-binary", binary, "-out", again))
	sh(t, `diff "$1" "$2" >&2`, file(dist, later, "checksums.txt"), file(again, later, "checksums.txt"))

	t.Run("pip", func(t *testing.T) {
		installPython(t, "git+file://"+r.dir+"@"+tag+"#subdirectory=cluster/client/python", later)
	})
	t.Run("go", func(t *testing.T) { installGo(t, r.dir, tag) })
}

// installPython installs the package into an empty folder, compares it with the sources, and imports it. It returns that folder.
func installPython(t *testing.T, from, version string) string {
	into := t.TempDir()
	cmd := shell(`python3 -m pip install -q --no-deps --no-compile --target . "$1"
		diff -r -x __pycache__ millstream "$2/millstream" >&2
		python3 -c 'import importlib.metadata as m, millstream.testing; print(m.version("millstream"), millstream.__file__)'`,
		from, harness.CurrentPython().Sources())
	cmd.Dir, cmd.Env = into, withPython(t)
	has(t, succeed(t, cmd), version+" "+into+"/millstream/")
	return into
}

// withPython returns an environment whose python3 has the package's dependencies and its build backend, so that pip needs no network.
func withPython(t *testing.T) []string {
	return append(os.Environ(), "PATH="+filepath.Dir(harness.Python(t).Path)+":"+os.Getenv("PATH"), "PYTHONPATH=",
		"PIP_NO_INDEX=1", "PIP_NO_CACHE_DIR=1", "PIP_NO_BUILD_ISOLATION=false") // pip reads the last as build_isolation=false
}

// installGo redirects Git to a repository as the manual says, and runs a program that imports the module. `go install` only plans its
// work: it finds every package and embedded file, but compiling them all again would take minutes.
func installGo(t *testing.T, repository, tag string) {
	downloads := strings.TrimSpace(succeed(t, exec.Command("go", "env", "GOMODCACHE"))) + "/cache/download"
	cmd := shell(`go mod init example.invalid/user && go get "$1@$2" && go mod tidy -e && go run .
		go install -n "$1/cmd/millstream@$2" 2>plan || { tail plan >&2; exit 1; }
		grep -o "$1@$2/cmd/millstream" plan | head -1`, module, tag)
	cmd.Dir = t.TempDir()
	// With the machine's module cache, the made-up version would stay in it.
	cmd.Env = append(os.Environ(), "GOMODCACHE="+t.TempDir(), "GOFLAGS=-modcacherw -trimpath", "CGO_ENABLED=0", "GOBIN="+t.TempDir(),
		"GOPROXY=file://"+downloads, "GOSUMDB=off", "GOPRIVATE=github.com/millstream-io", "GONOPROXY=", "GIT_ALLOW_PROTOCOL=file",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+repository+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+module)
	check(t, os.WriteFile(filepath.Join(cmd.Dir, "main.go"), []byte(`package main
		import ("fmt"; "`+module+`/proto/fault")
		func main() { fmt.Println(fault.New(fault.NotLeader, "from the module")) }`), 0o644))
	said := succeed(t, cmd)
	has(t, said, "from the module")
	has(t, said, module+"@"+tag+"/cmd/millstream")
}
