//go:build integration && linux

package matrix

import (
	"cmp"
	"context"
	"slices"
)

// event is something that happens to a cluster. Its file registers it with addEvent.
type event struct {
	name  string
	title string // for operators
	group int    // where it stands in the manual

	// effect and remedy are for operators, and concern the cluster as a whole.
	effect, remedy string

	// begin returns while the event lasts. Its result, which may be nil, ends the event with that remedy.
	begin func(*world) (end func())

	// meanwhile must become true for every row while the event lasts, if it is the only one. It may be nil.
	meanwhile func(*cell) error

	release   string // the commit with which the cluster must have begun, if any
	isTrouble bool   // while it lasts, the cluster works, but a node or the store is out
	needsAll  bool   // it cannot happen during such trouble
}

// The groups of events.
const (
	failures = iota
	maintenance
	changes
	backInTime
)

var events []*event

func addEvent(e event) bool {
	events = append(events, &e)
	slices.SortFunc(events, func(a, b *event) int { return cmp.Or(a.group-b.group, cmp.Compare(a.title, b.title)) })
	return true
}

func reactionsOf(r *row, e *event) []reaction {
	return slices.DeleteFunc(slices.Clone(r.reactions), func(r reaction) bool { return !slices.Contains(r.to, e.name) })
}

// happen begins an event, and returns what ends it.
func (w *world) happen(e *event) (end func()) {
	w.t.Logf("%s begins", e.name)
	for _, c := range w.cells {
		c.expect(e)
	}
	remedy := e.begin(w)
	_ = forAll(w.cells, func(c *cell) error {
		if err := c.awaitCheck(e.meanwhile); err != nil {
			w.t.Errorf("%s during %s: %v", c.row.name, e.name, err) // the cells are judged all the same
		}
		return nil
	})
	return func() {
		if remedy != nil {
			remedy()
		}
		w.t.Logf("%s has ended", e.name)
	}
}

// isServed returns nil if the row takes an item for each bucket, and then has the right result.
func isServed(c *cell) error {
	c.feeder.finish()
	defer c.feed()
	for range openBuckets {
		id := c.place.next()
		if err := c.sendItem(id); err != nil {
			return err
		}
		c.place.acknowledge(id)
	}
	return retry(c.place.ctx, c.compare)
}

// awaitReactions waits until the status has shown all certain reactions, for those that end with their event.
func (w *world) awaitReactions() {
	ctx, cancel := context.WithTimeout(w.ctx, *patience)
	defer cancel()
	_ = forAll(w.cells, func(c *cell) error { // the cell's verdict names what is missing
		return retry(ctx, func() error {
			c.listen()
			return c.unheard()
		})
	})
}

// bypasser is a feature that sends some items past its input topics.
type bypasser interface{ bypassesInputs(id int64) bool }

func (c *cell) isBypassing(id int64) bool {
	b, ok := c.feature.(bypasser)
	return ok && b.bypassesInputs(id)
}

// isInInput reports whether an item is lost with the row's input topics.
func (c *cell) isInInput(id int64) bool { return !c.isBypassing(id) && !c.hasOwnTruth() }

// separateReader is a feature whose own pause is not that of the reader of its inputs.
type separateReader interface{ reader() pausable }

// readerOf returns what pauses the reader of a row's inputs, or nil.
func readerOf(f feature) pausable {
	if separate, ok := f.(separateReader); ok {
		return separate.reader()
	}
	reader, _ := f.(pausable)
	return reader
}

// refusal passes the error of an event's command on to the status.
func (c *cell) refusal(err error) (isRefused bool) {
	if err != nil {
		c.place.tell("refused", err)
	}
	return err != nil
}
