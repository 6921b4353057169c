package expr

import (
	"sync/atomic"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	// maxPlanBytes bounds compiled expressions. A few bytes of a statement can stand for a large constant or pattern.
	maxPlanBytes = 64 << 20
	// maxCacheBytes bounds what expressions keep from one row for the next. Beyond it they compute that again.
	maxCacheBytes = 48 << 20
	// nodeBytes estimates one compiled operator or operand.
	nodeBytes = 256
)

// PlanMemory counts what the expressions of one query hold. The zero value is empty. It is safe for concurrent use.
type PlanMemory struct {
	Budget Budget // nil: only the query's own limits apply
	Stored bool   // the query was accepted earlier, so its compiled expressions may have any size

	compiled, cached atomic.Int64
}

// Budget is memory that a query shares with others. Its owner releases it when the query ends.
type Budget interface {
	// TakeCompiled charges compiled expressions. It may block.
	TakeCompiled(bytes int64) error
	// TryCache charges a cache if there is room. A negative number gives bytes back.
	TryCache(bytes int64) bool
}

// Scratch returns an empty PlanMemory without a Budget, for expressions that are soon dropped. m may be nil.
func (m *PlanMemory) Scratch() *PlanMemory { return &PlanMemory{Stored: m != nil && m.Stored} }

// hold counts compiled bytes, and refuses the expression if they are too many.
func (b *binder) hold(at syntax.Expr, bytes int64) bool {
	if budget := b.scope.Memory.Budget; budget != nil {
		if err := budget.TakeCompiled(bytes); err != nil {
			b.refuseAs("53200", at, "%v", err)
			return false
		}
	} else {
		b.scope.Workspace.compile(b.scope.Memory.compiled.Load() + bytes)
	}
	if b.scope.Memory.compiled.Add(bytes) <= maxPlanBytes || b.scope.Memory.Stored {
		return true
	}
	if len(b.errs) == 0 {
		b.refuseAs("54001", at, "the expressions, constants and patterns of the query need more than %d MiB; "+
			"put long lists into a table, or split the query", maxPlanBytes>>20)
	}
	return false
}

// reserve counts bytes for a cache, if there is room.
func (m *PlanMemory) reserve(bytes int64) bool {
	if m.cached.Add(bytes) > maxCacheBytes || m.Budget != nil && !m.Budget.TryCache(bytes) {
		m.cached.Add(-bytes)
		return false
	}
	return true
}

func (m *PlanMemory) release(bytes int64) {
	if m.cached.Add(-bytes); m.Budget != nil {
		m.Budget.TryCache(-bytes)
	}
}

// preparedBytes estimates the memory of what was compiled from a text.
func preparedBytes(compiled any, text string) int64 {
	const pieceBytes = 32 // each byte of a template may be a piece
	bytes := pieceBytes * int64(len(text))
	if program, ok := compiled.(interface{ heldBytes() int64 }); ok {
		bytes += program.heldBytes()
	}
	return bytes
}
