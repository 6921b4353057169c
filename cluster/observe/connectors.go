package observe

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/observe/appmetrics"
	"github.com/millstream-io/millstream/cluster/worker/report"
)

// ConnectorTask is a connector task that runs on this node.
type ConnectorTask struct {
	Connector string
	report.TaskState
}

func perConnectorTask(name, help string, more ...string) *prometheus.Desc {
	return describe(name, help, append([]string{"connector", "task"}, more...)...)
}

// The metrics of each task of a connector.
var (
	connectState    = perConnectorTask("millstream_connect_task_state", "Always 1; says the state of a task on this node.", "state")
	connectRecords  = perConnectorTask("millstream_connect_records_total", "Records that are durable in topics, or that a sink has accepted.")
	connectDead     = perConnectorTask("millstream_connect_dead_letters_total", "Records that have become dead letters.")
	connectRetries  = perConnectorTask("millstream_connect_retries_total", "Errors after which the task was restarted.")
	connectFailing  = perConnectorTask("millstream_connect_failing_seconds", "How long errors have blocked the task; else 0.")
	connectLast     = perConnectorTask("millstream_connect_last_record_timestamp_seconds", "When a record was last read; omitted until then.")
	connectLag      = perConnectorTask("millstream_connect_lag_records", "Lag of the task in records; omitted if unknown.")
	connectBehind   = perConnectorTask("millstream_connect_lag_bytes", "Lag of the task in bytes; omitted if unknown.")
	connectDegraded = perConnectorTask("millstream_connect_degraded_records", appmetrics.DegradedHelp, "reason")
	connectWarnings = perConnectorTask("millstream_connect_warnings", "Problems that do not stop the task, such as tables that differ.")
	connectRetained = perConnectorTask("millstream_connect_retained_wal_bytes", "WAL that PostgreSQL retains for the task's slot.")

	connectMetrics = []*prometheus.Desc{
		connectState, connectRecords, connectDead, connectRetries, connectFailing, connectLast, connectLag, connectBehind, connectDegraded,
		connectWarnings, connectRetained,
	}
)

func (s sink) connectorTask(t ConnectorTask, nowMs int64) {
	name, task := t.Connector, strconv.Itoa(t.ID)
	s.gauge(connectState, 1, name, task, string(t.State))
	s.counter(connectRecords, uint64(t.Records), name, task)
	s.counter(connectDead, uint64(t.DeadLetters), name, task)
	s.counter(connectRetries, uint64(t.Retries), name, task)
	if t.Degraded.Records > 0 {
		s.gauge(connectDegraded, float64(t.Degraded.Records), name, task, t.Degraded.Reason)
	}
	s.gauge(connectWarnings, float64(len(t.Warnings)), name, task)
	if kept, ok := t.Figures["kept_bytes"]; ok {
		s.gauge(connectRetained, float64(kept), name, task)
	}
	var failingMs int64
	if !t.FailingSince.IsZero() {
		failingMs = max(0, nowMs-t.FailingSince.UnixMilli())
	}
	s.gauge(connectFailing, float64(failingMs)/1000, name, task)
	if !t.LastRecord.IsZero() {
		s.gauge(connectLast, float64(t.LastRecord.UnixMilli())/1000, name, task)
	}
	if t.LagRecords != nil {
		s.gauge(connectLag, float64(*t.LagRecords), name, task)
	}
	if t.LagBytes != nil {
		s.gauge(connectBehind, float64(*t.LagBytes), name, task)
	}
}
