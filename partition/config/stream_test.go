package config

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a binding has one spelling, is read back as it was accepted, and what is none is refused with its cause. Method: a table.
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

		`{"subjects":["a"],"client":"` + "\xff" + `"}`:                 "UTF-8", // the metadata log could not hold it
		`{"subjects":["` + strings.Repeat("a", MaxStreamBytes) + `"]}`: "bytes",
	} {
		if _, err := Parse(map[string]*string{KeyStream: &value}); fault.CodeOf(err) != fault.InvalidConfig ||
			!strings.Contains(err.Error(), cause) {
			t.Errorf("%.40s: %v", value, err)
		}
	}
}
