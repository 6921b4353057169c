package sql

import "sync"

// buffers is the memory for the edits of one transaction. Nothing in it may be kept for longer.
type buffers struct {
	edits  slab[edit]
	fields slab[field]
	cells  slab[any]
}

// spareBuffers spares a busy task the allocations, and lets an idle task hold nothing.
var spareBuffers = sync.Pool{New: func() any { return new(buffers) }}

func (b *buffers) release() {
	b.edits.reset()
	b.fields.reset()
	b.cells.reset()
	spareBuffers.Put(b)
}

// slab hands out parts of one array.
type slab[T any] []T

// take returns n zero elements. The result is not nil.
func (s *slab[T]) take(n int) []T {
	if *s == nil || cap(*s)-len(*s) < n {
		*s = make([]T, 0, cap(*s)*3/2+n)
	}
	from := len(*s)
	*s = (*s)[:from+n]
	return (*s)[from : from+n : from+n]
}

func (s *slab[T]) reset() {
	clear(*s)
	*s = (*s)[:0]
}
