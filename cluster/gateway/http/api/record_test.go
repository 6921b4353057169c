//go:build node || integration

package api

import (
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
)

// Goal: no body of lines panics, and a record that is taken comes back the same from the line that a read gives of it. Method: fuzzing.
func FuzzLines(f *testing.F) {
	f.Add([]byte("\ufeff{\"key\":1,\"value\":{\"a\":[]},\"partition\":2}\r\n\n{\"value\":null,\"timestamp_ms\":-1}"))
	f.Add([]byte(`{"value":"/w==","value_encoding":"base64","headers":[{"key":"gA","key_encoding":"base64","value":""}]}`))
	f.Add([]byte(`{"progress":{"read":1}}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		_, _ = parseCursor(string(body))
		_, _ = parseRowCursor(string(body))
		all, _ := readLines(body, outgoing{})
		for _, r := range all {
			line := router.AppendJSON(nil, show("t", r.partition, &r.Record))
			again, err := readLines(line, outgoing{line: r.line - 1})
			if err != nil || len(again) != 1 || !reflect.DeepEqual(again[0], r) {
				t.Fatalf("%+v comes back from %s as %+v: %v", r, line, again, err)
			}
		}
	})
}
