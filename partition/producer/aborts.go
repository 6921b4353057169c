package producer

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"sort"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Aborts lists the aborted transactions of a partition. A value never changes, so it may be shared without a copy: the table only
// appends after the part that it has shared. The zero value lists none.
type Aborts struct{ list []abort } // in the order of their markers

// abort is an aborted transaction. No transaction after it in the list begins below stable, which ends a search.
type abort struct {
	record.Aborted
	stable record.Offset
}

// AbortsOf lists transactions that come in any order, such as those of a remote segment.
func AbortsOf(all []record.Aborted) Aborts {
	list := make([]abort, len(all))
	for i, t := range all {
		list[i].Aborted = t
	}
	slices.SortFunc(list, func(x, y abort) int { return cmp.Compare(x.Last, y.Last) })
	stable := record.Offset(math.MaxInt64)
	for i, t := range slices.Backward(list) {
		list[i].stable, stable = min(stable, t.Last+1), min(stable, t.First)
	}
	return Aborts{list}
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

// reaching is the index of the first transaction whose marker is at or after an offset.
func (a Aborts) reaching(offset record.Offset) int {
	return sort.Search(len(a.list), func(i int) bool { return a.list[i].Last >= offset })
}

// append encodes the list, which may be long, as varints: the count, then for each transaction the producer id, the distance of
// its marker from the previous marker, the distance from its first offset to its marker, and the distance from stable to the
// offset after its marker.
func (a Aborts) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(a.list)))
	last := record.Offset(0)
	for _, t := range a.list {
		b = binary.AppendUvarint(b, uint64(t.Producer))
		b = binary.AppendUvarint(b, uint64(t.Last-last))
		b = binary.AppendUvarint(b, uint64(t.Last-t.First))
		b = binary.AppendUvarint(b, uint64(t.Last+1-t.stable))
		last = t.Last
	}
	return b
}

// decodeAborts reads what append wrote, and returns the remaining bytes. Error: fault.CorruptRecord.
func decodeAborts(b []byte) (a Aborts, rest []byte, err error) {
	next := func(least, most int64) int64 {
		v, n := binary.Uvarint(b)
		if err != nil || n <= 0 || n > 1 && b[n-1] == 0 || v > math.MaxInt64 || int64(v) < least || int64(v) > most {
			err = fault.New(fault.CorruptRecord, "producer snapshot is damaged after %d aborted transactions", len(a.list))
			return 0
		}
		b = b[n:]
		return int64(v)
	}
	n := next(0, int64(len(b)/4))
	a.list = make([]abort, 0, n)
	for last := int64(0); err == nil && int64(len(a.list)) < n; {
		t := abort{Aborted: record.Aborted{Producer: record.ProducerID(next(0, math.MaxInt64))}}
		last += next(1, math.MaxInt64-1-last)
		t.Last, t.First = record.Offset(last), record.Offset(last-next(1, last))
		t.stable = record.Offset(last + 1 - next(0, last+1))
		if err == nil {
			a.list = append(a.list, t)
		}
	}
	return a, b, err
}
