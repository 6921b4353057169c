package appmetrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/observe/series"
)

// The limits of label sets.
const (
	MaxApps     = 256  // with state, or asked for it
	MaxSubs     = 256  // sub-topologies, over all applications
	MaxWhats    = 16   // what a task retries
	MaxAppParts = 2048 // operators and topics, over all applications
)

// Metrics counts for the applications of one process. It is safe for concurrent use.
type Metrics struct {
	tasks    *tasksMeter
	state    *stateMeter
	appParts *series.Bounded[appPart, appPart]
	runs     appRuns
}

// New registers the counters. The caller's own collector must call CollectApps and CollectStates.
func New(r *prometheus.Registry) *Metrics {
	return &Metrics{tasks: newTasksMeter(r), state: newStateMeter(r), appParts: newAppParts(), runs: appRuns{running: map[string]int{}}}
}

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, labels, nil)
}
