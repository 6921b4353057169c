package appmetrics

import (
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/cluster/observe/series"
)

// maxScrapes is how many scrapes a job serves at the same time.
const maxScrapes = 4

// Lag is the metric of an application's lag. A node has it for the groups that it coordinates, and a job for its own tasks.
var Lag = describe("millstream_app_lag_records", "Records after the committed offsets of an application.", "app")

var (
	jobTasks    = describe("millstream_job_tasks", "Tasks of a job instance, by state.", "app", "state")
	jobRestarts = describe("millstream_job_task_restarts", "Crashes of the instance's current tasks.", "app")
)

// JobSnapshot is the current state of a job's process.
type JobSnapshot struct {
	Apps   []app.Report
	Lags   map[string]int64 // by application; missing while the cluster does not respond
	States []State
	Calls  []calls.Stats
}

// ForJob returns the metrics of a job's process, and the handler that serves them. Each scrape calls snapshot, which may block.
func ForJob(snapshot func() JobSnapshot) (*Metrics, http.Handler) {
	r := prometheus.NewRegistry()
	m := New(r)
	r.MustRegister(
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), jobCollector{m, snapshot},
	)
	return m, promhttp.HandlerFor(r, promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, MaxRequestsInFlight: maxScrapes})
}

type jobCollector struct {
	metrics  *Metrics
	snapshot func() JobSnapshot
}

// Describe implements prometheus.Collector.
func (jobCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range append([]*prometheus.Desc{Lag, jobTasks, jobRestarts}, Collected...) {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (c jobCollector) Collect(to chan<- prometheus.Metric) {
	s, out := c.snapshot(), series.Sink(to)
	c.metrics.CollectApps(out, s.Apps)
	c.metrics.CollectStates(out, slices.Values(s.States))
	CollectCalls(out, s.Calls)
	for name, lag := range s.Lags {
		out.Gauge(Lag, float64(lag), name)
	}
	for _, r := range s.Apps {
		f := jobreport.FiguresOf(r)
		out.Gauge(jobRestarts, float64(f.Restarts), r.Name)
		for _, state := range jobreport.States {
			out.Gauge(jobTasks, float64(f.Tasks[state]), r.Name, string(state))
		}
	}
}
