package validation

import (
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

var (
	orderAvro = schema.Schema{Text: `{"type":"record","name":"Order","namespace":"shop","fields":[]}`}
	shopProto = schema.Schema{
		Type: schema.Protobuf, Text: `syntax = "proto3"; package shop; message Cart {} message Bill { message Line {} message Tax {} }`,
	}
)

// framed is what a serializer writes: a zero, the id, and the payload.
func framed(id schema.ID, payload ...byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), payload...)
}

func parsedNames(t testing.TB, s schema.Schema) *recordNames {
	parsed, err := schema.New(languages.All()).Parse(s)
	if err != nil {
		t.Fatal(err)
	}
	return namesOf(s.Type, parsed)
}

// Goal: each strategy accepts exactly the ids of its subject, and a rejection names that subject. Method: a table of values against a
// catalog with every language.
func TestStrategies(t *testing.T) {
	var versions []schema.Version
	for i, s := range []struct {
		schema.Schema
		subjects string
	}{
		{orderAvro, "t-value shop.Order"},
		{schema.Schema{Text: `{"type":"enum","name":"paint.Colour","namespace":"ignored","symbols":["RED"]}`}, "t-paint.Colour u-value"},
		{shopProto, "shop.Cart shop.Bill.Tax t-shop.Bill"},
		{schema.Schema{Type: schema.JSON, Text: `{"Title":"no","title":"Visit"}`}, "Visit"},
		{schema.Schema{Type: schema.JSON, Text: `{"type":"object"}`}, "t-key"},
		{schema.Schema{Text: `["null","int"]`}, "union"},
	} {
		for subject := range strings.FieldsSeq(s.subjects) {
			versions = append(versions, schema.Version{Subject: subject, ID: schema.ID(i + 1), Schema: s.Schema})
		}
	}
	known := newCatalog(nil, versions, nil)
	for _, s := range known.schemas {
		s.names.Store(parsedNames(t, s.Schema))
	}
	const byTopic, byRecord, byBoth = config.TopicNameStrategy, config.RecordNameStrategy, config.TopicRecordNameStrategy
	for _, c := range []struct {
		strategy config.SubjectStrategy
		value    []byte
		rejected string
	}{
		{byTopic, nil, ""},
		{byTopic, framed(1), ""},
		{byTopic, []byte{}, `does not begin with the id of a schema of the subject "t-value"`},
		{byTopic, framed(1)[:4], "does not begin"},
		{byTopic, []byte{1, 0, 0, 0, 1}, "does not begin"},
		{byTopic, framed(2), `id 2, which is not registered under the subject "t-value"`},
		{byTopic, framed(5), `"t-value"`},
		{byTopic, framed(-1), "id -1"},
		{byRecord, framed(1), ""},
		{byRecord, framed(2), `"paint.Colour"`},
		{byRecord, framed(3, 0), ""},
		{byRecord, framed(3, 2, 0), ""},
		{byRecord, framed(3, 4, 2, 2), ""},
		{byRecord, framed(3, 4, 2, 0), `"shop.Bill.Line"`},
		{byRecord, framed(3, 2, 4), "no record name"},
		{byRecord, framed(3), "no record name"},
		{byRecord, framed(4), ""},
		{byRecord, framed(5), "no record name"},
		{byRecord, framed(6), "no record name"},
		{byRecord, framed(7), "the subject that RecordNameStrategy gives it"},
		{byBoth, framed(1), `"t-shop.Order"`},
		{byBoth, framed(2), ""},
		{byBoth, framed(3, 2, 2), ""},
		{byBoth, framed(3, 0), `"t-shop.Cart"`},
	} {
		check := Check{topic: "t", rules: config.Validation{Value: c.strategy}, catalog: known, current: true}
		v := check.Record(&record.Record{Key: []byte("any key"), Value: c.value})
		if (v != nil) != (c.rejected != "") || v != nil && !strings.Contains(v.String(), c.rejected) || !check.isDecided() {
			t.Errorf("%v of %v: %v, want %q", c.strategy, c.value, v, c.rejected)
		}
	}
	keys := Check{topic: "t", rules: config.Validation{Key: byTopic}, catalog: known, current: true}
	if v := keys.Record(&record.Record{Key: framed(5), Value: []byte("any value")}); v != nil {
		t.Errorf("a valid key: %v", v)
	}
	if v := keys.Record(&record.Record{Key: framed(1)}); v == nil || !strings.Contains(v.String(), `"t-key"`) {
		t.Errorf("a key with the id of the values: %v", v)
	}
}

// Goal: the indexes of any message lead to its name. Method: seeded trees of messages, and a random path in each.
func TestMessageIndexes(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		names, want := &recordNames{name: "p", protobuf: true}, "p"
		depth := 1 + rng.IntN(5)
		payload, among := binary.AppendVarint(nil, int64(depth)), &names.messages
		for range depth {
			*among = make([]messageName, 1+rng.IntN(200))
			index := rng.IntN(len(*among))
			(*among)[index].name = string(rune('A' + rng.IntN(26)))
			payload, want = binary.AppendVarint(payload, int64(index)), want+"."+(*among)[index].name
			among = &(*among)[index].nested
		}
		if got, ok := names.appendName([]byte("t-"), append(payload, "fields"...)); !ok || string(got) != "t-"+want {
			t.Fatalf("%v: %q, want %q", payload, got, want)
		}
		if _, ok := names.appendName(nil, payload[:len(payload)-1]); ok {
			t.Fatalf("%v names a message without its last byte", payload)
		}
	}
}

// Goal: no payload makes the search for its message panic, or names a message that the schema lacks.
func FuzzMessageIndexes(f *testing.F) {
	names := parsedNames(f, shopProto)
	f.Add([]byte{0})
	f.Add([]byte{4, 2, 2})
	f.Fuzz(func(t *testing.T, payload []byte) {
		got, ok := names.appendName(nil, payload)
		if ok && !strings.Contains(" shop.Cart shop.Bill shop.Bill.Line shop.Bill.Tax ", " "+string(got)+" ") {
			t.Errorf("%q", got)
		}
	})
}
