package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/gateway/http/api"
	"github.com/millstream-io/millstream/cluster/internal/jobs"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/cluster/observe/loglevel"
	"github.com/millstream-io/millstream/proto/record"
)

// The names of the fan-out requests with which the HTTP API collects log lines, metrics and traces from all nodes.
const (
	logsReport    = "logs"
	metricsReport = "metrics"
	traceReport   = "traces"
)

// Logger returns the node's logger. Its lines go to Config.Logger, and are buffered for the console and GET /api/v1/logs. A line with
// the attribute "app" belongs to that application, and `millstream app logs` shows it.
func (m *Member) Logger() *slog.Logger { return m.config.Logger }

// loggerOf returns the logger of a part of the node whose level can be set separately.
func (m *Member) loggerOf(part loglevel.Logger) *slog.Logger {
	return slog.New(m.logs.Handler(m.levels.Handler(part)))
}

// offerLogs serves this node's log lines to all nodes. self is read for each request, because the node gets its id later.
func offerLogs(reports *fanout.Registry, lines *logbuffer.Buffer, self *record.MemberID, now func() time.Time) {
	reports.Offer(logsReport, func(_ context.Context, request []byte) ([]byte, error) {
		return api.ReportLogs(lines, *self, now(), request)
	})
}

// offerMetrics serves the metrics of this node, and those that jobs have reported to it, to all nodes.
func offerMetrics(reports *fanout.Registry, metrics *observe.Metrics, jobs *jobreport.Store, now func() time.Time) {
	reports.Offer(metricsReport, func(context.Context, []byte) ([]byte, error) { return metrics.Part(jobs.Copies(now())) })
}

// offerTraces serves the traces of this node's tasks, and of the jobs that it coordinates, to all nodes.
func offerTraces(reports *fanout.Registry, traces func(trace.Request) []trace.Response, ofJobs *jobs.Service) {
	reports.OfferWaiting(traceReport, func(ctx context.Context, request []byte) ([]byte, error) {
		var q trace.Request
		if err := json.Unmarshal(request, &q); err != nil {
			return nil, fmt.Errorf("decode a request for traces: %w", err)
		}
		return json.Marshal(append(traces(q), ofJobs.Traces(ctx, q)...))
	})
}

// closeReports ends everything that samples the node, or reports on it to other nodes.
func (m *Member) closeReports() {
	m.jobService.Close()
	m.sampler.Close()
	m.fanout.Close()
}

// requestAll returns a function that sends the fan-out request of that name to all nodes.
func requestAll(reports *fanout.Registry, name string) func(context.Context, []byte) []fanout.Response {
	return func(ctx context.Context, request []byte) []fanout.Response { return reports.AskAll(ctx, name, request) }
}

// clusterMetrics returns a function that collects the metrics of all nodes.
func clusterMetrics(reports *fanout.Registry, metrics *observe.Metrics) func(context.Context) http.Handler {
	return func(ctx context.Context) http.Handler {
		parts := map[record.MemberID][]byte{}
		for _, response := range reports.AskAll(ctx, metricsReport, nil) {
			parts[response.Member] = response.Report
		}
		return metrics.Together(parts)
	}
}
