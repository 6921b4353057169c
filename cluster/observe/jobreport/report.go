package jobreport

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/proto/record"
)

// Tag is the tagged field (KIP-482) of Kafka's Heartbeat, from version 4, that carries a Report as JSON. In the response it means
// that the node accepts reports; a non-empty value is the error for this report. Kafka numbers its own tags from 0.
const Tag uint32 = 0x4d53

// The limits of a report.
const (
	// MaxLines and MaxLineBytes, counted as in logbuffer.Query, bound the log lines that a job puts into one report.
	MaxLines     = 300
	MaxLineBytes = 128 << 10

	maxBytes     = 512 << 10
	maxOperators = 256
	maxTopics    = 64 // of inputs, and of outputs
	maxNameBytes = 249
)

// Report is one message from a job instance. Builds may differ, so keys are only ever added.
type Report struct {
	Instance record.MemberID `json:"instance"`
	// StartedMs identifies the run, and Number counts its reports from 1.
	StartedMs int64  `json:"started_ms"`
	Number    uint64 `json:"number"`
	// Ended means that the run is over, and has no metrics any more.
	Ended   bool             `json:"ended,omitempty"`
	Figures Figures          `json:"figures"`
	Lines   []logbuffer.Line `json:"lines,omitempty"`
}

// Figures are the metrics of a job instance: its counters since the run began, and its current state.
type Figures struct {
	Tasks     map[app.TaskState]int `json:"tasks"`
	Restarts  int64                 `json:"restarts"` // these three cover its current tasks
	Late      int64                 `json:"late"`
	Skipped   int64                 `json:"skipped"`
	Usage     app.Usage             `json:"usage"`
	Operators []app.Operator        `json:"operators"`
	Inputs    []app.Traffic         `json:"inputs"`
	Outputs   []app.Traffic         `json:"outputs"`
	Degraded  app.Degraded          `json:"degraded,omitzero"` // without its detail

	Goroutines int64 `json:"goroutines"` // these two cover the whole process
	HeapBytes  int64 `json:"heap_bytes"`
}

// States are the task states that Figures count.
var States = []app.TaskState{
	app.TaskStarting, app.TaskRestoring, app.TaskRunning, app.TaskPaused, app.TaskRestarting, app.TaskMoving, app.TaskFailed, app.TaskStopped,
}

// FiguresOf extracts the metrics from an application's report, without those of the process.
func FiguresOf(r app.Report) Figures {
	f := Figures{Tasks: map[app.TaskState]int{}, Usage: r.Usage, Operators: r.Operators, Inputs: r.Inputs, Outputs: r.Outputs}
	f.Degraded = r.Degraded
	for _, t := range r.Tasks {
		f.Tasks[t.State]++
		f.Restarts, f.Late, f.Skipped = f.Restarts+int64(t.Restarts), f.Late+t.Late, f.Skipped+t.Skipped
	}
	return f.bounded()
}

// bounded returns a copy of the metrics within the limits, without duplicate names.
func (f Figures) bounded() Figures {
	tasks := map[app.TaskState]int{}
	for _, state := range States {
		if n := f.Tasks[state]; n > 0 {
			tasks[state] = n
		}
	}
	topic := func(t app.Traffic) string { return t.Topic }
	f.Tasks, f.Operators = tasks, first(f.Operators, maxOperators, func(o app.Operator) string { return o.Node })
	for i := range f.Operators {
		f.Operators[i].Methods = "" // no metric has them
	}
	f.Inputs, f.Outputs = first(f.Inputs, maxTopics, topic), first(f.Outputs, maxTopics, topic)
	f.Degraded = f.Degraded.Public()
	if len(f.Degraded.Reason) > maxNameBytes {
		f.Degraded.Reason = ""
	}
	return f
}

// first returns at most n items with distinct names that are valid as label values.
func first[T any](all []T, n int, name func(T) string) []T {
	var some []T
	for _, item := range all[:min(len(all), n)] {
		is := name(item)
		if len(is) <= maxNameBytes && !strings.ContainsFunc(is, func(r rune) bool { return r < ' ' }) &&
			!slices.ContainsFunc(some, func(other T) bool { return name(other) == is }) {
			some = append(some, item)
		}
	}
	return some
}

// weight is an upper bound on the size of the operators and topics in JSON.
func (f Figures) weight() (n int) {
	const overhead = 100 // per name: keys and numbers
	for _, o := range f.Operators {
		n += overhead + logbuffer.Weigh(o.Node)
	}
	for _, t := range slices.Concat(f.Inputs, f.Outputs) {
		n += overhead + logbuffer.Weigh(t.Topic)
	}
	return n
}
