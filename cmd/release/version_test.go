package main

import (
	"path/filepath"
	"testing"
)

func checkout(t *testing.T) *release {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	return &release{root: root}
}

// Goal: the code, the Python package and the chart state one version. Method: the check of a tag, with the code's version and another.
func TestTreeStatesOneVersion(t *testing.T) {
	r := checkout(t)
	if err := r.inspectTree(""); err != nil {
		t.Fatal(err)
	}
	if err := r.checkLabels(); err != nil {
		t.Error(err)
	}
	if r.version = "99.0.0"; r.checkLabels() == nil {
		t.Error("any version agrees with the tree")
	}
}

// Goal: each valid version has the form that pip gives it, and what Helm or pip would read as another is invalid. Method: a table.
func TestVersions(t *testing.T) {
	for version, want := range map[string]string{
		"1.2.3": "1.2.3", "0.10.0-dev": "0.10.0.dev0", "1.2.3-dev.4": "1.2.3.dev4", "1.2.3-rc.1": "1.2.3rc1", "1.2.3-rc10": "1.2.3rc10",
		"1.2.3-alpha": "1.2.3a0", "1.2.3-beta.2": "1.2.3b2", "1.2.3-Mine.7": "1.2.3.dev0+mine.7", "1.2.3-1": "1.2.3.dev0+1",
	} {
		if got := pythonVersion(version); got != want || !versions.MatchString(version) {
			t.Errorf("%s is %s, want %s; valid: %v", version, got, want, versions.MatchString(version))
		}
	}
	for _, version := range []string{"", "1.2", "1.02.3", "1.2.3-", "1.2.3-rc.01", "1.2.3+x", "1.2.3\n"} {
		if versions.MatchString(version) {
			t.Errorf("%q is valid", version)
		}
	}
}
