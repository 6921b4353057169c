package runner

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/topology/connect"
)

// handoffBuffer is all that the two goroutines of a source share: the open load goes one way, and what has become durable the other.
type handoffBuffer struct {
	wake chan struct{} // there is something for the writer

	mu     sync.Mutex
	taken  sync.Cond
	open   *batchSet
	closed bool  // no more comes
	err    error // that the writer has ended with
	stored []stored
	acked  map[string]connect.Position
}

// stored is for a Follower.
type stored struct {
	position connect.Position
	place    connect.Place
}

func newHandoffBuffer(open *batchSet) *handoffBuffer {
	h := &handoffBuffer{wake: make(chan struct{}, 1), open: open}
	h.taken.L = &h.mu
	return h
}

// enter lends the open load until leave.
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

// awaitEmpty lends another load for the one that is lent, once the writer has taken that.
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

// takeAcks hands over what has become durable since the last call.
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

// swap takes the open load for an empty one.
func (h *handoffBuffer) swap(empty *batchSet) (l *batchSet, last bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l, h.open = h.open, empty
	h.taken.Broadcast()
	return l, h.closed
}

// report is the writer's side of news.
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

// fail says how the writer has ended. With nil it has taken the last load.
func (h *handoffBuffer) fail(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.err = err
	h.taken.Broadcast()
}
