package jobreport

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/proto/record"
)

// Tag is the tagged field of Kafka's Heartbeat, from version 4, that carries a Bulletin as JSON. In the answer it says that the
// member takes them; if it is not empty, it says what was wrong with this one. Kafka counts its own tags from 0.
const Tag uint32 = 0x4d53

// The limits of a bulletin.
const (
	// MaxLines, and MaxLineBytes as logbuffer.Query counts them, are what a job puts into one.
	MaxLines     = 300
	MaxLineBytes = 128 << 10

	maxBytes     = 512 << 10
	maxOperators = 256
	maxTopics    = 64 // of inputs, and of outputs
	maxNameBytes = 249
)

// Report is one message of a copy of a job. Builds may differ: keys are only added.
type Report struct {
	Instance record.MemberID `json:"instance"`
	// StartedMs names the run, and Number counts its bulletins from 1.
	StartedMs int64  `json:"started_ms"`
	Number    uint64 `json:"number"`
	// Ended says that the run is over, and has no figures any more.
	Ended   bool             `json:"ended,omitempty"`
	Figures Figures          `json:"figures"`
	Lines   []logbuffer.Line `json:"lines,omitempty"`
}

// Figures are what a copy has counted since its run began, and how it is now.
type Figures struct {
	Tasks     map[app.TaskState]int `json:"tasks"`
	Restarts  int64                 `json:"restarts"` // these three are of the tasks that it has now
	Late      int64                 `json:"late"`
	Skipped   int64                 `json:"skipped"`
	Usage     app.Usage             `json:"usage"`
	Operators []app.Operator        `json:"operators"`
	Inputs    []app.Traffic         `json:"inputs"`
	Outputs   []app.Traffic         `json:"outputs"`
	Degraded  app.Degraded          `json:"degraded,omitzero"` // without its detail

	Goroutines int64 `json:"goroutines"` // these two are of the whole process
	HeapBytes  int64 `json:"heap_bytes"`
}

// States are those of tasks that Figures count.
var States = []app.TaskState{
	app.TaskStarting, app.TaskRestoring, app.TaskRunning, app.TaskPaused, app.TaskRestarting, app.TaskMoving, app.TaskFailed, app.TaskStopped,
}

// FiguresOf takes the figures of a report, without those of the process.
func FiguresOf(r app.Report) Figures {
	f := Figures{Tasks: map[app.TaskState]int{}, Usage: r.Usage, Operators: r.Operators, Inputs: r.Inputs, Outputs: r.Outputs}
	f.Degraded = r.Degraded
	for _, t := range r.Tasks {
		f.Tasks[t.State]++
		f.Restarts, f.Late, f.Skipped = f.Restarts+int64(t.Restarts), f.Late+t.Late, f.Skipped+t.Skipped
	}
	return f.bounded()
}

// bounded is a copy of the figures within the limits, in which no name comes twice.
func (f Figures) bounded() Figures {
	tasks := map[app.TaskState]int{}
	for _, state := range States {
		if n := f.Tasks[state]; n > 0 {
			tasks[state] = n
		}
	}
	topic := func(t app.Traffic) string { return t.Topic }
	f.Tasks, f.Operators = tasks, first(f.Operators, maxOperators, func(o app.Operator) string { return o.Node })
	f.Inputs, f.Outputs = first(f.Inputs, maxTopics, topic), first(f.Outputs, maxTopics, topic)
	f.Degraded = f.Degraded.Public()
	if len(f.Degraded.Reason) > maxNameBytes {
		f.Degraded.Reason = ""
	}
	return f
}

// first is at most n items whose names differ, and can be labels.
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

// weight is more than the bytes of the operators and topics in JSON.
func (f Figures) weight() (n int) {
	const beside = 100 // a name: keys and numbers
	for _, o := range f.Operators {
		n += beside + logbuffer.Weigh(o.Node)
	}
	for _, t := range slices.Concat(f.Inputs, f.Outputs) {
		n += beside + logbuffer.Weigh(t.Topic)
	}
	return n
}
