package router

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// A frame between routers is a byte of flags followed by items. An item is its kind, the number of its fields, and each field
// prefixed by its size; numbers are uvarints. A build skips unknown flags, kinds and trailing fields, so that later builds may
// add some.
const (
	flagFirst   = 1 << iota // the sender's earlier interest is void
	flagMissing             // the sender lacks the receiver's state, which must be sent in full
)

// The kinds of items, and their fields.
const (
	itemInterest = 'I' // filter, queue, number of subscriptions as four bytes
	itemAddress  = 'A' // "host:port" of the sender's listener, or empty
	itemNote     = 'N' // the notification; an empty one means that some were lost
	itemMessage  = 'M' // to, subject, reply, header, payload, the names of queue groups as the fields of one field
)

// item is a parsed item of a frame. Its bytes alias the frame.
type item struct {
	kind   byte
	fields [6][]byte
}

func appendField[T string | []byte](dst []byte, field T) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(field))), field...)
}

func appendInterest(dst []byte, in interest, weight int) []byte {
	dst = appendField(appendField(append(dst, itemInterest, 3), in.filter), in.queue)
	return binary.BigEndian.AppendUint32(append(dst, 4), uint32(weight))
}

func appendSingle[T string | []byte](dst []byte, kind byte, field T) []byte {
	return appendField(append(dst, kind, 1), field)
}

func appendMessage(dst, to []byte, m *nats.Message, queues []string) []byte {
	dst = append(dst, itemMessage, 6)
	for _, field := range [...][]byte{to, m.Subject, m.Reply, m.Header, m.Payload} {
		dst = appendField(dst, field)
	}
	var names []byte
	for _, q := range queues {
		names = appendField(names, q)
	}
	return appendField(dst, names)
}

func cutField(b []byte) (field, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, false
	}
	end := n + int(size)
	return b[n:end:end], b[end:], true
}

// cutItem reads the first item of b, which is not empty. Fields that it does not have are nil.
func cutItem(b []byte) (it item, rest []byte, err error) {
	count, n := binary.Uvarint(b[1:])
	ok := n > 0
	it.kind, rest = b[0], b[1+max(n, 0):]
	for i := uint64(0); ok && i < count; i++ {
		var field []byte
		field, rest, ok = cutField(rest)
		if i < uint64(len(it.fields)) {
			it.fields[i] = field
		}
	}
	if !ok || it.kind == itemInterest && (!nats.ValidFilter(it.fields[0]) || len(it.fields[2]) != 4) {
		return item{}, nil, fault.New(fault.InvalidRequest, "an item of kind %q in a frame between routers cannot be read", b[0])
	}
	return it, rest, nil
}

// interest decodes an itemInterest.
func (it *item) interest() (in interest, weight int) {
	const most = 1 << 24 // far above any limit, and sums of it fit an int
	return interest{string(it.fields[0]), string(it.fields[1])}, int(min(binary.BigEndian.Uint32(it.fields[2]), most))
}

// message decodes an itemMessage. The names of its queue groups are appended to dst.
func (it *item) message(dst [][]byte) (to []byte, m nats.Message, queues [][]byte) {
	for name, rest, ok := cutField(it.fields[5]); ok; name, rest, ok = cutField(rest) {
		dst = append(dst, name)
	}
	return it.fields[0], nats.Message{Subject: it.fields[1], Reply: it.fields[2], Header: it.fields[3], Payload: it.fields[4]}, dst
}
