package statements

import (
	"context"
	"hash/maphash"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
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
