package remote

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/metadata"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// An RPC costs far more than a row. So while rowSlots RPCs are in flight, further lookups are batched. A batch is sent when one
// of those RPCs ends, or after batchLinger, since they may be waiting for a stalled node.
const (
	rowSlots           = 2
	batchLinger        = 5 * time.Millisecond
	maxBatchedKeyBytes = 1 << 10 // of keys; a larger lookup is sent alone
)

// rowCalls batches a transport's lookups of rows by key.
type rowCalls struct {
	t      *transport
	client apiv1.RowsClient
	slots  chan struct{}

	mu   sync.Mutex
	next map[query.Target]*rowBatch // not sent yet
}

// rowBatch is lookups that are sent in one RPC.
type rowBatch struct {
	keys    []*apiv1.RowKey
	answers []chan *apiv1.RowAnswer // closed if no response will come
	wanted  atomic.Int64            // number of waiting callers
	missed  atomic.Bool             // a caller has given up
	cancel  context.CancelFunc
}

// leave is called by each caller. The last one cancels the RPC if any caller has given up; otherwise the RPC is about to end by
// itself.
func (b *rowBatch) leave(gaveUp bool) {
	if gaveUp {
		b.missed.Store(true)
	}
	if b.wanted.Add(-1) == 0 && b.missed.Load() {
		b.cancel()
	}
}

func newRowCalls(t *transport) *rowCalls {
	return &rowCalls{t: t, client: apiv1.NewRowsClient(t.conn), slots: make(chan struct{}, rowSlots), next: map[query.Target]*rowBatch{}}
}

// QueryRow implements client.Transport. A lookup that gets no response in a batch is sent again alone: the node's build may not
// support batches, and any error then belongs to this lookup.
func (t *transport) QueryRow(ctx context.Context, g query.Get) (query.Got, error) {
	select {
	case t.rows.slots <- struct{}{}:
		defer func() { <-t.rows.slots }()
	default:
		a := t.rows.batched(ctx, g)
		if err := wire.Refusal(a.GetError()); a != nil && fault.CodeOf(err) != fault.UnsupportedVersion {
			return gotOf(a.Row), err
		}
	}
	a, err := t.apps.GetRow(t.with(ctx), &apiv1.GetRowRequest{
		Target: target(g.Target), Row: g.Row, Owner: g.Owner, Partition: partitionOf(g.Partition),
	})
	return gotOf(a), t.refusal(ctx, err)
}

func gotOf(a *apiv1.GetRowResponse) query.Got {
	return query.Got{
		Found: a.GetFound(), Value: a.GetValue(), Partition: record.Partition(a.GetPartition()),
		Window: time.Duration(a.GetWindowMs()) * time.Millisecond,
	}
}

// batched adds a lookup to the next batch, and returns nil if there is no response. A caller with its own gRPC metadata is never
// batched.
func (c *rowCalls) batched(ctx context.Context, g query.Get) *apiv1.RowAnswer {
	if _, own := metadata.FromOutgoingContext(ctx); own || len(g.Row)+len(g.Owner) > maxBatchedKeyBytes {
		return nil
	}
	answer := make(chan *apiv1.RowAnswer, 1)
	key := &apiv1.RowKey{Row: bytes.Clone(g.Row), Owner: bytes.Clone(g.Owner), Partition: partitionOf(g.Partition)}
	b := c.join(g.Target, key, answer)
	if b == nil {
		return nil
	}
	select {
	case a := <-answer:
		b.leave(false)
		return a
	case <-ctx.Done():
		b.leave(true)
		return nil
	}
}

// join adds a lookup to the batch of its state store, or starts a batch. It returns nil if the transport is closed.
func (c *rowCalls) join(of query.Target, key *apiv1.RowKey, answer chan *apiv1.RowAnswer) *rowBatch {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.next[of]
	if b == nil || len(b.keys) == query.MaxGets {
		ctx, cancel := context.WithCancel(c.t.life)
		begun := &rowBatch{cancel: cancel}
		if !c.t.spawn(func() { c.send(ctx, of, begun) }) {
			cancel()
			return nil
		}
		b, c.next[of] = begun, begun
	}
	b.keys, b.answers = append(b.keys, key), append(b.answers, answer)
	b.wanted.Add(1)
	return b
}

// send waits for a free slot, sends a batch, and distributes its responses.
func (c *rowCalls) send(ctx context.Context, of query.Target, b *rowBatch) {
	defer b.cancel()
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-time.After(batchLinger):
	}
	c.mu.Lock()
	if c.next[of] == b {
		delete(c.next, of)
	}
	c.mu.Unlock()
	stream, err := c.client.GetRows(c.t.with(ctx), &apiv1.GetRowsRequest{Target: target(of), Keys: b.keys})
	for err == nil {
		var part *apiv1.GetRowsResponse
		part, err = stream.Recv()
		for _, a := range part.GetAnswers() {
			if a.Index < uint32(len(b.answers)) && b.answers[a.Index] != nil {
				b.answers[a.Index] <- a
				b.answers[a.Index] = nil
			}
		}
	}
	for _, answer := range b.answers {
		if answer != nil {
			close(answer)
		}
	}
}
