package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// versions matches the versions that are valid for Debian, Helm, image tags and file names alike.
var versions = regexp.MustCompile(`^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}(-` + identifier + `(\.` + identifier + `)*)?$`)

// identifier is a part of a pre-release suffix. SemVer allows no leading zero in a number.
const identifier = `(0|[1-9]\d*|\d*[A-Za-z][0-9A-Za-z]*)`

// label is a line of the tree that states the version.
type label struct {
	file, key string
	line      *regexp.Regexp // its group is the version
	written   func(version string) string
}

var (
	codeVersion  = label{"cmd/millstream/cli/version.go", "release", regexp.MustCompile(`(?m)^const release = "(.+)"`), unchanged}
	wheelVersion = label{pythonFolder + "/pyproject.toml", "version", regexp.MustCompile(`(?m)^version = "(.+)"`), pythonVersion}
	chartVersion = label{chartFolder + "/Chart.yaml", "version", regexp.MustCompile(`(?m)^version: "?([^"\s]+)`), unchanged}
	appVersion   = label{chartFolder + "/Chart.yaml", "appVersion", regexp.MustCompile(`(?m)^appVersion: "?([^"\s]+)`), unchanged}
)

func unchanged(version string) string { return version }

// find returns where the version is in the text of the label's file.
func (l label) find(text []byte) (from, to int, err error) {
	found := l.line.FindAllSubmatchIndex(text, -1)
	if len(found) != 1 {
		return 0, 0, fmt.Errorf("%s must state its version in one line that matches %s, and has %d", l.file, l.line, len(found))
	}
	return found[0][2], found[0][3], nil
}

// set returns the text of the label's file with another version.
func (l label) set(text []byte, version string) ([]byte, error) {
	from, to, err := l.find(text)
	if err != nil {
		return nil, err
	}
	return slices.Concat(text[:from], []byte(l.written(version)), text[to:]), nil
}

// stated returns the version that the tree has at a label.
func (r *release) stated(l label) (string, error) {
	text, err := os.ReadFile(r.path(l.file))
	if err != nil {
		return "", err
	}
	from, to, err := l.find(text)
	return string(text[from:to]), err
}

// resolveTag takes the version from -tag, or from the commit's tag if no option gives one. Users also install from the tag itself, with
// go, pip and helm, so the tree must be the tag's and state the same version.
func (r *release) resolveTag() error {
	if r.tag != "" && r.version != "" {
		return errors.New("give -tag or -version, not both")
	}
	if r.tag == "" && r.version == "" && r.binary == "" {
		r.tag, _ = r.output("git", "describe", "--tags", "--exact-match", "--match", "v[0-9]*") // it fails if there is none
	}
	if r.tag == "" {
		return nil
	}
	version, ok := strings.CutPrefix(r.tag, "v")
	if !ok || !versions.MatchString(version) {
		return fmt.Errorf("%q is not a tag such as v1.2.3 or v1.2.3-rc.1", r.tag)
	}
	tags, err1 := r.output("git", "tag", "--points-at", "HEAD")
	changes, err2 := r.output("git", "status", "--porcelain", "--untracked-files=normal")
	switch err := errors.Join(err1, err2); {
	case err != nil:
		return err
	case !slices.Contains(strings.Fields(tags), r.tag):
		return fmt.Errorf("this commit does not have the tag %s: check the tag out", r.tag)
	case changes != "":
		return fmt.Errorf("the tree differs from the tag %s; undo these changes, or give -version for a build of your own:\n%s", r.tag, changes)
	}
	r.version = version
	if err := r.checkLabels(); err != nil {
		return fmt.Errorf("the tag %s disagrees with the tree; commit these versions, and tag that commit:\n%w", r.tag, err)
	}
	return nil
}

// checkLabels names each label that states another version than the release's.
func (r *release) checkLabels() (all error) {
	for _, l := range []label{codeVersion, wheelVersion, chartVersion, appVersion} {
		got, err := r.stated(l)
		if want := l.written(r.version); err == nil && got != want {
			err = fmt.Errorf("%s has the %s %s, and needs %s", l.file, l.key, got, want)
		}
		all = errors.Join(all, err)
	}
	return all
}

var pythonPhase = regexp.MustCompile(`^(alpha|beta|rc|dev)\.?(0|[1-9]\d*)?$`)

// pythonVersion returns the normal form of a version in PEP 440.
func pythonVersion(version string) string {
	numbers, suffix, isPrerelease := strings.Cut(version, "-")
	if !isPrerelease {
		return version
	}
	m := pythonPhase.FindStringSubmatch(suffix)
	if m == nil { // PEP 440 has no such phase; this too comes before the release
		return numbers + ".dev0+" + strings.ToLower(suffix)
	}
	phase := map[string]string{"alpha": "a", "beta": "b", "rc": "rc", "dev": ".dev"}[m[1]]
	return numbers + phase + cmp.Or(m[2], "0")
}
