package jsonschema

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"

	js "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	language "github.com/millstream-io/millstream/state/schema/jsonschema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// Of returns a serde that writes T as encoding/json does, and validates it against the text of a schema. The schema has no
// references; if it is invalid, the first record fails with serde.ErrUnusable. Records that are read are not validated.
func Of[T any](r registered.Registry, text string) serde.Serde[T] {
	c := &codec[T]{payload: serde.JSON[T]()}
	parsed, err := language.Language{}.Parse(text, nil)
	if err != nil {
		c.unusable = registered.Unusable(fmt.Errorf("the schema of %s is no JSON Schema: %w", reflect.TypeFor[T](), err))
		return c
	}
	c.own = parsed.(*language.Schema).Compiled
	c.writer.Register = func(ctx context.Context, subject string) (schema.Version, error) {
		return r.Register(ctx, subject, schema.Schema{Type: schema.JSON, Text: parsed.Text()})
	}
	c.reader.Registry, c.reader.Type = r, schema.JSON
	return c
}

type codec[T any] struct {
	unusable error
	payload  serde.Serde[T]
	own      *js.Schema
	writer   registered.Writer
	reader   registered.Reader[struct{}]
}

func (*codec[T]) Format() string { return "json-sr" }

func (*codec[T]) IsNull(v T) bool { return registered.IsNil(v) }

func (c *codec[T]) Append(dst []byte, info serde.Info, v T) ([]byte, error) {
	if c.unusable != nil {
		return dst, c.unusable
	}
	b, err := c.writer.AppendHeader(dst, info)
	payload := len(b)
	if err == nil {
		b, err = c.payload.Append(b, info, v)
	}
	if err == nil {
		err = c.validate(b[payload:])
	}
	if err != nil {
		return dst, err
	}
	return b, nil
}

// validate names the violated rule, and omits the library's message, which quotes the value.
func (c *codec[T]) validate(text []byte) error {
	tree, err := js.UnmarshalJSON(bytes.NewReader(text))
	if err == nil {
		err = c.own.Validate(tree)
	}
	e, ok := errors.AsType[*js.ValidationError](err)
	if !ok {
		return err
	}
	for len(e.Causes) == 1 || len(e.Causes) > 0 && len(e.ErrorKind.KeywordPath()) == 0 {
		e = e.Causes[0]
	}
	_, place, _ := strings.Cut(e.SchemaURL, "#")
	return fault.New(fault.InvalidRecord, "encode %s as JSON: it breaks the rule %s/%s of its schema", reflect.TypeFor[T](),
		place, strings.Join(e.ErrorKind.KeywordPath(), "/"))
}

func (c *codec[T]) Decode(b []byte, info serde.Info) (none T, err error) {
	if c.unusable != nil {
		return none, c.unusable
	}
	if _, b, err = c.reader.Open(b); err != nil {
		return none, err
	}
	return c.payload.Decode(b, info)
}
