package expr

// An expression does not know when its result is dropped. But each operator or call has one result at a time, and only one of them works
// at a time. So a Workspace adds up high-water marks:
//
//	the largest result of each operator or call + the buffers of the largest operation + the largest PlanMemory without a Budget
//
// Example: length(repeat(x, n)) is about to build 1 MiB. It first waits for 3 MiB of buffers, and then holds 4 with its result. Later rows
// cost nothing unless they are larger.

import (
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const (
	// freeWorkspaceBytes is not charged, so that ordinary statements never call a Hold.
	freeWorkspaceBytes = 64 << 10
	// operationCopies is the memory of an operation for each byte that it reads or builds: a buffer that grows, and its copy.
	operationCopies = 3
	// unpackedCopies is how much more it takes for a value with parts, each of which becomes a row.Value.
	unpackedCopies = 4
)

// Workspace charges what a client's statement needs for a moment: the values of one row, and what is compiled during planning. A refusal
// unwinds the stack as Scope.Interrupted does. It is not safe for concurrent use. A nil Workspace counts nothing.
type Workspace struct {
	hold func(compiled, values int64) error

	compiled, results, operation int64
	granted                      int64 // beyond freeWorkspaceBytes
	resets                       int
}

// NewWorkspace returns nil for a nil hold. hold is told the bytes that are about to be in use, and may block.
func NewWorkspace(hold func(compiled, values int64) error) *Workspace {
	if hold == nil {
		return nil
	}
	return &Workspace{hold: hold}
}

// Reset starts the count again, when the values so far are dropped or charged elsewhere.
func (w *Workspace) Reset() {
	if w != nil {
		*w = Workspace{hold: w.hold, resets: w.resets + 1}
	}
}

// cover calls hold once for each freeWorkspaceBytes of growth.
func (w *Workspace) cover() {
	if need := w.compiled + w.results + w.operation; need > w.granted+freeWorkspaceBytes {
		checkpoint.Abort(w.hold(w.compiled, w.results+w.operation))
		w.granted = need
	}
}

// operate precedes an operation that reads or builds so many bytes.
func (w *Workspace) operate(bytes int64) {
	if w != nil && operationCopies*bytes > w.operation {
		w.operation = operationCopies * bytes
		w.cover()
	}
}

// compile is told the size of one PlanMemory.
func (w *Workspace) compile(bytes int64) {
	if w != nil && bytes > w.compiled {
		w.compiled = bytes
		w.cover()
	}
}

// counting makes eval count its largest result.
func (w *Workspace) counting(eval func(row.Row) row.Value) func(row.Row) row.Value {
	if w == nil {
		return eval
	}
	var largest struct{ bytes, resets int }
	return func(r row.Row) row.Value {
		v := eval(r)
		if len(v.Text) <= shortBytes {
			return v
		}
		if largest.resets != w.resets {
			largest.bytes, largest.resets = 0, w.resets
		}
		if len(v.Text) > largest.bytes {
			w.results += int64(len(v.Text) - largest.bytes)
			largest.bytes = len(v.Text)
			w.cover()
		}
		return v
	}
}

// weightOf returns how many times their size operands count.
func weightOf(operands ...operand) int {
	for i := range operands {
		if t := &operands[i].Type; t.Nested() || t.Kind == row.JSON {
			return unpackedCopies
		}
	}
	return 1
}

// building is reading for an operation that needs memory in proportion to its operands.
func (b *binder) building(bytes, weight int) {
	if bytes > shortBytes {
		b.beginLong(bytes * weight)
	}
}

func (b *binder) beginLong(bytes int) {
	b.poll()
	b.scope.Workspace.operate(int64(bytes))
}

// tooLarge reports whether a result would exceed resultLimit, and otherwise takes the memory to build it.
func (b *binder) tooLarge(bytes int64) bool {
	if bytes > b.resultLimit() {
		return true
	}
	b.scope.Workspace.operate(bytes)
	return false
}
