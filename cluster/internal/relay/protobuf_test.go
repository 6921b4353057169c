package relay

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
)

// fieldSeeds is how many messages of each type the tests fill. Seed 0 leaves no field zero.
const fieldSeeds = 100

var (
	timeType  = reflect.TypeFor[time.Time]()
	errorType = reflect.TypeFor[error]()
)

// filler sets every field of a message by reflection, so that it also finds the fields that are added later.
type filler struct {
	*rand.Rand
	sparse bool // some values stay zero, and some lists are empty
}

func filled(of reflect.Type, seed uint64) any {
	v := reflect.New(of).Elem()
	filler{rand.New(rand.NewPCG(seed, 0)), seed > 0}.fill(v, "")
	return v.Interface()
}

// fieldOf returns a field of an addressable struct as if it were exported.
func fieldOf(v reflect.Value, i int) reflect.Value {
	return reflect.NewAt(v.Field(i).Type(), v.Field(i).Addr().UnsafePointer()).Elem()
}

func (f filler) fill(v reflect.Value, name string) {
	if f.sparse && f.IntN(5) == 0 {
		return
	}
	switch t := v.Type(); {
	case t == timeType && name == "Deadline": // on both sides of now, and of maxDuration
		v.Set(reflect.ValueOf(noon.Add(time.Duration(f.Int64N(int64(4*maxDuration))) - 2*maxDuration)))
	case t == timeType: // between the years 385 and 8307
		zone := time.FixedZone("", 1800*(f.IntN(9)-4))
		v.Set(reflect.ValueOf(time.Unix(f.Int64N(25e10)-5e10, f.Int64N(1e9)).In(zone)))
	case t == errorType:
		v.Set(reflect.ValueOf(f.error()))
	case t == reflect.TypeFor[json.RawMessage]():
		v.SetBytes(fmt.Appendf(nil, `{"a":"<%d>"}`, f.Int()))
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString(f.text())
	case v.CanInt():
		v.SetInt(int64(f.Uint64() | 1)) // the whole range of the type, since SetInt drops the upper bits
	case v.CanUint():
		v.SetUint(f.Uint64() | 1)
	default:
		f.fillComposite(v)
	}
}

func (f filler) fillComposite(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			f.fill(fieldOf(v, i), v.Type().Field(i).Name)
		}
	case reflect.Slice, reflect.Array:
		if n := 2; v.Kind() == reflect.Slice {
			if f.sparse {
				n = f.IntN(3)
			}
			v.Set(reflect.MakeSlice(v.Type(), n, n))
		}
		for i := range v.Len() {
			f.fill(v.Index(i), "")
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem(), "")
	default:
		panic(fmt.Sprintf("the filler has no values for %s", v.Type()))
	}
}

func (f filler) text() string { return fmt.Sprintf("ü<\x00%d", f.Uint32()) }

func (f filler) error() error {
	codes := []fault.Code{fault.NotLeader, fault.DiskFull, fault.ProducerFenced, fault.Unknown}
	err := fault.New(codes[f.IntN(len(codes))], "%s", f.text())
	switch {
	case !f.sparse || f.IntN(2) == 0:
		return fmt.Errorf("wrapped: %w", err.WithHint("%s", f.text()))
	case f.IntN(2) == 0:
		return err
	}
	return fmt.Errorf("no fault: %s", f.text())
}

// nilMatters names the lists for which nil and empty differ in meaning. For bytes they always do.
var nilMatters = []string{".Query.Partitions"}

// fieldsOf lists all values in a message, as `.Path = value`.
func fieldsOf(m any) (lines []string) {
	var walk func(path string, v reflect.Value)
	walk = func(path string, v reflect.Value) {
		add := func(format string, a ...any) { lines = append(lines, path+" = "+fmt.Sprintf(format, a...)) }
		switch t := v.Type(); {
		case t == timeType:
			add("%s", v.Interface().(time.Time).Format(time.RFC3339Nano))
		case t == errorType && !v.IsNil():
			add("%+q", fault.WordsOf(v.Interface().(error)))
		case t.Kind() == reflect.Struct:
			for i := range v.NumField() {
				walk(path+"."+t.Field(i).Name, fieldOf(v, i))
			}
		case t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
			add("%d items, nil: %t", v.Len(), v.IsNil() && slices.Contains(nilMatters, path))
			for i := range v.Len() {
				walk(fmt.Sprintf("%s[%d]", path, i), v.Index(i))
			}
		case t.Kind() == reflect.Pointer && !v.IsNil():
			walk(path, v.Elem())
		default:
			add("%#v", v.Interface())
		}
	}
	v := reflect.New(reflect.TypeOf(m)).Elem()
	v.Set(reflect.ValueOf(m))
	walk("", v)
	return lines
}

// The clocks of the two nodes differ, so that a deadline that travels as a point in time shows.
var senderCodecs, receiverCodecs = Codecs(at), Codecs(func() time.Time { return noon.Add(time.Hour + 7) })

func codecIndex(m any) int {
	return slices.IndexFunc(senderCodecs, func(c actors.Codec) bool { return reflect.TypeOf(c.Type) == reflect.TypeOf(m) })
}

// bodyOf returns a message as another node receives it.
func bodyOf(t testing.TB, m any) []byte {
	c := senderCodecs[codecIndex(m)]
	b, err := c.Encode(m)
	if err != nil {
		t.Fatalf("encode %T: %v", m, err)
	}
	if c.Bulk {
		b = b[actors.LetterRoom:]
	}
	return b
}

// received decodes a body with the codec of m, and unwraps the result.
func received(t testing.TB, m any, body []byte) any {
	got, err := receiverCodecs[codecIndex(m)].Decode(body)
	if err != nil {
		t.Fatalf("decode %T: %v", m, err)
	}
	got, _ = unwrapProtobuf(got)
	return got
}

// firstDifference compares what a node receives as JSON with what it receives through viaProtobuf. It is empty if all seeds agree.
func firstDifference(t *testing.T, f protobufForm, viaProtobuf func(wrapped any) any) string {
	for seed := range uint64(fieldSeeds) {
		m := filled(f.of, seed)
		want, got := fieldsOf(received(t, m, bodyOf(t, m))), fieldsOf(viaProtobuf(f.wrap(m)))
		for i := range min(len(want), len(got)) { // a difference in length follows one in a list or a pointer
			if want[i] != got[i] {
				return fmt.Sprintf("seed %d: JSON has %s, and Protobuf %s", seed, want[i], got[i])
			}
		}
	}
	return ""
}

// Goal: a node receives the same in both forms, on the same lane. Method: random values in every field, through both codecs.
func TestProtobufEqualsJSON(t *testing.T) {
	for _, f := range protobufForms {
		if d := firstDifference(t, f, func(m any) any { return received(t, m, bodyOf(t, m)) }); d != "" {
			t.Errorf("%s: %s; a new field needs a place in relay.proto and in both conversions", f.of, d)
		}
		m := reflect.Zero(f.of).Interface()
		if senderCodecs[codecIndex(m)].Bulk != senderCodecs[codecIndex(f.wrap(m))].Bulk {
			t.Errorf("%s: the two forms use different lanes", f.of)
		}
	}
}

// without removes a field from an encoded message, and reports whether the message had it.
func without(body []byte, number protowire.Number) (rest []byte, found bool) {
	for len(body) > 0 {
		is, _, size := protowire.ConsumeField(body)
		if is == number {
			found = true
		} else {
			rest = append(rest, body[:size]...)
		}
		body = body[size:]
	}
	return rest, found
}

// Goal: the comparison finds what a conversion loses. Method: each field of each Protobuf message is dropped in turn; then a hint, and
// the difference between nil and empty.
func TestNegativeControlProtobufEqualsJSON(t *testing.T) {
	for _, f := range protobufForms {
		full := bodyOf(t, f.wrap(filled(f.of, 0)))
		for number := range protowire.Number(32) {
			if _, found := without(full, number); !found {
				continue
			}
			dropping := func(m any) any {
				body, _ := without(bodyOf(t, m), number)
				return received(t, m, body)
			}
			if firstDifference(t, f, dropping) == "" {
				t.Errorf("%s: the loss of field %d is not found", f.of, number)
			}
		}
	}
	for of, lose := range map[reflect.Type]func(any) any{
		reflect.TypeFor[responses[itemError]](): func(m any) any {
			for i, e := range m.(responses[itemError]).All {
				if e.Err != nil {
					w := fault.WordsOf(e.Err)
					m.(responses[itemError]).All[i].Err = fault.Words{Reason: w.Reason, Message: w.Message}.Err()
				}
			}
			return m
		},
		reflect.TypeFor[committed](): func(m any) any {
			q := m.(committed)
			q.Query.Partitions = append([]broker.CommitOffset(nil), q.Query.Partitions...)
			return q
		},
		reflect.TypeFor[queryPage](): func(m any) any {
			q := m.(queryPage)
			q.Scan.Hi = append([]byte(nil), q.Scan.Hi...)
			return q
		},
	} {
		f := protobufForms[slices.IndexFunc(protobufForms, func(f protobufForm) bool { return f.of == of })]
		if firstDifference(t, f, func(m any) any { return lose(received(t, m, bodyOf(t, m))) }) == "" {
			t.Errorf("%s: the loss is not found", of)
		}
	}
}

// Goal: strings that are not UTF-8 arrive as a local broker would get them. JSON replaces such bytes, and proto3 would reject them.
// Method: a commit with such a client id, group and metadata.
func TestProtobufKeepsInvalidUTF8(t *testing.T) {
	q := commit{broker.Commit{Who: broker.Who{ClientID: "\xff"}, Group: "g\xfe", Offsets: []broker.CommitOffset{{Metadata: "\x80"}}}}
	wrapped := wrapProtobuf(q)
	if got := received(t, wrapped, bodyOf(t, wrapped)); !reflect.DeepEqual(got, q) {
		t.Errorf("got %#v", got)
	}
}

// Goal: no bytes make the decoder of a Protobuf form panic, and what it accepts survives another trip. Method: full messages, sparse
// ones, and ones whose nested messages are missing or empty, changed by the fuzzer.
func FuzzDecodeProtobuf(f *testing.F) {
	codecs := protobufCodecs(at)
	for i, form := range protobufForms {
		f.Add(uint8(i), []byte{})
		f.Add(uint8(i), []byte("\x0a\x00\x12\x00\x1a\x00\x22\x00\x2a\x00\x32\x00"))
		for seed := range uint64(2) {
			f.Add(uint8(i), bodyOf(f, form.wrap(filled(form.of, seed))))
		}
	}
	f.Fuzz(func(t *testing.T, index uint8, body []byte) {
		c := codecs[int(index)%len(codecs)]
		m, err := c.Decode(bytes.Clone(body))
		if err != nil {
			return
		}
		if _, err := c.Decode(bodyOf(t, m)); err != nil {
			t.Errorf("%T was read and written, and cannot be read again: %v", m, err)
		}
	})
}
