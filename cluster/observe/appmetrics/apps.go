package appmetrics

import (
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/series"
)

// DegradedHelp is the help text of the metrics of degraded applications and connectors.
const DegradedHelp = "Records recently dropped, skipped or dead-lettered, with the last reason; omitted after an hour without any."

// maxWatermarks bounds the tasks that have series of their own.
const maxWatermarks = 2048

// The metrics of each application, for its tasks on this node.
var (
	appCPU = describe("millstream_app_cpu_seconds_total",
		"Time that the tasks of an application have worked, including waits in its functions or on the disk, but not Async calls.", "app")
	appMemory = describe("millstream_app_memory_bytes",
		"Bytes of rows and outputs that the tasks hold in memory, without what the application's functions hold.", "app")
	appDisk   = describe("millstream_app_disk_bytes", "Bytes of the tasks' state stores on disk, at most 5 s old.", "app")
	appInput  = describe("millstream_app_input_records_total", "Records consumed from a topic, except changelogs.", "app", "topic")
	appOutput = describe("millstream_app_output_records_total", "Records produced to a topic, except changelogs.", "app", "topic")
	appNodeIn = describe("millstream_app_operator_in_records_total",
		"Records that an operator has received; retries count again.", "app", "operator")
	appNodeOut = describe("millstream_app_operator_out_records_total", "Records that an operator has emitted.", "app", "operator")

	appDegraded   = describe("millstream_app_degraded_records", DegradedHelp, "app", "reason")
	taskWatermark = describe("millstream_task_watermark_timestamp_seconds", "Watermark of a task; omitted until it has one.", "app", "task")
	taskHeld      = describe("millstream_task_watermark_hold_info", "Always 1; says which input holds the watermark of a task back.",
		"app", "task", "input", "reason")

	taskBusy         = describe("millstream_task_busy_ratio", "Share of the last half minute in which a task's operators ran.", "app", "task")
	taskBackpressure = describe("millstream_task_backpressure_ratio",
		"Share of the last half minute in which a task could take no record, with the main cause; omitted if 0.", "app", "task", "cause")

	taskBlocked = describe("millstream_task_blocked_actors", "Actors that wait at a failed message; omitted while no message waits.",
		"app", "task")
	taskWaiting = describe("millstream_task_waiting_messages",
		"Messages that wait in the store for actors that are blocked or catching up; omitted if 0.", "app", "task")

	// Collected lists the metrics of CollectApps and CollectStates.
	Collected = []*prometheus.Desc{
		appCPU, appMemory, appDisk, appInput, appOutput, appNodeIn, appNodeOut, appDegraded, taskWatermark, taskHeld,
		taskBusy, taskBackpressure, taskBlocked, taskWaiting, stateMemory, stateOpen, stateIdle, callRequests, callLatency, callsWaiting,
	}
)

// appPart is the labels of an operator or a topic of an application.
type appPart struct{ app, name string }

func newAppParts() *series.Bounded[appPart, appPart] {
	return series.NewBounded(MaxAppParts, func(p appPart, other bool) *appPart {
		if other {
			p = appPart{series.Other, series.Other}
		}
		p.name = strings.ToValidUTF8(p.name, "?") // operator names are arbitrary bytes
		return &p
	})
}

// CollectApps emits the counters of applications. Series beyond the limits are aggregated.
func (m *Metrics) CollectApps(out series.Sink, reports []app.Report) {
	type labels struct {
		of *prometheus.Desc
		appPart
	}
	sums, usage := map[labels]int64{}, map[string]*app.Report{}
	add := func(d *prometheus.Desc, of, name string, records int64) {
		sums[labels{d, *m.appParts.Of(appPart{of, name})}] += records
	}
	for _, r := range reports {
		label := m.state.apps.Of(r.Name).app
		if usage[label] == nil {
			usage[label] = &app.Report{}
		}
		usage[label].AddCounts(app.Report{Usage: r.Usage, Degraded: r.Degraded})
		for _, t := range r.Inputs {
			add(appInput, r.Name, t.Topic, t.Records)
		}
		for _, t := range r.Outputs {
			add(appOutput, r.Name, t.Topic, t.Records)
		}
		for _, o := range r.Operators {
			add(appNodeIn, r.Name, o.Node, o.In)
			add(appNodeOut, r.Name, o.Node, o.Out)
		}
	}
	for label, r := range usage {
		out <- prometheus.MustNewConstMetric(appCPU, prometheus.CounterValue, r.Usage.CPUSeconds, label)
		out.Gauge(appMemory, float64(r.Usage.MemoryBytes), label)
		out.Gauge(appDisk, float64(r.Usage.DiskBytes), label)
		if r.Degraded.Records > 0 {
			out.Gauge(appDegraded, float64(r.Degraded.Records), label, r.Degraded.Reason)
		}
	}
	watermarks(out, reports)
	loads(out, reports)
	for s, records := range sums {
		out.Counter(s.of, uint64(records), s.app, s.name)
	}
}

func watermarks(s series.Sink, reports []app.Report) {
	room := maxWatermarks
	for _, r := range reports {
		for _, t := range r.Tasks {
			if t.Clock == nil || room == 0 {
				continue
			}
			room--
			if t.Clock.StreamTimeMs != 0 {
				s.Gauge(taskWatermark, float64(t.Clock.StreamTimeMs)/1000, r.Name, t.Task)
			}
			if h := t.Clock.HeldBy; h != nil && h.Topic != "" {
				s.Gauge(taskHeld, 1, r.Name, t.Task, fmt.Sprintf("%s/%d", h.Topic, h.Partition), h.Reason)
			} else if h != nil {
				s.Gauge(taskHeld, 1, r.Name, t.Task, h.App, h.Reason)
			}
		}
	}
}

func loads(s series.Sink, reports []app.Report) {
	room := maxWatermarks
	for _, r := range reports {
		for _, t := range r.Tasks[:min(room, len(r.Tasks))] {
			room--
			s.Gauge(taskBusy, t.Load.Busy, r.Name, t.Task)
			if t.Load.Backpressure > 0 {
				s.Gauge(taskBackpressure, t.Load.Backpressure, r.Name, t.Task, t.Load.Cause)
			}
			if t.WaitingMessages > 0 {
				s.Gauge(taskBlocked, float64(t.BlockedActors), r.Name, t.Task)
				s.Gauge(taskWaiting, float64(t.WaitingMessages), r.Name, t.Task)
			}
		}
	}
}
