package window

import (
	"bytes"
	"reflect"
	"testing"
)

// Goal: no bytes make the decoders of steps and of keys of sessions panic, and what they read comes back from its own bytes.
// Method: any bytes.
func FuzzStepsAndSessions(f *testing.F) {
	f.Add((&Steps{From: 3, Starts: []int64{3, 1 << 40}, Edge: []byte("row")}).Append(nil))
	f.Add(AppendSessionKey(nil, []byte("key"), 7))
	f.Add(AppendSessionKey(nil, nil, 0))
	f.Add([]byte{0, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, b []byte) {
		var s, back Steps
		if s.Decode(b) == nil {
			if err := back.Decode(s.Append(nil)); err != nil || !reflect.DeepEqual(s, back) {
				t.Errorf("%+v became %+v, %v", s, back, err)
			}
		}
		if key, start, err := SplitSessionKey(b); err == nil {
			if k, at, err := SplitSessionKey(AppendSessionKey(nil, key, start)); err != nil || at != start || !bytes.Equal(k, key) {
				t.Errorf("%x at %d became %x at %d, %v", key, start, k, at, err)
			}
		}
	})
}
