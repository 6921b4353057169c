package join

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/proto/fault"
)

// AppendSized appends bytes with a varint length prefix, so that no result is a prefix of another.
func AppendSized(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// CutSized is the inverse of AppendSized; both parts alias b. ok is false where b ends too early.
func CutSized(b []byte) (sized, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, false
	}
	end := n + int(size)
	return b[n:end:end], b[end:], true
}

// AppendBehind appends the smallest key that sorts after all keys with the given prefix. For a prefix from AppendSized, one
// always exists.
func AppendBehind(dst, prefix []byte) []byte {
	for n := len(prefix); n > 0; n-- {
		if last := prefix[n-1]; last != 0xff {
			return append(append(dst, prefix[:n-1]...), last+1)
		}
	}
	return nil
}

// Subscription is the request of a left row in a foreign-key join to the task that has its foreign key (KIP-213). The record's
// key is the foreign key, or null for a row that has none or is deleted. Its value is
//
//	[1: subscribe | 0: unsubscribe][left key]
//	[2][left key]   from that task to itself: continue notifying the subscribers of a change, from this one on
type Subscription struct {
	Wanted bool
	GoOn   bool // Wanted is false then
	Left   []byte
}

// Append appends the value of the record.
func (s Subscription) Append(dst []byte) []byte {
	if s.GoOn {
		return append(append(dst, 2), s.Left...)
	}
	return append(appendBool(dst, s.Wanted), s.Left...)
}

// SplitSubscription is the inverse of Subscription.Append; the result aliases b. The error is fault.InvalidRecord.
func SplitSubscription(b []byte) (Subscription, error) {
	if len(b) == 0 || b[0] > 2 {
		return Subscription{}, fault.New(fault.InvalidRecord, "value of %d bytes is no subscription of a foreign-key join", len(b))
	}
	return Subscription{Wanted: b[0] == 1, GoOn: b[0] == 2, Left: b[1:]}, nil
}

// Response carries a right row to a left row. The record's key is the left key, and its value is
//
//	[1: there is a row | 0: none][length of foreign key][foreign key][right value]
//	[2]   for a subscription without a foreign key
type Response struct {
	Foreign []byte // nil: there is none, and no value
	Value   []byte // nil: there is no row
}

// Append appends the value of the record.
func (r Response) Append(dst []byte) []byte {
	if r.Foreign == nil {
		return append(dst, 2)
	}
	return append(AppendSized(appendBool(dst, r.Value != nil), r.Foreign), r.Value...)
}

// SplitResponse is the inverse of Response.Append; the result aliases b. The error is fault.InvalidRecord.
func SplitResponse(b []byte) (Response, error) {
	if len(b) > 0 {
		foreign, value, ok := CutSized(b[1:])
		switch {
		case len(b) == 1 && b[0] == 2:
			return Response{}, nil
		case ok && b[0] == 1:
			return Response{Foreign: foreign, Value: value}, nil
		case ok && b[0] == 0 && len(value) == 0:
			return Response{Foreign: foreign}, nil
		}
	}
	return Response{}, fault.New(fault.InvalidRecord, "value of %d bytes is no response of a foreign-key join", len(b))
}

func appendBool(dst []byte, is bool) []byte {
	if is {
		return append(dst, 1)
	}
	return append(dst, 0)
}
