package protobuf

import (
	"encoding/base64"
	"errors"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Goal: a map entry that repeats its key with another wire type is an error, not a panic. Method: such a payload, and such an option.
func TestMapKeyWithTwoWireTypes(t *testing.T) {
	s := parse(t, `syntax = "proto3"; import "google/protobuf/descriptor.proto";
		message M { map<int32, int32> m = 1; } extend google.protobuf.FileOptions { M own = 5000; }`)
	message := []byte{0x0a, 4, 0x08, 1, 0x0a, 0}
	if text, err := s.PayloadJSON(append([]byte{0}, message...)); !errors.Is(err, errWireFormat) {
		t.Errorf("the payload gives %s, %v", text, err)
	}

	file := protodesc.ToFileDescriptorProto(s.File)
	file.Options = &descriptorpb.FileOptions{}
	file.Options.ProtoReflect().SetUnknown(protowire.AppendBytes(protowire.AppendTag(nil, 5000, protowire.BytesType), message))
	b, err := proto.Marshal(file)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := (Language{}).Parse(base64.StdEncoding.EncodeToString(b), nil); err == nil {
		t.Error("the option is accepted")
	}
}
