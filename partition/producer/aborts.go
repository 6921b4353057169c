package producer

import (
	"cmp"
	"slices"
	"sort"

	"github.com/millstream-io/millstream/proto/record"
)

// Aborts lists the aborted transactions of a partition. A value never changes, so it may be shared without a copy: the
// table only appends behind what it has given away. The zero value lists none.
type Aborts struct{ list []abort } // in the order of their markers

// abort is an aborted transaction. No transaction behind it in the list begins below stable, which ends a search.
type abort struct {
	record.Aborted
	stable record.Offset
}

// Len is the number of transactions.
func (a Aborts) Len() int { return len(a.list) }

// In returns the transactions of which a record or the marker may lie in [from, to), ascending by First, in a new slice.
func (a Aborts) In(from, to record.Offset) []record.Aborted {
	if from >= to {
		return nil
	}
	var found []record.Aborted
	for _, t := range a.list[a.reaching(from):] {
		if t.First < to {
			found = append(found, t.Aborted)
		}
		if t.stable >= to {
			break
		}
	}
	slices.SortFunc(found, func(x, y record.Aborted) int { return cmp.Compare(x.First, y.First) })
	return found
}

// reaching is the index of the first transaction whose marker lies at or behind an offset.
func (a Aborts) reaching(offset record.Offset) int {
	return sort.Search(len(a.list), func(i int) bool { return a.list[i].Last >= offset })
}
