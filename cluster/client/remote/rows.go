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

// A call costs far more than a row. So while rowSlots calls are under way, questions gather and leave together: when one of those
// ends, or after gatherTime, since those may wait for a member that stands still.
const (
	rowSlots      = 2
	gatherTime    = 5 * time.Millisecond
	gatheredBytes = 1 << 10 // of keys; a larger question goes alone
)

// rowCalls are the calls of a transport that ask for rows by their keys.
type rowCalls struct {
	t      *transport
	client apiv1.RowsClient
	slots  chan struct{}

	mu   sync.Mutex
	next map[query.Target]*rowBatch // not sent yet
}

// rowBatch is questions that leave together.
type rowBatch struct {
	keys    []*apiv1.RowKey
	answers []chan *apiv1.RowAnswer // closed: none comes
	wanted  atomic.Int64            // by so many askers
	missed  atomic.Bool             // one has given up
	cancel  context.CancelFunc
}

// leave is called by each asker. The call ends with the last, if any has given up: else it is about to end by itself.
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

// QueryRow implements client.Transport. What gets no answer together with others is asked alone: a member may be of a build that
// does not know how, and an error is then that of this very question.
func (t *transport) QueryRow(ctx context.Context, g query.Get) (query.Got, error) {
	select {
	case t.rows.slots <- struct{}{}:
		defer func() { <-t.rows.slots }()
	default:
		a := t.rows.together(ctx, g)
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

// together asks with the next batch; nil: there is no answer. A caller's own metadata is for its own call.
func (c *rowCalls) together(ctx context.Context, g query.Get) *apiv1.RowAnswer {
	if _, own := metadata.FromOutgoingContext(ctx); own || len(g.Row)+len(g.Owner) > gatheredBytes {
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

// join adds a question to the batch of its store, or begins one; nil: the transport is closed.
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

// send waits for the turn of a batch, and hands its answers out.
func (c *rowCalls) send(ctx context.Context, of query.Target, b *rowBatch) {
	defer b.cancel()
	select {
	case c.slots <- struct{}{}:
		defer func() { <-c.slots }()
	case <-time.After(gatherTime):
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
