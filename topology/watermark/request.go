package watermark

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// Catalog is the locally known topic metadata.
type Catalog struct {
	// Partitions is 0 for a topic that does not exist.
	Partitions func(topic string) int
	// Writers lists the applications that write a topic, including paused ones. It may be nil.
	Writers func(topic string) []*plan.Graph
}

// Request is what one round has to read. The caller fills in the Progress of all Groups first, and Ends only afterwards.
type Request struct {
	Groups []*Group
	Ends   []End

	sources []*source // writers before their readers
	ends    map[string]int
}

// Group lists the partitions in which one application's committed offsets are needed.
type Group struct {
	App        string
	Partitions []Progress
}

// Partition names a partition.
type Partition struct {
	Topic  string
	Number record.Partition
}

// Progress is a task's committed progress in one of its inputs.
type Progress struct {
	Partition
	Next  record.Offset // all records before it are finished; below 0: nothing is committed
	Bound record.Offset // where a bounded run stops reading; below 0: not known
	Times
}

// Times is the event-time metadata that a task commits with the offset of an input.
type Times struct {
	NewestMs  int64 // of the input: see Instance.Newest
	PendingMs int64 // of the task: see Instance.Pending
	ShiftMs   int64 // of the task: see Instance.Shift
	Hops      int   // of a mailbox: the longest chain of sends through which its task has ever passed an event time on
}

// End holds the start and end offsets of a partition. Its End includes the records of open transactions.
type End struct {
	Partition
	Start, End record.Offset
	Known      bool // false: it has no leader at the moment
}

// source is a topic as one application reads it, in one round.
type source struct {
	flow       *flow
	node       *plan.Node
	partitions int
	writers    []writer
	senders    []*source // of a mailbox whose watermark is needed; see cycle
	bounded    bool      // a bounded run reads it, which waits for no other application
	foreign    bool      // other applications write it, and their watermarks are not followed

	ends  int    // where its partitions begin in Request.Ends
	group *Group // nil: its committed offsets are not needed
	first int    // where its partitions begin in group
	done  bool   // false while its writers are being resolved

	mark    Mark      // what all its partitions have in common
	readers []reading // by partition, if it has a group
}

// writer is a sink, with the sources whose records reach it.
type writer struct {
	inputs  []*source
	defers  bool // pending results of its tasks count
	retimes bool
	ordered bool // it writes in the order in which it reads
}

type sourceKey struct{ app, topic string }

// planner makes a Request.
type planner struct {
	*Request
	tracker *Tracker
	catalog Catalog
	known   map[sourceKey]*source
	flows   map[*plan.Graph]*flow // that this round uses
}

// Plan says what the next round has to read.
func (t *Tracker) Plan(c Catalog) *Request {
	p := planner{&Request{ends: map[string]int{}}, t, c, map[sourceKey]*source{}, map[*plan.Graph]*flow{}}
	for _, sub := range t.graph.Subs {
		for _, n := range sub.Sources {
			s := p.source(t.graph, n)
			if _, aligned := t.groups[n]; aligned {
				p.follow(s)
			}
		}
	}
	p.followSenders()
	t.flows = p.flows
	return p.Request
}

func (p *planner) flow(g *plan.Graph) *flow {
	if p.flows[g] == nil {
		p.flows[g] = p.tracker.flows[g]
		if p.flows[g] == nil {
			p.flows[g] = newFlow(g)
		}
	}
	return p.flows[g]
}

// source adds a source after all writers of its topic.
func (p *planner) source(g *plan.Graph, n *plan.Node) *source {
	key := sourceKey{g.App, n.Topic}
	if s := p.known[key]; s != nil {
		return s
	}
	s := &source{flow: p.flow(g), node: n, partitions: p.catalog.Partitions(n.Topic), bounded: n.Bounds != nil && g == p.tracker.graph}
	p.known[key] = s
	others := p.otherWriters(g, n)
	switch {
	case s.bounded:
		s.foreign = len(others) > 0 || len(s.flow.sinks(n.Topic)) > 0
	case n.Mailbox:
		s.writers = p.feeders(s)
	default:
		for _, by := range append(others, g) {
			for _, sink := range p.flow(by).sinks(n.Topic) {
				s.writers = append(s.writers, p.writer(by, sink, s, p.flow(by).feeding(sink)))
			}
		}
	}
	if _, asked := p.ends[n.Topic]; !asked {
		p.ends[n.Topic] = len(p.Ends)
		for number := range record.Partition(s.partitions) {
			p.Ends = append(p.Ends, End{Partition: Partition{n.Topic, number}})
		}
	}
	s.ends, s.done = p.ends[n.Topic], true
	s.partitions = p.asked(s)
	p.sources = append(p.sources, s)
	return s
}

// asked returns how many of a source's partitions are among the ends. Its topic may have grown since another reader added them.
func (p *planner) asked(s *source) (n int) {
	for s.ends+n < len(p.Ends) && p.Ends[s.ends+n].Topic == s.node.Topic {
		n++
	}
	return n
}

// otherWriters lists the applications other than g that write the topic of one of its sources.
func (p *planner) otherWriters(g *plan.Graph, n *plan.Node) (all []*plan.Graph) {
	named := n.Timing.WrittenBy
	if p.catalog.Writers != nil && !n.Internal {
		named = slices.Concat(named, p.catalog.Writers(n.Topic))
	}
	for _, w := range named {
		if w.App != g.App && !slices.ContainsFunc(all, func(has *plan.Graph) bool { return has.App == w.App }) {
			all = append(all, w)
		}
	}
	return all
}

func (p *planner) writer(g *plan.Graph, sink *plan.Node, reader *source, inputs []*plan.Node) writer {
	f := p.flow(g)
	w := writer{defers: f.before(sink, defers), retimes: f.before(sink, retimes)}
	w.ordered = !w.defers && !w.retimes && sink.Internal
	// In a cycle the pending results would wait for the time that they hold back.
	w.defers = w.defers && (f != reader.flow || !f.cyclic(sink, reader.node))
	for _, n := range inputs {
		if in := p.source(g, n); in.done { // otherwise applications feed each other
			p.follow(in)
			w.inputs = append(w.inputs, in)
		}
	}
	return w
}

// follow requests the committed offsets of a source.
func (p *planner) follow(s *source) {
	if s.group != nil || s.partitions == 0 {
		return
	}
	app := s.flow.graph.App
	i := slices.IndexFunc(p.Groups, func(g *Group) bool { return g.App == app })
	if i < 0 {
		i, p.Groups = len(p.Groups), append(p.Groups, &Group{App: app})
	}
	s.group, s.first = p.Groups[i], len(p.Groups[i].Partitions)
	for number := range record.Partition(s.partitions) {
		s.group.Partitions = append(s.group.Partitions, Progress{Partition: Partition{s.node.Topic, number}})
	}
}
