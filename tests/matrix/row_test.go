//go:build integration && linux

package matrix

import (
	"cmp"
	"context"
	"slices"
)

// row is a feature as the table has it. Its file registers it with addRow.
type row struct {
	name  string // no name is a part of another
	title string // for operators, in the plural
	group int    // where it stands in the manual
	new   func(*place) feature

	isStorage    bool // its result is its input, and no reader can fall behind
	isKeyed      bool // a repeated item replaces itself
	isExternal   bool // its result is outside the cluster, and does not go back in time with it
	passesBytes  bool // its result has the values as they were sent
	passesFields bool // its result has all their fields
	redelivers   bool // its result gets the records again if its offsets are set back
	needsStore   bool // it waits while the object store is out
	atLeastOnce  bool
	isLater      bool // release 0.3.0 lacks it

	reactions []reaction
}

// The groups of rows.
const (
	topics = iota
	groups
	overNATS
	applications
	queries
	connectors
	actors
)

var rows []*row

func addRow(r row) bool {
	rows = append(rows, &r)
	slices.SortFunc(rows, func(a, b *row) int { return cmp.Or(a.group-b.group, cmp.Compare(a.title, b.title)) })
	return true
}

// feature is a row in a cluster. It embeds its place, which has a default for every method but read: a row with one input topic, and no
// reader. An event finds what else a row can do by the interfaces in its own file.
type feature interface {
	// inputs returns the topics that send writes, and createInputs creates them.
	inputs() []string
	createInputs() error
	// create creates all else in the cluster, and startClients what runs outside it.
	create() error
	startClients() error
	stopClients()

	// send returns nil if the item is acknowledged.
	send(context.Context, item) error
	// held returns the items that the inputs have now.
	held(context.Context) (tally, error)
	// read returns the items that the result has. Its error may also be what no tally can show, such as a wrong order.
	read(context.Context) (tally, error)
	// complaints returns what its clients are being told.
	complaints() []string
}

// pausable is a feature whose reader can be kept from reading.
type pausable interface {
	pause() error
	resume() error
}

// copying is a feature whose truth is another system's content, and not the ledger.
type copying interface{ truth() (tally, error) }

// reaction is what a row does at an event, apart from going on. It is both an expectation and a line of the manual.
type reaction struct {
	to        []string // names of events
	says      string   // a regular expression for a line of the status
	also      string   // another for further lines of the same problem
	counts    string   // another, whose group is the number of lost records
	sometimes bool     // it depends on the moment

	effect, remedy string // for operators

	fix   func(feature) error // types the remedy; nil if there is none
	loses bool                // the status says that the result lacks what the event has taken
	lasts bool                // the line stays after the remedy, or without one

	// If the event is the only one, these must become true before the remedy and after it. Each may be nil.
	before, after func(*cell) error
}

func at(events ...string) []string { return events }

// fixOf adapts a method of a row's own type.
func fixOf[F any](fix func(F) error) func(feature) error {
	return func(f feature) error { return fix(f.(F)) }
}
