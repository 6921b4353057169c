package topology

import (
	"bytes"
	"testing"
)

// Goal: no bytes make the decoder of changes that are held back panic, and what it reads is written alike. Method: any bytes.
func FuzzHeld(f *testing.F) {
	for _, h := range []heldChange{
		{due: 1}, {ms: 1, newValue: []byte{}}, {oldValue: []byte("a")}, {newValue: []byte("a"), oldValue: []byte{}},
	} {
		f.Add(h.append(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := splitHeld(b); err == nil && !bytes.Equal(h.append(nil), b) {
			t.Errorf("%x became %x", b, h.append(nil))
		}
	})
}
