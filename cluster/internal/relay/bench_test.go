package relay

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// BenchmarkProduce is what a record costs on its way to a broker that does nothing: asked by itself, through a relay at the node
// that leads, and from another node over a network that costs nothing.
func BenchmarkProduce(b *testing.B) {
	w := newTestCluster(b, Options{}, on(1), on(2))
	for _, test := range []struct {
		name string
		port broker.Port
		p    record.Partition
	}{{"broker", w.members[1].fake, 0}, {"here", w.members[1], 0}, {"elsewhere", w.members[1], 1}} {
		b.Run(test.name+"/bytes=16KiB", func(b *testing.B) {
			frame, done := make([]byte, broker.FrameRoom+16<<10), make(chan error, 1)
			b.SetBytes(int64(len(frame)))
			b.ReportAllocs()
			for b.Loop() {
				p := broker.Produce{Topic: "t", Partition: test.p, Frame: frame, Deadline: time.Now().Add(time.Minute)}
				test.port.Produce(p, func(a broker.Produced) { done <- a.Err })
				if err := <-done; err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
