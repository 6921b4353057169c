package cli

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: connectors and queries that do not work are warnings, and leave the exit code at 0. Method: the checks that a node sends.
func TestHealthAdvisories(t *testing.T) {
	var out strings.Builder
	state := client.ClusterState{Checks: []client.HealthCheck{
		{Name: "connector"}, {Name: "query"}, {Name: "readers"}, {Name: "application"}, {Name: "queue"},
	}}
	err := (&shell{Process: Process{Stdout: &out}}).showChecks("table", healthOf(state))
	if err != nil || strings.Count(out.String(), "warn ") != 5 {
		t.Errorf("%v: %s", err, &out)
	}
}
