package deploy

import _ "embed"

//go:embed rules.yaml
var rules string

// PrometheusRules returns a Prometheus file of alerting rules.
func PrometheusRules() string { return rules }
