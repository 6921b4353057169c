//go:build node || integration

package cli

import (
	"bytes"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// anyBytes are null, empty, text or no text.
func anyBytes(null bool) *rapid.Generator[[]byte] {
	text := rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) })
	odd := rapid.SampledFrom([][]byte{
		{}, {0}, []byte("\xff\xfe"), []byte("\ufeff"), []byte("\ufffd"), []byte("<a&b>\u2028\r\n"),
		[]byte(`{"base64":"AA=="}`),
	})
	if null {
		return rapid.OneOf(rapid.Just([]byte(nil)), odd, text, rapid.SliceOf(rapid.Byte()))
	}
	return rapid.OneOf(odd, text, rapid.SliceOf(rapid.Byte()))
}

// Goal: any record survives `consume --output json` and `produce --input json`: null and empty, bytes that
// are no text, times before 1970 and none. Method: property test over records, also through the reader of
// lines.
func TestAnyRecordSurvivesJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := client.Record{
			Topic: "from", Partition: record.Partition(rapid.Int32Min(0).Draw(t, "partition")),
			Key: anyBytes(true).Draw(t, "key"), Value: anyBytes(true).Draw(t, "value"),
		}
		for range rapid.IntRange(0, 3).Draw(t, "headers") {
			r.Headers = append(r.Headers, record.Header{
				Key: string(anyBytes(false).Draw(t, "header")), Value: anyBytes(true).Draw(t, "of header"),
			})
		}
		r = r.Timed(rapid.Int64Min(noTime+1).Draw(t, "time"))
		in := &input{ctx: t.Context(), in: bytes.NewReader(appendJSON(nil, &r))}
		line, _, err := in.next()
		if err != nil {
			t.Fatal(err)
		}
		got, err := (&sending{topic: "to", form: inputJSON, partition: -1, keepPartition: true}).record(line, 1)
		if want := r.At(r.Partition); err != nil || got.Topic != "to" || !reflect.DeepEqual(rest(got), rest(want)) {
			t.Fatalf("%+v, %v, want %+v", got, err, want)
		}
	})
}

// rest is a record without its topic.
func rest(r client.Record) client.Record {
	r.Topic = ""
	return r
}

// Goal: copying a topic is one pipe. Method: records with all that they may have, copied twice, with and
// without their partitions; both must print alike.
func TestCopyOfATopic(t *testing.T) {
	env := memberWith(t, 3, "a", "b", "c")
	lines := `{"partition":2,"timestamp":0,"key":"k","value":null,"headers":[{"key":"h","value":null},{"key":"h","value":""}]}
{"partition":2,"timestamp":-1,"key":null,"value":"","headers":[{"key":{"base64":"/w=="},"value":{"base64":"/w=="}}]}

{"partition":0,"timestamp":1700000000123,"key":"","value":{"base64":"AP8="},"headers":[]}
`
	commandLine(t, lines, env, "produce", "a", "--input", "json", "--keep-partition").must(t, 0)
	printed := func(topic string) string {
		var all strings.Builder
		for p := range 3 {
			o := commandLine(t, "", env, "consume", topic, "-f", "json", "--exit-at-end", "--partition", strconv.Itoa(p))
			all.WriteString(o.must(t, 0).stdout)
		}
		return all.String()
	}
	a := printed("a")
	first := `"partition":2,"offset":0,"timestamp":0,"key":"k","value":null`
	if strings.Count(a, "\n") != 3 || !strings.Contains(a, first) {
		t.Fatalf("the source holds\n%s", a)
	}
	commandLine(t, a, env, "produce", "b", "-f", "json", "--keep-partition").must(t, 0)
	if b := printed("b"); b != strings.ReplaceAll(a, `"topic":"a"`, `"topic":"b"`) {
		t.Errorf("the copy holds\n%s, want\n%s", b, a)
	}
	commandLine(t, a, env, "produce", "c", "--input", "json", "-H", "copied=yes").must(t, 0)
	if c := printed("c"); strings.Count(c, `{"key":"copied","value":"yes"}`) != 3 {
		t.Errorf("the copy by key holds\n%s", c)
	}
}

// Goal: a line that is no record is rejected with what is wrong about it; nobody deletes a key by a slip.
// Method: a table.
func TestNoRecordInJSON(t *testing.T) {
	for line, want := range map[string]string{
		`{"key":"a"}`:                       "it has no value; null deletes the key",
		`{"key":"a","payload":"b"}`:         `unknown field "payload"`,
		`{"value":{"id":1}}`:                "the value is no string, null or",
		`{"value":{"base64":"?"}}`:          "the value is not base64",
		`{"value":"a","headers":[{}]}`:      "a header has no key",
		`{"value":"a"} {"value":"b"}`:       "more after the object",
		`{"value":"a","timestamp":"today"}`: "timestamp cannot be a string",
		`7`:                                 "a record cannot be a number",
		`null`:                              "it has no value",
		"{\"value\":\"caf\xe9\"}":           "not UTF-8",
		`{"value":"a"`:                      "unexpected EOF",
	} {
		if r, err := readJSON([]byte(line)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %+v, %v; want %s", line, r, err, want)
		}
	}
}
