package trace

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// Request is a request to a node for the traces of some applications. Like Told, it is sent as JSON.
type Request struct {
	Apps     []string `json:"apps"`
	SwitchOn bool     `json:"switch_on,omitempty"`
	Topic    string   `json:"topic,omitempty"`
	Record   *Place   `json:"record,omitempty"` // in Topic; nil: list the records that have a trace
}

// Place identifies a record in a topic.
type Place struct {
	Partition record.Partition `json:"partition"`
	Offset    record.Offset    `json:"offset"`
}

// Response is a node's response for one application that it runs.
type Response struct {
	App    string   `json:"app"`
	LeftMs int64    `json:"left_ms"`          // how long tracing stays on; 0: it is off
	Kept   bool     `json:"kept"`             // tracing was on, and its traces are still buffered
	Record *Record  `json:"record,omitempty"` // nil: it has no trace here
	Newest []Recent `json:"newest,omitempty"` // at most MaxRecent of each queue

	Instance record.MemberID `json:"instance,omitempty"` // of a job, which has one Response for each
	Error    string          `json:"error,omitempty"`    // why that instance has not responded
}

// Recent is a record that has a trace.
type Recent struct {
	Place
	AgeMs int64 `json:"age_ms"`
}

// MaxRecent is how many records of a topic are listed.
const MaxRecent = 100

// The states of a Record.
const (
	Done    = "done"    // its offset is committed, so the trace is complete
	Pending = "pending" // the trace may still grow, or be rolled back
	Unknown = "unknown"
)

// Record is the trace of a record in one application. Its lists are never null.
type Record struct {
	State       string   `json:"state"`
	Why         string   `json:"why,omitempty"` // why it is not done
	Steps       []Step   `json:"steps"`
	Stores      []string `json:"stores"` // the state stores that it has changed
	Outputs     []Output `json:"outputs"`
	MoreOutputs int      `json:"more_outputs,omitempty"`
}

// Untraced returns a Record without steps.
func Untraced(state, why string) *Record {
	return &Record{State: state, Why: why, Steps: []Step{}, Stores: []string{}, Outputs: []Output{}}
}

// Step is a task.Visit with names in place of pointers.
type Step struct {
	Node     string    `json:"node"`
	Label    string    `json:"label,omitempty"`
	Kind     string    `json:"kind"`
	Place    string    `json:"place"`
	Fate     task.Fate `json:"fate"`
	Why      string    `json:"why,omitempty"`
	In       int64     `json:"in"`
	Out      int64     `json:"out"`
	Released bool      `json:"released,omitempty"`
}

// Failed reports whether the task has ended at this step.
func (s Step) Failed() bool { return s.Fate == task.FateFailed }

// Output is a task.Output with names in place of pointers.
type Output struct {
	Node  string `json:"node"`
	Topic string `json:"topic"`
	Place
	Internal   bool `json:"internal,omitempty"` // the topic is a repartition topic
	DeadLetter bool `json:"dead_letter,omitempty"`
	Released   bool `json:"released,omitempty"`
}

// Answer returns the response for the Book's application. It leaves the application's name empty.
func (b *Book) Answer(now time.Time, q Request) (t Response) {
	if q.SwitchOn {
		b.SwitchOn(now)
	}
	if b.On(now) {
		t.LeftMs = b.until.Load() - now.UnixMilli()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	t.Kept = b.until.Load() != 0
	if q.Record != nil {
		if e := b.entries[key{q.Topic, q.Record.Partition, q.Record.Offset}]; e != nil {
			t.Record = e.record()
		}
		return t
	}
	for _, s := range b.queues {
		most := len(t.Newest) + MaxRecent
		for i := len(s.entries) - 1; i >= 0 && len(t.Newest) < most; i-- {
			if e := s.entries[i]; e.trace.Topic == q.Topic {
				t.Newest = append(t.Newest, Recent{Place{e.trace.Partition, e.trace.Offset}, now.Sub(e.at).Milliseconds()})
			}
		}
	}
	return t
}

func (e *entry) record() *Record {
	t, r := e.trace, Untraced(Done, "")
	switch {
	case t.Done:
	case slices.ContainsFunc(t.Visits, func(v task.Visit) bool { return v.Fate == task.FateFailed }):
		r.State, r.Why = Pending, "its task has stopped at it; see `millstream app tasks`"
	case over(e.ended):
		return Untraced(Unknown, "the task that traced it has ended before it knew that the record was committed")
	default:
		r.State, r.Why = Pending, "it is not committed yet"
	}
	for _, v := range t.Visits {
		n := v.Node
		r.Steps = append(r.Steps, Step{n.Name, n.Label, n.Kind, n.Place(), v.Fate, v.Why, v.In, v.Out, v.Released})
	}
	for _, s := range t.Stores {
		r.Stores = append(r.Stores, s.Name)
	}
	for _, o := range t.Outputs {
		r.Outputs = append(r.Outputs, Output{o.Node.Name, o.Topic, Place{o.Partition, o.Offset}, o.Node.Internal && !o.Dead, o.Dead, o.Released})
	}
	r.MoreOutputs = t.More
	return r
}
