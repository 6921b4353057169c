package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/drawing"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/topology/plan"
)

// graphOf returns an application's operators. It is empty if no node can draw them, which must not hide the rest of a description.
func graphOf(ctx context.Context, cl *client.Client, name string) (g plan.GraphJSON) {
	text, err := cl.DrawApp(ctx, name, "json")
	if err != nil || json.Unmarshal([]byte(text), &g) != nil {
		return plan.GraphJSON{}
	}
	return g
}

// drawOverview draws the actor types of an application and their topics. It returns "" without actors, and for the forms that list all.
func drawOverview(g plan.GraphJSON, form string) string {
	switch o := drawing.Of(g).Overview(); {
	case o == nil:
	case form == "ascii":
		return o.ASCII(g.App)
	case form == "mermaid":
		return o.Mermaid()
	case form == "dot":
		return o.Dot(g.App)
	}
	return ""
}

// operatorsListing lists the operators that have labels, as those of SQL do. Consecutive operators of one clause share a row.
func operatorsListing(g plan.GraphJSON) listing {
	l := listing{columns: []string{"sub-topology", "operator", "written-at", "stores"}}
	for _, sub := range g.Subs {
		var stores []string
		for i, n := range sub.Nodes {
			if stores = append(stores, n.Stores...); i+1 < len(sub.Nodes) && sub.Nodes[i+1].Label == n.Label {
				continue
			}
			if n.Label != "" {
				l.rows = append(l.rows, []string{strconv.Itoa(sub.ID), printable(n.Label), n.Place, orDash(strings.Join(slices.Compact(stores), ","))})
			}
			stores = nil
		}
	}
	return l
}

// useLabels replaces the names of operators in a description by their labels.
func useLabels(d *app.Description, g plan.GraphJSON) {
	labels := map[string]string{}
	for _, sub := range g.Subs {
		for _, n := range sub.Nodes {
			labels[n.Name] = printable(n.Label)
		}
	}
	for _, t := range d.Tasks {
		for i, p := range t.Passed {
			t.Passed[i].Node = cmp.Or(labels[p.Node], p.Node)
		}
	}
}
