//go:build integration

package nats

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/integration"
)

var (
	runSuite    = flag.Bool("suite", false, "run the JetStream tests of nats.go against nodes; their modules are fetched")
	suiteBinary = flag.String("suite-binary", "", "those tests, where they are built already")
	suiteNodes  = flag.Int("suite-nodes", 1, "the nodes that such a test gets when it asks for one server: 1 or 3")
)

// Goal: nats.go's tests of JetStream pass against nodes, except for those that testdata/left_out.txt names. Method: they are
// built from the module cache as they are. Each runs in a process of its own, and gets its servers from a tester that starts
// nodes.
func TestSuite(t *testing.T) {
	folder, binary := buildSuite(t)
	listed, err := exec.Command(binary, "-test.list", "^Test").Output()
	names := strings.Fields(string(listed))
	if err != nil || len(names) < 150 {
		t.Fatalf("%d tests are listed: %v", len(names), err)
	}
	leftOut := readLeftOut(t, names)
	harness.Binary(t)
	s := suite{folder, binary, pattern(leftOut)}
	failed := make(chan string, len(names))
	t.Run("together", func(t *testing.T) {
		for _, name := range slices.DeleteFunc(names, func(name string) bool { return slices.Contains(leftOut, name) }) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				if err := s.run(t, name); err != nil {
					t.Logf("it runs again alone: %v", err)
					failed <- name
				}
			})
		}
	})
	// Many of them give a server some milliseconds, which it does not always get beside five others.
	close(failed)
	for name := range failed {
		t.Run("alone/"+name, func(t *testing.T) {
			if err := s.run(t, name); err != nil {
				t.Error(err)
			}
		})
	}
}

// suite is nats.go's tests, built.
type suite struct{ folder, binary, skip string }

func (s suite) run(t *testing.T, name string) error {
	home := newNodes(t, 1)
	if err := home.found(); err != nil {
		return err
	}
	tester := serveTester(t, home.addresses[0])
	test := exec.CommandContext(t.Context(), s.binary, "-test.v", "-test.timeout", "4m", "-test.run", "^"+name+"$", "-test.skip", s.skip)
	test.Dir, test.Env = s.folder, append(os.Environ(), "TESTER_NATS_URL=nats://"+home.addresses[0])
	switch out, err := test.CombinedOutput(); {
	case err == nil && bytes.Contains(out, []byte("--- SKIP: "+name+" ")):
		t.Skipf("it skips itself:\n%s", out)
	case err != nil || !bytes.Contains(out, []byte("--- PASS: "+name+" ")):
		return fmt.Errorf("%v:\n%s\nthe last nodes logged:\n%s", err, tail(passed.ReplaceAllString(string(out), ""), 6000),
			tail(tester.logs(), 2000))
	}
	return nil
}

var passed = regexp.MustCompile(`(?m)^\s*--- PASS.*\n`)

func tail(s string, n int) string { return s[max(0, len(s)-n):] }

// buildSuite builds the tests with the modules that nats.go names for them, or skips.
func buildSuite(t *testing.T) (folder, binary string) {
	if !*runSuite && *suiteBinary == "" {
		t.Skip("only with -suite")
	}
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/nats-io/nats.go").Output()
	if err != nil {
		t.Fatalf("find nats.go in the module cache: %v", err)
	}
	module, work := strings.TrimSpace(string(out)), t.TempDir()
	folder, binary = filepath.Join(module, "jetstream", "test"), filepath.Join(work, "jetstream.test")
	if *suiteBinary != "" {
		return folder, *suiteBinary
	}
	in := func(words ...string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), "go", append(words, "-modfile", filepath.Join(module, "go_test.mod"))...)
		cmd.Dir = folder
		return cmd.CombinedOutput()
	}
	if out, err := in("mod", "download"); err != nil {
		integration.SetupTimedOut(t, "download the modules of nats.go's tests: %v\n%s", err, tail(string(out), 1000))
	}
	if out, err := in("test", "-c", "-vet=off", "-ldflags=-w", "-o", binary); err != nil {
		t.Fatalf("build nats.go's tests: %v\n%s", err, out)
	}
	return folder, binary
}

// readLeftOut returns the names of tests and subtests that do not run. Each stands under its reason, and is of the suite.
func readLeftOut(t *testing.T, names []string) (leftOut []string) {
	text, err := os.ReadFile("testdata/left_out.txt")
	if err != nil {
		t.Fatal(err)
	}
	for group := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		if !strings.HasPrefix(group, "# ") {
			t.Fatalf("no reason stands above %q", group)
		}
		for name := range strings.SplitSeq(group, "\n") {
			if strings.HasPrefix(name, "#") {
				continue
			}
			if top, _, _ := strings.Cut(name, "/"); !slices.Contains(names, top) {
				t.Fatalf("%s is left out, and the suite has no such test", name)
			}
			leftOut = append(leftOut, name)
		}
	}
	return leftOut
}

// pattern matches exactly these tests, as go test reads it.
func pattern(names []string) string {
	var each []string
	for _, name := range names {
		each = append(each, "^"+strings.ReplaceAll(regexp.QuoteMeta(name), "/", "$/^")+"$")
	}
	return strings.Join(each, "|")
}
