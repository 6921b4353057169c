package statements

import (
	"context"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Sweep is for tests with a node, which this package cannot import.
func Sweep(ctx context.Context, c *client.Client, end client.Position, before record.Offset, maxBytes int) error {
	return (&sweep{client: c, end: end, before: before, maxBytes: maxBytes, seed: maphash.MakeSeed()}).run(ctx, 1, 0)
}

// RewriteStored replaces text in the stored statements, to get those that only an earlier release accepts.
func RewriteStored(ctx context.Context, e *Engine, old, text string) error {
	return e.change(ctx, func(draft *catalog) error {
		for key, s := range draft.sources {
			draft.sources[key] = new(*s)
			draft.sources[key].Statement = strings.ReplaceAll(s.Statement, old, text)
		}
		for _, q := range draft.live(anyQuery) {
			draft.update(q, func(q *query) { q.Statement = strings.ReplaceAll(q.Statement, old, text) })
		}
		return nil
	})
}

// StoreEarlierHead stores the head as release 0.3.0 does, without the left topics.
func StoreEarlierHead(ctx context.Context, e *Engine) error {
	c, _ := e.catalog()
	head := definition.Definition{Kind: definitionKind, Name: headName, Body: encode(&body{Version: bodyVersion, Given: c.given})}
	return e.ports.Define(ctx, []definition.Change{{Definition: head, Expect: c.stored[headName].Version}})
}

// ForgetTables stores the query of a result without its TableIDs, as release 0.3.0 does.
func ForgetTables(ctx context.Context, e *Engine, name string) error {
	return e.change(ctx, func(draft *catalog) error {
		draft.update(draft.producerOf(name), func(q *query) { q.TableIDs = nil })
		return nil
	})
}

// KnowsTables reports whether the query of a result has TableIDs.
func KnowsTables(e *Engine, name string) bool {
	return len(e.lineage(nil).of.producerOf(name).TableIDs) > 0
}

// RepeatColumn gives a stored source its last column again, with another type. No plan is up to date with that, as after a bug.
func RepeatColumn(ctx context.Context, e *Engine, name string) error {
	return e.change(ctx, func(draft *catalog) error {
		s := *draft.sources[fold(name)]
		last := s.Columns[len(s.Columns)-1]
		last.Type, last.Hidden = row.Of(row.Varchar), true
		s.Columns = slices.Insert(slices.Clone(s.Columns), len(s.Columns)-1, last)
		draft.sources[fold(name)] = &s
		return nil
	})
}

// StartOf returns where a new query would start in a table, if a connector has reported a truncation at a time, or none for 0.
func StartOf(ctx context.Context, e *Engine, table string, truncatedMs int64, flushed bool) ([]record.Offset, error) {
	s := e.lineage(nil).of.sources[fold(table)]
	own := &Engine{ports: e.ports, formats: e.formats}
	tables := []capturestate.Table{{Topic: s.Topic, State: capturestate.Running}}
	tables[0].TruncatedMs, own.ports.Capture = truncatedMs, fixedTables{tables: tables}
	return own.startOf(ctx, s.Source, flushed)
}

// ForgetDropped stores a source as release 0.3.0 does, without the history of its columns.
func ForgetDropped(ctx context.Context, e *Engine, name string) error {
	return e.change(ctx, func(draft *catalog) error {
		s := *draft.sources[fold(name)]
		s.Dropped, s.DroppedKnown, draft.sources[fold(name)] = nil, false, &s
		return nil
	})
}

// SetCaveats gives each query a warning, as if it had been built again.
func SetCaveats(ctx context.Context, e *Engine, text string) error {
	return e.change(ctx, func(draft *catalog) error {
		for app, stored := range draft.queries {
			q := *stored
			q.Caveat, draft.queries[app] = text, &q
		}
		return nil
	})
}

// SetResumableWarnings gives the query of a result each warning that RESUME ends. topic is that of a table which it reads.
func SetResumableWarnings(ctx context.Context, e *Engine, name, topic string) error {
	return e.change(ctx, func(draft *catalog) error {
		draft.update(draft.producerOf(name), func(q *query) {
			q.Failed, q.Misread, q.Inexact, q.Replayed = "a failure", []string{"a doubtful date"}, "an inexact start", true
			q.Trimmed, q.TableIDs = []string{topic}, map[string]record.TopicID{topic: {0: 1}}
		})
		return nil
	})
}
