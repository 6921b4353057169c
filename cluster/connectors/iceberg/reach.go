package iceberg

// Which tables can the present settings still write? The settings alone tell, unless a record's content or time chooses its table:
//
//	a table is chosen by                          it is left behind if
//	iceberg.tables, and RegexRouter               no topic of the sink leads to its name
//	another router, a predicate, a dynamic field  iceberg.tables cannot give its name, or the sink reads none of its topics, or
//	                                              other routers have chosen it for its last record
//	one of those, and a route-regex               as above, or another field or regex has chosen it for its last record
//
// So a table that is only idle is never left behind, and a change of a transform that chooses no topic leaves none.

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

// reach describes the tables of a whole connector, not only those of one task.
type reach struct {
	router  *router
	catalog []string         // the settings that choose it
	formats []*regexp.Regexp // for the full names that each of router.tables gives; none if a field names the table
	routers []any            // the settings that choose a record's topic, or the field that names its table
	renamer *transform.Chain // nil unless a topic's name decides its tables

	inputs map[string]int                   // as iceberg.Services.Inputs returns them
	tables map[iceberg.Name]map[string]bool // with a renamer: the topics that lead to each table
}

func newReach(c connect.Config, r *router) *reach {
	h, kinds := &reach{router: r, catalog: []string{c[keyCatalog], c[keyWarehouse]}}, transform.BuiltIn()
	isByName, renames := !c.Bool(keyDynamic), connect.Config{}
	if isByName {
		for _, format := range r.tables {
			h.formats = append(h.formats, patternOf(r.split(format).String()))
		}
	} else {
		h.routers = append(h.routers, c[keyRouteField])
	}
	var aliases []string
	for _, alias := range c.List("transforms") {
		own := c.Below("transforms." + alias + ".")
		kind, settings := routerSettings(own, kinds)
		if settings == nil {
			continue
		}
		predicate := strings.TrimSpace(own["predicate"])
		if h.routers = append(h.routers, kind, settings); predicate != "" {
			h.routers = append(h.routers, c.Below("predicates."+predicate+"."), own.Bool("negate"))
		}
		isByName, aliases = isByName && kind == "RegexRouter" && predicate == "", append(aliases, alias)
		for key, value := range own {
			renames["transforms."+alias+"."+key] = value
		}
	}
	if renames["transforms"] = strings.Join(aliases, ","); isByName {
		h.renamer, _ = transform.NewChain(renames, kinds) // the task's own chain had no problems
	}
	return h
}

// routerSettings returns the type of a transform, and those of its settings that may choose a topic, or nil if it chooses none.
func routerSettings(c connect.Config, kinds []connect.Transform) (kind string, settings connect.Config) {
	kind = strings.TrimSpace(c["type"])
	i := slices.IndexFunc(kinds, func(t connect.Transform) bool { return t.Name == kind || slices.Contains(t.Aliases, kind) })
	if i >= 0 {
		kind = kinds[i].Name
	}
	switch isOwn := i < 0 && kind != "Expr"; { // of an embedding program
	case isOwn || strings.HasSuffix(kind, "Router"):
		settings = connect.Config{}
		maps.Copy(settings, c)
		maps.DeleteFunc(settings, func(key, _ string) bool {
			first, _, _ := strings.Cut(key, ".")
			isOfRecord := !isOwn && !slices.Contains([]string{"regex", "replacement", "route", "topic", "timestamp"}, first)
			return isOfRecord || key == "type" || key == "predicate" || key == "negate"
		})
	case c["topic"] != "" || c["route.by.field"] != "":
		settings = connect.Config{"topic": c["topic"], "route.by.field": c["route.by.field"]}
	}
	return kind, settings
}

// follow takes the connector's present topics, and reports whether they have changed.
func (h *reach) follow(inputs map[string]int) bool {
	if h.inputs != nil && maps.Equal(inputs, h.inputs) {
		return false
	}
	if h.inputs = inputs; h.renamer == nil {
		return true
	}
	h.tables = map[iceberg.Name]map[string]bool{}
	for topic := range inputs {
		r := connect.Record{Topic: topic}
		if _, err := h.renamer.Apply(&r); err != nil { // its records reach no table
			continue
		}
		for _, format := range h.router.tables {
			name, err := h.router.name(format, r.Topic)
			if err != nil {
				continue
			}
			if h.tables[name] == nil {
				h.tables[name] = map[string]bool{}
			}
			h.tables[name][topic] = true
		}
	}
	return true
}

// formatsOf returns those of iceberg.tables that can give a name, as full names.
func (h *reach) formatsOf(name iceberg.Name) (all []string) {
	for i, p := range h.formats {
		if p.MatchString(name.String()) {
			all = append(all, h.router.split(h.router.tables[i]).String())
		}
	}
	return all
}

// choice returns the settings that choose the records for an element of iceberg.tables, or nil if it gets all.
func (h *reach) choice(i int) []string {
	if h.router.patterns == nil {
		return nil
	}
	return []string{strings.Join(h.router.field, "."), h.router.patterns[i].String()}
}

// routing identifies the settings that lead records to a table. The table stores it.
func (h *reach) routing(name iceberg.Name) string {
	formats := h.formatsOf(name)
	if h.router.patterns == nil {
		return fmt.Sprintf("%08x", digest(h.routers, slices.Sorted(slices.Values(formats))))
	}
	var choices []string
	for i, p := range h.formats {
		if p.MatchString(name.String()) {
			choices = append(choices, fmt.Sprintf("%q", h.choice(i)))
		}
	}
	if slices.Sort(choices); h.renamer != nil || slices.Contains(formats, name.String()) { // the settings name it, whatever the routers are
		return fmt.Sprintf("%08x", digest(choices))
	}
	return fmt.Sprintf("%08x", digest(choices, h.routers, slices.Sorted(slices.Values(formats))))
}

func (h *reach) reads(topic string) bool {
	_, ok := h.inputs[topic]
	return ok
}

// leads reports whether the records of a topic may get to a table.
func (h *reach) leads(topic string, name iceberg.Name) bool {
	return h.reads(topic) && (h.renamer == nil || h.tables[name][topic])
}

// whyLeft returns "" if the settings can still write a table, which has got records of some topics, the last ones under a routing.
func (h *reach) whyLeft(name iceberg.Name, topics []string, routing string) string {
	formats := h.formatsOf(name)
	switch isNamed := h.tables[name] != nil || slices.Contains(formats, name.String()); {
	case isNamed && h.router.field == nil:
		return ""
	case !isNamed && !slices.ContainsFunc(topics, h.reads):
		return iceberg.WhyUnread(topics)
	case !isNamed && (h.renamer != nil || h.formats != nil && formats == nil):
		return "is no longer written, because " + keyTables + " or the transforms now lead to other tables"
	case routing != "" && routing != h.routing(name):
		return iceberg.WhyUncertain
	}
	return ""
}
