package task

import (
	"time"

	"github.com/millstream-io/millstream/topology/plan"
)

// Watcher receives record counts and traces. It is called from within a Step and must not block. It cannot change any effect.
type Watcher interface {
	// Counted reports the counts of each Step, at its end. c is valid during the call.
	Counted(c *Counts)

	// Tracing is called at the start of each Step, and returns whether its records are traced.
	Tracing(now time.Time) bool

	// Traced reports a record's trace so far, replacing any earlier report. The watcher owns t.
	Traced(t *Trace)
}

// Watch sets the watcher of a Config. It is not a field, because users tune the fields.
func Watch(c *Config, w Watcher) { c.watcher = w }

// Counts is what one Step has counted. A record that is retried counts each time at the operators that it reaches.
type Counts struct {
	// Nodes is indexed by ID. In of a source counts the records that the task has finished, and Out of a sink those that were
	// acknowledged.
	Nodes []plan.Count

	// Records is how many records Topic has acknowledged. Changelogs are left out.
	Topic   string
	Records int

	MemoryBytes int64 // see Core.MemoryBytes, and outputs that are not acknowledged

	Taken        int // input records
	Backpressure Backpressure
}

// tally gathers the Counts of a Step.
type tally struct {
	Counts
	inst  plan.Counting // nil: there is no watcher
	marks uint64        // of the outbox, when the counters were last taken
}

func newTally(cfg *Config, inst plan.Instance) (t tally) {
	t.Nodes = make([]plan.Count, len(cfg.Graph.Nodes))
	if cfg.watcher != nil {
		t.inst, _ = inst.(plan.Counting)
	}
	return t
}

// acknowledged counts a batch that is in its topic.
func (t *tally) acknowledged(topic string, o *origins) {
	from := 0
	for i := range o.runs {
		r := &o.runs[i]
		if r.store != nil {
			return
		}
		if !r.dead {
			t.Nodes[r.node.ID].Out += int64(r.to - from)
		}
		from = r.to
	}
	t.Topic, t.Records = topic, from
}

// tell reports a Step to the watcher.
func (c *Core) tell() {
	t := &c.tally
	if t.inst == nil {
		return
	}
	if t.marks != c.out.marks { // operators have run
		t.marks = c.out.marks
		t.inst.TakeCounts(t.Nodes)
	}
	t.MemoryBytes = c.MemoryBytes() + int64(c.out.bytes)
	t.Taken, t.Backpressure = c.taken, c.backpressure()
	c.cfg.watcher.Counted(&t.Counts)
	clear(t.Nodes)
	t.Topic, t.Records = "", 0
	c.reportTraces()
}
