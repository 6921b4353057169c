package task

import (
	"time"

	"github.com/millstream-io/millstream/topology/plan"
)

// Watcher learns how many records go where, and what becomes of single ones. Calls come from within a Step and must not block.
// Nothing that it says changes an effect.
type Watcher interface {
	// Counted tells, at the end of each Step, what that has counted. c is valid during the call.
	Counted(c *Counts)

	// Tracing is asked at the beginning of each Step whether its records are to have traces.
	Tracing(now time.Time) bool

	// Traced tells what has become of a record so far, in place of what was told of it before. The watcher keeps t.
	Traced(t *Trace)
}

// Watch has w watch the task of a Config. It stands apart from the fields, which users tune.
func Watch(c *Config, w Watcher) { c.watcher = w }

// Counts is what one Step has counted. A record that is tried again counts each time at the operators that it reaches.
type Counts struct {
	// Nodes are by ID. In of a source is the records that the task has got over, Out of a sink those that were acknowledged.
	Nodes []plan.Count

	// Topic has acknowledged so many Records. Changelogs are left out.
	Topic   string
	Records int

	MemoryBytes int64 // see Core.MemoryBytes, and outputs that are not acknowledged
}

// tally gathers the Counts of a Step.
type tally struct {
	Counts
	inst  plan.Counting // nil: nobody watches
	marks uint64        // of the outbox, when the operators were last asked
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

// tell ends a Step for the watcher.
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
	c.cfg.watcher.Counted(&t.Counts)
	clear(t.Nodes)
	t.Topic, t.Records = "", 0
	c.tellTraces()
}
