package main

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/integration"
)

// flakyInstaller is an installer whose tool is there after the given number of tries; never for 0.
type flakyInstaller struct{ works, tried int }

func (f *flakyInstaller) has(string) bool { return f.works > 0 && f.tried >= f.works }

func (f *flakyInstaller) install(tool string) error {
	f.tried++
	if !f.has(tool) {
		return errors.New("the mirror is away")
	}
	return nil
}

// Goal: a missing tool fails its step after its install was retried; offline nothing is installed and the step is named.
// Method: installers that succeed at once, at the second try, or never.
func TestMissingToolFails(t *testing.T) {
	for name, tt := range map[string]struct {
		step         step
		works        int
		offline      bool
		tried        int
		runs, passes bool
		says         string
	}{
		"at once":       {step{needs: []string{"kcat"}}, 1, false, 1, true, true, "installing kcat"},
		"second try":    {step{needs: []string{"kcat"}}, 2, false, 2, true, true, "the install of kcat"},
		"never":         {step{needs: []string{"kcat"}}, 0, false, tries, false, false, "the mirror is away"},
		"never, used":   {step{uses: []string{"kcat"}}, 0, false, tries, false, false, "CI_OFFLINE=1"},
		"offline":       {step{needs: []string{"kcat"}}, 1, true, 0, false, true, "some: kcat is missing"},
		"offline, used": {step{uses: []string{"kcat"}}, 1, true, 0, true, true, "ok"},
	} {
		var log bytes.Buffer
		installer, ran := &flakyInstaller{works: tt.works}, false
		g := &gate{out: &log, now: time.Now, offline: tt.offline, installer: installer}
		tt.step.name, tt.step.run = "some", func(*gate) error { ran = true; return nil }
		g.do(tt.step)
		if passes := g.summary() == nil; passes != tt.passes || ran != tt.runs || installer.tried != tt.tried ||
			!strings.Contains(log.String(), tt.says) {
			t.Errorf("%s: passes %v, ran %v, %d installs:\n%s", name, passes, ran, installer.tried, &log)
		}
	}
}

// Goal: the suites of the newest change come first, the budget decides which begin, one other rotates in, and the rest is named.
// Method: suites that move a fake clock.
func TestSuitesByFolderAndBudget(t *testing.T) {
	var log bytes.Buffer
	var ran []string
	var now time.Time
	timed := func(name string, minutes int, folders string) step {
		s := suite(name, 60*minutes, folders, nil)
		s.run = func(*gate) error { ran, now = append(ran, name), now.Add(s.takes); return nil }
		return s
	}
	suites := []step{
		timed("oldest", 1, "a"), timed("too-long", 2, "b/..."), timed("newest", 3, "c"), timed("other-1", 9, "a/x/y"),
		timed("other-2", 9, "b-side"), onlyFull(timed("never", 1, "c")),
	}
	changed := changes{nil, {"c/testdata/deep/x.txt"}, {"b/x/y.go", "c/x.go"}, {"a/x.go", "a/x/z.go"}}
	rotated := map[string]bool{}
	for seed := range 10 {
		ran, now = nil, time.Time{}
		g := &gate{out: &log, now: func() time.Time { return now }, size: &sizes{seed: seed}, changed: changed}
		g.runSuites(suites)
		if len(ran) != 3 || ran[0] != "newest" || ran[1] != "oldest" || !slices.Equal(g.leftOut, []string{"no time for: too-long"}) {
			t.Fatalf("seed %d: ran %q, left out %q", seed, ran, g.leftOut)
		}
		rotated[ran[2]] = true
	}
	if len(rotated) != 2 || !rotated["other-1"] || !rotated["other-2"] {
		t.Errorf("rotated in: %v", rotated)
	}
	ran, now = nil, time.Time{}.Add(runLimit-90*time.Second)
	g := &gate{out: &log, now: func() time.Time { return now }, size: &sizes{}, changed: changes{{"go.mod"}}}
	if g.runSuites(suites); !slices.Equal(ran, []string{"oldest"}) || len(strings.Fields(g.leftOut[0])) != 3+4 {
		t.Errorf("at the limit of the run: ran %q, left out %q", ran, g.leftOut)
	}
	if got := changedPackages([]string{"a", "a/x", "c"}, changed); !slices.Equal(got, []string{"c", "a", "a/x"}) {
		t.Errorf("changed packages: %q", got)
	}
}

// Goal: a folder that moves does not silently stop selecting its suites. Method: every folder of every suite must exist.
func TestFoldersOfSuitesExist(t *testing.T) {
	for _, s := range allSuites(&sizes{}) {
		for _, folder := range s.folders {
			if _, err := os.Stat(filepath.Join("../..", strings.TrimSuffix(folder, "/..."))); err != nil {
				t.Errorf("%s: %v", s.name, err)
			}
		}
	}
}

// Goal: a change of the tutorial runs the test that types it, and a change of another page does not. Method: select by one file.
func TestFileSelectsSuite(t *testing.T) {
	for file, want := range map[string]bool{"docs/start/tutorial.md": true, "docs/start/install.md": false} {
		selected, _ := selectSuites(allSuites(&sizes{}), changes{{file}}, 0)
		if got := slices.ContainsFunc(selected, func(s step) bool { return s.name == "tutorial" }); got != want {
			t.Errorf("%s selects the tutorial: %v", file, got)
		}
	}
}

// Goal: the NATS gateway decides what is stored for a consumer, so its changes go back to the release. Method: select by one file.
func TestNATSSelectsHeldUpgrade(t *testing.T) {
	selected, _ := selectSuites(allSuites(&sizes{}), changes{{"cluster/gateway/nats/jetstream/consumer_create.go"}}, 0)
	if !slices.ContainsFunc(selected, func(s step) bool { return s.name == "upgrade/held" }) {
		t.Error("upgrade/held is not selected")
	}
}

// repository makes a git repository with one commit for each set of files.
func repository(t *testing.T, commits ...map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	git := func(words ...string) {
		cmd := exec.Command("git", append([]string{"-c", "user.name=test", "-c", "user.email=test@example.invalid"}, words...)...)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH")}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v\n%s", words[0], err, out)
		}
	}
	git("init")
	for _, files := range commits {
		writeFiles(t, dir, files)
		git("add", ".")
		git("commit", "-m", "a change")
	}
	return dir
}

// Goal: changed means since the base, or else in the last 20 commits, the newest first. Method: a real repository.
func TestChangedFiles(t *testing.T) {
	integration.Only(t)
	commits := []map[string]string{{"too/old.go": ""}}
	for i := range recentCommits - 1 {
		commits = append(commits, map[string]string{"a/a.go": strings.Repeat("x", i+1)})
	}
	dir := repository(t, append(commits, map[string]string{"b/ü b.go": "", "b/README.md": ""})...)
	writeFiles(t, dir, map[string]string{"new/x.go": ""})
	for base, want := range map[string][]string{"": {"new/x.go", "b/ü b.go", "a/a.go"}, "HEAD~1": {"new/x.go", "b/ü b.go"}} {
		got, err := changedFiles(dir, base)
		if err != nil || !slices.Equal(slices.Compact(slices.Concat(got...)), want) {
			t.Errorf("since %q: %q, %v", base, got, err)
		}
	}
	if _, err := changedFiles(dir, "nowhere"); err == nil || !strings.Contains(err.Error(), "CI_BASE") {
		t.Errorf("a base that is no commit: %v", err)
	}
}

// Goal: a promise of a release cannot be dropped by editing its list. Method: a repository whose list grows, and then loses a line.
func TestListsOnlyGrow(t *testing.T) {
	integration.Only(t)
	const list = "cli/testdata/promised_commands.txt"
	dir := repository(t, map[string]string{list: "# why\ndev\nserver\n"}, map[string]string{list: "dev\nnew\nserver\n"})
	if err := checkLists(dir, "HEAD~1"); err != nil {
		t.Error(err)
	}
	writeFiles(t, dir, map[string]string{list: "dev\nnew\n"})
	if err := checkLists(dir, "HEAD~1"); err == nil || !strings.HasSuffix(err.Error(), ": server") {
		t.Errorf("a line that is gone: %v", err)
	}
}
