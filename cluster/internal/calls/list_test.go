package calls

import (
	"bytes"
	"testing"
)

// Goal: a cursor that is accepted names a partition, and survives a round trip. Method: fuzzing.
func FuzzCursor(f *testing.F) {
	for _, text := range []string{"", "3.", "3.YWRh", "-1", "4294967295", "1.*"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		at, err := parseCursor(text)
		if err != nil {
			return
		}
		again, err := parseCursor(formatCursor(at))
		if err != nil || at.Partition < 0 || again.Partition != at.Partition || !bytes.Equal(again.After, at.After) {
			t.Fatalf("%v became %v: %v", at, again, err)
		}
	})
}
