package restproxy

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// Goal: instances are bounded, one user cannot take all, and none is made after Close. Method: add until it is rejected.
func TestInstancesAreBounded(t *testing.T) {
	s := Instances{Max: 4}
	add := func(user, name string) code {
		if err := s.add(instanceName{user: user, name: name}, consumer{}); err != nil {
			return apiErrorOf(err, 0).Code
		}
		return 0
	}
	got := []code{add("a", "1"), add("a", "2"), add("a", "3"), add("b", "1"), add("c", "1"), add("d", "1")}
	s.Close()
	if got, want := fmt.Sprint(append(got, add("d", "1"))), "[0 0 429 0 0 429 50302]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Goal: no body and no record makes a reader panic, and what was encoded can be told as JSON again. Method: any bytes are read as
// each kind of body, as a value in each format, and as a payload of each language.
func FuzzBodies(f *testing.F) {
	writers := []writer{{format: formatBinary}, {format: formatJSON}, {format: formatString}}
	for of, text := range map[schema.Type]string{
		schema.Avro:     `{"type":"record","name":"R","fields":[{"name":"n","type":["null","long","R",{"type":"array","items":"string"}]}]}`,
		schema.Protobuf: `syntax="proto3"; message R { int64 n = 1; repeated R more = 2; map<string,string> tags = 3; }`,
		schema.JSON:     `{"properties":{"n":{"anyOf":[{"type":"integer"},{"$ref":"#"}]}}}`,
	} {
		parsed, err := languages.All()[of].Parse(text, nil)
		if err != nil {
			f.Fatal(err)
		}
		writers = append(writers, writer{codec: parsed.(schema.Transcoder)})
	}
	for _, seed := range []string{
		recordLike + recordLike, `{"n":1}`, `"AA=="`, `{"records":[{"key":null,"value":1,"partition":0}]}`, "\x00\x08\x01", "\x04\x02\x02",
		`{"offsets":[{"topic":"t","partition":0,"offset":1}],"auto.commit.enable":true}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		var o instanceRequest
		var s instanceSettings
		for _, into := range []any{new(v2Batch), new(v3Record), &o, &s} {
			_ = router.Unmarshal(body, into, false)
		}
		if _, _ = s.consumer("g"); o.check() == nil {
			each(o.Partitions, v2Partition.name)
		}
		for _, w := range writers[3:] {
			if text, err := w.codec.PayloadJSON(body); err == nil && !json.Valid(text) {
				t.Errorf("the payload is told as %q", text)
			}
		}
		in := objects{from: bytes.NewReader(body), most: 1 << 10}
		for text, _, err := in.next(); err == nil; text, _, err = in.next() {
			for _, w := range writers {
				if b, _ := w.bytes(text); b != nil && w.codec != nil {
					if _, err := w.codec.PayloadJSON(b[schemaHeaderBytes:]); err != nil && len(text) < 200 {
						t.Errorf("%s is written and cannot be read: %v", text, err)
					}
				}
			}
		}
	})
}
