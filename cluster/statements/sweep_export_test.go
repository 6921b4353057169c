package statements

import (
	"context"
	"hash/maphash"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// Sweep is for tests with a node, which this package cannot import.
func Sweep(ctx context.Context, c *client.Client, end client.Position, before record.Offset, maxBytes int) error {
	return (&sweep{client: c, end: end, before: before, maxBytes: maxBytes, seed: maphash.MakeSeed()}).run(ctx, 1, 0)
}
