package kafka

import (
	"context"
	"fmt"

	"github.com/millstream-io/millstream/topology/connect"
)

// positionWriter lets the parts of a mirror wait until their source offsets are durable. Acked names only source partitions that
// have advanced, so each request ends with an offset of the task's own source partition, which counts the requests.
type positionWriter struct {
	requests chan storeRequest

	// These belong to the goroutine that calls Read and Acked.
	counter connect.Position
	waiting []storeRequest
}

type storeRequest struct {
	positions []connect.Position
	durable   chan struct{}
	number    uint64
}

func newPositionWriter(t connect.Task, from connect.Resume) *positionWriter {
	where := fmt.Sprint("task/", t.Number)
	return &positionWriter{requests: make(chan storeRequest), counter: connect.Position{Where: where, At: from.Positions[where].At}}
}

// store is site.Env.Store.
func (w *positionWriter) store(ctx context.Context, positions ...connect.Position) error {
	r := storeRequest{positions: positions, durable: make(chan struct{})}
	select {
	case w.requests <- r:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-r.durable:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// records returns what Read returns for a request.
func (w *positionWriter) records(r storeRequest) []connect.Record {
	w.counter.At[0]++
	r.number = w.counter.At[0]
	w.waiting = append(w.waiting, r)
	records := make([]connect.Record, 0, len(r.positions)+1)
	for _, p := range r.positions {
		records = append(records, connect.Record{Position: p})
	}
	return append(records, connect.Record{Position: w.counter})
}

func (w *positionWriter) acked(up []connect.Position) {
	for _, p := range up {
		for p.Where == w.counter.Where && len(w.waiting) > 0 && w.waiting[0].number <= p.At[0] {
			close(w.waiting[0].durable)
			w.waiting = w.waiting[1:]
		}
	}
}
