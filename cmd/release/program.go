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
	"runtime"
	"slices"
	"strings"
)

const mainPackage = "./cmd/millstream"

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
func (r *release) output(words ...string) (string, error) { return r.outputWith(nil, words...) }

// outputWith is output with more environment variables.
func (r *release) outputWith(env []string, words ...string) (string, error) {
	var errs bytes.Buffer
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Stderr, cmd.Env = r.root, &errs, append(os.Environ(), env...)
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", words[0], err, bytes.TrimSpace(errs.Bytes()))
	}
	return strings.TrimSpace(string(out)), nil
}

// inspectTree determines the platforms and the version for a build from source.
func (r *release) inspectTree(platforms string) (err error) {
	if err := r.choose(cmp.Or(platforms, allPlatforms)); err != nil || r.version != "" {
		return err
	}
	r.version, err = r.stated(codeVersion)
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
	r.goVersion = info.GoVersion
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
		if err := r.build(platform, path); err != nil {
			return p, err
		}
	}
	if p.binary, err = os.ReadFile(path); err != nil {
		return p, err
	}
	if p.license, err = os.ReadFile(r.path("LICENSE")); err != nil {
		return p, err
	}
	p.notices = r.notices(platform)
	return p, r.checkLinked(path, platform)
}

func buildEnvironment(platform string) []string {
	system, arch, _ := strings.Cut(platform, "/")
	return []string{"CGO_ENABLED=0", "GOOS=" + system, "GOARCH=" + arch}
}

func (r *release) build(platform, to string) error {
	words := []string{"build", "-o", to, "-ldflags", "-s -w -X " + stamp + "=" + r.version}
	if r.trim {
		words = append(words, "-trimpath")
	}
	if r.pgo {
		words = append(words, "-pgo="+profile)
	}
	cmd := exec.Command("go", append(words, mainPackage)...)
	cmd.Dir, cmd.Stderr = r.root, os.Stderr
	cmd.Env = append(os.Environ(), buildEnvironment(platform)...)
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("build %s: %w", mainPackage, err)
	}
	return nil
}
