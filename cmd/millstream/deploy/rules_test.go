package deploy_test

import (
	"os"
	"testing"

	"github.com/millstream-io/millstream/cmd/millstream/deploy"
)

// Goal: the Helm chart has the alerts that gen prints. Method: compare its copy, since neither Go nor Helm embeds a file from outside.
func TestChartHasTheRules(t *testing.T) {
	const inChart = "../../release/chart/millstream/files/rules.yaml"
	text, err := os.ReadFile(inChart)
	if err != nil || string(text) != deploy.PrometheusRules() {
		t.Errorf("the chart has other rules (%v); in cmd/millstream/deploy: cp rules.yaml %s", err, inChart)
	}
}
