//go:build node || integration

package cli

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/cmd/millstream/plugins"
	"github.com/millstream-io/millstream/proto/promise"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// Goal: a connector that was configured for an earlier build means the same to this one. Method: every connector, converter and
// transform that a node with the binary's plugins lists, with its aliases and its settings, against the list of what was released.
func TestConnectorSettingsStay(t *testing.T) {
	config := plugins.All()
	config.Formats = schemaconvert.All
	m := clustertest.Start(t, cluster.Config{Schemas: languages.All(), Connect: config})
	listed, err := m.Connect().Plugins(t.Context(), caller.Who{}, false)
	if err != nil {
		t.Fatal(err)
	}
	var have []string
	for _, p := range listed {
		keys, err := m.Connect().Keys(t.Context(), caller.Who{}, p.Class)
		if err != nil {
			t.Fatal(err)
		}
		have = append(have, p.Type+" "+p.Class)
		for _, alias := range p.Aliases {
			have = append(have, fmt.Sprintf("%s %s alias %s", p.Type, p.Class, alias))
		}
		for _, k := range keys {
			have = slices.Concat(have, keyLines(p, k))
		}
	}
	for _, p := range config.Plugins {
		for _, f := range p.Foreign {
			if f.As != "" {
				have = append(have, fmt.Sprintf("foreign %s key %s as %s", p.Name, f.Name, f.As))
			}
		}
	}
	promise.Keep(t, "testdata/promised_connectors.txt", have)
}

// keyLines has a line for each choice, so that a setting may gain more.
func keyLines(p report.Plugin, k report.Key) []string {
	key, value := fmt.Sprintf("%s %s key %s", p.Type, p.Class, k.Name), ""
	if k.DefaultValue != nil {
		value = fmt.Sprintf("%q", *k.DefaultValue)
	}
	lines := []string{strings.TrimSpace(fmt.Sprintf("%s %s %s", key, k.Type, value))}
	for _, choice := range k.Choices {
		lines = append(lines, fmt.Sprintf("%s choice %q", key, choice))
	}
	return lines
}
