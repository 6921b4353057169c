package nats

import "testing"

// Goal: no payload panics, and a total that was read is written back as the same. Method: fuzzing.
func FuzzCounterValue(f *testing.F) {
	f.Add([]byte(`{"val":"-12345678901234567890123"}`))
	f.Add([]byte(`{"val":1}`))
	f.Fuzz(func(t *testing.T, payload []byte) {
		ParseIncrement(payload)
		if total := ParseCounterValue(payload); total != nil && ParseCounterValue(CounterValue(total)).Cmp(total) != 0 {
			t.Errorf("%q changes", payload)
		}
	})
}
