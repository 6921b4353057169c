//go:build integration

package release

import (
	"bytes"
	"debug/buildinfo"
	"encoding/csv"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

var wanted = flag.Bool("release", false, "make a release for this machine, and install it in a root of its own")

// The versions are in this order for Debian too.
const earlier, later = "1.2.3-rc.1", "1.2.3"

func file(dist, version, ending string) string {
	return filepath.Join(dist, "millstream_"+version+"_"+strings.ReplaceAll(ending, "ARCH", runtime.GOARCH))
}

// succeed runs a command that has to end well, and returns its standard output.
func succeed(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &errs)
	}
	return string(out)
}

func shell(script string, args ...string) *exec.Cmd {
	return exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...)
}

func sh(t *testing.T, script string, args ...string) string {
	t.Helper()
	return succeed(t, shell(script, args...))
}

func has(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("%q is missing in:\n%s", want, got)
	}
}

// program is the built cmd/release, and the checkout in which it runs.
type program struct {
	path, root string
	env        []string
}

func (p program) command(options ...string) *exec.Cmd {
	cmd := exec.Command(p.path, options...)
	cmd.Dir, cmd.Env = filepath.Join(p.root, "cmd", "release"), p.env
	return cmd
}

// rejects expects the program to fail with these words, before it writes anything.
func (p program) rejects(t *testing.T, options string, words ...string) {
	t.Helper()
	nowhere := filepath.Join(t.TempDir(), "dist")
	said, err := p.command(append([]string{"-out", nowhere}, strings.Fields(options)...)...).CombinedOutput()
	if _, made := os.Stat(nowhere); err == nil || made == nil {
		t.Errorf("%s: %v: %s", options, err, said)
	}
	for _, want := range words {
		has(t, string(said), want)
	}
}

// Goal: a release has files that install and run, and that report their version. Method: make two versions for this platform from
// what the ordinary build has compiled, and use each file as the documents say, outside the checkout.
func TestRelease(t *testing.T) {
	if !*wanted {
		t.Skip("it needs the option -release")
	}
	dist, tool := t.TempDir(), program{filepath.Join(t.TempDir(), "release"), harness.Root(), withPython(t)}
	succeed(t, exec.Command("go", "build", "-C", filepath.Join(tool.root, "cmd", "release"), "-o", tool.path, "."))
	var making sync.WaitGroup
	for _, version := range []string{earlier, later} {
		making.Go(func() {
			cmd := tool.command("-version", version, "-platforms", "linux/"+runtime.GOARCH, "-out", dist,
				"-trimpath=false", "-pgo=false") // both would compile everything again
			if said, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%s: %v\n%s", cmd, err, said)
			}
		})
	}
	if making.Wait(); t.Failed() {
		return
	}
	unpacked := t.TempDir()
	sh(t, `tar -xzf "$1" -C "$2" --strip-components 1`, file(dist, later, "linux_ARCH.tar.gz"), unpacked)
	binary := filepath.Join(unpacked, "millstream")
	t.Run("checksums", func(t *testing.T) {
		sh(t, `cd "$1" && sha256sum -c *_checksums.txt
			[ "$(cut -d' ' -f3 *_checksums.txt | sort)" = "$(ls -A | grep -v _checksums.txt | sort)" ]`, dist)
	})
	t.Run("archive", func(t *testing.T) { testArchive(t, binary) })
	t.Run("dependencies", func(t *testing.T) { testDependencies(t, file(dist, later, "dependencies.csv"), binary) })
	t.Run("chart", func(t *testing.T) { testChart(t, dist) })
	t.Run("wheel", func(t *testing.T) {
		into := installPython(t, filepath.Join(dist, "millstream-1.2.3rc1-py3-none-any.whl"), "1.2.3rc1")
		sh(t, `cmp "$1"/millstream-*.dist-info/licenses/LICENSE "$2/LICENSE"`, into, tool.root)
	})
	t.Run("wrong options", func(t *testing.T) {
		for options, want := range map[string]string{
			"-version 1.2": "not a version", "-version 1.2.3/..": "not a version", "-version 1.2.3 -platforms linux": "none of",
			"-version 1.2.3 -image A:b": "-image", "-tag v1.2.3 -version 1.2.3": "not both", "linux": "not an option",
			"-binary LICENSE": "-binary", "-version 2.0.0 -binary " + binary: "reports the version " + later,
		} {
			tool.rejects(t, options, want)
		}
	})
	t.Run("tag", func(t *testing.T) { t.Parallel(); testTag(t, tool, dist, binary) })
	t.Run("package", func(t *testing.T) { apart(t, "TestPackage", dist) })
	t.Run("image", func(t *testing.T) { apart(t, "TestImage", dist) })
}

func testArchive(t *testing.T, binary string) {
	has(t, succeed(t, exec.Command(binary, "version")), "millstream "+later)
	has(t, succeed(t, exec.Command(binary, "gen", "compose")), `image: "millstream:`+later+`"`)
	words := harness.NodeCommand(binary, "data")
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = t.TempDir()
	node, err := harness.TryProgram(t, cmd)
	check(t, err)
	has(t, sh(t, `cd "$1" && export XDG_CONFIG_HOME="$1" && "$2" context add own --kafka "$3" --grpc "$4" --http "$5" --use
		"$2" topic create lines && echo hello | "$2" produce lines && "$2" consume lines -o start --exit-at-end`,
		cmd.Dir, binary, node.Kafka(), node.GRPC(), node.HTTP()), "hello\n")
}

// testDependencies compares the list with the modules that the linker has recorded, and with the texts beside the binary.
func testDependencies(t *testing.T, list, binary string) {
	rows, err := csv.NewReader(strings.NewReader(sh(t, `cat "$1"`, list))).ReadAll()
	check(t, err)
	info, err := buildinfo.ReadFile(binary)
	check(t, err)
	linked := []string{"std " + info.GoVersion}
	for _, m := range info.Deps {
		linked = append(linked, m.Path+" "+m.Version)
	}
	texts := sh(t, `cat "$1/THIRD_PARTY_LICENSES"`, filepath.Dir(binary))
	listed := map[string][]string{}
	for _, row := range rows[1:] {
		kind, name, licenses, in := row[0], row[1]+" "+row[2], row[3], strings.Fields(row[4])
		here := slices.Contains(in, "linux/"+runtime.GOARCH)
		if hasText := strings.Contains(texts, "======== "+name+": "); licenses == "" || hasText != here {
			t.Errorf("%q; the archive has its text: %v", row, hasText)
		}
		if here {
			listed[kind] = append(listed[kind], name)
		}
	}
	if !slices.Equal(listed["go"], linked) {
		t.Errorf("listed: %q\nlinked: %q", listed["go"], linked)
	}
	has(t, strings.Join(listed["go"], " "), "github.com/jackc/pgx/v5") // it has the connectors
	has(t, strings.Join(listed["npm"], " "), "@codemirror/view")
}

// testChart has helm read the package, and compares its files with those that helm would pack.
func testChart(t *testing.T, dist string) {
	helm, dir, name := installed(t, "helm"), t.TempDir(), "millstream-"+earlier+".tgz"
	run := func(script string) string {
		return sh(t, `cd "$1" && export HOME="$1" && helm=$2 chart=$3 sources=$4 version=$5 && `+script,
			dir, helm, filepath.Join(dist, name), filepath.Join(harness.Root(), "cmd/release/chart/millstream"), earlier)
	}
	shown := run(`"$helm" lint "$chart" && "$helm" show chart "$chart"`)
	has(t, shown, "\nversion: "+earlier+"\n")
	has(t, shown, "\nappVersion: "+earlier+"\n")
	has(t, run(`"$helm" template events "$chart"`), "millstream:"+earlier) // the image of this release
	run(`mkdir ours helms && "$helm" package "$sources" --version "$version" --app-version "$version"
		tar -xzf "$chart" -C ours && tar -xzf ./*.tgz -C helms && diff -r -x Chart.yaml -x LICENSE ours helms >&2`)
}
