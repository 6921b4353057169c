package schemaconvert

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// ownName is the Protobuf package, and the Avro namespace, of types without their own.
const ownName = "millstream.connect"

type finder = func(schema.Reference) (schema.Schema, error)

type language struct {
	name, class, doc string
	kind             schema.Type
	// numbered means that fields are identified by position, so a schema must extend the previous version.
	numbered bool

	derive     func(s *data.Schema) (string, error)
	newEncoder func(s *data.Schema, derived string) (encoder, error)
	parse      func(s schema.Schema, find finder, c cuts) (layout, error)
}

// encoder appends the payload of a tree: the bytes that follow the schema ID.
type encoder func(dst []byte, tree any) ([]byte, error)

// layout is a parsed schema from the registry.
type layout struct {
	root   *data.Schema // the schema that the next version may extend; nil: none
	decode func(payload []byte) (data.Value, error)
}

var languages = []language{
	{
		name: "avro", class: "avro.AvroConverter", doc: "Avro", kind: schema.Avro,
		derive: deriveAvro, newEncoder: newAvroEncoder, parse: parseAvro,
	},
	{
		name: "protobuf", class: "protobuf.ProtobufConverter", doc: "Protobuf", kind: schema.Protobuf, numbered: true,
		derive: deriveProtobuf, newEncoder: newProtobufEncoder, parse: parseProtobuf,
	},
	{
		name: "json-schema", class: "json.JsonSchemaConverter", doc: "JSON", kind: schema.JSON,
		derive: deriveJSON, newEncoder: newJSONEncoder, parse: parseJSON,
	},
}

// All returns the formats avro, protobuf and json-schema, and an auto that reads them. r is not called before the first record.
// If r has a method CutRecursion(), values of Avro and Protobuf keep a recursive schema, whose recursive parts become JSON.
func All(r registered.Registry) []connect.Format {
	var all []connect.Format
	for _, l := range languages {
		all = append(all, connect.Format{
			Name: l.name, Aliases: []string{"io.confluent.connect." + l.class, l.class[strings.IndexByte(l.class, '.')+1:]},
			Doc: l.doc + " with its schema in the registry of the cluster.",
			New: func(c connect.Config, isKey bool) (connect.Converter, []connect.Problem) {
				if problems := unsupportedSettings(c); problems != nil {
					return nil, problems
				}
				return converter{&writer{language: l, registry: r, isKey: isKey}, newReader(r, l.kind, isKey)}, nil
			},
		})
	}
	return append(all, Auto(r))
}

// Auto returns the format auto, which also reads the schemas of r.
func Auto(r registered.Registry) connect.Format {
	return convert.Auto(func(isKey bool) convert.Decoder { return newReader(r, "", isKey).Decode })
}

// Decoder returns the decoder for the payloads of a schema, which are the bytes after the schema ID. find resolves the schema's
// references before Decoder returns. The decoder is not safe for concurrent use.
func Decoder(s schema.Schema, find func(schema.Reference) (schema.Schema, error)) (func(payload []byte) (data.Value, error), error) {
	for _, l := range languages {
		if l.kind == cmp.Or(s.Type, schema.Avro) {
			parsed, err := l.parse(s, find, nil)
			return parsed.decode, err
		}
	}
	return nil, schema.Refuse(schema.InvalidSchema, "no converter reads a schema of the type %.40q", s.Type)
}

// unsupportedSettings rejects the unsupported settings of Confluent's converters, with which users would get something else than they ask
// for.
func unsupportedSettings(c connect.Config) (problems []connect.Problem) {
	const strategy = "io.confluent.kafka.serializers.subject.TopicNameStrategy"
	for _, s := range []struct{ key, usual, why string }{
		{"schema.registry.url", "", "schemas are in the registry of this cluster"},
		{"auto.register.schemas", "true", "a schema is registered before its first record"},
		{"use.latest.version", "false", "a value is written with the schema that it has"},
		{"key.subject.name.strategy", strategy, "the subject is TOPIC-key"},
		{"value.subject.name.strategy", strategy, "the subject is TOPIC-value"},
	} {
		if v := strings.TrimSpace(c[s.key]); v != "" && !strings.EqualFold(v, s.usual) {
			problems = append(problems, connect.Problem{Key: s.key, Message: "cannot be chosen: " + s.why + "; leave it out"})
		}
	}
	return problems
}

type converter struct {
	*writer
	*reader
}

type reader struct {
	layouts registered.Reader[layout]
	isKey   bool
}

// newReader reads schemas of one kind, or with "" of all.
func newReader(registry registered.Registry, kind schema.Type, isKey bool) *reader {
	r := &reader{isKey: isKey}
	r.layouts.Registry = registry
	r.layouts.Prepare = func(s schema.Schema, find finder) (l layout, err error) {
		err = fmt.Errorf("no converter reads a schema of the type %s", s.Type)
		for _, known := range languages {
			if known.kind == s.Type && (kind == "" || kind == s.Type) {
				l, err = known.parse(s, find, cutsFor(registry))
			} else if known.kind == s.Type {
				err = fmt.Errorf("its schema is %s, not %s: set %s=%s", s.Type, kind, convert.Setting(isKey), known.name)
			}
		}
		if err == nil || isRegistryError(err) || schema.CodeOf(err).Status() == http.StatusNotFound {
			return l, err
		}
		return failingLayout(err), nil
	}
	return r
}

// failingLayout returns a layout that fails with err, so that the error is cached and the next record needs no registry call.
func failingLayout(err error) layout {
	return layout{decode: func([]byte) (data.Value, error) { return data.Value{}, err }}
}

func isRegistryError(err error) bool {
	return errors.Is(err, serde.ErrUnavailable) || errors.Is(err, serde.ErrUnusable)
}

func (r *reader) Decode(_ string, b []byte) (data.Value, error) {
	if !convert.HasSchemaID(b) {
		return data.Value{}, fmt.Errorf("it does not begin with a zero and the id of a schema; %s", convert.Advice(b, r.isKey))
	}
	l, payload, err := r.layouts.Open(b)
	switch {
	case isRegistryError(err):
		return data.Value{}, err
	case err != nil:
		return data.Value{}, fmt.Errorf("%w; import that schema, or if these bytes only begin like an id set %s=bytes, long or the like",
			err, convert.Setting(r.isKey))
	}
	return l.decode(payload)
}

// The bounds of a schema that is passed on with its values, and of a schema that is written, whose text is up to four times as
// deep.
const (
	maxReadDepth, maxReadParts   = data.MaxDepth / 2, 100_000
	maxWriteDepth, maxWriteParts = 30, 10_000
)

var (
	errDeep    = fmt.Errorf("it is nested more than %d deep", data.MaxDepth)
	errDamaged = errors.New("the bytes are not what the schema says")
)

// within reports whether s is complete, and within bounds when it is expanded. It decrements parts.
func within(s *data.Schema, depth int, parts *int) bool {
	*parts--
	if s == nil || depth < 0 || *parts < 0 || s.Type < data.TypeInt8 || s.Type > data.TypeStruct {
		return false
	}
	for _, f := range s.Fields {
		if !within(f.Schema, depth-1, parts) {
			return false
		}
	}
	return (s.Type != data.TypeMap || within(s.Key, depth-1, parts)) &&
		(s.Type != data.TypeMap && s.Type != data.TypeArray || within(s.Element, depth-1, parts))
}

func isFinite(s *data.Schema) bool { return within(s, maxReadDepth, new(maxReadParts)) }

// withoutSchema converts a freshly decoded tree, in place, to one that means the same without its schema.
func withoutSchema(v data.Value) any {
	switch tree := v.Tree.(type) {
	case data.Object:
		for i := range tree {
			tree[i].Value = withoutSchema(v.Member(i))
		}
	case []any:
		for i := range tree {
			tree[i] = withoutSchema(v.Element(tree[i]))
		}
	case data.Map:
		for i, e := range tree {
			tree[i] = data.Entry{Key: withoutSchema(data.Value{Schema: v.Schema.Key, Tree: e.Key}), Value: withoutSchema(v.Element(e.Value))}
		}
	default:
		if _, isTime := v.Time(); isTime {
			return string(data.AppendText(nil, v))
		}
	}
	return v.Tree
}

// decodedValue returns a freshly decoded value, with its schema if that is finite or can be cut.
func (c cuts) decodedValue(s *data.Schema, finite bool, tree any, err error) (data.Value, error) {
	switch v := (data.Value{Schema: s, Tree: tree}); {
	case err != nil:
		return data.Value{}, fmt.Errorf("it was not written with the schema that it names: %w", err)
	case finite:
		return v, nil
	case c != nil:
		return c.value(v), nil
	default:
		return data.Value{Tree: withoutSchema(v)}, nil
	}
}
