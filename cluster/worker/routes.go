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

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
)

const (
	// maxRoutedBytes is the size from which a definition gets no more routes. The rest is for new settings.
	maxRoutedBytes = definition.MaxBytes * 3 / 4
	// routeBackoff follows a route that could not be stored. Records do not wait for it.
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

// add changes a result of existing.
func (r routes) add(from, to string, digest uint32) {
	for _, origins := range r {
		if was, ok := origins[from]; ok && was != digest {
			origins[from] = formerRoute
		}
	}
	if r[to] == nil {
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

func (d *defined) warnOfRoutes(metadata *placement.Table, s *report.Status) {
	pruned := d.stored
	if pruned.Routes = d.Routes.existing(metadata); len(pruned.Routes) > 0 && !pruned.hasRoomForRoutes() {
		s.Degraded.Warnings++
		s.Warnings = append(s.Warnings, "its transforms have chosen too many topics to remember, so readers of further ones may miss "+
			"warnings: delete those that are not needed, or divide the work among new connectors")
	}
}

// routeRecorder returns runner.Attempt.Routed. Change data capture has its routes in its offsets, and other sources need only their topics.
func (w *Worker) routeRecorder(d *defined, slot *slot) func(ctx context.Context, from, to string) {
	if d.Config["transforms"] == "" || d.Way != wayWebhook && (!capturestate.Flushes(d.Plugin) || strings.HasSuffix(d.Plugin, "-cdc")) {
		return nil
	}
	settings := maps.Clone(map[string]string(d.Config))
	maps.DeleteFunc(settings, func(key, _ string) bool {
		return !strings.HasPrefix(key, "transforms") && !strings.HasPrefix(key, "predicates")
	})
	digest := crc32.ChecksumIEEE(fmt.Append(nil, settings)) | 1
	return func(ctx context.Context, from, to string) {
		lacks := func(now *defined) bool {
			return now != nil && now.ID == d.ID && now.Generation == d.Generation && now.Routes[to][from] != digest
		}
		if !lacks(w.catalog().byName[d.name]) || w.ports.Now().UnixMilli() < slot.routeRetryMs.Load() {
			return
		}
		ctx, cancel := w.request(ctx, briefTimeout)
		defer cancel()
		full := false
		err := w.store(ctx, func(c *catalog) (*defined, error) {
			if !lacks(c.byName[d.name]) {
				return nil, nil
			}
			next := *c.byName[d.name]
			next.Routes = next.Routes.existing(w.ports.Port.Table())
			_, known := next.Routes[to][from]
			if full = !known && !next.hasRoomForRoutes(); full {
				return nil, nil
			}
			next.Routes.add(from, to, digest)
			return &next, nil
		})
		if err != nil {
			w.ports.Logger.Warn("route of a connector is not stored; a later record tries again", "connector", d.name, "topic", to, "err", err)
		}
		if err != nil || full {
			slot.routeRetryMs.Store(w.ports.Now().Add(routeBackoff).UnixMilli())
		}
	}
}
