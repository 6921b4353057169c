package deploy

import _ "embed"

//go:embed rules.yaml
var rules string

// PrometheusRules returns a file of alerts for Prometheus.
func PrometheusRules() string { return rules }
