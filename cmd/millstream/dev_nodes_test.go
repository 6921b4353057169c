//go:build node || integration

package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: `dev --nodes 3` says how to kill a node, starts it again, and leaves no process and no data behind when it is
// interrupted; the others take over meanwhile. Method: do what it prints with the binary of this tree.
func TestDevNodes(t *testing.T) {
	integration.Only(t)
	binary := filepath.Join(t.TempDir(), "millstream")
	harness.Bash(t, nil, "go build -o "+binary+" ./cmd/millstream")
	tmp := t.TempDir()
	cmd := exec.Command(binary, "dev", "--nodes", "3", "--kafka", "127.0.0.1:0", "--grpc", "127.0.0.1:0", "--http", "127.0.0.1:0",
		"--postgres", "127.0.0.1:0", "--nats", "127.0.0.1:0")
	cmd.Env = append(os.Environ(), "TMPDIR="+tmp)
	errs, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	hung := time.AfterFunc(2*time.Minute, func() { _ = cmd.Process.Kill() })
	defer hung.Stop()
	lines := bufio.NewScanner(errs)
	says := func(pattern string) string {
		t.Helper()
		for lines.Scan() {
			t.Log(lines.Text())
			if m := regexp.MustCompile(pattern).FindStringSubmatch(lines.Text()); m != nil {
				return m[1]
			}
		}
		t.Fatalf("%q was not said", pattern)
		return ""
	}
	env := []string{"PATH=" + filepath.Dir(binary) + ":" + os.Getenv("PATH"), "MILLSTREAM_ADDR=" + says(`node 1 .*gRPC (\S+)`)}
	var processes []int
	for range 3 {
		pid, err := strconv.Atoi(says(`kill -9 (\d+)`))
		if err != nil {
			t.Fatal(err)
		}
		processes = append(processes, pid)
	}
	says(`(Ctrl-C) ends`)
	contains("3 nodes, all there")(t, harness.Bash(t, env, "until millstream cluster health; do :; done"))
	harness.Bash(t, env, "millstream topic create t") // with three replicas: else nobody could take over
	contains("node 2 leads t/0")(t, harness.Bash(t, env, "millstream cluster transfer-leader t/0 2"))
	if err := syscall.Kill(processes[1], syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	says(`node 2 has (gone)`)
	contains("not keep up")(t, harness.Bash(t, env, "until millstream cluster health | grep 'node 2 is .*not keep up.*t/0'; do :; done"))
	again, err := strconv.Atoi(says(`node 2 is back after .*: kill -9 (\d+)`))
	if err != nil {
		t.Fatal(err)
	}
	_ = cmd.Process.Signal(syscall.SIGINT)
	says(`(stopping)`)
	for lines.Scan() {
		t.Errorf("said while it stops: %s", lines.Text())
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("it ended with %v", err)
	}
	for _, pid := range append(processes, again) {
		if syscall.Kill(pid, 0) == nil {
			t.Errorf("process %d goes on", pid)
		}
	}
	if left, _ := os.ReadDir(tmp); len(left) > 0 {
		t.Errorf("it left %s behind", left[0].Name())
	}
}

func contains(texts ...string) func(*testing.T, string) {
	return func(t *testing.T, out string) {
		for _, text := range texts {
			if !strings.Contains(out, text) {
				t.Errorf("%q is not in:\n%s", text, out)
			}
		}
	}
}
