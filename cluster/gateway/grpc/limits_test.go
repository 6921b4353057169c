//go:build node || integration

package grpc_test

import (
	"testing"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// store puts batches into a partition.
func (w *world) store(topic string, partition int32, batches ...[]byte) {
	w.t.Helper()
	s, err := w.records.Produce(w.ctx)
	if err != nil {
		w.t.Fatal(err)
	}
	for i, b := range batches {
		if err := s.Send(raw(uint64(i), topic, partition, b)); err != nil {
			w.t.Fatal(err)
		}
		if a, err := s.Recv(); err != nil || a.Appended[0].Error != nil {
			w.t.Fatal(err, a)
		}
	}
}

// Goal: a stream under a tight limit comes on in every partition, and no message of it breaks the limit but
// for one batch. Method: a large batch between two partitions that always have something, and together leave
// it no room.
func TestFetchTakesTurns(t *testing.T) {
	w := newWorld(t)
	w.topic("t", 3, nil)
	for range 10 {
		w.store("t", 0, batch(t, 1, 700))
		w.store("t", 2, batch(t, 1, 200))
	}
	w.store("t", 1, batch(t, 1, 1000))
	s := w.fetch(w.ctx, &apiv1.FetchStart{
		Form: apiv1.Form_FORM_BATCHES, CreditBytes: 1 << 20, MaxMessageBytes: 1100,
		Partitions: []*apiv1.FetchPartition{
			part("t", 0, at(0), 0), part("t", 1, at(0), 1), part("t", 2, at(0), 2),
		},
	})
	for others := 0; ; {
		b := w.event(s).GetBatches()
		if b == nil {
			continue
		}
		if b.Size > 1100 {
			t.Errorf("%d bytes of partition %d", b.Size, b.Data.Partition)
		}
		if b.Data.Partition == 1 {
			return
		}
		if others++; others > 6 {
			t.Fatal("the large batch has no turn")
		}
	}
}

// Goal: a response of structured records keeps to its bound however well the batches were compressed. Method: a record of a
// megabyte of zeros in each of many partitions, read under a bound of 100 kB; then the others, from where they are.
func TestReadOpensToBound(t *testing.T) {
	const partitions, size = 8, 1 << 20
	w := newWorld(t)
	w.topic("t", partitions, nil)
	var b record.Builder
	if err := b.Append(&record.Record{Value: make([]byte, size)}); err != nil {
		t.Fatal(err)
	}
	zeros, err := b.Build(0, record.CodecZstd)
	if err != nil {
		t.Fatal(err)
	}
	ask := &apiv1.ReadRequest{MaxBytes: 100_000}
	for p := range int32(partitions) {
		w.store("t", p, zeros)
		ask.Partitions = append(ask.Partitions, &apiv1.ReadPartition{Topic: "t", Partition: p})
	}
	for read := 0; read < partitions; read++ {
		a, err := w.records.Read(w.ctx, ask)
		if err != nil {
			t.Fatal(err)
		}
		came := 0
		for i, p := range a.Partitions {
			if p.Error != nil || p.Data.NextOffset != ask.Partitions[i].Offset+int64(len(p.Data.Records)) {
				t.Fatalf("partition %d: %v, next is %d", i, p.Error, p.Data.NextOffset)
			}
			came += len(p.Data.Records)
			ask.Partitions[i].Offset = p.Data.NextOffset
		}
		if came != 1 {
			t.Fatalf("%d records of a megabyte came at once", came)
		}
	}
}
