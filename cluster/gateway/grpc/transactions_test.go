//go:build node || integration

package grpc_test

import (
	"testing"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: a client that knows only structured records writes in transactions, reads only what they committed, and hears where a
// log ends that ends in a marker. Method: a commit and then an abort; Read, a Fetch stream and a group in both isolations.
func TestStructuredTransactions(t *testing.T) {
	w := newWorld(t)
	w.topic("t", 1, nil)
	txns := apiv1.NewTransactionsClient(w.conn)
	by, err := txns.InitTransactions(w.ctx, &apiv1.InitTransactionsRequest{TransactionalId: "id"})
	if err != nil {
		t.Fatal(err)
	}
	out, err := w.records.Produce(w.ctx)
	if err != nil {
		t.Fatal(err)
	}
	send := func(stamp *apiv1.ProducerStamp) *apiv1.ProduceResponse {
		if err := out.Send(&apiv1.ProduceRequest{
			Topic: "t", Partition: ptr[int32](0), TransactionalId: "id", Producer: stamp,
			Content: &apiv1.ProduceRequest_Records{Records: &apiv1.RecordList{Records: values("v")}},
		}); err != nil {
			t.Fatal(err)
		}
		a, err := out.Recv()
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	coded(t, send(nil).Error, fault.InvalidRequest)
	for _, commit := range []bool{true, false} {
		if a := send(&apiv1.ProducerStamp{ProducerId: by.ProducerId, ProducerEpoch: by.ProducerEpoch}); a.Appended[0].Error != nil {
			t.Fatal(a)
		}
		if by, err = txns.EndTransaction(w.ctx, &apiv1.EndTransactionRequest{Transactor: by, Commit: commit}); err != nil {
			t.Fatal(err)
		}
	}
	sees := map[apiv1.Isolation]int{apiv1.Isolation_ISOLATION_READ_COMMITTED: 1, apiv1.Isolation_ISOLATION_UNSPECIFIED: 2}
	for isolation, want := range sees {
		for way, next := range w.readers(isolation) {
			got := 0
			for at := int64(0); at < 4; {
				b := next(at)
				at, got = max(at, b.GetNextOffset()), got+len(b.GetRecords())
			}
			if got != want {
				t.Errorf("%s, %s: %d records, want %d", way, isolation, got, want)
			}
		}
	}
	by.ProducerEpoch += 1 << 16 // the same in 16 bits
	_, err = txns.EndTransaction(w.ctx, &apiv1.EndTransactionRequest{Transactor: by})
	if fault.CodeOf(wire.RefusalOf(err)) != fault.InvalidRequest {
		t.Errorf("an epoch out of range: %v", err)
	}
}

// readers are the ways to read topic t from its start: each returns what comes next, nil for another event. A message holds
// one batch, so that a marker comes alone.
func (w *world) readers(i apiv1.Isolation) map[string]func(at int64) *apiv1.Batches {
	fetch := w.fetch(w.ctx, &apiv1.FetchStart{
		Isolation: i, CreditBytes: 1 << 20, MaxMessageBytes: 1, Partitions: []*apiv1.FetchPartition{part("t", 0, at(0), 0)},
	})
	group, err := apiv1.NewConsumerClient(w.conn).Consume(w.ctx)
	if err == nil {
		err = group.Send(&apiv1.ConsumeRequest{Command: &apiv1.ConsumeRequest_Join{Join: &apiv1.ConsumeJoin{
			Group: i.String(), Topics: []string{"t"}, Start: apiv1.ConsumeStart_CONSUME_START_EARLIEST, Isolation: i,
			CreditBytes: 1 << 20, MaxMessageBytes: 1,
		}}})
	}
	if err != nil {
		w.t.Fatal(err)
	}
	return map[string]func(int64) *apiv1.Batches{
		"Fetch": func(int64) *apiv1.Batches { return w.event(fetch).GetBatches().GetData() },
		"Consume": func(int64) *apiv1.Batches {
			e, err := group.Recv()
			if err != nil {
				w.t.Fatal(err)
			}
			return e.GetRecords().GetData()
		},
		"Read": func(at int64) *apiv1.Batches {
			a, err := w.records.Read(w.ctx, &apiv1.ReadRequest{
				Isolation: i, MinBytes: 1, MaxBytes: 1, MaxWaitMs: 1000, Partitions: []*apiv1.ReadPartition{{Topic: "t", Offset: at}},
			})
			if err != nil {
				w.t.Fatal(err)
			}
			return a.Partitions[0].Data
		},
	}
}
