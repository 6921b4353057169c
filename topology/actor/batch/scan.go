package batch

import (
	"bytes"
	"cmp"

	"github.com/millstream-io/millstream/topology/plan"
)

// How much of a store one punctuation reads.
const (
	scanRows  = 8192
	scanBytes = 4 << 20
)

// scan visits the first rows of lo ≤ key < hi. It returns the key at which to continue, or nil at the end.
func scan(rows plan.Rows, lo, hi []byte, visit func(key, row []byte) error) (next []byte, err error) {
	var count, size int
	var failed error
	err = rows.Range(lo, hi, false, func(key, row []byte) bool {
		if count == scanRows || size >= scanBytes {
			next = bytes.Clone(key)
			return false
		}
		count, size, failed = count+1, size+len(key)+len(row), visit(key, row)
		return failed == nil
	})
	return next, cmp.Or(err, failed)
}
