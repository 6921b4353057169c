package erasure

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	orderVersion = 1
	orderSize    = 10 // version, offset, whether a tombstone stays
	listVersion  = 1
	listHeader   = 9 // version, index
)

// Order names a record that is to be erased. With Tombstone its key stays, with a null value and no headers.
type Order struct {
	Offset    record.Offset
	Tombstone bool
}

// Append appends the payload of the order's entry to dst.
func (o Order) Append(dst []byte) []byte {
	return append(binary.BigEndian.AppendUint64(append(dst, orderVersion), uint64(o.Offset)), byte(o.flag()))
}

func (o Order) flag() uint64 {
	if o.Tombstone {
		return 1
	}
	return 0
}

// Decode is the inverse of Order.Append. Error: fault.CorruptRecord.
func Decode(b []byte) (Order, error) {
	if len(b) != orderSize || b[0] != orderVersion || b[1] > math.MaxInt8 || b[9] > 1 {
		return Order{}, fault.New(fault.CorruptRecord, "no order to erase of version %d in %d bytes", orderVersion, len(b))
	}
	return Order{record.Offset(binary.BigEndian.Uint64(b[1:])), b[9] == 1}, nil
}

// List is a list of orders by ascending offset, at most one for each record.
type List []Order

// Below returns how many orders are for records below an offset.
func (l List) Below(o record.Offset) int {
	n, _ := slices.BinarySearchFunc(l, o, func(x Order, o record.Offset) int { return cmp.Compare(x.Offset, o) })
	return n
}

// Add returns the list with o added, in the same array. Of two orders for one record the first wins.
func (l List) Add(o Order) List {
	at := l.Below(o.Offset)
	if at < len(l) && l[at].Offset == o.Offset {
		return l
	}
	return slices.Insert(l, at, o)
}

// Without returns the list without the records of done, in the same array.
func (l List) Without(done List) List {
	return slices.DeleteFunc(l, func(o Order) bool {
		at := done.Below(o.Offset)
		return at < len(done) && done[at].Offset == o.Offset
	})
}

// Append appends the row of a list that has the orders through an index of the log: version, index, and one varint for each
// order. The varint is twice the number of offsets between the order and the previous one, plus 1 for a tombstone.
func (l List) Append(dst []byte, through uint64) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, listVersion), through)
	next := record.Offset(0)
	for _, o := range l {
		dst, next = binary.AppendUvarint(dst, uint64(o.Offset-next)<<1|o.flag()), o.Offset+1
	}
	return dst
}

// DecodeList is the inverse of List.Append. Error: fault.CorruptRecord.
func DecodeList(b []byte) (l List, through uint64, err error) {
	if len(b) < listHeader || b[0] != listVersion {
		return nil, 0, fault.New(fault.CorruptRecord, "no list of erasures of version %d in %d bytes", listVersion, len(b))
	}
	next := uint64(0)
	for rest := b[listHeader:]; len(rest) > 0; {
		v, n := binary.Uvarint(rest)
		next += v >> 1
		if n <= 0 || next > math.MaxInt64 {
			return nil, 0, fault.New(fault.CorruptRecord, "erasure %d of the list names no offset", len(l))
		}
		l, next, rest = append(l, Order{record.Offset(next), v&1 == 1}), next+1, rest[n:]
	}
	return l, binary.BigEndian.Uint64(b[1:]), nil
}
