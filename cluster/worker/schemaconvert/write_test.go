package schemaconvert_test

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// registry counts what it is asked, and may be away.
type registry struct {
	registered.Registry
	asked int
	away  bool
}

func newRegistry() *registry { return &registry{Registry: registered.InMemory(languages.All())} }

func (r *registry) Register(ctx context.Context, subject string, s schema.Schema) (schema.Version, error) {
	if r.asked++; r.away {
		return schema.Version{}, errors.New("away")
	}
	return r.Registry.Register(ctx, subject, s)
}

func (r *registry) Schema(ctx context.Context, id schema.ID) (schema.Schema, error) {
	if r.asked++; r.away {
		return schema.Schema{}, errors.New("away")
	}
	return r.Registry.Schema(ctx, id)
}

func (r *registry) converter(t testing.TB, name string) connect.Converter {
	t.Helper()
	all := schemaconvert.All(r)
	c, problems := all[slices.IndexFunc(all, func(f connect.Format) bool { return f.Name == name })].New(nil, false)
	if problems != nil {
		t.Fatal(problems)
	}
	return c
}

func eachLanguage(t *testing.T, test func(t *testing.T, r *registry, name string)) {
	for _, name := range []string{"avro", "protobuf", "json-schema"} {
		t.Run(name, func(t *testing.T) { test(t, newRegistry(), name) })
	}
}

func schemaText(s *data.Schema) string {
	text, _ := typed.Payload{}.AppendSchema(nil, s)
	return string(text)
}

// Goal: every schema and value come back as they were, whatever their names, and damage is no panic. Method: random ones, each in a
// topic of its own, read by auto; then cut, and with a byte changed.
func TestRoundTrip(t *testing.T) {
	integration.Slow(t)
	eachLanguage(t, func(t *testing.T, reg *registry, name string) {
		c, auto, r := reg.converter(t, name), reg.converter(t, "auto"), rand.New(rand.NewPCG(5, 6))
		for i := range 200 {
			s := connecttest.RandomSchema(r, 3)
			s.Optional = false
			for range 5 {
				v := data.Value{Schema: s, Tree: connecttest.RandomTree(r, s)}
				b, err := c.Append(nil, fmt.Sprint(i), v)
				if err != nil {
					t.Fatalf("%s: %v", schemaText(s), err)
				}
				got, err := auto.Decode("", b)
				if err != nil || !reflect.DeepEqual(got, v) {
					t.Fatalf("%v\nwrote %s %s\nread  %s %s", err, schemaText(s), data.AppendJSON(nil, v),
						schemaText(got.Schema), data.AppendJSON(nil, got))
				}
				if len(b) > 5 {
					_, _ = auto.Decode("", b[:5+r.IntN(len(b)-5)])
					b[5+r.IntN(len(b)-5)] = byte(r.Uint32())
					_, _ = auto.Decode("", b)
				}
			}
		}
	})
}

// row is a struct of columns that are not optional, from names and values in turn.
func row(pairs ...any) data.Value {
	s, o := &data.Schema{Type: data.TypeStruct, Name: "shop.orders.Value"}, data.Object{}
	for i := 0; i < len(pairs); i += 2 {
		t := map[string]data.Type{"int32": data.TypeInt32, "int64": data.TypeInt64, "string": data.TypeString}[fmt.Sprintf("%T", pairs[i+1])]
		s.Fields = append(s.Fields, data.Field{Name: pairs[i].(string), Schema: &data.Schema{Type: t}})
		o = append(o, data.Member{Name: pairs[i].(string), Value: pairs[i+1]})
	}
	return data.Value{Schema: s, Tree: o}
}

// through writes and reads a value, and tells the id and the members that are not null.
func through(c connect.Converter, v data.Value) (string, error) {
	b, err := c.Append(nil, "t", v)
	if err != nil {
		return "", err
	}
	if v, err = c.Decode("t", b); err != nil {
		return "", err
	}
	o := slices.DeleteFunc(v.Tree.(data.Object), func(m data.Member) bool { return m.Value == nil })
	slices.SortFunc(o, func(a, b data.Member) int { return strings.Compare(a.Name, b.Name) })
	return fmt.Sprintf("%d %s", binary.BigEndian.Uint32(b[1:]), data.AppendJSON(nil, data.Value{Tree: o})), nil
}

// Goal: columns that come and go are new versions which the registry takes, and a change of type is rejected by name. Method: the
// rows of a table that is altered, each by a new converter as after a restart, at the registry's usual level.
func TestColumnsChange(t *testing.T) {
	eachLanguage(t, func(t *testing.T, r *registry, name string) {
		for _, step := range []struct {
			row  data.Value
			want string
		}{
			{row("id", int32(1), "name", "a"), `1 {"id":1,"name":"a"}`},
			{row("id", int32(2), "e-mail", "e", "name", "b"), `2 {"e-mail":"e","id":2,"name":"b"}`},
			{row("id", int32(2), "e-mail", "e", "name", "b"), `2 {"e-mail":"e","id":2,"name":"b"}`},
			{row("id", int32(1), "name", "a"), ` {"id":1,"name":"a"}`},
			{row("id", int64(1<<40), "e-mail", "f"), `3 {"e-mail":"f","id":1099511627776}`},
			{row("id", int32(4), "e-mail", "g", "age", int32(7)), `4 {"age":7,"e-mail":"g","id":4}`},
		} {
			if got, err := through(r.converter(t, name), step.row); err != nil || !strings.HasSuffix(got, step.want) {
				t.Fatalf("got %s, %v; want %s", got, err, step.want)
			}
		}
		_, err := through(r.converter(t, name), row("id", int64(5), "age", "old"))
		if !errors.Is(err, serde.ErrUnusable) || !strings.Contains(err.Error(), "age") {
			t.Errorf("a number that has become text: %v", err)
		}
	})
}

// Goal: values without a schema get one that grows with them, and one that does not fit costs only itself. Method: lines of JSON.
func TestWithoutSchema(t *testing.T) {
	eachLanguage(t, func(t *testing.T, r *registry, name string) {
		c := r.converter(t, name)
		var many strings.Builder
		for i := range 1001 {
			fmt.Fprintf(&many, `"k%d":1,`, i)
		}
		for _, step := range [][2]string{
			{`{"id":1,"note":null,"t":1.5}`, `1 {"id":1,"t":1.5}`},
			{`{"t":2,"id":2}`, `1 {"id":2,"t":2.0}`},
			{`{"note":"n","at":{"x":[null,1]},"mixed":[1,"a"]}`, `2 {"at":{"x":[null,1]},"mixed":"[1,\"a\"]","note":"n"}`},
			{`{"at":{"x":["one"]}}`, `"at.x": text does not fit`},
			{`{"t":0.123456789012345678901}`, `"t": a number does not fit`},
			{"{" + many.String() + `"id":1}`, "more than 1000 names"},
			{`{"id":3,"at":{"x":[]}}`, `2 {"at":{"x":[]},"id":3}`},
			{`{"big":123456789012345678901234567890}`, `3 {"big":123456789012345678901234567890}`},
		} {
			tree, _ := data.ParseJSON([]byte(step[0]))
			got, err := through(c, data.Value{Tree: tree})
			if errors.Is(err, serde.ErrUnusable) || got != step[1] && !strings.Contains(fmt.Sprint(err), step[1]) {
				t.Errorf("%.60s: got %s, %v; want %s", step[0], got, err, step[1])
			}
		}
		tree, _ := data.ParseJSON([]byte(`{"id":0.5}`))
		if _, err := through(c, data.Value{Tree: tree}); (err != nil) != (name == "protobuf") || errors.Is(err, serde.ErrUnusable) {
			t.Errorf("a whole number that has become a float: %v", err)
		}
	})
}

// Goal: the registry is asked once for a schema, and its absence is reported as what may pass. Method: count, with equal schemas
// at several addresses; take it away.
func TestAsking(t *testing.T) {
	eachLanguage(t, func(t *testing.T, r *registry, name string) {
		c := r.converter(t, name)
		r.away = true
		_, writeErr := c.Append(nil, "t", row("id", "a"))
		_, readErr := c.Decode("t", []byte{0, 0, 0, 0, 1, 0})
		if !errors.Is(writeErr, serde.ErrUnavailable) || !errors.Is(readErr, serde.ErrUnavailable) {
			t.Errorf("while it is away: %v, %v", writeErr, readErr)
		}
		r.away, r.asked = false, 0
		for range 3 {
			if _, err := through(c, row("id", "a")); err != nil || r.asked != 2 {
				t.Fatalf("asked %d times: %v", r.asked, err)
			}
		}
		wrong := row("id", "a")
		wrong.Tree = row("id", int64(1)).Tree
		if b, err := c.Append([]byte("="), "t", wrong); string(b) != "=" || !strings.Contains(fmt.Sprint(err), `"id"`) {
			t.Errorf("a tree that is not what its schema says: %q, %v", b, err)
		}
	})
}

// Goal: a setting of Confluent's converters that would have no effect is rejected. Method: the address of another registry.
func TestSettingsNotBuilt(t *testing.T) {
	c := connect.Config{"schema.registry.url": "http://localhost", "use.latest.version": "false"}
	_, problems := schemaconvert.All(nil)[0].New(c, true)
	if len(problems) != 1 || problems[0].Key != "schema.registry.url" {
		t.Error(problems)
	}
}
