package task

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// Trace is what has happened to one input record in a task. It is immutable.
type Trace struct {
	Topic     string
	Partition record.Partition
	Offset    record.Offset
	Alone     bool // in its batch, as a manually produced record is

	// Done means that the offset after the record is committed, so the trace is final.
	Done    bool
	Visits  []Visit       // by the IDs of their nodes, those that are Released last
	Stores  []*plan.Store // the stores in which it has changed rows
	Outputs []Output      // none before it is Done; at most MaxTracedOutputs
	More    int           // outputs beyond those
}

// MaxTracedOutputs is how many outputs a trace names.
const MaxTracedOutputs = 100

// Visit is what one node has done with a record, and with all records derived from it.
type Visit struct {
	Node *plan.Node
	plan.Count
	Fate Fate
	Why  string // "null key", "decode error", …; empty if Fate is enough

	// Released means that the visit concerns other records, which this record's event time has made due, such as closed windows.
	Released bool
}

// Output is a record that a task has written.
type Output struct {
	Node      *plan.Node
	Topic     string
	Partition record.Partition
	Offset    record.Offset // NoBase: not known
	Dead      bool          // it is a dead letter
	Released  bool          // as in Visit
}

// Fate is what a node has done with a record.
type Fate string

// The fates. If a node has handled several records of a trace, the first fate in this list that applies to any of them is used.
const (
	FateFailed     Fate = "failed"      // the task failed on it
	FateRetried    Fate = "retried"     // it is being retried
	FateDeadLetter Fate = "dead letter" // it went to the dead-letter topic
	FateSkipped    Fate = "skipped"     // the node ignored it, or its policy skipped it
	FateLate       Fate = "late"        // one of its windows was closed
	FateWritten    Fate = "written"     // to a topic
	FateWriting    Fate = "writing"     // to a topic, but not committed yet
	FateStored     Fate = "stored"      // it has changed a row; Out says whether anything was forwarded
	FatePassed     Fate = "passed"      // something was forwarded to the next node
	FateWaiting    Fate = "waiting"     // for the result of a call
	FateConsumed   Fate = "consumed"    // it has ended in a user's function, or at a node without readers
	FateFiltered   Fate = "filtered"    // it produced no output
)

// notedFates are the fates that are reported to the task, by rank. The others are derived from the counters.
var notedFates = []Fate{FateFailed, FateRetried, FateDeadLetter, FateSkipped, FateLate}

// activeTrace is a trace that is still being recorded.
type activeTrace struct {
	Trace
	input         *inputPartition
	own, released lead
	changed       bool // since it was last reported
}

// lead links an output to its trace.
type lead struct {
	of       *activeTrace
	released bool
}

// visit returns the visit of a node, which is valid until the next call.
func (l *lead) visit(n *plan.Node) *Visit {
	f := l.of
	at := slices.IndexFunc(f.Visits, func(v Visit) bool { return v.Node == n && v.Released == l.released })
	if at < 0 {
		at, f.Visits = len(f.Visits), append(f.Visits, Visit{Node: n, Released: l.released})
	}
	return &f.Visits[at]
}

// note says what n has done. l may be nil.
func (l *lead) note(n *plan.Node, fate Fate, why string) {
	if l == nil {
		return
	}
	v := l.visit(n)
	if was := slices.Index(notedFates, v.Fate); was < 0 || v.Fate == FateRetried || slices.Index(notedFates, fate) < was {
		v.Fate, v.Why = fate, why
	}
	l.of.changed = true
}

// refused notes what the policy of n has decided. l may be nil.
func (l *lead) refused(n *plan.Node, s plan.Stage, d plan.Decision) {
	if l == nil {
		return
	}
	fate := FateFailed
	switch d.Kind() {
	case plan.Skip:
		fate = FateSkipped
	case plan.Retry:
		fate = FateRetried
	case plan.DeadLetter:
		fate = FateDeadLetter
	}
	l.note(n, fate, s.String()+" error")
}

// stored records that rows of s were changed, and by which node if that is certain: processors may share a store.
func (l *lead) stored(s *plan.Store) {
	f := l.of
	if !slices.Contains(f.Stores, s) {
		f.Stores = append(f.Stores, s)
	}
	var users []*Visit
	for i := range f.Visits {
		v := &f.Visits[i]
		if v.Released || !slices.Contains(v.Node.Stores, s) {
			continue
		}
		if v.Node == s.Node && v.Node.Kind != kindProcess {
			users = []*Visit{v}
			break
		}
		users = append(users, v)
	}
	if len(users) == 1 && users[0].Fate == "" {
		users[0].Fate = FateStored
	}
}

// written notes an output that is in its topic.
func (l *lead) written(o Output) {
	f := l.of
	o.Released = l.released
	if !o.Dead {
		l.visit(o.Node).Out++
	}
	if len(f.Outputs) == MaxTracedOutputs {
		f.More++
		return
	}
	f.Outputs = append(f.Outputs, o)
}

// told returns a snapshot of the trace.
func (f *activeTrace) told(inst plan.Counting) *Trace {
	t := f.Trace
	t.Visits, t.Stores = slices.Clone(f.Visits), slices.Clone(f.Stores)
	if !t.Done {
		t.Outputs, t.More = nil, 0
	}
	for i := range t.Visits {
		v := &t.Visits[i]
		if v.Fate == FateRetried && t.Done { // a later try has succeeded
			v.Fate, v.Why = "", ""
		}
		v.Fate = cmp.Or(v.Fate, fateOf(v, t.Done, inst))
	}
	slices.SortFunc(t.Visits, func(a, b Visit) int {
		if a.Released == b.Released {
			return cmp.Compare(a.Node.ID, b.Node.ID)
		}
		if a.Released {
			return 1
		}
		return -1
	})
	return &t
}

// Kinds of nodes whose fates differ.
const (
	kindSink    = "sink"
	kindAsync   = "async"
	kindProcess = "process"
)

// fateOf derives the fate from the counts of a visit.
func fateOf(v *Visit, done bool, inst plan.Counting) Fate {
	switch kind := v.Node.Kind; {
	case kind == kindSink && !done:
		return FateWriting
	case kind == kindSink && v.Out > 0:
		return FateWritten
	case v.Out > 0:
		return FatePassed
	case (kind == kindAsync || kind == plan.KindActor) && !done:
		return FateWaiting
	case kind == kindProcess, kind == plan.KindActor, kind != kindSink && !inst.Emits(v.Node):
		return FateConsumed
	}
	return FateFiltered
}
