package observe

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/observe/appmetrics"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
)

// perInstance describes a metric of job instances. The labels "job" and "app" have the same value: "job" is Prometheus's
// convention, and "app" lets one query work wherever an application runs.
func perInstance(name, help string, labels ...string) *prometheus.Desc {
	return describe(name, help, append([]string{"job", "instance", "app"}, labels...)...)
}

// The metrics of jobs. The application metrics have the same names as for applications inside nodes.
var (
	jobCPU = perInstance("millstream_app_cpu_seconds_total",
		"Time that the tasks of an application have worked, including waits in its functions or on the disk, but not Async calls.")
	jobMemory = perInstance("millstream_app_memory_bytes",
		"Bytes of rows and outputs that the tasks hold in memory, without what the application's functions hold.")
	jobDisk   = perInstance("millstream_app_disk_bytes", "Bytes of the tasks' state stores on disk, at most 5 s old.")
	jobInput  = perInstance("millstream_app_input_records_total", "Records consumed from a topic, except changelogs.", "topic")
	jobOutput = perInstance("millstream_app_output_records_total", "Records produced to a topic, except changelogs.", "topic")
	jobNodeIn = perInstance("millstream_app_operator_in_records_total",
		"Records that an operator has received; retries count again.", "operator")
	jobNodeOut  = perInstance("millstream_app_operator_out_records_total", "Records that an operator has emitted.", "operator")
	jobDegraded = perInstance("millstream_app_degraded_records", appmetrics.DegradedHelp, "reason")

	jobTasks      = perInstance("millstream_job_tasks", "Tasks of a job instance, by state.", "state")
	jobRestarts   = perInstance("millstream_job_task_restarts", "Crashes of the instance's current tasks.")
	jobLate       = perInstance("millstream_job_late_records", "Records that came too late for the windows of the instance's current tasks.")
	jobSkipped    = perInstance("millstream_job_skipped_records", "Records that the instance's current tasks have skipped, except late ones.")
	jobStart      = perInstance("millstream_job_start_timestamp_seconds", "When the instance started, by its own clock.")
	jobAge        = perInstance("millstream_job_report_age_seconds", "Time since the instance reported these metrics.")
	jobGoroutines = perInstance("millstream_job_goroutines", "Goroutines of the instance's process.")
	jobHeap       = perInstance("millstream_job_heap_bytes", "Objects on the heap of the instance's process.")
)

func collectJob(to chan<- prometheus.Metric, c jobreport.Copy) {
	tell := func(d *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string) {
		labels = append([]string{c.App, strconv.FormatUint(uint64(c.Instance), 10), c.App}, labels...)
		if m, err := prometheus.NewConstMetric(d, kind, max(v, 0), labels...); err == nil { // invalid data from a job must not fail the scrape
			to <- m
		}
	}
	f := c.Figures
	for d, v := range map[*prometheus.Desc]float64{
		jobMemory: float64(f.Usage.MemoryBytes), jobDisk: float64(f.Usage.DiskBytes),
		jobRestarts: float64(f.Restarts), jobLate: float64(f.Late), jobSkipped: float64(f.Skipped),
		jobStart: float64(c.StartedMs) / 1000, jobAge: c.Age.Seconds(), jobGoroutines: float64(f.Goroutines), jobHeap: float64(f.HeapBytes),
	} {
		tell(d, prometheus.GaugeValue, v)
	}
	for _, state := range jobreport.States {
		tell(jobTasks, prometheus.GaugeValue, float64(f.Tasks[state]), string(state))
	}
	if f.Degraded.Records > 0 {
		tell(jobDegraded, prometheus.GaugeValue, float64(f.Degraded.Records), f.Degraded.Reason)
	}
	tell(jobCPU, prometheus.CounterValue, f.Usage.CPUSeconds)
	for _, t := range f.Inputs {
		tell(jobInput, prometheus.CounterValue, float64(t.Records), t.Topic)
	}
	for _, t := range f.Outputs {
		tell(jobOutput, prometheus.CounterValue, float64(t.Records), t.Topic)
	}
	for _, o := range f.Operators {
		tell(jobNodeIn, prometheus.CounterValue, float64(o.In), o.Node)
		tell(jobNodeOut, prometheus.CounterValue, float64(o.Out), o.Node)
	}
}
