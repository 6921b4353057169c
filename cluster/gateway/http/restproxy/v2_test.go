//go:build node || integration

package restproxy_test

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: the lines of the manual work, and print what it says. Method: bash runs them all against a node.
func TestTheManual(t *testing.T) {
	t.Parallel()
	for _, program := range []string{"bash", "curl"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
	c := withRegistry()
	c.AutoCreateTopics = true
	m := start(t, c)
	page, err := os.ReadFile("../../../../docs/clients/rest-proxy.md")
	check(t, err)
	script := `curl() { command curl -q --noproxy '*' -fsS "$@"; }` + "\n"
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllSubmatch(page, -1) {
		script += strings.ReplaceAll(string(block[1]), "127.0.0.1:8080", m.HTTPAddr())
	}
	script = strings.Replace(script, "$ONE/records\n", "$ONE/records?timeout=60000\n", 1) // a loaded machine takes longer to join
	out, err := exec.CommandContext(within(t), "bash", "-euo", "pipefail", "-c", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for line := range strings.Lines(script) {
		if printed, ok := strings.CutPrefix(line, "# "); ok && !strings.Contains(string(out), printed) {
			t.Errorf("it does not print %s, but\n%s", printed, out)
		}
	}
}

// Goal: topics are described and written as Confluent's proxy does, and bad requests write nothing. Method: a table of requests;
// the ends of the logs tell what was written.
func TestTopicsAndProduce(t *testing.T) {
	t.Parallel()
	w := newWorld(t, cluster.Config{})
	w.topic("t", 2)
	w.want("GET /brokers", "", 200, `{"brokers":[1]}`)
	w.with("Accept", "application/json").want("GET /topics", "", 200, `["t"]`)
	w.want("GET /topics/t", "", 200, `"name":"t"`, `"cleanup.policy":"delete"`)
	w.want("GET /topics/t/partitions", "", 200, `"partition":1`)
	w.want("GET /topics/t/partitions/2", "", 40402)
	w.want("GET /topics/t/partitions/x/offsets", "", 40402)
	w.want("GET /topics/u", "", 40401)

	asJSON, asBinary := w.sending("json"), w.sending("binary")
	asJSON.want("POST /topics/t", `{"records":[{"value":1,"partition":1},{"key":"k","value":null,"partition":1}]}`, 200,
		`[{"partition":1,"offset":0,"error_code":null,"error":null},{"partition":1,"offset":1,`)
	asBinary.want("POST /topics/t/partitions/1", `{"records":[{"key":"","value":"/w==","partition":0}]}`, 200, `"partition":1,"offset":2`)
	w.want("GET /topics/t/partitions/1", "", 200, `{"leader":1,"partition":1,"replicas":[{"broker":1,"in_sync":true,"leader":true}]}`)
	large := `{"partition":0,"value":"` + strings.Repeat("a", 2<<20) + `"}`
	asJSON.want("POST /topics/t", `{"records":[{"value":4,"partition":1},`+large+`]}`, 200, `"offset":3`, `"offset":null,"error_code":50002`)
	asJSON.want("POST /topics/t", `{"records":[`+large+`]}`, 413)

	asJSON.want("POST /topics/u", `{"records":[{"value":1}]}`, 40401)
	asJSON.want("POST /topics/t", `{"records":[{"value":1},{"value":1,"partition":2}]}`, 40402)
	asJSON.want("POST /topics/t", `{"records":[]}`, 422)
	asJSON.want("POST /topics/t", `{"records":{}}`, 400)
	asJSON.want("POST /topics/t", `{"records":[{"value":1}`, 400)
	asJSON.want("POST /topics/t", `{"records":[`+strings.Repeat("{},", 100_000)+`{}]}`, 400, "more than 100000")
	asBinary.want("POST /topics/t", `{"records":[{"value":"AA=="},{"value":"no base64!"}]}`, 422, "records[1]")
	asBinary.want("POST /topics/t", `{"records":[{"value":{}}]}`, 422)
	w.want("POST /topics/t", `{"records":[{"value":1}]}`, 415)
	w.sending("avro").want("POST /topics/t", `{"records":[{"value":1}]}`, 415, "no schema registry")
	asJSON.with("Origin", "http://other.example").want("POST /topics/t", `{"records":[{"value":1}]}`, 40301)
	w.want("GET /topics/t/partitions/0/offsets", "", 200, `"end_offset":0`)
	w.want("GET /topics/t/partitions/1/offsets", "", 200, `{"beginning_offset":0,"end_offset":4}`)

	one := w.instance("g", "one", "binary", "")
	w.want("POST "+one+"/assignments", `{"partitions":[{"topic":"t","partition":1}]}`, 204)
	w.want("GET "+one+"/records?timeout=60000", "", 200, `"key":null,"value":"MQ=="`, `"key":"Imsi","value":null`, `"key":"","value":"/w=="`)

	many := strings.Repeat(`{"key":"k","value":1},`, 5000)
	asJSON.want("POST /topics/t", `{"records":[`+many+`{"key":"k"}]}`, 200,
		fmt.Sprintf(`"offsets":[{"partition":%d`, record.PartitionFor([]byte(`"k"`), 2)))
}

// Goal: the formats of the registry write the bytes of Confluent's serializers and read them. Method: for each a record by its
// schema and one by its id are read in binary and in their format; what does not fit is rejected.
func TestFormatsWithSchemas(t *testing.T) {
	t.Parallel()
	w := newWorld(t, withRegistry())
	for i, c := range []struct{ format, schema, bytes string }{
		{"avro", `{"type":"record","name":"R","fields":[{"name":"n","type":"int"}]}`, "AAAAAAEO"},
		{"protobuf", `syntax="proto3"; message R { int32 n = 1; }`, "AAAAAAIACAc="},
		{"jsonschema", `{"properties":{"n":{"type":"integer"}}}`, "AAAAAAN7Im4iOjd9"},
	} {
		as, post, id := w.sending(c.format), "POST /topics/"+c.format, fmt.Sprintf(`"value_schema_id":%d`, i+1)
		w.topic(c.format, 1)
		as.want(post, fmt.Sprintf(`{"value_schema":%q,"records":[{"value":{"n":7}}]}`, c.schema), 200, id)
		as.want(post, fmt.Sprintf(`{%s,"key_schema_id":%d,"records":[{"key":{"n":1},"value":{"n":8}},{}]}`, id, i+1), 200, id)
		as.want(post, `{`+id+`,"records":[{"value":{"n":"x"}}]}`, 42203)
		as.want(post, `{`+id+`,"records":[{"key":1}]}`, 42201)
		as.want(post, `{"records":[{"value":1}]}`, 42202)
		as.want(post, `{"value_schema":"{","records":[{"value":1}]}`, 42205)
		as.want(post, `{"value_schema_id":99,"records":[{"value":1}]}`, 42205)

		partition := fmt.Sprintf(`{"partitions":[{"topic":%q,"partition":0}]}`, c.format)
		raw, typed := w.instance("raw", c.format, "binary", ""), w.instance("typed", c.format, c.format, "")
		w.want("POST "+raw+"/assignments", partition, 204)
		w.want("GET "+raw+"/records?timeout=60000", "", 200, `"value":"`+c.bytes+`"`)
		w.want("POST "+typed+"/assignments", partition, 204)
		w.reads(typed, `{"n":7}`, `{"n":8}`, "null")
		w.write(c.format, 0, "\x00\x00\x00\x00\x63x")
		w.want("GET "+typed+"/records?timeout=60000", "", 50002, "offset 3")
	}
	w.sending("avro").want("POST /topics/avro", `{"value_schema_id":2,"records":[{"value":1}]}`, 42205, "PROTOBUF")
	w.sending("avro").want("POST /topics/avro", `{"value_schema":"\"int\"","records":[{"value":1}]}`, 409)

	records := "POST " + w.v3() + "/topics/avro/records"
	w.want(records, `{"value":{"data":{"n":1}}}`, 200, `{"schema_id":1,"schema_version":1,"size":6,"subject":"avro-value","type":"AVRO"}`)
	w.want(records, `{"value":{"schema_id":2,"data":{"n":1}}}`, 200, `"type":"PROTOBUF"`)
	w.want(records, `{"value":{"subject":"jsonschema-value","schema_version":1,"data":{}}}`, 200, `"schema_id":3`)
	w.want(records, `{"key":{"type":"AVRO","schema":"\"int\"","data":1}}`, 200, `"subject":"avro-key"`)
	w.want(records, `{"value":{"schema_version":7,"data":1}}`, 42205)
	w.want(records, `{"value":{"schema":"\"int\"","data":1}}`, 400)
}

// Goal: an instance commits by itself only what its client has come back after, and else what it is told. Method: the group's
// offsets after each request.
func TestCommitsAndPositions(t *testing.T) {
	t.Parallel()
	w := newWorld(t, cluster.Config{})
	w.topic("t", 1)
	w.write("t", 0, "0", "1", "2", "3")
	const partition = `{"partitions":[{"topic":"t","partition":0}]}`
	at := func(offset int) string {
		return fmt.Sprintf(`{"offsets":[{"topic":"t","partition":0,"offset":%d,"metadata":"m"}]}`, offset)
	}
	for group, how := range map[string][2]string{"subscribed": {"subscription", `{"topics":["t"]}`}, "assigned": {"assignments", partition}} {
		auto := w.instance(group, "auto", "json", "")
		w.want("POST "+auto+"/"+how[0], how[1], 204)
		w.want("GET "+auto+"/records?timeout=60000&max_bytes=2", "", 200, `"offset":0}`, `"offset":1}]`)
		w.want("GET "+auto+"/records?max_bytes=1", "", 200, `[{"topic":"t","key":null,"value":2,"partition":0,"offset":2}]`)
		w.committed(group, 2)
		w.want("GET "+auto+"/assignments", "", 200, partition)
		w.want("DELETE "+auto, "", 204)
		w.committed(group, 3)
		w.want("DELETE "+auto, "", 40403)

		manual := w.instance(group, "manual", "json", `,"auto.commit.enable":false`)
		w.want("POST "+manual+"/"+how[0], how[1], 204)
		w.reads(manual, "3")
		w.want("POST "+manual+"/positions", at(2), 204)
		w.reads(manual, "2", "3")
		w.committed(group, 3)
		w.want("POST "+manual+"/offsets", "", 200)
		w.committed(group, 4)
		w.want("POST "+manual+"/offsets", at(0), 200)
		w.want("GET "+manual+"/offsets", partition, 200, at(1))
		w.want("POST "+manual+"/positions/beginning", partition, 204)
		w.want("GET "+manual+"/records?timeout=60000&max_bytes=1", "", 200, `"offset":0}]`)
		w.want("POST "+manual+"/positions/end", partition, 204)
		w.want("GET "+manual+"/records?timeout=0", "", 200, "[]")
		w.want("POST "+manual+"/positions", at(99), 204)
		w.reads(manual, "0", "1", "2", "3")
		w.want("POST "+manual+"/positions/end", `{"partitions":[{"topic":"t","partition":1}]}`, 40903)
		w.want("DELETE "+manual+"/subscription", "", 204)
		w.want("GET "+manual+"/records", "", 40903)
		w.committed(group, 1)
	}
}

// Goal: what an instance cannot do is rejected with Confluent's codes, and moves nothing. Method: a table; at the end it reads
// all.
func TestInstancesRefuse(t *testing.T) {
	t.Parallel()
	w := newWorld(t, cluster.Config{AdvertisedHTTP: "b.example:8080"})
	w.topic("t", 1)
	w.write("t", 0, "1", "no JSON", "3")
	w.want("POST /consumers/a%2Fb", "", 200, `"base_uri":"http://b.example:8080/consumers/a%2Fb/instances/rest-consumer-`)
	for _, settings := range []string{
		`{"format":"xml"}`, `{"format":"avro"}`, `{"auto.offset.reset":"none"}`, `{"auto.commit.enable":"maybe"}`, `{"name":".."}`,
		`{"consumer.request.timeout.ms":"soon"}`, `{"isolation.level":"some"}`,
	} {
		w.want("POST /consumers/g", settings, 42204)
	}
	one := w.instance("g", "one", "json", "")
	w.want("POST /consumers/g", `{"name":"one"}`, 40902)
	w.want("GET /consumers/h/instances/one/records", "", 40403)
	w.want("POST "+one+"/assignments", `{"partitions":[{"topic":"u","partition":0}]}`, 40401)
	w.want("POST "+one+"/assignments", `{"partitions":[{"topic":"t","partition":1}]}`, 40402)
	w.want("POST "+one+"/assignments", `{"partitions":[{"topic":"t"}]}`, 422)
	w.want("POST "+one+"/offsets", `{"offsets":[{"topic":"t","partition":0}]}`, 422)
	w.want("POST "+one+"/subscription", `{}`, 422)
	w.want("POST "+one+"/subscription", `{"topic_pattern":"("}`, 422)
	w.want("POST "+one+"/subscription", `{"topic_pattern":"(`+strings.Repeat("ab", 50)+`){1000}"}`, 422, "repeats too much")
	w.want("POST "+one+"/subscription", `{"topics":["t"],"topic_pattern":"t"}`, 40903)
	w.want("POST "+one+"/subscription", `{"topics":["t"]}`, 204)
	w.want("POST "+one+"/assignments", `{"partitions":[]}`, 40903)
	w.want("GET "+one+"/records?timeout=soon", "", 400)
	w.with("Accept", "application/vnd.kafka.binary.v2+json").want("GET "+one+"/records", "", 40601)
	w.with("Sec-Fetch-Site", "cross-site").want("GET "+one+"/records", "", 40301)
	if status, _ := w.ask("HEAD "+one+"/records", ""); status != 405 {
		t.Errorf("HEAD is answered with %d", status)
	}
	w.reads(one, "1")
	w.want("GET "+one+"/records", "", 50002, "offset 1 of t/0")
	w.want("POST "+one+"/positions", `{"offsets":[{"topic":"t","partition":0,"offset":2}]}`, 204)
	w.reads(one, "3")
}

// Goal: an instance can leave out what was aborted. Method: an aborted record between two others.
func TestReadCommitted(t *testing.T) {
	t.Parallel()
	w := newWorld(t, cluster.Config{})
	w.topic("t", 1)
	w.write("t", 0, "1")
	regret := errors.New("regret")
	err := w.Client().Transact(within(t), "x", func(tx *client.Tx) error {
		_, err := tx.Produce(within(t), client.Record{Topic: "t", Value: []byte("2")})
		return cmp.Or(err, regret)
	})
	if !errors.Is(err, regret) {
		t.Fatal(err)
	}
	w.write("t", 0, "3")
	one := w.instance("g", "one", "json", `,"isolation.level":"read_committed"`)
	w.want("POST "+one+"/subscription", `{"topics":["t"]}`, 204)
	w.reads(one, "1", "3")
}

// Goal: a new assignment keeps the offsets of partitions that stay, and the loss of a topic stops no other. Method: an instance
// that commits nothing is given more, and one that subscribes has a topic deleted.
func TestWhatIsReadChanges(t *testing.T) {
	t.Parallel()
	w := newWorld(t, cluster.Config{})
	w.topic("a", 1)
	w.topic("b", 1)
	w.write("a", 0, "1")
	one, two := w.instance("g", "one", "json", `,"auto.commit.enable":false`), w.instance("h", "two", "json", "")
	w.want("POST "+one+"/assignments", `{"partitions":[{"topic":"a","partition":0}]}`, 204)
	w.reads(one, "1")
	w.want("POST "+two+"/subscription", `{"topics":["a","b"]}`, 204)
	w.reads(two, "1")
	w.write("b", 0, "2")
	w.want("POST "+one+"/assignments", `{"partitions":[{"topic":"b","partition":0},{"topic":"a","partition":0}]}`, 204)
	w.reads(one, "2")
	w.reads(two, "2")

	check(t, w.Client().DeleteTopic(within(t), "a"))
	w.want("GET "+one+"/records?timeout=60000", "", 40401)
	w.write("b", 0, "3")
	for ctx, answer := within(t), ""; !strings.Contains(answer, `"value":3`); {
		check(t, ctx.Err())
		_, answer = w.ask("GET "+two+"/records", "")
	}
}

// Goal: a pattern matches whole names, also of topics that are made later. Method: topics before and after the subscription.
func TestPattern(t *testing.T) {
	t.Parallel()
	w := newWorld(t, cluster.Config{})
	one := w.instance("g", "one", "json", "")
	w.want("POST "+one+"/subscription", `{"topic_pattern":"a|a-.*"}`, 204)
	w.want("GET "+one+"/records?timeout=0", "", 200, "[]")
	for i, topic := range []string{"a-1", "xa-2", "a-3"} {
		w.topic(topic, 1)
		if w.write(topic, 0, fmt.Sprint(i)); i != 1 {
			w.reads(one, fmt.Sprint(i))
		}
	}
	w.want("GET "+one+"/subscription", "", 200, `{"topics":["a-1","a-3"]}`)
}

// Goal: any node of a cluster serves all partitions and groups, and instances at two nodes share a group, with no record lost or
// read twice. Method: one writes, an instance at each of the others reads; the second joins while the first has records in hand.
func TestInstancesShareAGroupInACluster(t *testing.T) {
	t.Parallel()
	a := newWorld(t, cluster.Config{Link: "127.0.0.1:0"})
	joining := cluster.Config{Link: "127.0.0.1:0", Join: []string{a.LinkAddr().String()}}
	b, c := newWorld(t, joining), newWorld(t, joining)
	_, err := c.Client().CreateTopic(within(t), client.NewTopic{Name: "t", Partitions: 6, Replicas: 1})
	check(t, err)
	var want, got, records []string
	for i := range 60 {
		want, records = append(want, fmt.Sprint(100+i)), append(records, fmt.Sprintf(`{"partition":%d,"value":%d}`, i%6, 100+i))
	}
	answer := c.sending("json").want("POST /topics/t", `{"records":[`+strings.Join(records, ",")+`]}`, 200)
	if strings.Contains(answer, "5000") {
		t.Fatal(answer)
	}
	one, two := a.instance("g", "one", "json", ""), b.instance("g", "two", "json", "")
	b.want("GET "+one+"/subscription", "", 40403)
	a.want("POST "+one+"/subscription", `{"topics":["t"]}`, 204)
	b.want("POST "+two+"/subscription", `{"topics":["t"]}`, 204)
	got = a.poll(one, "timeout=60000&max_bytes=15")
	shared := func() bool { return strings.Count(b.want("GET "+two+"/assignments", "", 200), `"topic"`) == 3 }
	for ctx := within(t); (len(got) < len(want) || !shared()) && ctx.Err() == nil; {
		got = slices.Concat(got, b.poll(two, "timeout=0&max_bytes=15"), a.poll(one, "timeout=0&max_bytes=15"))
	}
	if slices.Sort(got); !slices.Equal(got, want) || !shared() {
		t.Fatalf("they have read %v", got)
	}
	a.want("DELETE "+one, "", 204)
	b.want("DELETE "+two, "", 204)
	for _, w := range []world{a, b, c} {
		w.want("GET "+w.v3()+"/consumer-groups", "", 200, `"consumer_group_id":"g"`)
		w.want("GET "+w.v3()+"/consumer-groups/g/lag-summary", "", 200, `"total_lag":0`)
		w.want("GET /topics/t/partitions/5/offsets", "", 200, `"end_offset":10`)
	}
}
