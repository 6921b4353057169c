package queue

// heap is a min-heap of notes: by offset, or by due time and then offset. Each note stores its index in the heap.
//
// Most notes arrive in order, since they wait equally long. Those go into a linked list, the line, which needs no sorting.
type heap struct {
	notes      []*note
	head, tail *note // of the line
	count      int
	byDue      bool
}

// inLine is note.at for a note in the line.
const inLine = -1

// roomyHeap is the capacity above which an empty heap gives its memory back.
const roomyHeap = 4096

func (h *heap) top() *note {
	if len(h.notes) == 0 || h.head != nil && h.less(h.head, h.notes[0]) {
		return h.head
	}
	return h.notes[0]
}

func (h *heap) push(n *note) {
	h.count++
	if late := h.tail; late != nil && h.less(n, late) { // a note with a late due time must not keep all others out of the line
		h.leaveLine(late)
		h.sortIn(late)
	}
	if h.tail != nil && h.less(n, h.tail) {
		h.sortIn(n)
		return
	}
	n.at, n.prev = inLine, h.tail
	if h.tail == nil {
		h.head = n
	} else {
		h.tail.next = n
	}
	h.tail = n
}

func (h *heap) sortIn(n *note) {
	h.notes = append(h.notes, n)
	h.place(n, len(h.notes)-1)
}

func (h *heap) leaveLine(n *note) {
	if n.prev == nil {
		h.head = n.next
	} else {
		n.prev.next = n.next
	}
	if n.next == nil {
		h.tail = n.prev
	} else {
		n.next.prev = n.prev
	}
	n.prev, n.next = nil, nil
}

func (h *heap) remove(n *note) {
	h.count--
	if n.at == inLine {
		h.leaveLine(n)
		return
	}
	end := len(h.notes) - 1
	last := h.notes[end]
	h.notes[end] = nil
	h.notes = h.notes[:end]
	if last != n {
		h.place(last, int(n.at))
	} else if end == 0 && cap(h.notes) > roomyHeap {
		h.notes = nil
	}
}

// place puts a note into the hole at i, which it first moves to where the note belongs.
func (h *heap) place(n *note, i int) {
	for i > 0 && h.less(n, h.notes[(i-1)/2]) {
		h.set(i, h.notes[(i-1)/2])
		i = (i - 1) / 2
	}
	for child := 2*i + 1; child < len(h.notes); child = 2*i + 1 {
		if child+1 < len(h.notes) && h.less(h.notes[child+1], h.notes[child]) {
			child++
		}
		if !h.less(h.notes[child], n) {
			break
		}
		h.set(i, h.notes[child])
		i = child
	}
	h.set(i, n)
}

func (h *heap) set(i int, n *note) { h.notes[i], n.at = n, int32(i) }

func (h *heap) less(a, b *note) bool {
	if h.byDue && a.due != b.due {
		return a.due < b.due
	}
	return a.offset < b.offset
}
