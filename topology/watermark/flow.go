package watermark

import (
	"slices"

	"github.com/millstream-io/millstream/topology/plan"
)

// flow is the record flow of a graph.
type flow struct {
	graph *plan.Graph
	reach map[*plan.Node]nodes // by source, within its sub-topology
}

// nodes is a set of the nodes of a graph, by ID.
type nodes []bool

func newFlow(g *plan.Graph) *flow { return &flow{graph: g, reach: map[*plan.Node]nodes{}} }

// reached returns n and the nodes that its records reach without a topic in between.
func (f *flow) reached(n *plan.Node) nodes {
	if set, ok := f.reach[n]; ok {
		return set
	}
	set := make(nodes, len(f.graph.Nodes))
	var visit func(*plan.Node)
	visit = func(at *plan.Node) {
		set[at.ID] = true
		for _, next := range at.Next {
			if !set[next.ID] && next.Timing.Table != at {
				visit(next)
			}
		}
	}
	visit(n)
	f.reach[n] = set
	return set
}

// reaches reports whether the records of a source reach a node that passes a test.
func (f *flow) reaches(source *plan.Node, test func(*plan.Node) bool) bool {
	set := f.reached(source)
	return slices.ContainsFunc(f.graph.Subs[source.Sub].Nodes, func(n *plan.Node) bool { return set[n.ID] && test(n) })
}

// feeding lists the sources whose records reach a node.
func (f *flow) feeding(n *plan.Node) (sources []*plan.Node) {
	for _, s := range f.graph.Subs[n.Sub].Sources {
		if f.reached(s)[n.ID] {
			sources = append(sources, s)
		}
	}
	return sources
}

// before reports whether a node that passes a test lies on a path to sink, including sink but not the sources.
func (f *flow) before(sink *plan.Node, test func(*plan.Node) bool) bool {
	return slices.ContainsFunc(f.graph.Subs[sink.Sub].Nodes, func(n *plan.Node) bool {
		return n.Kind != "source" && test(n) && f.reached(n)[sink.ID]
	})
}

// sinks lists the nodes that write a topic.
func (f *flow) sinks(topic string) (all []*plan.Node) {
	for _, n := range f.graph.Nodes {
		if n.Kind == "sink" && n.Topic == topic {
			all = append(all, n)
		}
	}
	return all
}

// writers lists the sources whose records reach the topic of a source.
func (f *flow) writers(source *plan.Node) (all []*plan.Node) {
	for _, sink := range f.sinks(source.Topic) {
		all = append(all, f.feeding(sink)...)
	}
	return all
}

// closure returns from and its transitive closure under next.
func closure[T comparable](from T, next func(T) []T) []T {
	all := []T{from}
	for i := 0; i < len(all); i++ {
		for _, n := range next(all[i]) {
			if !slices.Contains(all, n) {
				all = append(all, n)
			}
		}
	}
	return all
}

// upstream lists a source, and the sources whose records reach it through any number of topics.
func (f *flow) upstream(source *plan.Node) []*plan.Node { return closure(source, f.writers) }

// cyclic reports whether the sub-topology that has a sink also gets records from that of its reader.
func (f *flow) cyclic(sink, reader *plan.Node) bool {
	return slices.Contains(closure(sink.Sub, func(sub int) (subs []int) {
		for _, s := range f.graph.Subs[sub].Sources {
			for _, writer := range f.sinks(s.Topic) {
				subs = append(subs, writer.Sub)
			}
		}
		return subs
	}), reader.Sub)
}

func usesStreamTime(n *plan.Node) bool { return n.Timing.UsesStreamTime }
func defers(n *plan.Node) bool         { return n.Timing.Defers }
func retimes(n *plan.Node) bool        { return n.Timing.Retimes }
