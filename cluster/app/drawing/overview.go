package drawing

// An actor type is many operators: the source of its mailbox, its handler, and a sink for the replies and for each type that it may send
// to. The overview leaves out the sources and sinks of internal topics, and joins what they connect:
//
//	orders → sink → cart.mailbox → cart → cart.send.stock → stock.mailbox → stock → stock.replies
//	orders → cart → stock
//
// All sources and sinks of any other topic become one box.

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/plan"
)

// The kinds of boxes that are not those of their operators.
const (
	kindTopic = "topic"
	kindActor = "actor type"
)

// Overview is an application of actors without its internal topics.
type Overview struct {
	Boxes []Box  `json:"boxes"`
	Links []Link `json:"links"`
}

// Box is an actor type, a topic, or another operator.
type Box struct {
	Operator string `json:"operator"` // the first one that it stands for
	Kind     string `json:"kind"`
	Title    string `json:"title"`
	// Undeclared marks what only the handlers of a worker know: the box of the topics that they choose, and a type whose Links may
	// not be used.
	Undeclared bool `json:"undeclared,omitempty"`
}

// Link joins two boxes, which it names by their operators.
type Link struct {
	From string `json:"from"`
	To   string `json:"to"`
	Via  Edge   `json:"via"` // the first edge on its way, whose records are its own
	// Possible marks a link that a worker's type has without declaring it, so it may never carry a record.
	Possible bool `json:"possible,omitempty"`
}

// Overview returns nil for an application without actors.
func (d Drawing) Overview() *Overview {
	if !slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.Kind == plan.KindActor }) {
		return nil
	}
	f := folding{nodes: map[string]Node{}, next: map[string][]string{}, boxOf: map[string]string{}}
	for _, e := range d.Edges {
		f.next[e.From] = append(f.next[e.From], e.To)
	}
	o := &Overview{Boxes: f.boxes(d.Nodes), Links: []Link{}}
	for _, e := range d.Edges {
		from, isShown := f.boxOf[e.From]
		if !isShown {
			continue
		}
		for _, to := range f.shownFrom(e.To) {
			isSend := f.nodes[e.To].Internal && f.nodes[to].Kind == plan.KindActor
			possible := f.isOfWorker(e.From) && (isSend || f.nodes[to].Dynamic)
			if f.boxOf[to] != from {
				o.Links = append(o.Links, Link{From: from, To: f.boxOf[to], Via: Edge{From: e.From, To: e.To}, Possible: possible})
			}
		}
	}
	for i, b := range o.Boxes {
		isTarget := func(l Link) bool { return l.To == b.Operator && l.Possible }
		o.Boxes[i].Undeclared = f.isOfWorker(b.Operator) || f.nodes[b.Operator].Dynamic && slices.ContainsFunc(o.Links, isTarget)
	}
	return o
}

// folding has the operators of a drawing by their names.
type folding struct {
	nodes map[string]Node
	next  map[string][]string
	boxOf map[string]string // lacks those that are left out
}

func (f folding) boxes(nodes []Node) (boxes []Box) {
	ofTopic := map[string]string{}
	for _, n := range nodes {
		f.nodes[n.Name] = n
		box := Box{Operator: n.Name, Kind: n.Kind, Title: cmp.Or(n.Label, n.Name)}
		switch {
		case n.Internal:
			continue
		case n.Dynamic:
			box.Kind, box.Title = kindTopic, "(per record)"
		case n.Kind == plan.KindActor:
			box.Kind = kindActor
		case len(n.Topics) > 0 && ofTopic[n.Topics[0]] != "":
			f.boxOf[n.Name] = ofTopic[n.Topics[0]]
			continue
		case len(n.Topics) > 0:
			box.Kind, box.Title, ofTopic[n.Topics[0]] = kindTopic, n.Topics[0], n.Name
		}
		f.boxOf[n.Name], boxes = n.Name, append(boxes, box)
	}
	return boxes
}

// shownFrom returns the operator, or if that is left out, the first shown ones after it. Every cycle has a shown one.
func (f folding) shownFrom(name string) (shown []string) {
	if _, isShown := f.boxOf[name]; isShown {
		return []string{name}
	}
	for _, next := range f.next[name] {
		shown = append(shown, f.shownFrom(next)...)
	}
	return shown
}

// isOfWorker reports whether an operator is an actor type of a worker. Only those have a sink for any topic.
func (f folding) isOfWorker(name string) bool {
	return f.nodes[name].Kind == plan.KindActor && slices.ContainsFunc(f.next[name], func(next string) bool { return f.nodes[next].Dynamic })
}
