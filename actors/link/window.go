package link

import "sync"

// window is a receive window: it limits the bytes that are received and not yet done. The zero value has no limit.
type window struct {
	limit int
	ready chan struct{}

	mu    sync.Mutex
	used  int
	spare []*held
}

func newWindow(limit int) *window { return &window{limit: limit, ready: make(chan struct{}, 1)} }

// held is one message's reservation in a window. It is reused after its release, and guarded by the window's mu.
type held struct {
	w    *window
	size int
	turn uint64 // counts releases
}

// claim is one message's use of a held. The zero value holds nothing.
type claim struct {
	held *held
	turn uint64
}

// hold reserves n bytes, and returns false if there is no room. More than the limit is granted only when the window is empty.
func (w *window) hold(n int) (claim, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.used > 0 && w.used+n > w.limit {
		return claim{}, false
	}
	w.used += n
	var h *held
	if last := len(w.spare) - 1; last >= 0 {
		h, w.spare = w.spare[last], w.spare[:last]
	} else {
		h = &held{w: w}
	}
	h.size = n
	return claim{h, h.turn}, true
}

// release frees the reservation, once.
func (c claim) release() {
	h := c.held
	if h == nil {
		return
	}
	w := h.w
	w.mu.Lock()
	if h.turn == c.turn {
		h.turn++
		w.used -= h.size
		if len(w.spare) < keptMessages {
			w.spare = append(w.spare, h)
		}
	}
	w.mu.Unlock()
	signal(w.ready)
}

// signal signals a channel of capacity 1 without blocking.
func signal(ready chan struct{}) {
	select {
	case ready <- struct{}{}:
	default:
	}
}
