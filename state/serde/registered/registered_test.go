package registered_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/durationpb"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/avro"
	"github.com/millstream-io/millstream/state/serde/jsonschema"
	"github.com/millstream-io/millstream/state/serde/protobuf"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// watched counts the requests to a registry, and can reject them.
type watched struct {
	registered.Registry
	asked int
	down  error
}

func watch() *watched { return &watched{Registry: registered.InMemory(languages.All())} }

func (w *watched) Register(ctx context.Context, subject string, s schema.Schema) (schema.Version, error) {
	if w.asked++; w.down != nil {
		return schema.Version{}, w.down
	}
	return w.Registry.Register(ctx, subject, s)
}

func (w *watched) Schema(ctx context.Context, id schema.ID) (schema.Schema, error) {
	if w.asked++; w.down != nil {
		return schema.Schema{}, w.down
	}
	return w.Registry.Schema(ctx, id)
}

type order struct {
	ID   int64  `avro:"id" json:"id"`
	Item string `avro:"item" json:"item"`
}

const orderJSON = `{"type":"object","properties":{"id":{"type":"integer","minimum":1},"item":{"enum":["ab"]}}}`

var orders = serde.Info{Topic: "orders"}

// written wants v to be some bytes, and those to be read as v, a hundred times with two requests.
func written[T any](t *testing.T, of func(registered.Registry) serde.Serde[T], v T, want string) {
	t.Helper()
	r := watch()
	s := of(r)
	for range 100 {
		b, err := s.Append([]byte("kept"), orders, v)
		if err != nil || string(b) != "kept"+want {
			t.Fatalf("%T is written as %q, want %q: %v", v, b, want, err)
		}
		back, err := s.Decode(b[4:], orders)
		clear(b)
		if again, _ := s.Append(nil, orders, back); err != nil || string(again) != want {
			t.Fatalf("%T is read as %v: %v", v, back, err)
		}
	}
	if r.asked != 2 {
		t.Errorf("%T: %d questions", v, r.asked)
	}
}

func avroWith[T any](text string) func(registered.Registry) serde.Serde[T] {
	return func(r registered.Registry) serde.Serde[T] { return avro.WithSchema[T](r, text) }
}

func jsonOrders(r registered.Registry) serde.Serde[order] { return jsonschema.Of[order](r, orderJSON) }

// Goal: the bytes are those of other serializers, and after the first record nothing is asked. Method: bytes written by hand.
func TestBytes(t *testing.T) {
	const id = "\x00\x00\x00\x00\x01"
	written(t, avro.Of[order], order{1, "ab"}, id+"\x02\x04ab")
	written(t, avro.Of[*order], &order{1, "ab"}, id+"\x02\x04ab")
	written(t, avroWith[string](`"string"`), "ab", id+"\x04ab")
	written(t, avroWith[[]byte](`"bytes"`), []byte("ab"), id+"ab")
	written(t, jsonOrders, order{1, "ab"}, id+`{"id":1,"item":"ab"}`)
	written(t, protobuf.Of[*durationpb.Duration], durationpb.New(time.Second), id+"\x00\x08\x01")
	written(t, protobuf.Of[*descriptorpb.DescriptorProto_ReservedRange], &descriptorpb.DescriptorProto_ReservedRange{Start: proto.Int32(1)},
		id+"\x04\x04\x02\x08\x01")
	if b, err := serde.Encode(avro.Of[*order](watch()), nil, orders, nil); b != nil || err != nil {
		t.Errorf("nil is written as %q, %v", b, err)
	}
}

// Goal: the file of a message is registered with those that it imports. Method: one of the gRPC contract.
func TestImports(t *testing.T) {
	r := watch()
	if _, err := protobuf.Of[*apiv1.ProduceRequest](r).Append(nil, serde.Info{Topic: "t", IsKey: true}, &apiv1.ProduceRequest{}); err != nil {
		t.Fatal(err)
	}
	v, err := r.Version(t.Context(), "t-key", schema.Latest, schema.NotDeleted)
	if err != nil || len(v.References) == 0 || !strings.Contains(v.Text, "message ProduceRequest {") {
		t.Errorf("registered as %+v, %v", v, err)
	}
}

// Goal: readers of either version read the records of both, also where the writer's schema refers to another. Method: a field with
// a default comes; then a union of the first version is registered by hand.
func TestVersions(t *testing.T) {
	r := watch()
	old := avro.Of[order](r)
	first, _ := old.Append(nil, orders, order{1, "ab"})
	type order struct {
		ID       int64  `avro:"id"`
		Currency string `avro:"currency,default=EUR"`
		Item     string `avro:"item"`
	}
	next := avro.Of[order](r)
	second, err := next.Append(nil, orders, order{2, "CHF", "cd"})
	_, failed := r.Register(t.Context(), "union", schema.Schema{
		Text: `["order"]`, References: []schema.Reference{{Name: "order", Subject: "orders-value", Number: 1}},
	})
	got := fmt.Sprintln(err, failed)
	for _, b := range [][]byte{first, second, []byte("\x00\x00\x00\x00\x03\x00\x06\x04ef")} {
		got += fmt.Sprintln(old.Decode(b, orders)) + fmt.Sprintln(next.Decode(b, orders))
	}
	want := "<nil> <nil>\n{1 ab} <nil>\n{1 EUR ab} <nil>\n{2 cd} <nil>\n{2 CHF cd} <nil>\n{3 ef} <nil>\n{3 EUR ef} <nil>\n"
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func blame(err error) string {
	switch {
	case err == nil:
		return "nobody"
	case strings.Contains(err.Error(), "secret"):
		return "it quotes the value"
	case errors.Is(err, serde.ErrUnavailable):
		return "the registry"
	case errors.Is(err, serde.ErrUnusable):
		return "the serde"
	}
	return "the record"
}

// Goal: an error says whose fault it is, quotes no value, and is not remembered. Method: one fault at a time.
func TestErrors(t *testing.T) {
	r := watch()
	is := func(err error, want, says string) {
		t.Helper()
		if blame(err) != want || err != nil && !strings.Contains(err.Error(), says) {
			t.Errorf("blames %s, want %s and %q: %v", blame(err), want, says, err)
		}
	}
	of := func(_ any, err error) error { return err }
	s, good := avro.Of[order](r), []byte("\x00\x00\x00\x00\x01\x02\x04ab")
	is(of(s.Decode(good, orders)), "the record", "no schema has the id 1")
	for down, want := range map[error]string{
		context.DeadlineExceeded: "the registry", schema.Refuse(schema.TimedOut, ""): "the registry",
		schema.Refuse(schema.Busy, ""): "the registry", schema.Refuse(schema.Denied, ""): "the serde",
	} {
		r.down = down
		is(of(s.Decode(good, orders)), want, "")
		is(of(s.Append(nil, orders, order{})), want, "")
	}
	r.down = nil
	is(of(s.Append(nil, orders, order{})), "nobody", "")
	is(of(s.Decode(good, orders)), "nobody", "")
	is(of(s.Decode([]byte(`{"secret":1}`), orders)), "the record", "zero")
	is(of(s.Decode(good[:8], orders)), "the record", "ends too early")
	is(of(s.Decode(append(good, "secret"...), orders)), "the record", "does not fit")
	is(of(jsonOrders(r).Decode(good, orders)), "the record", "AVRO, not JSON")
	is(of(avro.WithSchema[int](r, `"int"`).Decode(good, orders)), "the record", "schema 1")
	is(of(avro.WithSchema[int](r, `"int"`).Append(nil, orders, 1)), "the serde", "not compatible")
	is(of(avro.Of[chan int](r).Append(nil, orders, nil)), "the serde", "WithSchema")
	is(of(jsonschema.Of[int](r, "{").Decode(good, orders)), "the serde", "no JSON Schema")
	is(of(jsonOrders(r).Append(nil, serde.Info{Topic: "j"}, order{1, "secret"})), "the record", "/properties/item/enum")
	enum := `{"type":"record","name":"r","fields":[{"name":"item","type":{"type":"enum","name":"e","symbols":["ab"]}}]}`
	is(of(avro.WithSchema[order](r, enum).Append(nil, serde.Info{Topic: "e"}, order{1, "secret"})), "the record", `"item"`)
}

// FuzzDecode: any bytes are read or are the record's fault, and are left as they were.
func FuzzDecode(f *testing.F) {
	type nested struct {
		Orders []*order
		Named  map[string][]float64
	}
	r := watch()
	a, j, p := avro.Of[nested](r), jsonOrders(r), protobuf.Of[*durationpb.Duration](r)
	add := func(b []byte, err error) {
		if f.Add(b); err != nil {
			f.Fatal(err)
		}
	}
	add(a.Append(nil, serde.Info{Topic: "a"}, nested{[]*order{{1, "ab"}, nil}, map[string][]float64{"k": {1}}}))
	add(j.Append(nil, serde.Info{Topic: "j"}, order{1, "ab"}))
	add(p.Append(nil, serde.Info{Topic: "p"}, durationpb.New(time.Second)))
	f.Fuzz(func(t *testing.T, b []byte) {
		before := bytes.Clone(b)
		_, errA := a.Decode(b, orders)
		_, errJ := j.Decode(b, orders)
		_, errP := p.Decode(b, orders)
		err := errors.Join(errA, errJ, errP)
		if errors.Is(err, serde.ErrUnavailable) || errors.Is(err, serde.ErrUnusable) || !bytes.Equal(b, before) {
			t.Errorf("%q: %v", before, err)
		}
	})
}

func BenchmarkAvro(b *testing.B) {
	s, v := avro.Of[order](watch()), order{1234567, "a thing of some kind"}
	encoded, _ := s.Append(nil, orders, v)
	b.Run("write", func(b *testing.B) {
		for b.Loop() {
			encoded, _ = s.Append(encoded[:0], orders, v)
		}
	})
	b.Run("read", func(b *testing.B) {
		for b.Loop() {
			v, _ = s.Decode(encoded, orders)
		}
	})
}
