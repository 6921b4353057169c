package plan

import (
	"slices"
	"strconv"
)

// NoSub is the sub-topology ID of a global table, its node and its store, which belong to no sub-topology.
const NoSub = -1

// GlobalKind is the kind of a global table's store in descriptions.
const GlobalKind = "global"

// GlobalRuntime is a Runtime that has global tables.
type GlobalRuntime interface {
	Runtime

	// GlobalRows returns the rows of one of Sub.Globals, as Rows does. They may change between any two calls, and reject Put and
	// Delete.
	GlobalRows(s *Store) (Rows, error)
}

// Global reports whether the store belongs to a global table, and so is a copy of its Node's topic. A row's key is the record's
// key. Its value is the record's timestamp, in milliseconds as eight bytes big-endian, followed by the record's value.
func (s *Store) Global() bool { return s.Sub == NoSub }

// GlobalTopics returns the sorted names of the topics of the topology's global tables.
func (g *Graph) GlobalTopics() []string {
	var names []string
	for _, s := range g.Globals {
		names = append(names, s.Node.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// GlobalJSON describes one global table.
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
