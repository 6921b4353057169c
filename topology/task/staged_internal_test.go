package task

import (
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: staged rows come back as they were, deletions apart from empty values, and no bytes make the decoder panic. Method: what
// decodes is encoded and decoded again.
func FuzzStaged(f *testing.F) {
	seed := staged{[]record.Offset{0, 1 << 40}, []state.StateRow{{Key: []byte("gone")}, {Key: []byte("empty"), Value: []byte{}}}}
	if got, err := decodeStaged(seed.encode()); err != nil || !reflect.DeepEqual(got, seed) {
		f.Fatalf("%v comes back as %v, %v", seed, got, err)
	}
	f.Add(seed.encode())
	f.Add(seed.encode()[:9])
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := decodeStaged(b); err == nil {
			if again, err := decodeStaged(s.encode()); err != nil || !reflect.DeepEqual(again, s) {
				t.Fatalf("%v comes back as %v, %v", s, again, err)
			}
		}
	})
}
