package drawing

import (
	"slices"

	"github.com/millstream-io/millstream/topology/plan"
)

// Drawing has every operator of a topology.
type Drawing struct {
	Nodes []Node `json:"nodes"`
	Edges []Edge `json:"edges"`
}

// Node is an operator or a global table.
type Node struct {
	Name     string   `json:"name"`
	Label    string   `json:"label,omitempty"`
	Kind     string   `json:"kind"`
	Sub      int      `json:"subtopology"` // -1: a global table
	Place    string   `json:"place"`
	Topics   []string `json:"topics"`
	Stores   []string `json:"stores"`
	Internal bool     `json:"internal,omitempty"`
	Dynamic  bool     `json:"dynamic,omitempty"`
}

// Edge joins two nodes, which it names.
type Edge struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Topic string `json:"topic,omitempty"` // the repartition topic that the edge goes through
}

// Of draws a topology.
func Of(g plan.GraphJSON) Drawing {
	d, names := Drawing{Nodes: []Node{}, Edges: []Edge{}}, map[int]string{}
	for _, sub := range g.Subs {
		for _, n := range sub.Nodes {
			names[n.ID] = n.Name
		}
	}
	for _, t := range g.Globals {
		d.Nodes = append(d.Nodes, Node{
			Name: globalNode(t.Store.Name), Kind: "globalTable", Sub: -1, Place: t.Place, Topics: []string{t.Topic}, Stores: []string{t.Store.Name},
		})
	}
	for _, sub := range g.Subs {
		for _, n := range sub.Nodes {
			drawn := Node{n.Name, n.Label, n.Kind, sub.ID, n.Place, []string{}, append([]string{}, n.Stores...), n.Internal, n.Dynamic}
			if n.Topic != "" {
				drawn.Topics = []string{n.Topic}
			}
			d.Nodes = append(d.Nodes, drawn)
			for _, store := range n.Globals {
				d.Edges = append(d.Edges, Edge{From: globalNode(store), To: n.Name})
			}
			for _, next := range slices.Compact(n.Next) { // a self-join feeds an operator twice
				d.Edges = append(d.Edges, Edge{From: n.Name, To: names[next]})
			}
		}
	}
	for _, r := range g.Repartitions {
		for _, n := range d.Nodes { // a mailbox has several sinks
			if n.Kind == "sink" && slices.Contains(n.Topics, r.Topic) {
				d.Edges = append(d.Edges, Edge{n.Name, names[r.Source], r.Topic})
			}
		}
	}
	return d
}

// globalNode names the graph node of a global table, which is not an operator of any task.
func globalNode(store string) string { return store + " (global)" }
