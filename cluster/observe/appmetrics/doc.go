// Package appmetrics has the Prometheus metrics of applications, their tasks and their state stores. Nodes and jobs share it, so a
// metric has the same name wherever its application runs. The invariants are those of package observe.
//
// It must link neither the log nor a gateway, because jobs link it.
package appmetrics
