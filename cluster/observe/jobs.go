package observe

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/observe/jobreport"
)

// perCopy describes a metric of the copies of jobs. "job" and "app" are the same: the one is Prometheus's word, the other lets
// a query hold wherever an application runs.
func perCopy(name, help string, labels ...string) *prometheus.Desc {
	return describe(name, help, append([]string{"job", "instance", "app"}, labels...)...)
}

// The metrics of jobs. Those of applications are the same as inside members.
var (
	jobCPU      = perCopy("millstream_app_cpu_seconds_total", "Time that the tasks of an application have worked.")
	jobMemory   = perCopy("millstream_app_memory_bytes", "Rows and outputs that its tasks have in memory.")
	jobDisk     = perCopy("millstream_app_disk_bytes", "What the rows of its tasks take on the disk.")
	jobInput    = perCopy("millstream_app_input_records_total", "Records that it has taken from a topic.", "topic")
	jobOutput   = perCopy("millstream_app_output_records_total", "Records that it has written to a topic.", "topic")
	jobNodeIn   = perCopy("millstream_app_operator_in_records_total", "Records that an operator was given.", "operator")
	jobNodeOut  = perCopy("millstream_app_operator_out_records_total", "Records that it has passed on or written.", "operator")
	jobDegraded = perCopy("millstream_app_degraded_records", degradedHelp, "reason")

	jobTasks      = perCopy("millstream_job_tasks", "Tasks of a copy of a job, by state.", "state")
	jobRestarts   = perCopy("millstream_job_task_restarts", "Crashes of the tasks that it has now.")
	jobLate       = perCopy("millstream_job_late_records", "Records that came too late for the windows of the tasks that it has now.")
	jobSkipped    = perCopy("millstream_job_skipped_records", "Other records that those tasks have let pass.")
	jobStart      = perCopy("millstream_job_start_timestamp_seconds", "When its run began, by its own clock.")
	jobAge        = perCopy("millstream_job_report_age_seconds", "Time since it told these figures.")
	jobGoroutines = perCopy("millstream_job_goroutines", "Goroutines of its process.")
	jobHeap       = perCopy("millstream_job_heap_bytes", "Objects on the heap of its process.")
)

func collectJob(to chan<- prometheus.Metric, c jobreport.Copy) {
	tell := func(d *prometheus.Desc, kind prometheus.ValueType, v float64, labels ...string) {
		labels = append([]string{c.App, strconv.FormatUint(uint64(c.Instance), 10), c.App}, labels...)
		if m, err := prometheus.NewConstMetric(d, kind, max(v, 0), labels...); err == nil { // a job's word costs no scrape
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
