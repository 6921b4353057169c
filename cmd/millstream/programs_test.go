//go:build node || integration

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: every Go program in the documents compiles as it stands, and README's prints what it says. Method: put each into a
// module of its own that shares a workspace with this repository, without a network; run README's.
func TestProgramsInDocuments(t *testing.T) {
	programs := 0
	for name, text := range userPages(t) {
		for _, program := range harness.Blocks(text, "go") {
			if !strings.HasPrefix(program, "package main\n") {
				continue
			}
			programs++
			dir := moduleWith(t, program)
			verb, want := "build -o "+os.DevNull, ""
			if name == "README.md" {
				verb, want = "run", "key A LINE\n"
			}
			env := []string{"GOPROXY=off", "GOWORK=" + filepath.Join(dir, "go.work")}
			if out := harness.Bash(t, env, "cd "+dir+" && go "+verb+" ."); out != want {
				t.Errorf("the program in %s prints %q", name, out)
			}
		}
	}
	if programs == 0 {
		t.Error("no document has a program")
	}
}

// moduleWith makes a module with one program. In a workspace the packages of this repository come from the build cache; behind a
// replace directive -trimpath would have all of them compiled again.
func moduleWith(t *testing.T, program string) string {
	t.Helper()
	here, err := filepath.Abs(repository)
	if err != nil {
		t.Fatal(err)
	}
	goLine := regexp.MustCompile(`(?m)^go .*\n`).FindString(harness.Page(t, "go.mod"))
	mod, work := "module example.com/hello\n"+goLine, fmt.Sprintf("%suse .\nuse %q\n", goLine, here)
	dir := t.TempDir()
	for file, text := range map[string]string{"go.mod": mod, "go.work": work, "main.go": program} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
