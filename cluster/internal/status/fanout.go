package status

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app/trace"
	"github.com/millstream-io/millstream/cluster/gateway/http/api"
	"github.com/millstream-io/millstream/cluster/internal/jobs"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/cluster/observe/usage"
	"github.com/millstream-io/millstream/proto/record"
)

// The names of the fan-out requests with which the HTTP API collects log lines, metrics and traces from all nodes.
const (
	LogsReport    = "logs"
	metricsReport = "metrics"
	TraceReport   = "traces"
)

// OfferLogs serves this node's log lines to all nodes. self is read for each request, because the node gets its id later.
func OfferLogs(reports *fanout.Registry, lines *logbuffer.Buffer, self *record.MemberID, now func() time.Time) {
	reports.Offer(LogsReport, func(_ context.Context, request []byte) ([]byte, error) {
		return api.ReportLogs(lines, *self, now(), request)
	})
}

// OfferMetrics serves the metrics of this node, and those that jobs have reported to it, to all nodes.
func OfferMetrics(reports *fanout.Registry, metrics *observe.Metrics, jobs *jobreport.Store, now func() time.Time) {
	reports.Offer(metricsReport, func(context.Context, []byte) ([]byte, error) { return metrics.Part(jobs.Copies(now())) })
}

// OfferTraces serves the traces of this node's tasks, and of the jobs that it coordinates, to all nodes.
func OfferTraces(reports *fanout.Registry, traces func(trace.Request) []trace.Response, ofJobs *jobs.Service) {
	reports.OfferWaiting(TraceReport, func(ctx context.Context, request []byte) ([]byte, error) {
		var q trace.Request
		if err := json.Unmarshal(request, &q); err != nil {
			return nil, fmt.Errorf("decode a request for traces: %w", err)
		}
		return json.Marshal(append(traces(q), ofJobs.Traces(ctx, q)...))
	})
}

// RequestAll returns a function that sends the fan-out request of that name to all nodes.
func RequestAll(reports *fanout.Registry, name string) func(context.Context, []byte) []fanout.Response {
	return func(ctx context.Context, request []byte) []fanout.Response { return reports.AskAll(ctx, name, request) }
}

// ClusterMetrics returns a function that collects the metrics of all nodes.
func ClusterMetrics(reports *fanout.Registry, metrics *observe.Metrics) func(context.Context) http.Handler {
	return func(ctx context.Context) http.Handler {
		parts := map[record.MemberID][]byte{}
		for _, response := range reports.AskAll(ctx, metricsReport, nil) {
			parts[response.Member] = response.Report
		}
		return metrics.Together(parts)
	}
}

// NodeReport names the fan-out request of OfferNode.
const NodeReport = "node"

const modulePath = "github.com/millstream-io/millstream"

// OfferNode serves this node's version, resource usage and settings to all nodes. An empty version means that of the module.
func OfferNode(reports *fanout.Registry, version string, settings map[string]string, started time.Time, shares func() memory.Report) {
	version = cmp.Or(version, moduleVersion())
	reports.Offer(NodeReport, func(context.Context, []byte) ([]byte, error) {
		used := usage.Read()
		return json.Marshal(api.NodeReport{Settings: settings, Memory: new(shares()), Process: api.NodeProcess{
			Version: version, Platform: fmt.Sprintf("%s %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH), StartedMs: started.UnixMilli(),
			Cores: used.Cores, CPUMs: used.CPU.Milliseconds(), MemoryBytes: used.ResidentBytes, HeapBytes: used.HeapBytes,
		}})
	})
}

func moduleVersion() string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range append(build.Deps, &build.Main) {
			if version, tagged := strings.CutPrefix(module.Version, "v"); tagged && module.Path == modulePath && module.Replace == nil {
				return version
			}
		}
	}
	return "development"
}
