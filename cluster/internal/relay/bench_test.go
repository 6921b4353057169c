package relay

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/machine/meta"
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

// BenchmarkForwardedCommit is what the commit of a group member costs both nodes, from the request to its response, in each form. The
// network costs nothing, and the coordinator does nothing.
func BenchmarkForwardedCommit(b *testing.B) {
	w := newTestCluster(b, Options{}, on(2))
	w.hasInternalTopics.Store(true)
	c := broker.CommitGroup{
		Who: broker.Who{ClientID: "billing-1", Remote: "10.0.0.7:51234"}, Group: "billing", Generation: 12,
		Member: group.Identity{ID: "billing-1-6f1c2a9e-0b7d-4c55-9a31-7d2e8f40b6c3"},
	}
	for p := range record.Partition(4) {
		c.Offsets = append(c.Offsets, broker.CommitOffset{Topic: "t", Partition: p, Offset: 1_234_567, LeaderEpoch: 3})
	}
	for _, form := range []struct {
		name   string
		oldest uint32
	}{{"json", meta.BeforeHolds}, {"protobuf", meta.Newest}} {
		b.Run("form="+form.name+"/offsets=4", func(b *testing.B) {
			w.table.Store(tableOfBuilds(0, meta.Newest, meta.Newest, form.oldest))
			done := make(chan []error, 1)
			b.ReportAllocs()
			for b.Loop() {
				c.Deadline = time.Now().Add(time.Minute)
				w.members[1].CommitGroup(c, func(errs []error) { done <- errs })
				if errs := <-done; errs[0] != nil {
					b.Fatal(errs[0])
				}
			}
		})
	}
}
