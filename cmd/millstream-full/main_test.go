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
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/cmd/millstream/plugins"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/topology/connect"
)

func names(c worker.Config) (all []string) {
	for _, p := range c.Plugins {
		all = append(append(all, p.Name), p.Aliases...)
	}
	for _, t := range c.Transforms {
		all = append(append(all, t.Name), t.Aliases...)
	}
	return all
}

// Goal: millstream knows by name what only this program has, and links none of its libraries.
// Method: the two lists are compared, and go list tells what each links.
func TestLightNamesTheRest(t *testing.T) {
	light, all := plugins.Light(), names(everything())
	if known := append(names(light), plugins.Heavy...); !slices.Equal(slices.Sorted(slices.Values(known)), slices.Sorted(slices.Values(all))) {
		t.Errorf("millstream knows %v\nof %v", known, all)
	}
	heavy := regexp.MustCompile(`modernc\.org|mongo-driver|minio-go|go-mysql|jackc|franz-go/pkg/kgo|nats-io|paho|redigo`)
	for program, want := range map[string]bool{"../millstream": false, ".": true} {
		linked, err := exec.Command("go", "list", "-deps", program).Output()
		if err != nil || heavy.Match(linked) != want {
			t.Errorf("%s links %q: %v", program, heavy.Find(linked), err)
		}
	}
}

// Goal: every connector has a page with all of its settings, and with a connector that a member takes as it stands there.
// Method: the blocks of JSON in the documents are created, stopped, on a member; one with a wrong setting is the control.
func TestPages(t *testing.T) {
	all := everything()
	all.Formats, all.Files, all.Secrets = schemaconvert.All, t.TempDir(), t.TempDir()
	all.Env = func(string) (string, bool) { return "a secret of some length", true }
	m, err := cluster.Start(t.Context(), cluster.Config{Connect: &all, Schemas: languages.All()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close() }()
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
	pages, _ := filepath.Glob("../../docs/connectors/*.md")
	others, _ := filepath.Glob("../../docs/connect*.md")
	pageOf := map[string]string{}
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
			if pageOf[c.Config["connector.class"]] = string(text); err != nil {
				t.Errorf("%s: %v\n%s", page, err, block[1])
			}
		}
	}
	for _, p := range all.Plugins {
		if missing := slices.DeleteFunc(slices.Clone(p.Keys), func(k connect.Key) bool {
			return strings.Contains(pageOf[p.Name], "`"+k.Name)
		}); len(missing) > 0 {
			t.Errorf("no page has a connector of %s and the setting %s", p.Name, missing[0].Name)
		}
	}
}
