package statements

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Estimates of memory, in bytes. TestChargesFollowHeap of the PostgreSQL gateway compares them with the heap.
const (
	operatorBytes   = 512
	columnBytes     = 128
	expressionBytes = 192 // one node
	propertyBytes   = 128
	recordBytes     = 128 // of an INSERT, beside its key and value
	reportBytes     = 512 // one line of SHOW or DESCRIBE

	// planningCopies is how many times its syntax tree a statement takes while it is planned.
	planningCopies = 2
)

// chargedRequest is request for a client's statements. It may wait for the memory to parse and plan them. The context carries their
// lease. Unless there is an error, the caller must call end.
func (e *Engine) chargedRequest(ctx context.Context, r Request) (_ context.Context, end func(), _ error) {
	lease := querymemory.FromContext(ctx).Sibling()
	if lease == nil {
		lease = querymemory.Open(e.ports.Memory, r.Who)
	}
	var bytes int64
	if r.Prepared != nil {
		bytes = (planningCopies - 1) * r.Prepared.treeBytes // its owner holds the tree
	} else {
		bytes = planningCopies * querymemory.TreeBytes(r.Text)
	}
	for name, value := range r.Properties {
		bytes += int64(propertyBytes + len(name) + len(value))
	}
	ctx, cancel := e.request(querymemory.NewContext(ctx, lease))
	if err := lease.Take(ctx, bytes, "the statement's text"); err != nil {
		cancel()
		return nil, nil, e.asFault(err)
	}
	m := &planning{lease: lease.Sibling()}
	ctx, m.abort = context.WithCancelCause(context.WithValue(ctx, planningKey{}, m))
	return ctx, func() { cancel(); m.lease.Release(); lease.Release() }, nil
}

// planning is the memory in which a request's statements are planned.
type planning struct {
	lease *querymemory.Lease
	abort context.CancelCauseFunc
}

type planningKey struct{}

// planningHold returns the sql.Env.Hold of a request, which is nil for the engine's own.
func planningHold(ctx context.Context) func(compiled, values int64) error {
	m, ok := ctx.Value(planningKey{}).(*planning)
	if !ok {
		return nil
	}
	return func(compiled, values int64) error {
		err := m.lease.HoldWorkspace(ctx, compiled, values)
		abortIfFull(ctx, err)
		return err
	}
}

func releasePlanning(ctx context.Context) {
	if m, ok := ctx.Value(planningKey{}).(*planning); ok {
		m.lease.Release()
	}
}

// abortIfFull ends a request if err is a lack of memory. Returning that is not enough where the caller has no error result, as
// PostgreSQL's catalog, or takes an error as a reason to try another planner.
func abortIfFull(ctx context.Context, err error) {
	if m, ok := ctx.Value(planningKey{}).(*planning); ok && errors.Is(err, querymemory.ErrFull) {
		m.abort(err)
	}
}

// orFull returns the error with which abortIfFull has ended a request, or else err.
func orFull(ctx context.Context, err error) error {
	if ctx.Err() != nil && errors.Is(context.Cause(ctx), querymemory.ErrFull) {
		return context.Cause(ctx)
	}
	return err
}

// charge takes memory until the end of the request. It may wait.
func charge(ctx context.Context, bytes int64, what string) error {
	return querymemory.FromContext(ctx).Take(ctx, bytes, what)
}

// BytesOf estimates the memory of a prepared statement and its plan, which is 0 for nil. It is not a method, because Prepared's methods
// are public API.
func BytesOf(p *Prepared) int64 {
	if p == nil {
		return 0
	}
	return p.treeBytes + p.planBytes
}

// planBytes estimates the memory of a plan. With views and stars, that may be far more than its text suggests.
func planBytes(p *rel.Plan) (bytes int64) {
	rel.Walk(p.Root, func(n *rel.Node) bool {
		bytes += int64(operatorBytes + columnBytes*len(n.Columns))
		for _, e := range rel.Expressions(n) {
			syntax.Walk(e, func(e syntax.Expr) bool {
				if literal, ok := e.(*syntax.Literal); ok {
					bytes += int64(len(literal.Value.Text))
				}
				bytes += expressionBytes
				return true
			})
		}
		return true
	})
	return bytes
}

// bytes estimates the memory of a result.
func (r Result) bytes() int64 {
	bytes := reportBytes * (1 + len(r.Sources) + len(r.Topics) + len(r.Queries) + len(r.Functions) + len(r.Connectors) + len(r.Properties))
	for _, s := range r.Sources {
		bytes += len(s.Statement) + columnBytes*len(s.Columns)
	}
	for _, q := range r.Queries {
		bytes += len(q.Statement) + len(q.Plan) + len(q.Diagram) + len(q.Relational) + columnBytes*len(q.Columns)
	}
	for _, returned := range r.Returned {
		bytes += int(batch.Size(returned))
	}
	return int64(bytes)
}
