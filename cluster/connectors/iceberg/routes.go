package iceberg

// A route is what leads a topic's records to a table: one element of iceberg.tables with the settings that choose its records. A table
// is complete only if its route was in effect for all records that the sink has passed. Offsets cannot show that, since filters, dead
// letters and other tables' records leave holes too. So each partition's receipt has a span for each route, and gaps.go compares those
// with the tables.

import (
	"encoding/json"
	"hash/crc32"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	// maxRouteIDs is the most routes of a topic that have a span each. More share one.
	maxRouteIDs = 12
	// maxSpans leaves room for some former routes.
	maxSpans = 16
)

// route leads to one table, or to those whose names records give.
type route struct {
	id      uint32
	name    iceberg.Name   // zero if records give it
	pattern *regexp.Regexp // for the names that they can give; nil: any
	isTotal bool           // the table gets every record of the topic
}

func (r route) isNamed() bool { return r.name != iceberg.Name{} }

// span is stored. It says that a route was in effect for the passed records in [from, to), and not for the last one before those.
type span struct {
	route    uint32
	from, to record.Offset
}

// passage is what the sink has passed of a partition. Only records that have reached the sink count.
type passage struct {
	start history.Start // of the reading. Nothing is known of earlier offsets, since a user may have set it
	end   record.Offset // after the last of those
	spans []span        // those of the present routes first
}

func digest(parts ...any) uint32 {
	text, _ := json.Marshal(parts) // settings cannot fail
	return crc32.ChecksumIEEE(text)
}

// routesOf returns the present routes of a topic.
func (h *reach) routesOf(topic string) (all []route) {
	if h.formats == nil {
		return []route{{id: digest(h.catalog, h.routers)}}
	}
	renamed := connect.Record{Topic: topic}
	if h.renamer != nil {
		if _, err := h.renamer.Apply(&renamed); err != nil { // its records reach no table
			return nil
		}
	}
	var ids []uint32
	for i, format := range h.router.tables {
		r := route{id: digest(h.catalog, h.routers, h.router.split(format).String(), h.choice(i)), pattern: h.formats[i]}
		if h.renamer != nil || !strings.Contains(format, topicPlaceholder) {
			name, err := h.router.name(format, renamed.Topic)
			if err != nil {
				continue
			}
			r = route{id: digest(h.catalog, name.String(), h.choice(i)), name: name, isTotal: h.router.field == nil}
		}
		all, ids = append(all, r), append(ids, r.id)
	}
	if len(all) > maxRouteIDs {
		shared := digest(slices.Sorted(slices.Values(ids)))
		for i := range all {
			all[i].id = shared
		}
	}
	return all
}

// routeTo prefers a route that names the table.
func (t *topic) routeTo(name iceberg.Name) (_ route, ok bool) {
	i := slices.IndexFunc(t.routes, func(r route) bool { return r.name == name })
	if i < 0 {
		i = slices.IndexFunc(t.routes, func(r route) bool { return !r.isNamed() && (r.pattern == nil || r.pattern.MatchString(name.String())) })
	}
	if i < 0 {
		return route{}, false
	}
	return t.routes[i], true
}

// spanOf returns the last span of a route. Without one, it is empty and at the end.
func (p passage) spanOf(route uint32) span {
	if i := slices.IndexFunc(p.spans, func(s span) bool { return s.route == route }); i >= 0 {
		return p.spans[i]
	}
	return span{route, p.end, p.end}
}

// since returns the offset from which a present route is in effect.
func (p passage) since(route uint32) record.Offset {
	if s := p.spanOf(route); s.to == p.end {
		return s.from
	}
	return p.end
}

// knownSince is like since, but not before the start of the reading.
func (p passage) knownSince(route uint32) record.Offset { return max(p.since(route), p.start.Offset) }

// extended adds that the records in [first, end) were passed under some routes. After a crash or a fork, first may be before p.end.
func (p passage) extended(routes []route, first, end record.Offset) passage {
	next := passage{start: p.start, end: end}
	next.start.Offset = min(p.start.Offset, first)
	add := func(s span) {
		if len(next.spans) < maxSpans && !slices.ContainsFunc(next.spans, func(other span) bool { return other.route == s.route }) {
			next.spans = append(next.spans, s)
		}
	}
	for _, r := range routes {
		add(span{r.id, min(p.since(r.id), first), end})
	}
	for _, s := range p.spans {
		add(span{s.route, min(s.from, first), min(s.to, first)})
	}
	return next
}

// arrival is what has reached the task attempt of a partition.
type arrival struct {
	first, end record.Offset
	noted      record.Offset // the end of the receipt's passage
}

// notePassed brings the receipts up to the offsets that the task may commit, given those that Held returns.
func (s *sink) notePassed(held map[connect.Partition]record.Offset) {
	for p, a := range s.seen {
		end, isHeld := held[p]
		if !isHeld {
			end = a.end
		}
		if s.receipts != nil && end > max(a.first, a.noted) {
			s.receipts[p] = withPassage(s.receipts[p], s.passages[p].extended(s.topics[p.Topic].routes, a.first, end))
			a.noted = end
		}
	}
}
