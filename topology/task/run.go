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

// Run is one bounded run of an application, as a host knows it. It is immutable. Hosts do not speak with each other: all that they
// need stands in the notes of the committed positions.
//
//	BeginRun → tasks note run and bounds, and read up to these → Survey → Finish, sub-topology after sub-topology → Survey: done
type Run struct {
	graph  *plan.Graph
	number uint64
	bounds uint32 // a hash of what was asked for
	inputs int    // partitions that are read
	spans  map[place]Span
	feeds  [][]bool // whether records get from one sub-topology to another, by their IDs
}

type place struct {
	topic     string
	partition record.Partition
}

// Standing is where an application stands in one partition that it reads. The ends have to be read later than all positions.
type Standing struct {
	Position
	Partition record.Partition
}

// runNote is what a task of a bounded run stores with a position.
type runNote struct {
	number uint64 // runs of an application count from 1
	bounds uint32
	to     record.Offset // noBound: the run writes the topic itself
	ended  bool          // the task has given out all that waited
}

const noBound record.Offset = -1

// runNotePrefix begins it, as in " run=3:9f86d081:4711:true". It stands in front of the skips.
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

// decodeRunNote returns the zero value where a note tells of no run.
func decodeRunNote(note string) (n runNote) {
	_, rest, ok := strings.Cut(note, runNotePrefix)
	if !ok {
		return runNote{}
	}
	rest, _, _ = strings.Cut(rest, " ")
	if _, err := fmt.Sscanf(rest, runNoteFormat, &n.number, &n.bounds, &n.to, &n.ended); err != nil || n.number == 0 {
		return runNote{} // somebody else has stored the position
	}
	return n
}

// BeginRun goes on with the run that the positions tell of, if that has the same bounds and is not over; else it begins the next one.
// all has every partition of every source, with its ends. offsetAt tells the first offset whose record has a time or a later one;
// below 0: there is none.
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
	if r.number = last.number; last.number == 0 || last.bounds != r.bounds || r.over(last.number, all) {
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

// over reports whether a run has come to its end. Partitions without a note of it do not count: no task ends before all have one, so
// these were added since, or have lost it.
func (r *Run) over(number uint64, all []Standing) bool {
	return !slices.ContainsFunc(all, func(at Standing) bool {
		n := decodeRunNote(at.Note)
		return n.number == number && (!n.ended || r.source(at.Topic).Internal && !at.drained(n))
	})
}

// drained reports whether all is committed that there is to read.
func (at Standing) drained(n runNote) bool {
	if n.to == noBound {
		return Finished(at.Note, at.Committed) >= at.End
	}
	return Finished(at.Note, at.Committed) >= n.to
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

// feedsOf tells for any two sub-topologies whether records get from the first to the second, over however many others. Each feeds
// itself.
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
	Finish []int // the sub-topologies whose tasks are to be told Finish now
	Done   bool
}

// Survey tells how far the run is. all has every partition of every source; only those without bounds need their ends. A sub-topology
// may finish when all tasks have begun, and all that feed it have read what there is and have finished; in a circle the lower ID goes
// first. Error: fault.InvalidRequest, where somebody has begun a run with other bounds, or partitions are gone.
//
// Invariant: a position is committed when all outputs before it are in their topics. So if every position is at an end that was read
// after all of them, no record is under way, in a circle either.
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
