//go:build node || integration

package api_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
)

var many = flag.Int("partitions", 300, "of the large topic; a topic may have 10000")

// Goal: topics are made, shown, changed and deleted, and a change that is rejected in part makes none. Method: one after the
// other.
func TestTopics(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{})
	d.want(200, `{"topics":[]}`, "GET topics", "")
	d.want(201, `"partition":1,"leader":1,"replicas":[1],"start":0,"end":0`,
		"POST topics", `{"name":"a","partitions":2,"configs":{"retention.ms":5000}}`)
	d.want(409, "TOPIC_ALREADY_EXISTS", "POST topics", `{"name":"a"}`)
	d.want(400, "INVALID_TOPIC", "POST topics", `{"name":"a b"}`)
	d.want(400, "names no topic", "POST topics", "")
	d.want(400, "unknown field", "POST topics", `{"name":"b","partition":2}`)
	d.want(400, "cannot be this object", "POST topics", `{"name":"b","configs":{"a":{}}}`)
	d.want(400, "INVALID_PARTITIONS", "PATCH topics/a", `{"partitions":1,"configs":{"retention.ms":"1"}}`)
	d.want(400, "INVALID_CONFIG", "PATCH topics/a", `{"partitions":3,"configs":{"retention.ms":"soon"}}`)
	d.want(200, `"name":"retention.ms","value":"5000","default":false`, "PATCH topics/a", `{"partitions":2}`)
	d.want(200, `{"name":"a","partitions":2,"replicas":1,"internal":false}`, "GET topics", "")
	got := d.want(200, `"partition":2`, "PATCH topics/a", `{"partitions":3,"configs":{"retention.ms":null}}`)
	if strings.Contains(got, `"default":false`) {
		t.Errorf("a setting is left: %s", got)
	}
	d.want(403, "another origin", "DELETE topics/a", "", "Origin: http://elsewhere.example")
	d.want(403, "another origin", "POST topics/a/records", "x", "Sec-Fetch-Site: cross-site")
	d.want(204, "", "DELETE topics/a", "")
	for _, request := range []string{"GET topics/a", "DELETE topics/a", "PATCH topics/a", "GET topics/a/records", "POST topics/a/records"} {
		d.want(404, "UNKNOWN_TOPIC_OR_PARTITION", request, "")
	}
	d.want(200, `"controller":true,"up":true`, "GET cluster", "")
}

// Goal: a body is a value or lines, keys go where other clients put them, and a line that is rejected lets nothing be written.
// Method: good and bad bodies, and what is in the topic then.
func TestProduce(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{AutoCreateTopics: true})
	d.want(200, `{"records":[{"partition":0,"offset":0}]}`, "POST topics/new/records?key=k&header=a=b=c&header=d=&partition=0", "a=1&b=%zz +")
	d.want(200, `"key":"k","key_encoding":"text","value":"a=1&b=%zz +","value_encoding":"text","headers":[{"key":"a","value":"b=c",`+
		`"encoding":"text"},{"key":"d","value":"","encoding":"text"}]}`, "GET topics/new/records", "")

	d.want(201, "", "POST topics", `{"name":"keyed","partitions":7,"configs":{"max.message.bytes":2000,"cleanup.policy":"compact"}}`)
	var answer struct{ Records []record.TopicPartition }
	check(t, json.Unmarshal([]byte(d.want(200, "", "POST topics/keyed/records", numbered(3000, `{"key":"k%d","value":"v"}`), lines)), &answer))
	for i, got := range answer.Records {
		if want := client.ByKey(client.Record{Key: fmt.Append(nil, "k", i)}, 7); got.Partition != want {
			t.Fatalf("key %d is in partition %d, want %d", i, got.Partition, want)
		}
	}
	for line, want := range map[string]string{
		`{"key":"a","value":"b"`: "ends before",
		`{"key":"a"}`:            "no value",
		`{"key":"a","valeu":1}`:  "valeu",
		`"a"`:                    "cannot be this string",
		`{"key":"a","value":"*","value_encoding":"base64"}`: "not base64",
		`{"key":"a","value":"61","value_encoding":"hex"}`:   "neither text nor base64",
		`{"key":"a","value":1,"headers":[{"value":"b"}]}`:   "header has no key",
		`{"key":"a","value":1,"partition":7}`:               "has no partition 7",
		`{"key":"a","value":1,"partition":-1}`:              "negative",
		`{"key":"a","value":1,"timestamp_ms":-2}`:           "before 1970",
		`{"value":1}`:                                          "has no key",
		"{\"key\":\"a\",\"value\":\"\xe9\"}":                   "UTF-8",
		`{"key":1,"value":"` + strings.Repeat("x", 2e3) + `"}`: "max.message.bytes",
	} {
		status, got := d.ask("POST topics/keyed/records", "{\"key\":\"good\",\"value\":1}\n\n"+line, lines)
		if status/100 != 4 || !strings.Contains(got, "line 3 ") || !strings.Contains(got, want) {
			t.Errorf("%.60s: %d %s, want line 3 and %q", line, status, got, want)
		}
	}
	d.want(400, "more than 100000 items", "POST topics/keyed/records", `{"value":1,"headers":[{}`+strings.Repeat(",{}", 1e5)+"]}", lines)
	d.want(400, "valeu", "POST topics/keyed/records", `{"key":"a","value":1,"headers":[{"key":"a","valeu":1}]}`, lines)
	if n := len(d.read("topics/keyed/records")); n != 3000 || len(answer.Records) != n {
		t.Errorf("%d records are there, and %d were answered for", n, len(answer.Records))
	}

	d.want(200, "", "POST topics/saved/records?partition=0",
		"\ufeff{\"value\":\"é\"}\r\n\r\n  \n{\"value\": {\"a\": 1.0}}\r\n\ufeff{\"value\":2}",
		lines+"; charset=utf-8")
	d.finds(`é {"a": 1.0} 2`, "topics/saved/records")
	d.want(200, `{"records":[]}`, "POST topics/saved/records", "", lines)
	d.want(400, "no parameter", "POST topics/saved/records?kye=a", "")
	d.want(400, "NAME=VALUE", "POST topics/saved/records?header=a", "")

	d.want(200, "", "PATCH topics/saved", `{"configs":{"message.timestamp.after.max.ms":60000}}`)
	d.want(400, "line 1 is rejected", "POST topics/saved/records", `{"value":1,"timestamp_ms":99999999999999}`, lines)
	_, err := d.Client().DeleteRecords(d.ctx, "saved", 0, 3) // the partition may forget the producer
	check(t, err)
	d.want(200, `"offset":3`, "POST topics/saved/records?partition=0", "")
}

// Goal: what is read can be posted again unchanged. Method: awkward records are written by a client, copied over HTTP with the
// lines of progress, and read from the copy.
func TestReadAndPostAgain(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{})
	d.want(201, "", "POST topics", `{"name":"one","partitions":2}`)
	d.want(201, "", "POST topics", `{"name":"two","partitions":2}`)
	headers := []record.Header{{Key: "\xff", Value: []byte{0x80}}, {Key: ""}, {Key: "", Value: []byte{}}}
	for i, b := range [][]byte{nil, {}, {0xff, 0}, []byte("null"), []byte("\ufeff<b>\u2028\x00\r\n\"\ufffd")} {
		r := client.Record{Topic: "one", Key: b, Value: b, Headers: headers[:i%4]}
		_, err := d.Client().Produce(d.ctx, r.At(record.Partition(i%2)).Timed(int64(i-1)))
		check(t, err)
	}
	read := d.want(200, `"value":"/wA=","value_encoding":"base64"`, "GET topics/one/records?progress", "")
	d.want(200, "", "POST topics/two/records", read, lines)
	for _, p := range []string{"0", "1"} {
		original := d.want(200, `"topic":"one"`, "GET topics/one/records?partition="+p, "")
		d.want(200, strings.ReplaceAll(original, `"topic":"one"`, `"topic":"two"`), "GET topics/two/records?partition="+p, "")
	}
}

// Goal: each way to say where to begin and what to look for finds its records, and progress says where to go on. Method: a table.
func TestSeekAndSearch(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{})
	d.want(201, "", "POST topics", `{"name":"t","partitions":2,"configs":{"retention.ms":-1}}`)
	d.want(200, "", "POST topics/t/records?partition=0", numbered(4, `{"key":"k%[1]d","value":%[1]d,"timestamp_ms":170000000%[1]d000}`), lines)
	d.want(200, "", "POST topics/t/records?partition=1&header=h=needle", `{"value":{"n":7},"timestamp_ms":5}`, lines)
	const object = `{"n":7}`
	for query, want := range map[string]string{
		"": "0 1 2 3 " + object, "from=latest": "", "from=2": "2 3", "from=-1": "3 " + object, "from=99": "", "from=-1h": "",
		"from=2023-11-14T22:13:22Z": "2 3", "from=2023-11-15T00:13:23+02:00": "3", "from=0:3": "3 " + object, "from=0:3,1:1": "3",
		"partition=1": object, "partition=0-1,1&from=3": "3", "from=1&until=0:3": "1 2", "limit=2&partition=0": "0 1", "limit=0": "",
		"key=k2": "2", "contains=k1": "1", "contains=needle": object, "partition=&from=&limit=&key=&contains=&filter=": "0 1 2 3 " + object,
		"filter=value.n==7": object, "filter=value>1&limit=1": "2", `filter=headers.h=="needle"||key=="k0"`: "0 " + object,
		"filter=offset==3+and+timestamp.Year()==2023": "3", "filter=" + url.QueryEscape(`key matches "^k[13]$"`): "1 3",
	} {
		d.finds(want, "topics/t/records?"+query)
	}
	for _, query := range []string{
		"from=soon", "limit=-1", "partition=a", "partition=1-0", "filter=value+==", "form=1", "from=1&from=2", "key=%zz", "until=1&follow",
	} {
		d.want(400, "INVALID_REQUEST", "GET topics/t/records?"+query, "")
	}
	d.want(200, `"value":"0"`, "GET topics/t/records?until=1&follow=False", "") // as Python writes it
	d.want(404, "no partition 2", "GET topics/t/records?partition=2", "")
	got := d.want(200, `{"progress":{"read":0,"matched":0,"total":5,"cursor":"0:0,1:0","done":false}}`,
		"GET topics/t/records?progress&key=k1&limit=1", "")
	if !strings.HasSuffix(got, `{"progress":{"read":2,"matched":1,"total":5,"cursor":"0:2,1:0","done":true}}`+"\n") {
		t.Errorf("the end of a search: %s", got)
	}
	d.want(200, `"read":5,"matched":2,"total":5,"cursor":"0:4,1:1","done":true,"failed":1,"failure":"the filter fails at`,
		"GET topics/t/records?progress&filter=value>1", "")
	d.finds("INVALID_REQUEST", "topics/t/records?filter="+url.QueryEscape("all(1..9999, all(1..9999, # > 0))"))
}

// Goal: readers see no record of a transaction that is open or aborted, and a follower gets what comes until its topic or its
// node goes. Method: a follower of events beside two transactions and a new partition.
func TestFollowCommitted(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{})
	d.want(201, "", "POST topics", `{"name":"t","partitions":1}`)
	d.want(201, "", "POST topics", `{"name":"quiet","partitions":1}`)
	next, quiet := d.follow("topics/t/records?follow&from=latest", "Accept: text/event-stream"), d.follow("topics/quiet/records?follow")
	abort := errors.New("abort")
	for _, end := range []error{abort, nil} {
		err := d.Client().Transact(d.ctx, "tx", func(tx *client.Tx) error {
			_, err := tx.Produce(d.ctx, client.Record{Topic: "t", Value: fmt.Append(nil, end == nil)})
			d.finds("", "topics/t/records")
			return errors.Join(err, end)
		})
		if !errors.Is(err, end) {
			t.Fatal(err)
		}
	}
	if l := next(); l.Value != "true" {
		t.Errorf("after the transactions: %+v", l)
	}
	d.until(`"read":4,"matched":1,"total":4`, "GET topics/t/records?progress")
	d.want(200, "", "PATCH topics/t", `{"partitions":2}`)
	for _, p := range []int{0, 1} {
		d.want(200, "", fmt.Sprint("POST topics/t/records?partition=", p), "x")
		if l := next(); l.Value != "x" || l.Partition != p {
			t.Errorf("in partition %d: %+v", p, l)
		}
	}
	d.want(204, "", "DELETE topics/t", "")
	if l := next(); l.Error == nil || l.Error.Code != "UNKNOWN_TOPIC_OR_PARTITION" || next() != (line{}) {
		t.Errorf("when the topic has gone: %+v", l)
	}
	check(t, d.Close())
	if l := quiet(); l.Error == nil || quiet() != (line{}) {
		t.Errorf("when the member has closed: %+v", l)
	}
}

const avroSchema = `{"schema":"{\"type\":\"record\",\"name\":\"o\",\"fields\":[{\"name\":\"amount\",\"type\":\"int\"}]}"}`

// register gives the subject t-value the schema of id 1, and t a record of it with the amount 21, and one of an id that nobody has.
func (d testNode) register() {
	d.t.Helper()
	plain := d
	plain.http = d.plain
	plain.base += "/subjects/t-value/versions?"
	plain.want(200, `"id":1`, "POST ", avroSchema)
	d.want(200, "", "POST topics/t/records?partition=0", "\x00\x00\x00\x00\x01\x2a")
	d.want(200, "", "POST topics/t/records?partition=0", "\x00\x00\x00\x00\x09\x2a")
}

// Goal: framed bytes are shown and searched as their schema says. Method: a record of Avro, and one of an unknown schema; then
// the first again, behind many keys that only look framed, as numbers of eight bytes do.
func TestSchemas(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{AutoCreateTopics: true})
	d.register()
	for _, query := range []string{"", "contains=amount", "filter=value.amount==21"} {
		got := d.want(200, `"value_schema":{"id":1,"type":"AVRO","json":"{\"amount\":21}"}`, "GET topics/t/records?"+query, "")
		if strings.Count(got, "value_schema") != 1 || (strings.Count(got, "\n") == 2) != (query == "") {
			t.Errorf("%s: %s", query, got)
		}
		d.want(200, "", "POST topics/copy/records", got, lines)
	}
	d.want(200, "", "POST topics/numbers/records?partition=0",
		numbered(200, `{"key":"\u0000\u0000%03d...","value":1}`)+`{"value":"\u0000\u0000\u0000\u0000\u0001*"}`, lines)
	d.want(200, `"offset":200`, "GET topics/numbers/records?filter=value.amount==21", "")
}

// Goal: with decode, a search sees what the console shows, and its lines can be posted back; without it nothing changes.
// Method: an Avro decimal under a JSON key, next to a record that must not match.
func TestDecode(t *testing.T) {
	t.Parallel()
	d := open(t, cluster.Config{AutoCreateTopics: true, Decode: schemaconvert.Decoder})
	_, err := d.Schemas().Register(t.Context(), "t-value", schema.Schema{Text: `{"type":"record","name":"Order","fields":[
		{"name":"price","type":["null",{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}]}]}`})
	if err != nil {
		t.Fatal(err)
	}
	d.want(200, "", "POST topics/t/records", `{"key":{"id":42},"value":"AAAAAAECBADI","value_encoding":"base64"}
		{"key":{"id":420},"value":"AAAAAAECAmQ=","value_encoding":"base64"}`, lines)
	for _, query := range []string{"key=42", "contains=2.00", "filter=value.price>1.5"} {
		got := d.want(200, `"value_decoded":{"text":"{\"price\":2.00}","format":"avro","schema_id":1}`, "GET topics/t/records?decode&"+query, "")
		if raw := d.want(200, "", "GET topics/t/records?"+query, ""); strings.Count(got, "\n") != 1 || raw != "" {
			t.Errorf("%s finds %s, and without decode %s", query, got, raw)
		}
		d.want(200, "", "POST topics/copy/records", got, lines)
	}
}

// Goal: a topic of many partitions is written, described, read and followed. Method: a record in each; -partitions says how many.
func TestManyPartitions(t *testing.T) {
	t.Parallel()
	d, last := open(t, cluster.Config{}), *many-1
	d.want(201, "", "POST topics", fmt.Sprintf(`{"name":"t","partitions":%d}`, *many))
	d.want(200, "", "POST topics/t/records", numbered(*many, `{"value":"x","partition":%d}`), lines)
	d.want(200, fmt.Sprintf(`{"partition":%d,"leader":1,"replicas":[1],"start":0,"end":1,`, last), "GET topics/t", "")
	next, seen := d.follow("topics/t/records?follow&from=-1"), map[int]bool{}
	for range *many {
		seen[next().Partition] = true
	}
	d.want(200, "", fmt.Sprint("POST topics/t/records?partition=", last), "new")
	if l := next(); len(seen) != *many || l.Value != "new" {
		t.Errorf("%d partitions were read, and then %+v", len(seen), l)
	}
}
