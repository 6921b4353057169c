package convert

import (
	"bytes"
	"fmt"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	// The schema cache is cleared when it reaches this many schemas, or this many bytes of schema text.
	maxSchemas, maxSchemaBytes = 1000, 8 << 20
	// maxRecent is the number of recent envelope prefixes that a record is compared with before its schema is parsed.
	maxRecent = 8

	beforeSchema, beforePayload = `{"schema":`, `,"payload":`
)

// jsonFormat returns a JSON format. kafkas is the default of the settings whose defaults in Kafka surprise users.
func jsonFormat(name, doc, kafkas string, aliases ...string) connect.Format {
	return connect.Format{
		Name: name, Aliases: aliases, Doc: doc,
		Keys: []connect.Key{
			{Name: "schemas.enable", Type: connect.Bool, Default: kafkas, Doc: `each value is in an envelope {"schema":…,"payload":…}`},
			{Name: "decimal.format", Default: "base64", Choices: []string{"base64", "numeric"}, Doc: "how decimals are written in an envelope"},
			{Name: "replace.null.with.default", Type: connect.Bool, Default: kafkas, Doc: "in an envelope, null is the default of its field"},
		},
		New: func(c connect.Config, isKey bool) (connect.Converter, []connect.Problem) {
			if !c.Bool("schemas.enable") {
				return &plain{isKey: isKey}, nil
			}
			payload := typed.Payload{Numeric: c["decimal.format"] == "numeric", Defaults: c.Bool("replace.null.with.default")}
			return &envelope{payload: payload, isKey: isKey}, nil
		},
	}
}

// plain is JSON without an envelope.
type plain struct {
	isKey bool

	model any // a recent tree, which the next ones probably resemble
	uses  int // of the model
}

// A model is parsed on its own, so it keeps only one record in memory, and no caller can change it.
const modelUses, maxModelBytes = 128, 16 << 10

func (p *plain) parse(b []byte) (any, error) {
	if p.uses++; p.uses >= modelUses && len(b) <= maxModelBytes {
		p.model, _ = data.ParseJSON(b) // the error follows
		p.uses = 0
	}
	return data.ParseJSONLike(b, p.model)
}

func (*plain) Append(dst []byte, _ string, v data.Value) ([]byte, error) {
	return data.AppendJSON(dst, v), nil
}

func (p *plain) Decode(_ string, b []byte) (data.Value, error) {
	tree, err := p.parse(b)
	if err != nil {
		return data.Value{}, fmt.Errorf("%w; %s", err, Advice(b, p.isKey))
	}
	return data.Value{Tree: tree}, nil
}

// envelope is JSON with the schema beside each value.
type envelope struct {
	payload typed.Payload
	isKey   bool

	written memory[*data.Schema, []byte] // the prefix before the payload
	read    memory[string, *data.Schema] // by that prefix; equal schemas share one address, which downstream caches need
	recent  []beginning
}

type beginning struct {
	text   []byte
	schema *data.Schema
}

// memory is a bounded cache. Its zero value is empty.
type memory[K comparable, V any] struct {
	known map[K]V
	bytes int
}

func (m *memory[K, V]) put(k K, v V, size int) {
	m.bytes += size
	if m.known == nil || len(m.known) >= maxSchemas || m.bytes > maxSchemaBytes {
		m.known, m.bytes = map[K]V{}, size
	}
	m.known[k] = v
}

func (e *envelope) Append(dst []byte, _ string, v data.Value) (_ []byte, err error) {
	if v.Schema == nil {
		return append(data.AppendJSON(append(dst, beforeSchema+"null"+beforePayload...), v), '}'), nil
	}
	begin, ok := e.written.known[v.Schema]
	if !ok {
		if begin, err = e.payload.AppendSchema([]byte(beforeSchema), v.Schema); err != nil {
			return dst, fmt.Errorf("write the schema of an envelope: %w", err)
		}
		begin = append(begin, beforePayload...)
		e.written.put(v.Schema, begin, len(begin))
	}
	b, err := e.payload.Append(append(dst, begin...), v.Schema, v.Tree)
	if err != nil {
		return dst, err
	}
	return append(b, '}'), nil
}

func (e *envelope) Decode(topic string, b []byte) (data.Value, error) {
	if v, ok := e.likeRecent(b); ok {
		return v, nil
	}
	v, err := (&plain{isKey: e.isKey}).Decode(topic, b)
	if err != nil {
		return v, err
	}
	if !isEnvelope(v.Tree) {
		return data.Value{}, fmt.Errorf(`it is JSON, but no envelope with just "schema" and "payload": set %s.schemas.enable=false`,
			Setting(e.isKey))
	}
	return e.open(v.Tree.(data.Object), len(b))
}

// likeRecent parses only the payload of an envelope that has the same prefix as a recent one. Most of an envelope is its schema.
func (e *envelope) likeRecent(b []byte) (data.Value, bool) {
	for _, r := range e.recent {
		if rest, ok := bytes.CutPrefix(b, r.text); ok && bytes.HasSuffix(rest, []byte("}")) {
			tree, err := data.ParseJSON(rest[:len(rest)-1])
			if err == nil {
				tree, err = e.payload.Read(r.schema, tree, new(typed.BudgetOf(len(b))))
			}
			return data.Value{Schema: r.schema, Tree: tree}, err == nil
		}
	}
	return data.Value{}, false
}

func isEnvelope(tree any) bool {
	o, _ := tree.(data.Object)
	if len(o) != 2 {
		return false
	}
	schema, hasSchema := o.Get("schema")
	_, hasPayload := o.Get("payload")
	described, _ := schema.(data.Object)
	return hasSchema && hasPayload && (schema == nil || typed.Get[string](described, "type") != "")
}

func (e *envelope) open(o data.Object, size int) (v data.Value, err error) {
	described, payload := typed.Get[any](o, "schema"), typed.Get[any](o, "payload")
	if described == nil {
		return data.Value{Tree: payload}, nil
	}
	budget := typed.BudgetOf(size)
	begin := append(data.AppendJSON([]byte(beforeSchema), data.Value{Tree: described}), beforePayload...)
	v.Schema = e.read.known[string(begin)]
	if v.Schema == nil {
		// The schema is parsed again on its own, because names that are substrings of the record would keep the whole record in
		// memory.
		if described, err = data.ParseJSON(begin[len(beforeSchema) : len(begin)-len(beforePayload)]); err == nil {
			v.Schema, err = typed.ReadSchema(described, &budget)
		}
		if err != nil {
			return data.Value{}, fmt.Errorf("the schema of its envelope: %w; %s=json takes it as plain JSON", err, Setting(e.isKey))
		}
		e.read.put(string(begin), v.Schema, len(begin))
	}
	if len(e.recent) == 0 || e.recent[0].schema != v.Schema {
		e.recent = append([]beginning{{begin, v.Schema}}, e.recent[:min(len(e.recent), maxRecent-1)]...)
	}
	if v.Tree, err = e.payload.Read(v.Schema, payload, &budget); err != nil {
		return data.Value{}, fmt.Errorf("the payload of its envelope: %w", err)
	}
	return v, nil
}
