//go:build integration && linux

package matrix

// The nodes' machines are imitated within the test's namespaces. Each node has an address on loopback, a name in a hosts file, a volume in
// memory, and a user id by which routing rules tell its packets from others.

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

const volumeBytes = 4 << 30

// prepareNamespaces skips the test if there are none.
func prepareNamespaces(t *testing.T) {
	if os.Getenv(isolatedVariable) == "" {
		t.Skip("not root: no namespaces can be made")
	}
	servers.Shared("namespaces", func() bool {
		check(t, unix.Mount("proc", "/proc", "proc", 0, ""))
		check(t, os.Chmod(filepath.Dir(hostsFile()), 0o755))
		check(t, os.WriteFile(hostsFile(), []byte("127.0.0.1 localhost\n"), 0o644))
		check(t, unix.Mount(hostsFile(), "/etc/hosts", "", unix.MS_BIND, ""))
		ip(t, "link set lo up")
		ip(t, "rule add pref 100 lookup local") // so that rules for loopback can come before it
		ip(t, "rule del pref 0")
		return true
	})
}

func hostsFile() string { return filepath.Join(os.Getenv(isolatedVariable), "hosts") }

func ip(t testing.TB, format string, args ...any) {
	t.Helper()
	words := strings.Fields(fmt.Sprintf(format, args...))
	if out, err := exec.Command(servers.Find(t, "ip"), words...).CombinedOutput(); err != nil {
		t.Fatalf("ip %s: %v\n%s", words, err, out)
	}
}

func mountVolume(t testing.TB, dir string) {
	check(t, os.MkdirAll(dir, 0o755))
	check(t, unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprint("size=", volumeBytes)))
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
}

func resizeVolume(t testing.TB, dir string, bytes int64) {
	check(t, unix.Mount("tmpfs", dir, "tmpfs", unix.MS_REMOUNT, fmt.Sprint("size=", bytes)))
}

func usedBytes(t testing.TB, dir string) int64 {
	var s unix.Statfs_t
	check(t, unix.Statfs(dir, &s))
	return int64(s.Blocks-s.Bfree) * s.Bsize
}

// asUser lets a process with its own user id use the files of the test and of the other nodes.
func asUser(id int) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{
		Credential: &syscall.Credential{Uid: uint32(id)}, AmbientCaps: []uintptr{unix.CAP_DAC_OVERRIDE, unix.CAP_FOWNER},
	}
}

const programsFolder = "tests/matrix/programs"

var binaries = flag.String("binaries", "", "keep the binaries in this folder, so that the next run need not link them")

// binaryOf builds the millstream binary of a commit, or with "" of this checkout, with package programs.
func binaryOf(t testing.TB, commit string) string {
	return servers.Shared("binary "+commit, func() string {
		root := harness.Root()
		if commit != "" {
			root = harness.EarlierSources(t, commit)
			check(t, os.CopyFS(filepath.Join(root, programsFolder), os.DirFS(filepath.Join(harness.Root(), programsFolder))))
		}
		binary := filepath.Join(cmp.Or(*binaries, os.Getenv(isolatedVariable)), "millstream"+commit)
		build := exec.Command("go", "build", "-trimpath", "-tags=shiftclock", "-ldflags=-s -w -checklinkname=0",
			"-overlay="+overlayFor(t, root), "-o", binary, "./cmd/millstream")
		build.Dir = root
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("build the binary: %v\n%s", err, out)
		}
		return binary
	})
}

// overlayFor returns the file that has the command `server` start its node through package programs.
func overlayFor(t testing.TB, root string) string {
	original, dir := filepath.Join(root, "cmd/millstream/cli/server.go"), t.TempDir()
	source, err := os.ReadFile(original)
	check(t, err)
	patched := strings.NewReplacer(
		"cluster.Start(", "programs.Start(",
		"\nimport (", "\nimport (\n\t\"github.com/millstream-io/millstream/"+programsFolder+`"`,
	).Replace(string(source)) + "\nfunc init() { programs.RunJob() }\n"
	replacement, overlay := filepath.Join(dir, "server.go"), filepath.Join(dir, "overlay.json")
	check(t, os.WriteFile(replacement, []byte(patched), 0o600))
	check(t, os.WriteFile(overlay, jsonOf(map[string]any{"Replace": map[string]string{original: replacement}}), 0o600))
	return overlay
}

func jsonOf(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}
