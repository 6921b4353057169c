package grpc

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// lendingPort has a large batch for every fetch, and counts those that were borrowed and are not back.
type lendingPort struct {
	*heldPort
	batch      []byte
	lent, back atomic.Int64
}

func (p *lendingPort) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	a := broker.Fetched{Partitions: []broker.FetchedPartition{{Batches: [][]byte{p.batch}}}, Release: func() {}}
	if f.Borrow {
		p.lent.Add(1)
		a.Release = func() { p.back.Add(1) }
	}
	done(a)
	return func() {}
}

// Goal: a Fetch stream borrows raw batches, keeps them while they are not sent, and gives each back once however it ends.
// Method: a client that takes nothing of a message larger than its window, and then cancels or loses its connection.
func TestBorrowedComesBack(t *testing.T) {
	for name, end := range map[string]func(*served, context.CancelFunc){
		"stream":     func(_ *served, cancel context.CancelFunc) { cancel() },
		"connection": func(s *served, _ context.CancelFunc) { _ = s.conn.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			port := &lendingPort{heldPort: newHeldPort(), batch: batchOf(t, make([]byte, 900<<10))}
			s := serve(t, port, Options{})
			ctx, cancel := context.WithCancel(s.ctx)
			defer cancel()
			stream, err := apiv1.NewRecordsClient(s.conn).Fetch(ctx)
			if err == nil {
				err = stream.Send(&apiv1.FetchRequest{Command: &apiv1.FetchRequest_Start{Start: &apiv1.FetchStart{
					Form: apiv1.Form_FORM_BATCHES, CreditBytes: 1,
					Partitions: []*apiv1.FetchPartition{{Topic: "t", From: &apiv1.Position{At: &apiv1.Position_Offset{}}}},
				}}})
			}
			if err == nil {
				_, err = stream.Header() // it comes in front of the first message
			}
			if err != nil {
				t.Fatal(err)
			}
			s.until("the first read", func() bool { return port.lent.Load() > 0 }) // another message may go before its response
			if lent, back := port.lent.Load(), port.back.Load(); lent != 1 || back != 0 {
				t.Fatalf("%d borrowed, %d given back before they were sent", lent, back)
			}
			end(s, cancel)
			s.until("what was borrowed", func() bool { return port.back.Load() == 1 })
		})
	}
}
