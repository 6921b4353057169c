package link

import "sync"

// window bounds what has been received and is not done. The zero value takes everything.
type window struct {
	limit int
	bell  chan struct{}

	mu    sync.Mutex
	used  int
	spare []*held
}

func newWindow(limit int) *window { return &window{limit: limit, bell: make(chan struct{}, 1)} }

// held is the part of a window that one message has. It serves another message after its release. Its window's mu guards it.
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

// hold takes n bytes; more than the limit only when nothing else is held. False: there is no room now.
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

// release gives the room back, once.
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
	ring(w.bell)
}

// ring leaves a value in a channel of size 1, unless one is there.
func ring(bell chan struct{}) {
	select {
	case bell <- struct{}{}:
	default:
	}
}
