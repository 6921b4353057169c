package runner

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/topology/connect"
)

// handoffBuffer is all that the two goroutines of a source share. The open batchSet goes to the writer, and acknowledgements come
// back.
type handoffBuffer struct {
	wake chan struct{} // wakes the writer

	mu     sync.Mutex
	taken  sync.Cond
	open   *batchSet
	closed bool  // no more records will come
	err    error // that ended the writer
	stored []stored
	acked  map[string]connect.Position
}

// stored tells a connect.Follower where a record was written.
type stored struct {
	position connect.Position
	place    connect.Place
}

func newHandoffBuffer(open *batchSet) *handoffBuffer {
	h := &handoffBuffer{wake: make(chan struct{}, 1), open: open}
	h.taken.L = &h.mu
	return h
}

// enter locks the buffer and returns the open batchSet, which the caller may use until leave.
func (h *handoffBuffer) enter() *batchSet {
	h.mu.Lock()
	return h.open
}

func (h *handoffBuffer) leave() {
	h.mu.Unlock()
	h.wakeWriter()
}

func (h *handoffBuffer) wakeWriter() {
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// awaitEmpty waits until the writer has taken the open batchSet, and returns the next one. Call it between enter and leave.
func (h *handoffBuffer) awaitEmpty() (*batchSet, error) {
	for !h.open.empty() && h.err == nil {
		h.wakeWriter()
		h.taken.Wait()
	}
	return h.open, h.err
}

func (h *handoffBuffer) close() {
	h.enter()
	defer h.leave()
	h.closed = true
}

// takeAcks returns what has become durable since the last call.
func (h *handoffBuffer) takeAcks() ([]stored, []connect.Position, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stored == nil && h.acked == nil {
		return nil, nil, h.err
	}
	stored, acked := h.stored, slices.SortedFunc(maps.Values(h.acked), byWhere)
	h.stored, h.acked = nil, nil
	return stored, acked, h.err
}

func byWhere(a, b connect.Position) int { return strings.Compare(a.Where, b.Where) }

// swap exchanges the open batchSet for an empty one.
func (h *handoffBuffer) swap(empty *batchSet) (l *batchSet, last bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l, h.open = h.open, empty
	h.taken.Broadcast()
	return l, h.closed
}

// report is the writer's side of takeAcks.
func (h *handoffBuffer) report(stored []stored, acked []connect.Position) {
	if len(stored)+len(acked) == 0 {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stored = append(h.stored, stored...)
	if h.acked == nil {
		h.acked = map[string]connect.Position{}
	}
	for _, p := range acked {
		h.acked[p.Where] = p
	}
}

// fail records how the writer has ended. nil means that it has written the last batchSet.
func (h *handoffBuffer) fail(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.err = err
	h.taken.Broadcast()
}
