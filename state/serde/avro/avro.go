package avro

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/avro"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	language "github.com/millstream-io/millstream/state/schema/avro"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// Of returns the serde of a struct, or a pointer to one, with a schema derived from its fields. A pointer field is nullable, and
// a tag such as `avro:"currency,default=EUR"` lets a new field read old records. If no schema can be derived from T, the first
// record fails with serde.ErrUnusable.
func Of[T any](r registered.Registry) serde.Serde[T] {
	own, err := avro.SchemaFor[T]()
	if err != nil {
		return &codec[T]{unusable: registered.Unusable(fmt.Errorf("%s has no schema in Avro: %w; use WithSchema", reflect.TypeFor[T](), err))}
	}
	return WithSchema[T](r, own.String())
}

// WithSchema is like Of, with the text of a schema that has no references. T may be any type that fits the schema, including
// map[string]any.
func WithSchema[T any](r registered.Registry, text string) serde.Serde[T] {
	parsed, err := language.Language{}.Parse(text, nil)
	if err != nil {
		return &codec[T]{unusable: registered.Unusable(fmt.Errorf("the schema of %s is no Avro: %w", reflect.TypeFor[T](), err))}
	}
	own := parsed.(*language.Schema)
	c := &codec[T]{parsed: own, own: layout{Schema: own.Compiled, bare: isBytes(own.Compiled)}}
	c.writer.Register = func(ctx context.Context, subject string) (schema.Version, error) {
		return r.Register(ctx, subject, schema.Schema{Type: schema.Avro, Text: parsed.Text()})
	}
	c.reader.Registry, c.reader.Type, c.reader.Prepare = r, schema.Avro, c.resolve
	return c
}

type codec[T any] struct {
	unusable error
	parsed   *language.Schema
	own      layout
	writer   registered.Writer
	reader   registered.Reader[layout]
}

// layout is how a payload is laid out.
type layout struct {
	*avro.Schema
	bare bool // the schema is "bytes", which other serializers write without their length

	otherDecimals bool // their precision or scale differs from the serde's own schema
}

func isBytes(s *avro.Schema) bool { return string(s.Canonical()) == `"bytes"` }

func (c *codec[T]) resolve(s schema.Schema, find func(schema.Reference) (schema.Schema, error)) (layout, error) {
	parsed, err := schema.Parse(language.Language{}, s, find)
	if err != nil {
		return layout{}, err
	}
	writer := parsed.(*language.Schema)
	resolved, otherDecimals, err := c.parsed.Resolve(writer)
	return layout{resolved, isBytes(writer.Compiled), otherDecimals}, err
}

// rescaled encodes a payload again with the serde's own schema, so that a decimal that T holds as bytes also has the right scale.
func (c *codec[T]) rescaled(written layout, b []byte) ([]byte, error) {
	var v any
	if rest, err := written.Decode(b, &v, avro.TaggedUnions()); err != nil || len(rest) > 0 {
		return nil, misfit[T]("decode", err)
	}
	b, err := c.own.AppendEncode(nil, &v)
	if err != nil {
		return nil, fault.New(fault.InvalidRecord, "decode %s as Avro: a decimal has more digits than the schema of the reader holds",
			reflect.TypeFor[T]()).WithHint("give it the precision and the scale of the newest version")
	}
	return b, nil
}

func (*codec[T]) Format() string { return "avro" }

func (*codec[T]) IsNull(v T) bool { return registered.IsNil(v) }

func (c *codec[T]) Append(dst []byte, info serde.Info, v T) ([]byte, error) {
	if c.unusable != nil {
		return dst, c.unusable
	}
	b, err := c.writer.AppendHeader(dst, info)
	if err != nil {
		return dst, err
	}
	payload := len(b)
	if b, err = c.own.AppendEncode(b, &v); err != nil {
		return dst, misfit[T]("encode", err)
	}
	if c.own.bare {
		_, n := binary.Varint(b[payload:])
		b = slices.Delete(b, payload, payload+n)
	}
	return b, nil
}

func (c *codec[T]) Decode(b []byte, _ serde.Info) (v T, err error) {
	if c.unusable != nil {
		return v, c.unusable
	}
	written, b, err := c.reader.Open(b)
	if err != nil {
		return v, err
	}
	if written.bare {
		b = append(binary.AppendVarint(nil, int64(len(b))), b...)
	}
	if written.otherDecimals {
		if b, err = c.rescaled(written, b); err != nil {
			return v, err
		}
		written = c.own
	}
	if b, err = written.Decode(b, &v); err != nil || len(b) > 0 {
		var none T
		return none, misfit[T]("decode", err)
	}
	return v, nil
}

// misfit names the field, and omits the library's message, which may quote the value.
func misfit[T any](verb string, err error) error {
	why := "it does not fit its schema"
	if e, ok := errors.AsType[*avro.SemanticError](err); ok {
		why = fmt.Sprintf("the field %q does not fit, which is %s in the schema and %v in Go", e.Field, e.AvroType, e.GoType)
	}
	if _, ok := errors.AsType[*avro.ShortBufferError](err); ok {
		why = "it ends too early"
	}
	return fault.New(fault.InvalidRecord, "%s %s as Avro: %s", verb, reflect.TypeFor[T](), why)
}
