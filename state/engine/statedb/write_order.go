package statedb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/state"
)

// rowRank is a row of an Apply with the first bytes of its key, which decide most comparisons.
type rowRank struct {
	prefix uint64
	index  int
}

// writeOrder sorts rows by key if they take several transactions. Each of those then touches a small part of Badger's skip list, which
// stays in the CPU's cache. Rows with the same key keep their order.
func writeOrder(rows []state.StateRow) []rowRank {
	order := make([]rowRank, len(rows))
	for i, r := range rows {
		var prefix [8]byte
		copy(prefix[:], r.Key)
		order[i] = rowRank{binary.BigEndian.Uint64(prefix[:]), i}
	}
	if len(rows) > transactionRows {
		slices.SortFunc(order, func(a, b rowRank) int {
			if a.prefix != b.prefix {
				return cmp.Compare(a.prefix, b.prefix)
			}
			return cmp.Or(bytes.Compare(rows[a.index].Key, rows[b.index].Key), a.index-b.index)
		})
	}
	return order
}
