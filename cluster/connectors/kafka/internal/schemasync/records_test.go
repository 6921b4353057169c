package schemasync

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/tests/integration"
)

// framed is a key or a value in Confluent's wire format.
func framed(id uint32) []byte { return append(binary.BigEndian.AppendUint32([]byte{0}, id), 2) }

// produce appends a record with a schema ID to partition 0 of a topic and of its copy.
func (w *world) produce(t mirror.Topic, id uint32) { w.produceValue(t, framed(id)) }

func (w *world) produceValue(t mirror.Topic, value []byte) {
	w.t.Helper()
	sitetest.Must(w.t, w.Client.ProduceSync(w.t.Context(), &kgo.Record{Topic: t.Name, Value: value}).FirstErr())
	_, end := w.Logs.Range(t.Name, 0)
	b := sitetest.NewBatch(w.t, record.CodecZstd, end, record.Record{Value: value})
	frame := append(make([]byte, mirror.FrameRoom), b...)
	sitetest.Must(w.t, w.Logs.Copy(w.t.Context(), []mirror.Copy{{Partition: t.Partition(0), End: end, Frame: frame}})[0])
}

// planOf is a dry run of some topics with one partition.
func (w *world) planOf(validates bool, names ...string) mirror.Plan {
	plan := mirror.Plan{Copied: map[string]int64{}}
	for _, name := range names {
		plan.Topics = append(plan.Topics, mirror.PlannedTopic{Name: name, Partitions: 1, Validates: validates})
	}
	sitetest.Must(w.t, Plan(w.t.Context(), w.env(0, 1), &plan))
	return plan
}

// promotionWarns does not end the mirror.
func (w *world) promotionWarns() string {
	warnings, err := Finish(w.t.Context(), w.env(0, 1), false, false)
	sitetest.Must(w.t, err)
	return strings.Join(warnings, "\n")
}

// Goal: the wire format and GUIDs are recognized, and common binary data is not. Method: a table of batches.
func TestIDsOfABatch(t *testing.T) {
	guid := []record.Header{{Key: "__value_schema_id", Value: append([]byte{1}, make([]byte, 16)...)}}
	for name, c := range map[string]struct {
		records []record.Record
		want    string
	}{
		"keys, values and a tombstone": {[]record.Record{{Key: framed(3), Value: framed(100_001)}, {Key: framed(4)}}, "[100001 3 4]"},
		"a GUID":                       {[]record.Record{{Value: []byte("x"), Headers: guid}}, "[-1]"},
		"text":                         {sitetest.Words("k=value"), "[]"},
		"a time":                       {[]record.Record{{Value: binary.BigEndian.AppendUint64(nil, 1_800_000_000_000)}}, "[107288v?]"},
		"zeros":                        {[]record.Record{{Value: make([]byte, 20)}}, "[]"},
		"one value by chance":          {[]record.Record{{Value: framed(3)}, {Value: []byte("other")}}, "[]"},
		"only keys":                    {[]record.Record{{Key: framed(3), Value: []byte("other")}}, "[3]"},
		"one key by chance":            {[]record.Record{{Key: framed(3)}, {Key: []byte("other")}}, "[]"},
		"an int with a window":         {[]record.Record{{Key: binary.BigEndian.AppendUint64([]byte{0, 0, 0, 5}, 1.8e12)}}, "[1280k?]"},
		"only keys of 12 bytes":        {[]record.Record{{Key: append(framed(3), "abcdef"...), Value: []byte("other")}}, "[3]"},
		"only keys of 8 bytes":         {[]record.Record{{Key: append(framed(3), 1, 2), Value: []byte("other")}}, "[3k?]"},
		"a large ID":                   {[]record.Record{{Value: framed(1 << 30)}, {Value: framed(1 << 30)}}, "[1073741824]"},
		"a large ID by chance":         {[]record.Record{{Value: framed(1 << 30)}}, "[1073741824v?]"},
		"a short value among others":   {[]record.Record{{Value: framed(3)}, {Value: append(framed(3), 1, 2)}}, "[3]"},
	} {
		var ids []string
		for one := range idsOf(sitetest.NewBatch(t, record.CodecNone, 0, c.records...)) {
			ids = append(ids, fmt.Sprint(one.id, [...]string{sure: "", doubtfulKey: "k?", doubtfulValue: "v?"}[one.evidence]))
		}
		if got := fmt.Sprint(slices.Sorted(slices.Values(ids))); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// Goal: records with schema IDs reveal a registry that is not copied, in the dry run, the status and the promotion, and both remedies
// work. Method: a cluster without _schemas; the control is a topic of text.
func TestUndeclaredRegistry(t *testing.T) {
	w := newWorld(t)
	orders := w.Mirror("orders", 1, nil)
	w.Mirror("text", 1, nil)
	w.Produce("text", 0, "plain")
	w.is(w.planOf(false, "orders", "text").Findings, "[]")
	s, stop := w.run(0, 1)
	w.produce(orders, 7)
	w.finds(w.planOf(false, "orders", "text"), true, "no registry is copied", ": orders (id 7)")
	w.warns(s, "orders (id 7)", "--registry")
	w.is(slices.Collect(maps.Keys(sitetest.Progress(s).Doubts)), "[orders]")
	w.is(strings.Contains(w.promotionWarns(), "orders (id 7)"), true)
	stop()

	w.config[keyUnchecked] = "ord.*"
	w.is(fmt.Sprint(w.planOf(false, "orders").Findings)+w.promotionWarns(), "[]")
	delete(w.config, keyUnchecked)
	w.host(&hosted{}).add("orders-value", 1, 7, "7")
	w.is(strings.Contains(fmt.Sprint(w.planOf(false, "orders").Findings, w.promotionWarns()), "(id 7)"), false)
}

// Goal: an ID that the other registry hides or has deleted is named, until its schema is here or its records are gone. Method: records
// with the IDs 1, 2 and 3, of which a hosted registry lists only the first.
func TestUnlistedIDs(t *testing.T) {
	integration.Slow(t)
	w := newWorld(t)
	h := w.host(&hosted{hidden: "secret"})
	h.add("orders-value", 1, 1, "1")
	h.add("secret", 1, 2, "2")
	orders := w.Mirror("orders", 1, nil)
	for id := range uint32(3) {
		w.produce(orders, id+1)
	}
	w.finds(w.planOf(false, "orders"), true, "does not list", "orders (id 2)")
	s, _ := w.run(0, 1)
	w.warns(s, "does not list", "orders (id 2)")
	h.change(func() { h.hidden = "" })
	w.warns(s, "does not list", "orders (id 3)")
	w.Logs.Expire("orders", 0, 3)
	sitetest.Await(t, "the warning ends", func() bool { return !sitetest.Warns(s, "does not list") })
}

// Goal: on every task, records wait while a context has another schema for a mirrored topic under an ID, until the user decides. Method:
// both kinds of source. The controls are a context with the same schema, and one for a topic of another cluster.
func TestContextOfAMirroredTopic(t *testing.T) {
	integration.Slow(t)
	for name, rest := range map[string]bool{"topic": false, "REST": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			add := func(subject string, n, id int, doc string) { w.write(versionRow(subject, n, id, doc, "")) }
			if w.createTopic(); rest {
				add = w.host(&hosted{}).add
			}
			w.Mirror("orders", 1, nil)
			sitetest.Must(t, w.Source.CreateTopic("later", 1, nil))
			add("clicks-value", 1, 1, "click")
			add(":.east:orders-key", 1, 1, "click")
			add(":.east:elsewhere-value", 1, 2, "other")
			leader, stop := w.run(0, 2)
			other, _ := w.run(1, 2)
			w.await(other)

			add(":.east:orders-value", 1, 3, "order")
			add(":.east:later-com.shop.Later", 1, 4, "later")
			w.finds(w.plan(), true, contextConflict, "here: later, orders")
			w.holds(leader, contextConflict, keyUnchecked)
			sitetest.Await(t, "its readers are told", func() bool { return strings.Contains(sitetest.Progress(leader).Doubts["orders"], "context") })
			w.holds(other, contextConflict, keyUnchecked)
			_, err := Finish(t.Context(), w.env(0, 1), true, false)
			w.is(hasAll(fmt.Sprint(err), contextConflict), true)

			stop()
			w.config[keyUnchecked] = "orders|later"
			w.run(0, 2)
			w.await(other)
		})
	}
}

// Goal: a context's subject that names no topic is found by its records. Method: the ID 1 has two meanings; the control is the topic
// that has it in the default context.
func TestContextOfARecordName(t *testing.T) {
	w := newWorld(t)
	w.createTopic()
	w.write(versionRow("clicks-value", 1, 1, "click", ""), versionRow(":.east:com.shop.Order", 1, 1, "order", ""))
	w.produce(w.Mirror("clicks", 1, nil), 1)
	w.produce(w.Mirror("orders", 1, nil), 1)
	w.finds(w.planOf(false, "clicks", "orders"), true, "may belong to a context", "here: orders (id 1)")
	s, _ := w.run(0, 1)
	w.warns(s, "may belong to a context", "here: orders (id 1)")
}

// Goal: a registry whose contexts cannot be listed does not pass for one that has none. Method: it denies the route.
func TestUnreadContexts(t *testing.T) {
	w := newWorld(t)
	w.host(&hosted{hidesContexts: true}).add("a", 1, 1, "1")
	w.finds(w.plan(), false, "contexts cannot be read", "403")
}

// Goal: a topic that validates schema IDs is named if no schema is copied. Method: no registry, and then a mirror that is told to copy
// none; the control has a registry.
func TestValidationWithoutSchemas(t *testing.T) {
	w := newWorld(t)
	orders := w.Mirror("orders", 1, nil)
	sitetest.Must(t, w.Logs.Reshape(t.Context(), orders, 1, map[string]*string{config.KeyValueValidation: new("true")}))
	s, stop := w.run(0, 1)
	w.warns(s, "reject every record", "orders")
	stop()
	for _, enabled := range []string{"false", "true"} {
		w.config[keyEnabled] = enabled
		w.finds(w.planOf(true, "orders"), false, "reject every record", "orders")
		w.is(strings.Contains(w.promotionWarns(), "reject every record"), true)
	}
	w.createTopic()
	w.is(w.planOf(true, "orders").Findings, "[]")
}

// Goal: exactly the schemas that Await cannot see are named, and for an hour. Method: the table of late.go, from the IDs 1 and 10.
func TestLateness(t *testing.T) {
	for _, c := range []struct {
		added  []schema.ID
		probed bool
		late   int
	}{
		{[]schema.ID{11, 40}, false, 0}, {[]schema.ID{12, 40}, true, 0}, {[]schema.ID{40}, false, 0},
		{[]schema.ID{13, 40}, true, 2}, {[]schema.ID{7}, false, 1}, {nil, true, 0},
	} {
		var l lateness
		note := func(position int64, now time.Time, ids ...schema.ID) int {
			copied := &content{Snapshot: schema.Snapshot{Origin: "o"}, omitted: omissions{}, hosted: true, probed: c.probed}
			for _, id := range append(ids, 1, 10) {
				copied.Versions = append(copied.Versions, schema.Version{Subject: "a", ID: id})
			}
			l.note(copied, mirror.SchemaState{Mirroring: schema.Mirroring{Origin: "o", Position: position}}, now)
			return len(copied.omitted[omitLate])
		}
		now := time.Unix(0, 0)
		got := []int{note(10, now), note(10, now, c.added...), note(40, now.Add(time.Minute), c.added...), note(40, now.Add(2*lateShown))}
		if want := []int{0, c.late, c.late, 0}; !slices.Equal(got, want) {
			t.Errorf("%v, probed=%t: got %v, want %v", c.added, c.probed, got, want)
		}
	}
}

// Goal: a schema whose ID a large registry's probe skips is copied, and named. Method: a registry without /schemas jumps from 1 to 40.
func TestSkippedIDsAreNamed(t *testing.T) {
	w := newWorld(t)
	h := w.host(&hosted{unpaged: true})
	h.add("a", 1, 1, "1")
	s, _ := w.run(0, 1)
	w.await(s)
	h.add("b", 1, 40, "40")
	w.warns(s, "out of sequence", `: "b" version 1 (id 40)`)
	w.is(w.here(), "a/1=1 b/1=40")
}

// Goal: Millstream's own state is not taken for schema IDs. Method: a value that begins like a time of 2027, and one with a small ID, in
// several topics. The controls are an ordinary topic, and the small ID in an application's changelog.
func TestOwnStateHasNoIDs(t *testing.T) {
	const timeAsID = 107_231
	w := newWorld(t)
	for _, c := range []struct {
		topic string
		id    uint32
		found int
	}{
		{"sql-s-2-aggregate-1-changelog", 7, 0}, {"shop-carts-changelog", timeAsID, 0}, {"orders", timeAsID, 1}, {"app-sums-changelog", 7, 1},
	} {
		w.produce(w.Mirror(c.topic, 1, nil), c.id)
		if found := w.planOf(false, c.topic).Findings; len(found) != c.found {
			t.Errorf("%s: got %v", c.topic, found)
		}
	}
}

// Goal: the registries settle doubtful IDs, and reveal a registry that is not the topic's. Method: a table. The other registry has the
// subjects orders-value (1), clicks-key (2) and com.shop.Order (3), and a context with the ID 4.
func TestJudgeIDs(t *testing.T) {
	const none omission = 255
	c := &content{Snapshot: schema.Snapshot{Origin: "o", Versions: []schema.Version{
		{Subject: "orders-value", ID: 1}, {Subject: "clicks-key", ID: 2}, {Subject: "com.shop.Order", ID: 3},
	}}, inContexts: []contextVersion{{":.east:com.shop.Order", meaning{id: 4}}}}
	for _, test := range []struct {
		topic string
		sampledID
		want omission
	}{
		{"orders", sampledID{1, sure}, none}, {"orders", sampledID{3, sure}, none}, {"orders", sampledID{2, sure}, omitForeignID},
		{"orders-retry", sampledID{1, sure}, none}, {"orders", sampledID{2, doubtfulKey}, none},
		{"clicks", sampledID{9, doubtfulKey}, omitUnknownID}, {"orders", sampledID{9, doubtfulKey}, none},
		{"orders", sampledID{1 << 30, doubtfulValue}, omitUnknownID}, {"clicks", sampledID{1 << 30, doubtfulValue}, none},
		{"other", sampledID{4, doubtfulKey}, omitContextID},
	} {
		got, named := registriesOf(c).judge(test.topic, test.sampledID, false)
		if named != (test.want != none) || named && got != test.want {
			t.Errorf("%+v: got %d, %t", test, got, named)
		}
	}
}

// Goal: without a registry to copy, bytes that may be a number are named once this registry would decode them. Method: a value of 8 bytes,
// before and after a schema here gets its ID.
func TestDoubtfulIDThatIsTakenHere(t *testing.T) {
	w := newWorld(t)
	w.produceValue(w.Mirror("orders", 1, nil), append(framed(1), 1, 2))
	w.is(w.planOf(false, "orders").Findings, "[]")
	s, _ := w.run(0, 1)
	w.is(w.register("local", "local"), 1)
	w.finds(w.planOf(false, "orders"), true, "no registry is copied", "orders (id 1)")
	w.warns(s, "orders (id 1)")
}

// Goal: a registry with the same subjects and IDs is noticed if the records do not fit its schemas. Method: the ID 1 is an int there, and
// a record has a string. The control has an int.
func TestRecordsOfAnotherRegistry(t *testing.T) {
	w := newWorld(t)
	w.host(&hosted{}).add("orders-value", 1, 1, "1")
	orders := w.Mirror("orders", 1, nil)
	w.produce(orders, 1)
	w.is(strings.Contains(fmt.Sprint(w.planOf(false, "orders").Findings, w.promotionWarns()), "do not fit"), false)
	s, _ := w.run(0, 1)
	w.produceValue(orders, append(framed(1), 'x'))
	w.warns(s, "do not fit the schemas", "orders (id 1)")
	w.finds(w.planOf(false, "orders"), true, "do not fit the schemas", "orders (id 1)")
	_, err := Finish(t.Context(), w.env(0, 1), false, false)
	w.is(hasAll(fmt.Sprint(err), "do not fit", "orders (id 1)", keyUnchecked+"=RE", "--force"), true)
	warnings, err := Finish(t.Context(), w.env(0, 1), false, true)
	w.is(err == nil && hasAll(fmt.Sprint(warnings), "do not fit"), true)
	_, err = Finish(t.Context(), w.env(0, 1), false, false, w.Mirror("other", 1, nil))
	w.is(err, nil)
	w.produce(orders, 1)
	sitetest.Await(t, "the warning ends", func() bool { return !sitetest.Warns(s, "do not fit") })
}

// Goal: each language tells its own payloads from those of another schema. Method: a table.
func TestPayloadsThatFit(t *testing.T) {
	const proto, object = `syntax = "proto3"; message M { int32 n = 1; }`, `{"type":"object","required":["n"]}`
	for name, c := range map[string]struct {
		language schema.Type
		text     string
		payload  payload
		rejected bool
	}{
		"Avro":              {schema.Avro, `"int"`, payload{[]byte{2}, false}, false},
		"more than a value": {schema.Avro, `"int"`, payload{[]byte("\x0212345678"), false}, true},
		"a windowed key":    {schema.Avro, `"int"`, payload{[]byte("\x0212345678"), true}, false},
		"Protobuf":          {schema.Protobuf, proto, payload{[]byte{0, 8, 1}, false}, false},
		"an unknown field":  {schema.Protobuf, proto, payload{[]byte{0, 16, 1}, false}, true},
		"an Any": {
			schema.Protobuf, `syntax = "proto3"; import "google/protobuf/any.proto"; message M { google.protobuf.Any a = 1; }`,
			payload{[]byte("\x00\x0a\x05\x0a\x03x/y"), false}, false,
		},
		"JSON":         {schema.JSON, object, payload{[]byte(`{"n":1}`), false}, false},
		"invalid JSON": {schema.JSON, object, payload{[]byte(`{"m":1}`), false}, true},
		"no schema":    {schema.Avro, `{`, payload{[]byte{2}, false}, false},
	} {
		d := decoder{languages: languages.All(), content: new(content)}
		d.content.Versions = []schema.Version{{ID: 1, Schema: schema.Schema{Type: c.language, Text: c.text}}}
		if got := d.rejects(1, c.payload); got != c.rejected {
			t.Errorf("%s: rejected is %t", name, got)
		}
	}
}
