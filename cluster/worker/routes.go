package worker

// Transforms may choose a topic by a record's content, so only records show which table feeds which topic. Before the first record takes
// a route, that is stored with the connector, where it outlasts restarts and new settings. With
//
//	orders ← db.eu_orders, db.us_orders
//
// the readers of orders are warned when either table is no longer read, or when new transforms send it elsewhere.

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
)

const (
	// maxRoutedBytes is the size from which a definition gets no more routes. The rest is for new settings.
	maxRoutedBytes = definition.MaxBytes * 3 / 4
	// maxPrefixBytes bounds each of stored.Unrouted.
	maxPrefixBytes = 64
	// routeBackoff follows a sink's topics that could not be stored. Records do not wait for them.
	routeBackoff = 10 * time.Second
	// formerRoute replaces the digest of a route whose records now take another.
	formerRoute = 0
)

// routes has a digest of the transforms, by the topic after them and the topic before them. It is immutable.
type routes map[string]map[string]uint32

// existing returns a copy without deleted topics.
func (r routes) existing(metadata *placement.Table) routes {
	next := routes{}
	for topic, origins := range r {
		if metadata.Topics[topic] != nil {
			next[topic] = maps.Clone(origins)
		}
	}
	return next
}

// outdated reports whether retire would change anything.
func (r routes) outdated(from string, digest uint32) bool {
	for _, origins := range r {
		if was := origins[from]; was != formerRoute && was != digest {
			return true
		}
	}
	return false
}

// retire marks the routes that earlier transforms gave a topic. It changes a result of existing.
func (r routes) retire(from string, digest uint32) {
	for _, origins := range r {
		if was, ok := origins[from]; ok && was != digest {
			origins[from] = formerRoute
		}
	}
}

// add changes a result of existing.
func (r routes) add(from, to string, digest uint32) {
	if r.retire(from, digest); r[to] == nil {
		r[to] = map[string]uint32{}
	}
	r[to][from] = digest
}

// feeds reports whether all tables that a connector with transforms has written to a topic still go there.
func (d *defined) feeds(topic string, tables []capturestate.SourceTable) bool {
	reads := func(from string) bool {
		return slices.ContainsFunc(tables, func(t capturestate.SourceTable) bool { return t.Covers(from) })
	}
	if d.Routes[topic] == nil { // it may be older than the transforms, and so have its table's name
		for _, origins := range d.Routes {
			if _, moved := origins[topic]; moved {
				return false
			}
		}
		prefix := cmp.Or(d.Config["topic.prefix"], d.Config["database"])
		return prefix == "" || !strings.HasPrefix(topic, prefix) || reads(topic)
	}
	for from, digest := range d.Routes[topic] {
		if digest == formerRoute || !reads(from) {
			return false
		}
	}
	return true
}

func (s stored) hasRoomForRoutes() bool {
	body, _ := json.Marshal(s) // it was read from JSON
	return len(body) < maxRoutedBytes
}

// isUnrouted reports whether a topic may have a route that is not stored.
func (d *defined) isUnrouted(topic string) bool {
	return slices.ContainsFunc(d.Unrouted, func(prefix string) bool { return strings.HasPrefix(topic, prefix) })
}

// withPrefixOf returns prefixes that also cover a topic. There is one for each first letter, so their size is bounded.
func withPrefixOf(prefixes []string, topic string) []string {
	i := slices.IndexFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(prefix, topic[:1]) })
	if prefixes = slices.Clone(prefixes); i < 0 {
		return append(prefixes, topic[:min(len(topic), maxPrefixBytes)])
	}
	for !strings.HasPrefix(topic, prefixes[i]) {
		prefixes[i] = prefixes[i][:len(prefixes[i])-1]
	}
	return prefixes
}

func (d *defined) unroutedWarning() string {
	return fmt.Sprintf("its transforms have chosen too many topics to remember, so topics %s* may no longer be written: delete those that "+
		"are not needed, or divide the work among new connectors; then send PUT /connectors/%s/topics/reset",
		strings.Join(d.Unrouted, "*, "), d.name)
}

func (d *defined) warnOfRoutes(s *report.Status) {
	if len(d.Unrouted) > 0 {
		s.Degraded.Warnings++
		s.Warnings = append(s.Warnings, d.unroutedWarning())
	}
}

// furtherTopics returns entries for the topics that a captured table may feed beyond those that it lists.
func (w *Worker) furtherTopics(d *defined, s *sourceState) []capturestate.SourceTable {
	var full []string
	var ofFull capturestate.SourceTable
	listed := map[string]bool{cmp.Or(d.Config[keyDeadLetters], runner.DeadLetterTopic(d.name)): true}
	for _, t := range s.capture.Tables {
		if len(t.Topics) < capturestate.MaxRoutes {
			continue
		}
		if full = append(full, t.Schema+"."+t.Name); len(full) == 1 {
			ofFull = t
		} else { // only a topic that all of them list has all its warnings
			ofFull.Topics = slices.DeleteFunc(slices.Clone(ofFull.Topics), func(topic string) bool { return !slices.Contains(t.Topics, topic) })
		}
	}
	if full == nil {
		return nil
	}
	for _, topic := range ofFull.Topics {
		listed[topic] = true
	}
	metadata := w.ports.Port.Table()
	s.written = w.storedTopics(metadata, d, s.written)
	for _, topic := range activeTopics(w.gatherPlaced(metadata, d, connector.Report{Topics: true}), d.name) {
		s.written.names[topic] = true
	}
	topics := slices.Sorted(maps.Keys(s.written.names))
	topics = slices.DeleteFunc(topics, func(t string) bool { return listed[t] || metadata.Topics[t] == nil })
	return []capturestate.SourceTable{{Topics: topics, Warnings: []string{fmt.Sprintf("transforms route table %s to %d topics or more, so "+
		"this one may have its rows without its warnings: route it to fewer topics", strings.Join(full, ", "), capturestate.MaxRoutes)}}}
}

// routeRecorder returns runner.Attempt.Routed. Change data capture has its routes in its offsets, and other sources need only their topics.
func (w *Worker) routeRecorder(d *defined) func(ctx context.Context, from, to string) error {
	if d.Config["transforms"] == "" || d.Way != wayWebhook && (!capturestate.Flushes(d.Plugin) || strings.HasSuffix(d.Plugin, "-cdc")) {
		return nil
	}
	settings := maps.Clone(map[string]string(d.Config))
	maps.DeleteFunc(settings, func(key, _ string) bool {
		return !strings.HasPrefix(key, "transforms") && !strings.HasPrefix(key, "predicates")
	})
	digest := crc32.ChecksumIEEE(fmt.Append(nil, settings)) | 1
	return func(ctx context.Context, from, to string) error {
		lacks := func(now *defined) bool {
			if now == nil || now.ID != d.ID || now.Generation != d.Generation {
				return false
			}
			was, known := now.Routes[to][from]
			return was != digest && (known || !now.isUnrouted(to) || now.Routes.outdated(from, digest))
		}
		if !lacks(w.catalog().byName[d.name]) {
			return nil
		}
		ctx, cancel := w.request(ctx, briefTimeout)
		defer cancel()
		err := w.store(ctx, func(c *catalog) (*defined, error) {
			if !lacks(c.byName[d.name]) {
				return nil, nil
			}
			next := *c.byName[d.name]
			next.Routes = next.Routes.existing(w.ports.Port.Table())
			_, known := next.Routes[to][from]
			if full := !known && !next.hasRoomForRoutes(); full {
				next.Unrouted = withPrefixOf(next.Unrouted, to)
				next.Routes.retire(from, digest)
			} else {
				next.Routes.add(from, to, digest)
			}
			return &next, nil
		})
		if err != nil {
			return fmt.Errorf("store that the transforms lead to topic %s: %v", to, err) // %v: no record is at fault
		}
		return nil
	}
}
