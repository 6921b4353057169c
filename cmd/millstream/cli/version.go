package cli

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	urfave "github.com/urfave/cli/v2"
)

// release is the version of this tree, for builds that nothing else is known of.
const release = "0.4.0-dev"

// stamped is the version of a release. The linker sets it, for cmd/release.
var stamped string

func (s *shell) versionCommand() *urfave.Command {
	return &urfave.Command{
		Name: "version", Usage: "print the version, the commit and the Go version of this binary",
		Action: func(c *urfave.Context) error {
			if err := noArguments(c); err != nil {
				return err
			}
			info, _ := debug.ReadBuildInfo()
			fmt.Fprintf(s.Stdout, "millstream %s, %s %s/%s\n", versionOf(info), runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return nil
		},
	}
}

// untagged is the end of a version that the Go tool makes up for a commit without a tag: its time and its name.
var untagged = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})$`)

// versionOf names the version that a binary was built from, and the commit where it is known: "0.1.0" of a build by `go
// install …@v0.1.0`, "0.4.0-dev (abcdef012345, changed)" of one in a working tree.
func versionOf(info *debug.BuildInfo) string {
	if info == nil {
		return release
	}
	version, dirty := strings.CutSuffix(strings.TrimPrefix(info.Main.Version, "v"), "+dirty")
	revision := ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value[:min(12, len(s.Value))]
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = true
		}
	}
	if m := untagged.FindStringSubmatch(version); m != nil {
		version = ""
		if revision == "" {
			revision = m[1]
		}
	}
	if version == "" || version == "(devel)" {
		version = release
	}
	version = cmp.Or(stamped, version)
	switch {
	case revision == "":
		return version
	case dirty:
		return version + " (" + revision + ", changed)"
	}
	return version + " (" + revision + ")"
}
