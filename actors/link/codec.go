package link

import (
	"fmt"

	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/proto" // the codec of greetings
	"google.golang.org/grpc/mem"
)

// codec passes batches through unchanged and encodes greetings as protobuf. The wire format is peerv1.Batch.
type codec struct{ encoding.CodecV2 }

func newCodec() codec { return codec{encoding.GetCodecV2("proto")} }

// rawBatch is an encoded batch. The receiver must free its data.
type rawBatch struct{ data mem.BufferSlice }

// Marshal implements encoding.CodecV2.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	if p, ok := v.(*rawBatch); ok {
		return p.data, nil
	}
	return c.CodecV2.Marshal(v)
}

// Unmarshal implements encoding.CodecV2.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if p, ok := v.(*rawBatch); ok {
		data.Ref()
		p.data = data
		return nil
	}
	if n := data.Len(); n > maxPlainBytes {
		return fmt.Errorf("a message of %d bytes, at most %d are read", n, maxPlainBytes)
	}
	return c.CodecV2.Unmarshal(data, v)
}
