//go:build node || integration

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/cmd/millstream/plugins"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// Goal: the binary links every connector, and millstream-full is the same program. Method: every package below cluster/connectors
// that exports a connector or a dialect must be among its dependencies; the sources of the two commands are compared.
func TestEveryConnectorIsLinked(t *testing.T) {
	linked, err := exec.Command("go", "list", "-deps", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	connectors, _ := filepath.Glob("../../cluster/connectors/*/*.go")
	dialects, _ := filepath.Glob("../../cluster/connectors/sql/*/*.go")
	exports, found := regexp.MustCompile(`(?m)^func (Source|Sink|Dialect)\(`), 0
	for _, file := range append(connectors, dialects...) {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !exports.Match(source) {
			continue
		}
		found++
		if pkg := strings.TrimPrefix(filepath.ToSlash(filepath.Dir(file)), "../.."); !strings.Contains(string(linked), pkg+"\n") {
			t.Errorf("%s is not linked", pkg)
		}
	}
	if found == 0 {
		t.Error("no connector was found")
	}
	own, err1 := os.ReadFile("main.go")
	full, err2 := os.ReadFile("../millstream-full/main.go")
	if err1 != nil || err2 != nil || string(own) != string(full) {
		t.Errorf("the main.go of millstream-full differs (%v, %v)", err1, err2)
	}
}

// Goal: every connector has a page with an example that a node takes as it stands there.
// Method: the blocks of JSON in the documents are created, stopped, on a node; one with a wrong setting is the control.
func TestConnectorPages(t *testing.T) {
	all := plugins.All()
	all.Formats, all.Files, all.Secrets = schemaconvert.All, t.TempDir(), t.TempDir()
	all.Env = func(string) (string, bool) { return "a secret of some length", true }
	m := clustertest.Start(t, cluster.Config{Connect: all, Schemas: languages.All()})
	try := func(c report.Create) error {
		c.InitialState = report.Stopped
		if _, err := m.Connect().Create(t.Context(), caller.Who{}, c); err != nil {
			return err
		}
		_, err := m.Connect().Delete(t.Context(), caller.Who{}, c.Name, true) // keeping positions asks nothing of the other side
		return err
	}
	if try(report.Create{Name: "control", Config: map[string]string{"connector.class": "generator", "topic": "t", "rat": "1"}}) == nil {
		t.Fatal("the control is taken")
	}
	pages, _ := filepath.Glob("../../docs/connect/connectors/*.md")
	others, _ := filepath.Glob("../../docs/connect/*.md")
	hasExample := map[string]bool{}
	for _, page := range slices.Concat(others, []string{"../../README.md"}, pages) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, block := range regexp.MustCompile("(?s)```json\n(.*?)```").FindAllSubmatch(text, -1) {
			var c report.Create
			if !strings.Contains(string(block[1]), `"connector.class"`) {
				continue
			}
			if err = json.Unmarshal(block[1], &c); err == nil {
				err = try(c)
			}
			if hasExample[c.Config["connector.class"]] = true; err != nil {
				t.Errorf("%s: %v\n%s", page, err, block[1])
			}
		}
	}
	for _, p := range all.Plugins {
		if !hasExample[p.Name] {
			t.Errorf("no page has an example of %s", p.Name)
		}
	}
}
