package observe

import (
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/app"
)

const degradedHelp = "Records that were lately dropped, skipped or dead letters, with the last reason; left out after an hour without any."

// maxWatermarks bounds the tasks that have series of their own.
const maxWatermarks = 2048

// The metrics of each application, as far as it runs on the member.
var (
	appCPU     = describe("millstream_app_cpu_seconds_total", "Time that the tasks of an application have worked.", "app")
	appMemory  = describe("millstream_app_memory_bytes", "Rows and outputs that its tasks have in memory.", "app")
	appDisk    = describe("millstream_app_disk_bytes", "What the rows of its tasks take on the disk.", "app")
	appInput   = describe("millstream_app_input_records_total", "Records that it has taken from a topic.", "app", "topic")
	appOutput  = describe("millstream_app_output_records_total", "Records that it has written to a topic.", "app", "topic")
	appNodeIn  = describe("millstream_app_operator_in_records_total", "Records that an operator was given.", "app", "operator")
	appNodeOut = describe("millstream_app_operator_out_records_total", "Records that it has passed on or written.", "app", "operator")

	appDegraded   = describe("millstream_app_degraded_records", degradedHelp, "app", "reason")
	taskWatermark = describe("millstream_task_watermark_timestamp_seconds", "Watermark of a task; left out before it has one.", "app", "task")
	taskHeld      = describe("millstream_task_watermark_hold_info", "Always 1; says which input holds the watermark of a task back.",
		"app", "task", "input", "reason")

	appMetrics = []*prometheus.Desc{
		appCPU, appMemory, appDisk, appInput, appOutput, appNodeIn, appNodeOut, appDegraded, taskWatermark, taskHeld,
	}
)

// appPart is the labels of an operator or a topic of an application.
type appPart struct{ app, name string }

func newAppParts() *bounded[appPart, appPart] {
	return newBounded(maxAppParts, func(p appPart, other bool) *appPart {
		if other {
			p = appPart{otherValue, otherValue}
		}
		p.name = strings.ToValidUTF8(p.name, "?") // a program may name an operator as it likes
		return &p
	})
}

// collectApps tells what applications have counted. What is beyond the limits is summed up.
func (c *snapshotCollector) collectApps(out sink, reports []app.Report) {
	type series struct {
		of *prometheus.Desc
		appPart
	}
	sums, usage := map[series]int64{}, map[string]*app.Report{}
	add := func(d *prometheus.Desc, of, name string, records int64) {
		sums[series{d, *c.appParts.of(appPart{of, name})}] += records
	}
	for _, r := range reports {
		label := c.state.apps.of(r.Name).app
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
		out.gauge(appMemory, float64(r.Usage.MemoryBytes), label)
		out.gauge(appDisk, float64(r.Usage.DiskBytes), label)
		if r.Degraded.Records > 0 {
			out.gauge(appDegraded, float64(r.Degraded.Records), label, r.Degraded.Reason)
		}
	}
	out.watermarks(reports)
	for s, records := range sums {
		out.counter(s.of, uint64(records), s.app, s.name)
	}
}

func (s sink) watermarks(reports []app.Report) {
	room := maxWatermarks
	for _, r := range reports {
		for _, t := range r.Tasks {
			if t.Clock == nil || room == 0 {
				continue
			}
			room--
			if t.Clock.StreamTimeMs != 0 {
				s.gauge(taskWatermark, float64(t.Clock.StreamTimeMs)/1000, r.Name, t.Task)
			}
			if h := t.Clock.HeldBy; h != nil && h.Topic != "" {
				s.gauge(taskHeld, 1, r.Name, t.Task, fmt.Sprintf("%s/%d", h.Topic, h.Partition), h.Reason)
			} else if h != nil {
				s.gauge(taskHeld, 1, r.Name, t.Task, h.App, h.Reason)
			}
		}
	}
}
