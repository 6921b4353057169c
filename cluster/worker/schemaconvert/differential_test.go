package schemaconvert_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/avro"
	"github.com/millstream-io/millstream/state/schema/protobuf"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/format"
	sqlrow "github.com/millstream-io/millstream/topology/sql/row"
)

// canonical prints a value in one way, whichever codec has decoded it. Null fields are omitted, and a union is its branch.
func canonical(v any) string {
	switch v := v.(type) {
	case map[string]any:
		var fields []string
		for _, name := range slices.Sorted(maps.Keys(v)) {
			if v[name] != nil && (name == "int" || name == "long") {
				return canonical(v[name])
			} else if v[name] != nil || len(name) != 1 {
				fields = append(fields, fmt.Sprintf("%q:%s", name, canonical(v[name])))
			}
		}
		return "{" + strings.Join(fields, ",") + "}"
	case []any:
		text := "["
		for _, element := range v {
			text += canonical(element) + ","
		}
		return text + "]"
	case float32:
		return canonical(float64(v))
	case time.Duration:
		return canonical(time.Unix(0, int64(v)))
	case time.Time:
		return canonical(v.UTC().Format(time.RFC3339Nano))
	case data.Decimal:
		exact, _ := new(big.Rat).SetString(v.String())
		return canonical(exact)
	case *big.Rat:
		return v.RatString()
	case string:
		return fmt.Sprintf("%q", v)
	}
	return fmt.Sprint(v)
}

func fromSQL(t sqlrow.Type, v sqlrow.Value) any {
	if !v.Set {
		return nil
	}
	fields := map[string]any{}
	switch t.Kind {
	case sqlrow.Struct:
		for i, part := range v.Parts() {
			fields[t.Fields[i].Name] = fromSQL(t.Fields[i].Type, part)
		}
		return fields
	case sqlrow.Map:
		for entry := range slices.Chunk(v.Parts(), 2) {
			fields[entry[0].Text] = fromSQL(*t.Element, entry[1])
		}
		return fields
	case sqlrow.Array:
		var elements []any
		for _, part := range v.Parts() {
			elements = append(elements, fromSQL(*t.Element, part))
		}
		return elements
	}
	exact, _ := data.ParseDecimal(v.Text)
	return map[sqlrow.Kind]any{
		sqlrow.Boolean: v.True(), sqlrow.Int: v.Int(), sqlrow.BigInt: v.Int(), sqlrow.Double: v.Float(), sqlrow.Decimal: exact,
		sqlrow.Varchar: v.Text, sqlrow.Bytes: []byte(v.Text), sqlrow.Date: time.Unix(v.Int()*24*60*60, 0),
		sqlrow.Time: time.UnixMilli(v.Int()), sqlrow.Timestamp: time.UnixMilli(v.Int()),
	}[t.Kind]
}

func fromMessage(m protoreflect.Message) any {
	fields, declared := map[string]any{}, m.Descriptor().Fields()
	for i := range declared.Len() {
		f := declared.Get(i)
		switch name, v := string(f.Name()), m.Get(f); {
		case f.IsMap():
			entries := map[string]any{}
			for key, value := range v.Map().Range {
				entries[key.String()] = fromField(f.MapValue(), value)
			}
			fields[name] = entries
		case f.IsList():
			elements := make([]any, v.List().Len())
			for i := range elements {
				elements[i] = fromField(f, v.List().Get(i))
			}
			fields[name] = elements
		case m.Has(f) || !f.HasPresence():
			fields[name] = fromField(f, v)
		}
	}
	switch m.Descriptor().Name() {
	case "Timestamp":
		return time.Unix(fields["seconds"].(int64), int64(fields["nanos"].(int32)))
	case "Decimal":
		exact, _ := typed.Scaled(fields["value"].([]byte), int(fields["scale"].(int32)))
		return exact
	}
	return fields
}

func fromField(f protoreflect.FieldDescriptor, v protoreflect.Value) any {
	switch {
	case f.Message() != nil:
		return fromMessage(v.Message())
	case f.Enum() != nil:
		return string(f.Enum().Values().ByNumber(v.Enum()).Name())
	}
	return v.Interface()
}

// codec decodes a record of a topic, and encodes the decoded value again for the topic that has the codec's name.
type codec struct {
	name      string
	transcode func(topic string, record []byte) (value any, encoded []byte, err error)
}

func libraryCodec(t *testing.T, r *registry, kind schema.Type) codec {
	parsed := map[string]schema.Parsed{}
	return codec{"library", func(topic string, record []byte) (value any, _ []byte, err error) {
		if parsed[topic] == nil {
			parsed[topic] = parseNewest(t, r, topic)
		}
		if kind == schema.Avro {
			rest, err := parsed[topic].(*avro.Schema).Compiled.Decode(record[5:], &value)
			if len(rest) > 0 {
				err = errors.New("bytes remain")
			}
			return value, nil, err
		}
		m := dynamicpb.NewMessage(parsed[topic].(*protobuf.Schema).File.Messages().Get(0))
		if err := proto.Unmarshal(record[6:], m); err != nil {
			return nil, nil, err
		}
		return fromMessage(m), nil, nil
	}}
}

func parseNewest(t *testing.T, r *registry, topic string) schema.Parsed {
	v, err := r.Version(t.Context(), topic+"-value", schema.Latest, schema.NotDeleted)
	language := map[schema.Type]schema.Language{schema.Avro: avro.Language{}, schema.Protobuf: protobuf.Language{}}[v.Type]
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := language.Parse(v.Text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return parsed
}

func connectCodec(t *testing.T, r *registry, kind schema.Type) codec {
	c := r.converter(t, strings.ToLower(string(kind)))
	return codec{"connect", func(topic string, record []byte) (_ any, encoded []byte, err error) {
		v, err := c.Decode(topic, record)
		if err == nil && topic == "t" {
			encoded, err = c.Append(nil, "connect", v)
		}
		return data.ToGo(v), encoded, err
	}}
}

func sqlCodec(t *testing.T, r *registry, kind schema.Type) codec {
	f := schemaformat.All(r)[string(kind)].(format.Registered)
	specs, readers := map[string]format.Spec{}, map[string]format.Reader{}
	var write format.Writer
	return codec{"sql", func(topic string, record []byte) (_ any, encoded []byte, err error) {
		if readers[topic] == nil {
			if specs[topic], _, err = f.Lookup(t.Context(), topic, false); err != nil {
				return nil, nil, err
			}
			if readers[topic], err = f.Reader(specs[topic], format.AllSlots(len(specs[topic].Columns))); err != nil {
				return nil, nil, err
			}
		}
		columns := specs[topic].Columns
		values := make(sqlrow.Row, len(columns))
		if err = readers[topic](record, values); err == nil && write == nil {
			write, err = f.Writer(format.Spec{Topic: "sql", Columns: columns})
		}
		if err == nil && topic == "t" {
			encoded, err = write(nil, values)
		}
		return fromSQL(sqlrow.Type{Kind: sqlrow.Struct, Fields: columns}, sqlrow.Pack(values...)), encoded, err
	}}
}

// trial is a random schema in the topic t, with records that the library has encoded.
type trial struct {
	text    string
	records [][]byte
	values  []string // canonical
	codecs  []codec
}

func newTrial(t *testing.T, kind schema.Type, seed uint64) trial {
	g, r := &generator{Rand: rand.New(rand.NewPCG(seed, 1))}, newRegistry()
	source := g.avroRecord(2)
	if kind == schema.Protobuf {
		source.text = g.protobufFile()
	}
	tr := trial{text: source.text, codecs: []codec{libraryCodec(t, r, kind), sqlCodec(t, r, kind), connectCodec(t, r, kind)}}
	header, parsed := foreign{text: source.text}.record(t, r, kind), parseNewest(t, r, "t")
	for range 5 {
		var value any
		var record []byte
		var err error
		if kind == schema.Avro {
			value = source.value()
			record, err = parsed.(*avro.Schema).Compiled.AppendEncode(slices.Clone(header), value)
		} else {
			m := dynamicpb.NewMessage(parsed.(*protobuf.Schema).File.Messages().Get(0))
			g.fill(m)
			value = fromMessage(m)
			record, err = proto.MarshalOptions{Deterministic: true}.MarshalAppend(binary.AppendVarint(slices.Clone(header), 0), m)
		}
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		tr.records, tr.values = append(tr.records, record), append(tr.values, canonical(value))
	}
	return tr
}

// check has every codec decode a record, and then what each of them has encoded of it.
func (tr trial) check(topic string, record []byte, want string) error {
	for _, c := range tr.codecs {
		value, encoded, err := c.transcode(topic, record)
		if err != nil {
			return fmt.Errorf("%s with %x of the topic %s: %w", c.name, record, topic, err)
		}
		if got := canonical(value); got != want {
			return fmt.Errorf("%s decodes %x of the topic %s as\n%s, want\n%s", c.name, record, topic, got, want)
		}
		if encoded != nil {
			if err := tr.check(c.name, encoded, want); err != nil {
				return err
			}
		}
	}
	return nil
}

func (tr trial) run() error {
	for i, record := range tr.records {
		if err := tr.check("t", record, tr.values[i]); err != nil {
			return fmt.Errorf("%s\n%w", tr.text, err)
		}
	}
	return nil
}

var binaryKinds = []schema.Type{schema.Avro, schema.Protobuf}

// Goal: the libraries, SQL's codecs and Connect's converters agree on Avro and Protobuf. Method: seeded schemas and values; each of
// the three decodes what each of the three has encoded.
func TestCodecsAgree(t *testing.T) {
	for _, kind := range binaryKinds {
		for seed := range uint64(25) {
			if err := newTrial(t, kind, seed).run(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
	}
}

// Goal: the comparison finds a codec that silently returns a wrong value. Method: as negative controls, each codec in turn repeats
// its first decoded value, or its first encoded record.
func TestCodecsAgreeControl(t *testing.T) {
	for _, kind := range binaryKinds {
		for _, fault := range []struct {
			codec   int
			encoder bool
		}{{0, false}, {1, false}, {2, false}, {1, true}, {2, true}} {
			tr := newTrial(t, kind, 1)
			sound := tr.codecs[fault.codec].transcode
			tr.codecs[fault.codec].transcode = func(topic string, record []byte) (any, []byte, error) {
				firstValue, firstEncoded, _ := sound("t", tr.records[0])
				value, encoded, err := sound(topic, record)
				if fault.encoder && encoded != nil {
					encoded = firstEncoded
				} else if !fault.encoder {
					value = firstValue
				}
				return value, encoded, err
			}
			if err := tr.run(); err == nil || !strings.Contains(err.Error(), "decodes") {
				t.Errorf("%s with the fault %v: %v", kind, fault, err)
			}
		}
	}
}

// Goal: the codecs agree for any seed, and no payload makes SQL's or Connect's panic. Method: fuzzing of the seed and the payload.
func FuzzCodecsAgree(f *testing.F) {
	f.Add(uint64(1), []byte("\x00\x02\x02\x00"))
	f.Add(uint64(2), []byte("\xfe\xff\xff\xff\x0f"))
	f.Fuzz(func(t *testing.T, seed uint64, payload []byte) {
		tr := newTrial(t, binaryKinds[seed%2], seed)
		if err := tr.run(); err != nil {
			t.Fatal(err)
		}
		for _, c := range tr.codecs[1:] {
			_, _, _ = c.transcode("t", append(tr.records[0][:5:5], payload...))
		}
	})
}
