package config

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a binding has one spelling, is read back as it was accepted, and what is none is rejected with its cause. Method: a
// table.
func TestStreamKey(t *testing.T) {
	topic, err := Parse(map[string]*string{KeyStream: ptr(` { "max_records": 5, "prefix": "a.", "subjects": ["a.>", "b"] }` + "\r\n")})
	if want := `{"subjects":["a.>","b"],"prefix":"a.","max_records":5}`; err != nil || topic.Overrides[KeyStream] != want {
		t.Fatalf("%q, %v", topic.Overrides[KeyStream], err)
	}
	if s := Stored(topic.Overrides).Stream; s == nil || s.MaxRecords != 5 || !s.Tended() {
		t.Errorf("read back: %+v", s)
	}
	if topic, err := Parse(map[string]*string{KeyStream: ptr("")}); err != nil || topic.Stream != nil {
		t.Errorf("the empty value: %+v, %v", topic.Stream, err)
	}
	for value, cause := range map[string]string{
		`orders.>`:                           "invalid character",
		`{}`:                                 "0 subjects",
		`{"subjects":["a b"]}`:               "no subject",
		`{"subjects":["a.*","*.b"]}`:         "overlaps",
		`{"subjects":["a"],"prefix":"a"}`:    "prefix",
		`{"subjects":["a"],"max_msgs":1}`:    "unknown field",
		`{"subjects":["a"],"max_bytes":-1}`:  "negative",
		`{"subjects":["a"],"retention":"x"}`: "retention",
		`{"subjects":["a"]} {}`:              "follows",

		`{"subjects":["a"],"marker_ttl_ns":5}`:          "at least 1s",
		`{"subjects":["a"],"marker_ttl_ns":1000000000}`: "needs allow_ttl",

		`{"subjects":["a"],"client":"` + "\xff" + `"}`:                 "UTF-8", // the metadata log could not hold it
		`{"subjects":["` + strings.Repeat("a", MaxStreamBytes) + `"]}`: "bytes",
	} {
		if _, err := Parse(map[string]*string{KeyStream: &value}); fault.CodeOf(err) != fault.InvalidConfig ||
			!strings.Contains(err.Error(), cause) {
			t.Errorf("%.40s: %v", value, err)
		}
	}
}

// Goal: the log leaves it to a stream that writes markers to let go of old records, and to no other. Method: a table.
func TestLogRetention(t *testing.T) {
	const marking = `{"subjects":["a"],"allow_rollup":true,"allow_ttl":true,"marker_ttl_ns":1000000000`
	for _, c := range []struct {
		stream, ms string
		want       int64
	}{
		{"", "5", 5}, {`{"subjects":["a"]}`, "5", 5}, {marking + `,"sealed":true}`, "5", 5},
		{marking + "}", "5", 5 + markerGraceMs}, {marking + "}", "-1", KeepAll}, {marking + "}", "9223372036854", 9223372036854},
	} {
		if topic, err := Parse(map[string]*string{KeyStream: &c.stream, KeyRetentionMs: &c.ms}); err != nil || topic.LogRetentionMs() != c.want {
			t.Errorf("%+v: %d, %v", c, topic.LogRetentionMs(), err)
		}
	}
}
