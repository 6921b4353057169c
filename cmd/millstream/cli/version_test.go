//go:build node || integration

package cli

import (
	"runtime/debug"
	"testing"
)

// Goal: a binary says which version it was built from: that of `go install …@v0.1.0`, else that of this tree with the
// commit. Method: what the Go tool notes for each way to build.
func TestVersionOf(t *testing.T) {
	revision := debug.BuildSetting{Key: "vcs.revision", Value: "4c3a2fc0a1b2c3d4e5f60718293a4b5c6d7e8f90"}
	changed := debug.BuildSetting{Key: "vcs.modified", Value: "true"}
	for _, tt := range []struct {
		built    string
		settings []debug.BuildSetting
		want     string
	}{
		{"v0.1.0", nil, "0.1.0"},
		{"v1.2.3-rc.1", nil, "1.2.3-rc.1"},
		{"v0.1.0", []debug.BuildSetting{revision}, "0.1.0 (4c3a2fc0a1b2)"},
		{"v0.1.0+dirty", []debug.BuildSetting{revision, changed}, "0.1.0 (4c3a2fc0a1b2, changed)"},
		{"v0.0.0-20261219003300-4c3a2fc0a1b2", nil, release + " (4c3a2fc0a1b2)"},
		{"v0.1.1-0.20261219003300-4c3a2fc0a1b2+dirty", []debug.BuildSetting{revision, changed}, release + " (4c3a2fc0a1b2, changed)"},
		{"(devel)", nil, release},
		{"", []debug.BuildSetting{revision}, release + " (4c3a2fc0a1b2)"},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: tt.built}, Settings: tt.settings}
		if got := versionOf(info); got != tt.want {
			t.Errorf("built from %q: %q, want %q", tt.built, got, tt.want)
		}
	}
	if got := versionOf(nil); got != release {
		t.Errorf("nothing is known: %q", got)
	}
}
