package series

import "github.com/prometheus/client_golang/prometheus"

// Sink takes the values of a collector. Label values must be valid UTF-8.
type Sink chan<- prometheus.Metric

// Gauge emits one series of a gauge.
func (s Sink) Gauge(d *prometheus.Desc, v float64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

// Counter emits one series of a counter.
func (s Sink) Counter(d *prometheus.Desc, v uint64, labels ...string) {
	s <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v), labels...)
}
