// Package series has what all Prometheus metrics of nodes and jobs are made with: bounded label sets, and a sink for collectors.
//
// It must not know what is measured.
package series
