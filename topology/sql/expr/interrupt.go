package expr

import (
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Most operations take time in proportion to their operands, and poll Scope.Interrupted once if those are long. The others poll in
// their loops: regular expressions, lambdas and sorts.

// shortBytes is the size of operands up to which an operation is too quick to poll.
const shortBytes = 256

// Interruptible calls work, and returns its error, or that of a Scope.Interrupted which has ended it.
func Interruptible(work func() error) (err error) {
	defer checkpoint.Recover(&err)
	return work()
}

func (b *binder) poll() { b.scope.Interrupted.Poll() }

// reading precedes an operation on so many bytes.
func (b *binder) reading(bytes int) {
	if bytes > shortBytes {
		b.poll()
	}
}

// polling returns order for a loop over many values.
func (b *binder) polling(order ordering) ordering {
	return func(u, v row.Value) int {
		b.poll()
		return order(u, v)
	}
}
