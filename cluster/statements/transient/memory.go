package transient

import (
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient/solo"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// A session charges these to the node beside its state. They do not count against Limits.SessionBytes.
const (
	// baseBytes is the session itself and the stack of its goroutine.
	baseBytes = 16 << 10
	// taskBytes is an idle task of a push query.
	taskBytes = 12 << 10
	// largeRowBytes is the size from which a row outgrows a gateway's buffer.
	largeRowBytes = 32 << 10
)

// holdState implements batch.Env.Hold.
func (s *session) holdState(bytes int64, operator string) error {
	return s.state.Grow(bytes-s.state.Held(), operator)
}

// holdValues charges the session's expr.Workspace.
func (s *session) holdValues(compiled, values int64) error {
	return s.end(s.values.HoldWorkspace(s.ctx, compiled, values))
}

func (s *session) releaseValues() {
	s.Scope.Workspace.Reset()
	s.values.Release()
}

// TakeCompiled implements expr.Budget.
func (s *session) TakeCompiled(bytes int64) error {
	return s.end(s.buffers.Take(s.ctx, bytes, "the query's expressions and patterns"))
}

// TryCache implements expr.Budget. Caches only add speed, so on a small node they leave most of the memory to the state.
func (s *session) TryCache(bytes int64) bool {
	const leastCacheBytes = 8 << 20
	return s.caches.Held()+bytes <= max(s.of.limits.SessionBytes/4, leastCacheBytes) && s.caches.Try(bytes)
}

// chargeTasks takes the memory for the tasks of a push query. No sub-topology has more than its widest input has partitions.
func (s *session) chargeTasks(g *plan.Graph) error {
	partitions := 0
	for _, t := range s.watch.topics {
		partitions = max(partitions, len(t.Partitions))
	}
	return s.buffers.Take(s.ctx, int64(len(g.Subs)*partitions)*taskBytes, "the tasks of a push query")
}

// send passes a row to the gateway. It first charges the encoding of a large one, which takes up to twice its size as text.
func (s *session) send(r row.Row, deleted bool) error {
	if size := batch.Size(r); size > largeRowBytes {
		if s.Push == nil { // the batch evaluator counts the rows that it has built as state
			s.releaseValues()
		}
		if err := s.buffers.Take(s.ctx, 2*size, "a row of the result"); err != nil {
			return err
		}
		defer s.buffers.Give(2 * size)
	}
	return s.out.Row(r, deleted)
}

// chargedPort charges the fetch responses of a push query until they are released. One that does not fit becomes an error, after which
// the run fetches the same records again for a while.
type chargedPort struct {
	solo.Port
	lease *querymemory.Lease
}

// Fetch implements solo.Port, for one partition.
func (p chargedPort) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	return p.Port.Fetch(f, func(response broker.Fetched) {
		got, release := &response.Partitions[0], response.Release
		if release == nil {
			release = func() {}
		}
		var bytes int64
		for _, b := range got.Batches {
			bytes += int64(len(b))
		}
		if err := p.lease.Grow(bytes, "fetched records"); err != nil {
			release()
			got.Batches, got.Err, response.Release = nil, err, nil
		} else {
			response.Release = sync.OnceFunc(func() { release(); p.lease.Give(bytes) })
		}
		done(response)
	})
}
