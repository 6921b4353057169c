//go:build integration

package release

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/millstream-io/millstream/tests/harness"
)

type workflow struct {
	Permissions map[string]string
	Jobs        map[string]struct {
		Permissions map[string]string
		Steps       []struct{ Name, Run string }
	}
}

func workflowFile(name string) string {
	return filepath.Join(harness.Root(), ".github", "workflows", name)
}

func readWorkflow(t *testing.T, path string) (w workflow) {
	text, err := os.ReadFile(path)
	check(t, err)
	check(t, yaml.Unmarshal(text, &w))
	return w
}

// stepOf returns a command that runs the script of a step in a folder, as a runner does.
func stepOf(t *testing.T, file, job, name, dir string, env ...string) *exec.Cmd {
	for _, step := range readWorkflow(t, workflowFile(file)).Jobs[job].Steps {
		if step.Name == name {
			cmd := exec.Command("bash", "-e", "-c", step.Run)
			cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
			return cmd
		}
	}
	t.Fatalf("%s has no step %q in %s", file, name, job)
	return nil
}

// installed returns the program that .ci/install has put into CI_TOOLS, or skips the test.
func installed(t *testing.T, name string) string {
	path := filepath.Join(os.Getenv("CI_TOOLS"), "bin", name)
	if _, err := os.Stat(path); err != nil {
		t.Skipf("%s is not in $CI_TOOLS; `.ci/install %[1]s` puts it there", name)
	}
	return path
}

// Goal: GitHub can run the workflows. Method: actionlint, which gives their scripts to shellcheck. Each control has one fault.
func TestWorkflowsPassActionlint(t *testing.T) {
	actionlint := installed(t, "actionlint")
	cmd := exec.Command(actionlint)
	cmd.Dir = harness.Root()
	succeed(t, cmd)
	for _, control := range []struct{ file, right, wrong, want string }{
		{"release.yml", "needs: build", "needs: built", "job-needs"},
		{"release.yml", `-tag "$TAG"`, "-tag $TAG", "shellcheck"},
		{"ci.yml", "github.run_id", "github.run", "expression"},
	} {
		said, err := shell(`sed "s/$3/$4/" "$2" | "$1" -`, actionlint, workflowFile(control.file), control.right, control.wrong).CombinedOutput()
		if err == nil || !strings.Contains(string(said), "["+control.want+"]") {
			t.Errorf("%+v: %v: %s", control, err, said)
		}
	}
}

// Goal: only the job that publishes may write, and no value is pasted into a script. Method: read every workflow.
func TestWorkflowsHaveLeastPermissions(t *testing.T) {
	files, err := filepath.Glob(workflowFile("*"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	for _, file := range files {
		w := readWorkflow(t, file)
		for name, job := range w.Jobs {
			got, want := job.Permissions, map[string]string{"contents": "read"}
			if got == nil {
				got = w.Permissions
			}
			if name == "publish" {
				want["contents"] = "write"
			}
			if !maps.Equal(got, want) {
				t.Errorf("%s: %s may %v, want %v", file, name, got, want)
			}
			for _, step := range job.Steps {
				if strings.Contains(step.Run, "${{") {
					t.Errorf("%s: %q has an expression in its script; pass the value through env", file, step.Name)
				}
			}
		}
	}
}

// Goal: a release gets all files, but only if they are whole, and a candidate is marked. Method: the step's script, with a gh that prints
// its arguments.
func TestWorkflowsAttachTheFiles(t *testing.T) {
	for version, prerelease := range map[string]string{earlier: "true", later: "false"} {
		dir := t.TempDir()
		sh(t, `cd "$1" && mkdir bin dist && printf '#!/bin/sh\necho gh "$@"\n' >bin/gh && chmod +x bin/gh
			cd dist && echo whole >a.tgz && sha256sum a.tgz >"millstream_$2_checksums.txt"`, dir, version)
		attach := func() *exec.Cmd {
			return stepOf(t, "release.yml", "publish", "Attach the files", dir, "PATH="+dir+"/bin:"+os.Getenv("PATH"), "TAG=v"+version,
				"GITHUB_SERVER_URL=server", "GH_REPO=repository")
		}
		said := succeed(t, attach())
		has(t, said, "gh release create v"+version+" ./a.tgz ./millstream_"+version+"_checksums.txt --verify-tag --prerelease="+prerelease)
		for _, link := range strings.Split(said, "(server/repository/blob/v"+version+"/")[1:] {
			page, _, _ := strings.Cut(link, ")")
			_, err := os.Stat(filepath.Join(harness.Root(), page))
			check(t, err)
		}
		sh(t, `: >"$1/dist/a.tgz"`, dir)
		if said, err := attach().CombinedOutput(); err == nil || strings.Contains(string(said), "gh release") {
			t.Errorf("with a damaged file: %v: %s", err, said)
		}
	}
}

// Goal: the gate gets a base that the clone has, or none. Method: the step's script, with a .ci/run that prints the base.
func TestWorkflowsGiveTheGateItsBase(t *testing.T) {
	r := repository{dir: t.TempDir()}
	r.sh(t, `mkdir .ci && printf '#!/bin/sh\necho "${CI_BASE-none}"\n' >.ci/run && chmod +x .ci/run
		git init -q && git add -A && git commit -qm first`)
	head := strings.TrimSpace(sh(t, `git -C "$1" rev-parse HEAD`, r.dir))
	for base, want := range map[string]string{head: head, "": "none", strings.Repeat("0", 40): "none", strings.Repeat("1", 40): "none"} {
		has(t, succeed(t, stepOf(t, "ci.yml", "gate", "Run the gate", r.dir, "CI_BASE="+base)), want+"\n")
	}
}
