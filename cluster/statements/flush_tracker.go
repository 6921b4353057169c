package statements

// A flush follows records downstream, one topic at a time. When all that feeds an input topic is done, its high watermarks become the
// goals, and it is done when its tasks have committed and applied up to them. For
//
//	orders → repartition topic → revenue
//
// the goals in the repartition topic are read only after the offsets in orders are committed, when it has all their output. Goals never
// move, so later writes cannot prolong the wait. Rows that a watermark holds are in state stores, and their offsets are committed.

import (
	"slices"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// flushTracker follows one query whose input topics are complete. It does no I/O.
type flushTracker struct {
	feeds map[string][]string // by repartition topic: the inputs from which records reach it
	goals map[input]record.Offset
	done  map[string]bool // by input topic
}

func newFlushTracker(g *plan.Graph) *flushTracker {
	t := &flushTracker{feeds: map[string][]string{}, goals: map[input]record.Offset{}, done: map[string]bool{}}
	for _, sub := range g.Subs {
		for _, source := range sub.Sources {
			seen := map[*plan.Node]bool{}
			for next := slices.Clone(source.Next); len(next) > 0; next = next[1:] {
				if n := next[0]; !seen[n] {
					if seen[n], next = true, append(next, n.Next...); n.Kind == "sink" {
						t.feeds[n.Topic] = append(t.feeds[n.Topic], source.Topic)
					}
				}
			}
		}
	}
	return t
}

// step takes a description with all tasks, which was requested after the previous step. With advanced, the next need not wait.
func (t *flushTracker) step(d app.Description) (done, advanced bool) {
	behind := map[string]bool{}
	for _, task := range d.Tasks {
		for _, in := range task.Inputs {
			if !t.done[in.Topic] {
				behind[in.Topic] = !t.reached(in) || behind[in.Topic]
			}
		}
	}
	done = true
	for topic, is := range behind { // only now: the ends in this description may be older than its commits
		t.done[topic], done, advanced = !is, done && !is, advanced || !is
	}
	return done, advanced
}

func (t *flushTracker) reached(in app.Input) bool {
	if in.End < 0 || slices.ContainsFunc(t.feeds[in.Topic], func(topic string) bool { return !t.done[topic] }) {
		return false
	}
	at := input{in.Topic, in.Partition}
	if _, ok := t.goals[at]; !ok {
		t.goals[at] = in.End
	}
	return in.End-record.Offset(in.LagRecords) >= t.goals[at]
}
