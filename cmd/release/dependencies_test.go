package main

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// Goal: this tree can be released, and each binary carries the texts of what it links and no others. Method: the real modules, of which
// some are known to have a licence in a subfolder, a notice, or only one platform.
func TestDependenciesOfTheTree(t *testing.T) {
	r := checkout(t)
	if err := r.findDependencies(); err != nil {
		t.Fatal(err)
	}
	find := func(name string) *dependency {
		if i := slices.IndexFunc(r.dependencies, func(d *dependency) bool { return d.name == name }); i >= 0 {
			return r.dependencies[i]
		}
		return &dependency{}
	}
	for name, want := range map[string]string{
		"std": "BSD-3-Clause", "github.com/go-sql-driver/mysql": "MPL-2.0", "github.com/dgraph-io/ristretto/v2": "Apache-2.0 MIT",
		"@codemirror/view": "MIT", "diff": "BSD-3-Clause", "github.com/anishathalye/porcupine": "", // only tests import the last
	} {
		if got := strings.Join(find(name).licenses, " "); got != want {
			t.Errorf("%s has the licences %q, want %q", name, got, want)
		}
	}
	if find("google.golang.org/grpc").texts["NOTICE.txt"] == nil {
		t.Error("the notice of gRPC is missing")
	}
	const notOnLinux = "======== github.com/ncruces/go-strftime "
	if !strings.Contains(string(r.notices("windows/amd64")), notOnLinux) || strings.Contains(string(r.notices("linux/amd64")), notOnLinux) {
		t.Errorf("%s is in %v", notOnLinux, find("github.com/ncruces/go-strftime").in)
	}
	self, err := os.Executable()
	if err == nil {
		err = r.checkLinked(self, "linux/amd64")
	}
	if err == nil || !strings.Contains(err.Error(), "does not link") {
		t.Errorf("a binary with other modules: %v", err)
	}
}

// Goal: only known and accepted licences pass. Method: dependencies with one fault each, made from this project's licence.
func TestUnknownLicensesFail(t *testing.T) {
	text, err := os.ReadFile("../../LICENSE")
	if err != nil {
		t.Fatal(err)
	}
	const gpl = `This program is free software: you can redistribute it and/or modify it under the terms of the GNU General Public License as
		published by the Free Software Foundation, either version 3 of the License, or (at your option) any later version.
		This program is distributed in the hope that it will be useful, but WITHOUT ANY WARRANTY; without even the implied warranty of
		MERCHANTABILITY or FITNESS FOR A PARTICULAR PURPOSE. See the GNU General Public License for more details.`
	apache, own := string(text), "You may look at this code, but not sell it. "
	for _, tt := range []struct {
		files map[string]string
		want  string
	}{
		{map[string]string{"LICENSE": apache, "NOTICE": "Made by us."}, ""},
		{map[string]string{}, "has no licence"},
		{map[string]string{"NOTICE": apache, "part/LICENSE": apache}, "has no licence"},
		{map[string]string{"LICENSE": ""}, "unknown licence"},
		{map[string]string{"LICENSE": own}, "unknown licence"},
		{map[string]string{"LICENSE": apache + strings.Repeat(own, 30)}, "unknown licence"},
		{map[string]string{"LICENSE": apache, "part/COPYING": gpl}, "part/COPYING: the licence GPL-3.0"},
	} {
		d := dependency{name: "example", texts: map[string][]byte{}}
		for name, content := range tt.files {
			d.texts[name] = []byte(content)
		}
		if err := d.classify(); (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%.40q: %v, want %q", tt.files, err, tt.want)
		}
	}
	if _, err := consoleLibraries("a library without a heading\n", nil); err == nil {
		t.Error("the console's libraries may be left out")
	}
}
