package grpc

import (
	"encoding/binary"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/api/wire"
)

const (
	// elementBytes is about what a nested message or an element of a list takes once it is decoded. Encoded, it may take two bytes.
	elementBytes = 128
	// usualGrowth is how many times its charge a request may grow by decoding even if the pool is full: it was admitted already.
	usualGrowth = 2
	// maxDepth is deeper than any request of the contract.
	maxDepth = 32
)

// incoming is a request that is about to be decoded. gRPC would report an error of the codec as INTERNAL, so it is kept here.
type incoming struct {
	s       *callMemory
	message any
	refusal error
}

// chargingCodec charges what decoding a request allocates, before it does.
type chargingCodec struct{ encoding.CodecV2 }

// Unmarshal implements encoding.CodecV2.
func (c chargingCodec) Unmarshal(data mem.BufferSlice, v any) error {
	in := v.(*incoming)
	if size := data.Len(); size > budget.Allowance/2 {
		m, ok := in.message.(proto.Message)
		if !ok {
			m = &in.message.(*wire.Produce).Request
		}
		r := data.Reader()
		elements := countElements(r, 0, m.ProtoReflect().Descriptor(), maxDepth)
		_ = r.Close() // always nil
		if in.refusal = in.s.chargeElements(elements); in.refusal != nil {
			return nil
		}
	}
	return c.CodecV2.Unmarshal(data, in.message)
}

// countElements counts the nested messages and list elements of a message that ends when r has end bytes left. It stops at the first
// malformed field, as decoding does.
func countElements(r *mem.Reader, end int, of protoreflect.MessageDescriptor, depth int) (n int64) {
	for fields := of.Fields(); r.Remaining() > end; {
		tag, err := binary.ReadUvarint(r)
		number, kind := protowire.DecodeTag(tag)
		var length uint64
		switch {
		case err != nil:
		case kind == protowire.VarintType:
			_, err = binary.ReadUvarint(r)
		case kind == protowire.Fixed32Type:
			length = 4
		case kind == protowire.Fixed64Type:
			length = 8
		case kind == protowire.BytesType:
			length, err = binary.ReadUvarint(r)
		}
		if err != nil || length > uint64(max(0, r.Remaining()-end)) {
			return n
		}
		after := r.Remaining() - int(length)
		if kind == protowire.BytesType {
			switch field := fields.ByNumber(number); {
			case field == nil:
			case field.Message() != nil && depth > 0:
				n += 1 + countElements(r, after, field.Message(), depth-1)
			case field.IsList():
				n++
			}
		}
		if _, err := r.Discard(max(0, r.Remaining()-after)); err != nil {
			return n
		}
	}
	return n
}

// chargeElements adds to the charge of the last request. It cannot wait, because that request holds memory already.
func (s *callMemory) chargeElements(elements int64) error {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	n, most := elements*elementBytes, s.c.d.o.Requests.ClientLimit()
	switch {
	case s.finished:
		return errRequestsFull
	case n <= usualGrowth*s.request:
		s.requests.Force(n)
	case most > 0 && s.request+n > most: // gRPC's own status for a message that is too large, which is not retried
		return status.Errorf(codes.ResourceExhausted, "the request has %d records or other elements, too many for this node's memory; "+
			"send fewer at a time", elements)
	case !s.requests.TryTake(n):
		return errRequestsFull
	}
	s.request += n
	return nil
}
