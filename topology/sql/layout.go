package sql

import (
	"maps"
	"slices"
)

// layout gives the parts of a row their places. It collects names until it is settled. Places follow the order of the names, not that of
// their use, so that a statement which only says things in another order stores the same bytes.
type layout struct {
	widths map[string]int
	places map[string]int // nil until it is settled
	names  []string
	width  int
}

// place is where the width values of a part begin; 0 until the layout is settled.
func (l *layout) place(name string, width int) int {
	if l.places != nil {
		return l.places[name]
	}
	if l.widths == nil {
		l.widths = map[string]int{}
	}
	l.widths[name] = width
	return 0
}

// find is the place of a part, or -1 where nobody uses it.
func (l *layout) find(name string) int {
	if at, ok := l.places[name]; ok {
		return at
	}
	return -1
}

func (l *layout) settle() {
	l.places, l.names = map[string]int{}, slices.Sorted(maps.Keys(l.widths))
	for _, name := range l.names {
		l.places[name] = l.width
		l.width += l.widths[name]
	}
}
