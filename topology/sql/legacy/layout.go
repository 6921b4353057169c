package legacy

import (
	"maps"
	"slices"
)

// layout assigns slots to the parts of a row. It collects names until it is settled. Slots follow the order of the names, not the
// order of use, so that a statement that only reorders its parts stores the same bytes.
type layout struct {
	widths map[string]int
	places map[string]int // nil until it is settled
	names  []string
	width  int
}

// place returns the first of a part's width slots, or 0 until the layout is settled.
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

// find returns the slot of a part, or -1 if it is unused.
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
