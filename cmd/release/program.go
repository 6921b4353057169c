package main

import (
	"bytes"
	"cmp"
	"debug/buildinfo"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// stamp is the variable that the linker sets to the release, for `millstream version`.
const stamp = "github.com/millstream-io/millstream/cmd/millstream/cli.stamped"

// profile is a CPU profile from `task release:profile`. It is not cmd/millstream/default.pgo, which would slow down every first build.
const profile = "cmd/release/millstream.pgo"

// program is the binary of one platform, and the licences that go with it.
type program struct {
	os, arch                 string
	binary, license, notices []byte
}

// output runs a program at the top of the checkout, and returns what it prints.
func (r *release) output(words ...string) (string, error) {
	var errs bytes.Buffer
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Stderr = r.root, &errs
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", words[0], err, bytes.TrimSpace(errs.Bytes()))
	}
	return strings.TrimSpace(string(out)), nil
}

var treeVersion = regexp.MustCompile(`(?m)^const release = "(.+)"$`)

// inspectTree determines the platforms and the version for a build from source.
func (r *release) inspectTree(platforms string) error {
	if err := r.choose(cmp.Or(platforms, allPlatforms)); err != nil || r.version != "" {
		return err
	}
	if tag, err := r.output("git", "describe", "--tags", "--exact-match", "--match", "v[0-9]*", "--dirty=+changed"); err == nil {
		r.version = strings.TrimPrefix(tag, "v") // a modified tree is not what the tag names, and its suffix gets it rejected
		return nil
	}
	source, err := os.ReadFile(r.path("cmd/millstream/cli/version.go"))
	if m := treeVersion.FindSubmatch(source); m != nil {
		r.version = string(m[1])
	}
	return err
}

// inspectBinary determines the platform and the version from an existing binary. A binary for another platform cannot be run to get
// its version.
func (r *release) inspectBinary(platforms string) error {
	if platforms != "" {
		return errors.New("-binary is built already, and has its platform: leave -platforms out")
	}
	info, err := buildinfo.ReadFile(r.binary)
	if err != nil {
		return fmt.Errorf("-binary: %w", err)
	}
	built := map[string]string{}
	for _, s := range info.Settings {
		built[s.Key] = s.Value
	}
	if built["CGO_ENABLED"] != "0" {
		return fmt.Errorf("%s may need libraries that an image lacks: build it with CGO_ENABLED=0", r.binary)
	}
	platform := built["GOOS"] + "/" + built["GOARCH"]
	if err := r.choose(platform); err != nil || platform != runtime.GOOS+"/"+runtime.GOARCH {
		return err
	}
	out, err := r.output(r.binary, "version")
	if err != nil {
		return err
	}
	words := strings.Fields(out)
	if len(words) < 2 || words[0] != "millstream" {
		return fmt.Errorf("%s is not millstream: its version is %.80q", r.binary, out)
	}
	told := strings.TrimSuffix(words[1], ",")
	r.version = cmp.Or(r.version, told)
	if r.version != told {
		return fmt.Errorf("%s reports the version %s: build it with -ldflags '-X %s=%s'", r.binary, told, stamp, r.version)
	}
	return nil
}

func (r *release) choose(platforms string) error {
	r.platforms = strings.Split(platforms, ",")
	for _, p := range r.platforms {
		if !slices.Contains(strings.Split(allPlatforms, ","), p) {
			return fmt.Errorf("the platform %q is none of %s", p, allPlatforms)
		}
	}
	return nil
}

// program builds the binary of a platform, unless one is given.
func (r *release) program(platform string) (p program, err error) {
	p.os, p.arch, _ = strings.Cut(platform, "/")
	path := r.binary
	if path == "" {
		path = filepath.Join(r.work, "built")
		if err := r.build(p, path); err != nil {
			return p, err
		}
	}
	if p.binary, err = os.ReadFile(path); err != nil {
		return p, err
	}
	if p.license, err = os.ReadFile(r.path("LICENSE")); err != nil {
		return p, err
	}
	p.notices, err = r.notices(path)
	return p, err
}

func (r *release) build(p program, to string) error {
	words, pkg := []string{"build", "-o", to, "-ldflags", "-s -w -X " + stamp + "=" + r.version}, "./cmd/millstream"
	if r.trim {
		words = append(words, "-trimpath")
	}
	if r.pgo {
		words = append(words, "-pgo="+profile)
	}
	cmd := exec.Command("go", append(words, pkg)...)
	cmd.Dir, cmd.Stderr = r.root, os.Stderr
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+p.os, "GOARCH="+p.arch)
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("build %s: %w", pkg, err)
	}
	return nil
}

var licenseFile = regexp.MustCompile(`(?i)^((un)?licen[sc]es?|copying|notice)([-.]|$)`)

// notices returns the licences of Go, of each module in a binary and of the console's libraries, which must be distributed with it.
func (r *release) notices(binary string) ([]byte, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	list := []string{"go", "list", "-m", "-f", "{{.Path}} {{.Version}}\t{{.Dir}}"}
	for _, m := range info.Deps {
		list = append(list, m.Path)
	}
	modules, err1 := r.output(list...)
	goRoot, err2 := r.output("go", "env", "GOROOT")
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	var all []byte
	console := "The console's libraries\t" + r.path("cluster/gateway/http/console/page/lib")
	for line := range strings.SplitSeq("Go\t"+goRoot+"\n"+console+"\n"+modules, "\n") {
		module, dir, _ := strings.Cut(line, "\t")
		files, err := os.ReadDir(dir)
		if err != nil {
			return nil, fmt.Errorf("find the licence of %s (go mod download fetches it): %w", module, err)
		}
		for _, f := range files {
			if f.IsDir() || !licenseFile.MatchString(f.Name()) || strings.HasSuffix(f.Name(), ".go") {
				continue
			}
			text, err := os.ReadFile(filepath.Join(dir, f.Name()))
			if err != nil {
				return nil, err
			}
			all = fmt.Appendf(all, "======== %s: %s\n\n%s\n", module, f.Name(), text)
		}
	}
	return all, nil
}
