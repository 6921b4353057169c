//go:build node || integration

package runner_test

import (
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a dead letter is durable before a Bookkeeper writes what follows it. Method: of two records the first is unfit, and the
// attempt ends at the Write of the second.
func TestDeadLetterComesBeforeTheBookMoves(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 2, 1)
	there := &target{refuse: func(records []connect.Record) error {
		if find(records, "0") >= 0 {
			return connect.Unfit(errBad)
		}
		return errCrash
	}}
	var told map[connect.Partition]string
	w.ends(w.attempt(connect.Plugin{Sink: func(connect.Task) connect.Sink { return bookkeeper{taker{there}, &told} }}), errCrash)
	if got := w.deadLetters(); len(got) != 1 {
		t.Errorf("%d dead letters", len(got))
	}
}
