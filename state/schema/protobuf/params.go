package protobuf

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Params returns the params of Confluent's option on a field, a message or a file, such as field_meta.
func Params(d protoreflect.Descriptor) map[string]string {
	const meta, params = 1088, 2
	options, _ := proto.Marshal(d.Options()) // without them there are none
	found := map[string]string{}
	for _, entry := range payloads(payloads([][]byte{options}, meta), params) {
		for _, key := range payloads([][]byte{entry}, 1) {
			for _, value := range payloads([][]byte{entry}, 2) {
				found[string(key)] = string(value)
			}
		}
	}
	return found
}

// payloads returns the bytes that messages have under a field number.
func payloads(messages [][]byte, wanted protowire.Number) (found [][]byte) {
	for _, b := range messages {
		for len(b) > 0 {
			number, wire, size := protowire.ConsumeField(b)
			if size < 0 {
				break
			}
			if number == wanted && wire == protowire.BytesType {
				_, _, tag := protowire.ConsumeTag(b)
				payload, _ := protowire.ConsumeBytes(b[tag:])
				found = append(found, payload)
			}
			b = b[size:]
		}
	}
	return found
}
