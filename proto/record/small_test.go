package record

import (
	"fmt"
	"testing"
)

// BenchmarkSmall writes, checks and reads a batch of 20,000 small records, as a repartition topic has them.
func BenchmarkSmall(b *testing.B) {
	for _, headers := range [][]Header{nil, {{Key: "trace", Value: []byte("1234")}}} {
		rs := make([]Record, 20_000)
		for i := range rs {
			key := fmt.Append(nil, "key", i*i%(1+i%9973))
			rs[i] = Record{TimestampMs: int64(i / 100), Key: key, Value: key, Headers: headers}
		}
		batch := Batch(build(b, CodecNone, 0, rs))
		b.Run(fmt.Sprintf("append/headers=%d", len(headers)), func(b *testing.B) {
			var bu Builder
			for b.Loop() {
				bu.Reset()
				for i := range rs {
					_ = bu.Append(&rs[i])
				}
			}
		})
		b.Run(fmt.Sprintf("check/headers=%d", len(headers)), func(b *testing.B) {
			for b.Loop() {
				if _, err := new(Checker).Check(batch, 0); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run(fmt.Sprintf("read/headers=%d", len(headers)), func(b *testing.B) {
			var r Reader
			var rec Record
			for b.Loop() {
				_ = r.Open(batch, 0) // stays in r.Err
				for r.Next(&rec) {
				}
			}
		})
	}
}
