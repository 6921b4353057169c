package nats

import (
	"math/rand/v2"
	"strings"
	"testing"
)

// Goal: the header of a copy is read as it was written, and none with more fields is. Method: seeded fields.
func TestStreamSourceRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	word := func() string {
		return strings.Repeat([]string{"a.", ">", "\f", "é", "{{wildcard(1)}}"}[r.IntN(5)], 1+r.IntN(3))
	}
	for range 1000 {
		want := StreamSource{word(), r.Uint64(), word(), word(), word(), word()}
		text := want.Append(nil)
		if got, ok := ParseStreamSource(text); !ok || got != want {
			t.Fatalf("%q is read as %+v", text, got)
		}
		if _, ok := ParseStreamSource(append(text, " more"...)); ok {
			t.Fatalf("%q is read with another field", text)
		}
	}
}

// Goal: any value is rejected, or survives a round trip. Method: fuzzing.
func FuzzStreamSource(f *testing.F) {
	f.Add([]byte("orders 7 > > orders.eu 0123456789ab"))
	f.Fuzz(func(t *testing.T, value []byte) {
		if s, ok := ParseStreamSource(value); ok {
			if again, ok := ParseStreamSource(s.Append(nil)); !ok || again != s {
				t.Fatalf("%q becomes %+v", value, again)
			}
		}
	})
}
