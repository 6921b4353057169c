package plan

import (
	"slices"
	"strconv"
)

// NoSub is the sub-topology of what belongs to none: a global table, its node and its store.
const NoSub = -1

// GlobalKind is what descriptions call the store of a global table.
const GlobalKind = "global"

// GlobalRuntime is a Runtime that has global tables.
type GlobalRuntime interface {
	Runtime

	// GlobalRows returns the rows of one of Sub.Globals, as Rows does. They may change between any two calls, and refuse Put and
	// Delete.
	GlobalRows(s *Store) (Rows, error)
}

// Global reports whether the store is that of a global table: a copy of the topic of its Node. A row has the key of a record as
// it is, and as its value the record's timestamp, in milliseconds as eight bytes big-endian, in front of the record's value.
func (s *Store) Global() bool { return s.Sub == NoSub }

// GlobalTopics returns the names of the topics that the topology keeps global tables of, sorted.
func (g *Graph) GlobalTopics() []string {
	var names []string
	for _, s := range g.Globals {
		names = append(names, s.Node.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// GlobalJSON is one global table.
type GlobalJSON struct {
	Topic string    `json:"topic"`
	Place string    `json:"place"` // file.go:line
	Store StoreJSON `json:"store"`
}

func describeGlobals(g *Graph) (all []GlobalJSON) {
	for _, s := range g.Globals {
		all = append(all, GlobalJSON{Topic: s.Node.Topic, Place: s.Node.Place(), Store: StoreJSON{
			Name: s.Name, Kind: s.Kind.String(), KeyFormat: s.KeyFormat, ValueFormat: s.ValueFormat, InMemory: s.InMemory,
		}})
	}
	return all
}

// drawGlobals adds the global tables, each between its topic and the nodes that read it.
func (d *diagram) drawGlobals(g *Graph) {
	for i, s := range g.Globals {
		id := "g" + strconv.Itoa(i)
		d.vertices = append(d.vertices, vertex{id, s.Name + "\nglobal", shapeStore, NoSub})
		d.edges = append(d.edges, edge{d.topic(s.Node.Topic), id})
		for _, n := range g.Nodes {
			if slices.Contains(n.Globals, s) {
				d.edges = append(d.edges, edge{id, nodeID(n)})
			}
		}
	}
}
