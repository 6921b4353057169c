package protobuf

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// Of returns the serde of a generated message; T is the pointer type, as in Of[*pb.Order]. It decodes every record as a T,
// whichever message of its file the writer has named.
func Of[T proto.Message](r registered.Registry) serde.Serde[T] {
	var none T
	message := none.ProtoReflect().Descriptor()
	c := &codec[T]{payload: serde.Proto[T](), path: pathOf(message)}
	c.writer.Register = func(ctx context.Context, subject string) (schema.Version, error) {
		return register(ctx, r, subject, message.ParentFile(), map[string]schema.Number{})
	}
	c.reader.Registry, c.reader.Type = r, schema.Protobuf
	return c
}

type codec[T any] struct {
	payload serde.Serde[T]
	path    []byte
	writer  registered.Writer
	reader  registered.Reader[struct{}]
}

// pathOf returns the message indexes of a message in its file: their count, then the indexes. The first message is a single 0.
func pathOf(message protoreflect.Descriptor) []byte {
	var indexes []int64
	for d := message; d.Parent() != nil; d = d.Parent() {
		indexes = append(indexes, int64(d.Index()))
	}
	if slices.Equal(indexes, []int64{0}) {
		return []byte{0}
	}
	path := binary.AppendVarint(nil, int64(len(indexes)))
	for _, i := range slices.Backward(indexes) {
		path = binary.AppendVarint(path, i)
	}
	return path
}

// register registers a file after the files that it imports. Every registry knows Protobuf's own files.
func register(ctx context.Context, r registered.Registry, subject string, file protoreflect.FileDescriptor, done map[string]schema.Number) (
	schema.Version, error,
) {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(protodesc.ToFileDescriptorProto(file))
	if err != nil {
		return schema.Version{}, registered.Unusable(err)
	}
	s := schema.Schema{Type: schema.Protobuf, Text: base64.StdEncoding.EncodeToString(b)}
	for i := range file.Imports().Len() {
		imported := file.Imports().Get(i)
		path := imported.Path()
		if strings.HasPrefix(path, "google/protobuf/") {
			continue
		}
		if done[path] == 0 {
			v, err := register(ctx, r, path, imported.FileDescriptor, done)
			if err != nil {
				return v, err
			}
			done[path] = v.Number
		}
		s.References = append(s.References, schema.Reference{Name: path, Subject: path, Number: done[path]})
	}
	return r.Register(ctx, subject, s)
}

func (*codec[T]) Format() string { return "protobuf-sr" }

func (*codec[T]) IsNull(v T) bool { return registered.IsNil(v) }

func (c *codec[T]) Append(dst []byte, info serde.Info, v T) ([]byte, error) {
	b, err := c.writer.AppendHeader(dst, info)
	if err == nil {
		b, err = c.payload.Append(append(b, c.path...), info, v)
	}
	if err != nil {
		return dst, err
	}
	return b, nil
}

func (c *codec[T]) Decode(b []byte, info serde.Info) (none T, err error) {
	if _, b, err = c.reader.Open(b); err != nil {
		return none, err
	}
	indexes, n := binary.Varint(b)
	for ; n > 0 && indexes > 0; indexes-- {
		b = b[n:]
		_, n = binary.Varint(b)
	}
	if n <= 0 || indexes < 0 {
		return none, fault.New(fault.InvalidRecord, "the id of the schema is not followed by the place of a message in it")
	}
	return c.payload.Decode(b[n:], info)
}
