package stream

// An atomic batch is one append, but may be several record batches, and a fetch can end between them. The last stable offset is always
// the end of an append. So a request that looks at many records at once has the index stop at such an offset:
//
//	the batches A and B have the offsets 0 to 9 and 10 to 19; the index is at 12, and the last stable offset is 20
//	the request sets the boundary to 20, and waits
//	a fetch brings 12 to 24, of which the index takes 12 to 19; the request is served, and the next fetch begins at 20

import (
	"slices"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/record"
)

// awaitsBoundary reports whether a request must wait because the index may have part of an atomic batch.
func (c *Core) awaitsBoundary(w *waiter) bool {
	end := c.index.End()
	if !c.rules().AllowAtomic || end == c.boundary || end >= c.view.LastStable || !needsWholeBatches(w.Body) {
		return false
	}
	if end > c.boundary {
		c.boundary = c.view.LastStable
	}
	return true
}

func needsWholeBatches(request any) bool {
	switch r := request.(type) {
	case Find:
		return r.By == FindLastPerSubject
	case PutQueue:
		return r.Config.Start == queue.StartLastPerSubject || r.Config.Start == queue.StartNew
	case Describe, Purge:
		return true
	}
	return false
}

// upToBoundary drops the fetched batches after the one that ends at the boundary.
func (c *Core) upToBoundary(batches [][]byte) [][]byte {
	for i := 0; i < len(batches) && c.index.End() < c.boundary; i++ {
		for rest := batches[i]; len(rest) > 0; {
			b, behind, err := record.Next(rest)
			if err != nil {
				return batches // add reports it
			}
			if rest = behind; b.LastOffset()+1 == c.boundary {
				return append(slices.Clone(batches[:i]), batches[i][:len(batches[i])-len(rest)])
			}
		}
	}
	return batches
}
