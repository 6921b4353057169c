package task

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// Run is one bounded run of an application, as a host knows it. It is immutable. Hosts do not communicate directly: everything
// that they need is in the metadata of the committed offsets.
//
//	BeginRun → tasks note run and bounds, and read up to these → Survey → Finish, sub-topology after sub-topology → Survey: done
type Run struct {
	graph  *plan.Graph
	number uint64
	bounds uint32 // a hash of the requested bounds
	inputs int    // partitions that are read
	spans  map[place]Span
	feeds  [][]bool // whether records flow from one sub-topology to another, by their IDs
}

type place struct {
	topic     string
	partition record.Partition
}

// Standing is an application's committed offset and the log's offsets in one input partition. The end offsets must be read after
// all committed offsets.
type Standing struct {
	Position
	Partition record.Partition
}

// runNote is what a task of a bounded run stores in its commit metadata.
type runNote struct {
	number uint64 // runs of an application count from 1
	bounds uint32
	to     record.Offset // noBound: the run writes the topic itself
	ended  bool          // the task has flushed all pending results
}

const noBound record.Offset = -1

// runNotePrefix is its prefix, as in " run=3:9f86d081:4711:true". It precedes the skips.
const (
	runNotePrefix = " run="
	runNoteFormat = "%d:%x:%d:%t"
)

func (n runNote) String() string {
	if n.number == 0 {
		return ""
	}
	return runNotePrefix + fmt.Sprintf(runNoteFormat, n.number, n.bounds, n.to, n.ended)
}

// decodeRunNote returns the zero value if the metadata names no run.
func decodeRunNote(note string) (n runNote) {
	_, rest, ok := strings.Cut(note, runNotePrefix)
	if !ok {
		return runNote{}
	}
	rest, _, _ = strings.Cut(rest, " ")
	if _, err := fmt.Sscanf(rest, runNoteFormat, &n.number, &n.bounds, &n.to, &n.ended); err != nil || n.number == 0 {
		return runNote{} // another client has committed the offset
	}
	return n
}

// BeginRun resumes the run recorded in the committed offsets, if that has the same bounds and has not finished; otherwise it
// starts the next run. all has every partition of every source, with its end offsets. offsetAt returns the first offset whose
// record has the time t or a later one, or a negative value if there is none.
func BeginRun(g *plan.Graph, all []Standing, offsetAt func(topic string, p record.Partition, t time.Time) record.Offset) *Run {
	r := &Run{graph: g, bounds: hashBounds(g), inputs: len(all), spans: map[place]Span{}, feeds: feedsOf(g)}
	var last runNote
	for _, at := range all {
		if n := decodeRunNote(at.Note); n.number > last.number {
			last = n
		}
		if b := r.source(at.Topic).Bounds; b != nil {
			to := at.resolve(b.To, at.End, offsetAt)
			r.spans[place{at.Topic, at.Partition}] = Span{min(at.resolve(b.From, at.Start, offsetAt), to), to}
		}
	}
	r.number = last.number
	if last.number == 0 || last.bounds != r.bounds || r.over(last.number, all) {
		r.number++
	}
	return r
}

// resolve is the offset of a bound, within what can be read now.
func (at Standing) resolve(
	b plan.Bound, unnamed record.Offset, offsetAt func(string, record.Partition, time.Time) record.Offset,
) record.Offset {
	o, named := b.Offsets[at.Partition]
	switch {
	case b.Kind == plan.BoundOffset:
		o = b.Offset
	case b.Kind == plan.BoundTime:
		if o = offsetAt(at.Topic, at.Partition, b.Time); o < 0 {
			o = at.End
		}
	case !named:
		o = unnamed
	}
	return max(at.Start, min(o, at.End-at.Pending))
}

// over reports whether a run has finished. Partitions without its metadata do not count: no task finishes before all have it, so
// these were added later or have lost it.
func (r *Run) over(number uint64, all []Standing) bool {
	return !slices.ContainsFunc(all, func(at Standing) bool {
		n := decodeRunNote(at.Note)
		return n.number == number && (!n.ended || r.source(at.Topic).Internal && !at.drained(n))
	})
}

// drained reports whether everything that there is to read is committed.
func (at Standing) drained(n runNote) bool {
	if n.to == noBound {
		return Finished(at.Note, at.Committed) >= at.End
	}
	return Finished(at.Note, at.Committed) >= n.to
}

// HasRead reports whether a task has committed all that this run reads of a bounded input. r may be nil.
func (r *Run) HasRead(note string, committed record.Offset) bool {
	n := decodeRunNote(note)
	return r != nil && n.number >= r.number && n.to != noBound && Finished(note, committed) >= n.to
}

func (r *Run) source(topic string) *plan.Node {
	return r.graph.Nodes[slices.IndexFunc(r.graph.Nodes, func(n *plan.Node) bool { return n.Kind == "source" && n.Topic == topic })]
}

func hashBounds(g *plan.Graph) (hash uint32) {
	var all []string
	for _, n := range g.Nodes {
		if n.Bounds != nil {
			all = append(all, n.Topic+" "+n.Bounds.String())
		}
	}
	slices.Sort(all)
	sum := sha256.Sum256([]byte(strings.Join(all, "\n")))
	for _, b := range sum[:4] {
		hash = hash<<8 | uint32(b)
	}
	return hash
}

// feedsOf computes, for any two sub-topologies, whether records flow from the first to the second, directly or indirectly. Each
// feeds itself.
func feedsOf(g *plan.Graph) [][]bool {
	feeds := make([][]bool, len(g.Subs))
	for i, from := range g.Subs {
		writes := from.SinkTopics()
		for _, to := range g.Subs {
			feeds[i] = append(feeds[i], from == to || slices.ContainsFunc(to.Sources, func(n *plan.Node) bool {
				return n.Bounds == nil && slices.Contains(writes, n.Topic)
			}))
		}
	}
	for over := range feeds {
		for from := range feeds {
			for to := range feeds {
				feeds[from][to] = feeds[from][to] || feeds[from][over] && feeds[over][to]
			}
		}
	}
	return feeds
}

// Progress is how far a run is.
type Progress struct {
	Finish []int // the sub-topologies whose tasks must be sent Finish now
	Done   bool
}

// Survey returns the run's progress. all has every partition of every source; only those without bounds need their end offsets. A
// sub-topology may finish when all tasks have started, and all sub-topologies that feed it have read their input and finished; in
// a cycle, the lower ID goes first. Error: fault.InvalidRequest, if another host has started a run with other bounds, or
// partitions are gone.
//
// Invariant: an offset is committed only when all outputs before it are in their topics. So if every committed offset equals an
// end offset that was read after all of them, no record is in flight, even in a cycle.
func (r *Run) Survey(all []Standing) (Progress, error) {
	if len(all) < r.inputs {
		return Progress{}, fault.New(fault.InvalidRequest, "the run of %q began with %d partitions, and %d are left: a topic was made anew",
			r.graph.App, r.inputs, len(all)).WithHint("run it again")
	}
	begun, busy, open := true, make([]bool, len(r.feeds)), make([]bool, len(r.feeds))
	for _, at := range all {
		n, sub := decodeRunNote(at.Note), r.source(at.Topic).Sub
		switch {
		case n.number >= r.number && n.bounds != r.bounds:
			return Progress{}, fault.New(fault.InvalidRequest, "another host has begun a run of %q with other bounds", r.graph.App).
				WithHint("give all hosts the same bounds, and none that depends on when a program starts")
		case n.number > r.number: // it would not have begun otherwise
			return Progress{Done: true}, nil
		}
		begun = begun && n.number == r.number
		busy[sub] = busy[sub] || !at.drained(n)
		open[sub] = open[sub] || !n.ended
	}
	if !begun {
		return Progress{}, nil
	}
	p := Progress{Done: !slices.Contains(busy, true) && !slices.Contains(open, true)}
	for sub := range r.feeds {
		may := open[sub]
		for other := range r.feeds {
			before := other < sub || !r.feeds[sub][other]
			if r.feeds[other][sub] && (busy[other] || open[other] && before) {
				may = false
			}
		}
		if may {
			p.Finish = append(p.Finish, sub)
		}
	}
	return p, nil
}
