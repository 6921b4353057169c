package positions

import (
	"context"
	"fmt"

	"github.com/millstream-io/millstream/topology/connect"
)

// Writer lets the parts of a mirror wait until their source offsets are durable. Acked names only source partitions that
// have advanced, so each request ends with an offset of the task's own source partition, which counts the requests.
type Writer struct {
	Requests chan Request

	// These belong to the goroutine that calls Read and Acked.
	counter connect.Position
	waiting []Request
}

// Request is a call of Store, which Read takes from Writer.Requests.
type Request struct {
	positions []connect.Position
	durable   chan struct{}
	number    uint64
}

// NewWriter continues the counter of the previous attempt.
func NewWriter(t connect.Task, from connect.Resume) *Writer {
	where := fmt.Sprint("task/", t.Number)
	return &Writer{Requests: make(chan Request), counter: connect.Position{Where: where, At: from.Positions[where].At}}
}

// Store blocks until the offsets are durable. It is safe for concurrent use.
func (w *Writer) Store(ctx context.Context, positions ...connect.Position) error {
	r := Request{positions: positions, durable: make(chan struct{})}
	select {
	case w.Requests <- r:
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

// Records returns what Read returns for a request.
func (w *Writer) Records(r Request) []connect.Record {
	w.counter.At[0]++
	r.number = w.counter.At[0]
	w.waiting = append(w.waiting, r)
	records := make([]connect.Record, 0, len(r.positions)+1)
	for _, p := range r.positions {
		records = append(records, connect.Record{Position: p})
	}
	return append(records, connect.Record{Position: w.counter})
}

// Acked is connect.Source.Acked.
func (w *Writer) Acked(up []connect.Position) {
	for _, p := range up {
		for p.Where == w.counter.Where && len(w.waiting) > 0 && w.waiting[0].number <= p.At[0] {
			close(w.waiting[0].durable)
			w.waiting = w.waiting[1:]
		}
	}
}
