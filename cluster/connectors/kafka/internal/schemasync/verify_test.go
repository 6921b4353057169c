package schemasync

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// Goal: a verification finds the misfit and the unknown ID that no sample reaches, and the remedy works. Method: both are in the middle of
// a log whose ends are in order. The controls are that log before them, and a topic of text.
func TestVerifyReadsAllRecords(t *testing.T) {
	w := newWorld(t)
	w.host(&hosted{}).add("orders-value", 1, 1, "1")
	orders := w.Mirror("orders", 1, nil)
	text := w.Mirror("text", 1, nil)
	for _, value := range [][]byte{[]byte("plain"), framed(77), framed(77), []byte("plain")} { // one looks like an ID by chance
		w.produceValue(text, value)
	}
	details := func() string {
		verified := []mirror.VerifiedTopic{{Name: "orders"}, {Name: "text"}, {Name: "absent"}}
		Verify(t.Context(), w.env(0, 1), verified)
		w.is(len(verified[1].Details)+len(verified[2].Details), 0)
		w.is(verified[0].SchemaDoubts, verified[0].Details != nil)
		return strings.Join(verified[0].Details, "\n")
	}
	w.produce(orders, 1)
	w.is(details(), "")
	w.produceValue(orders, append(framed(1), 'x'))
	w.produce(orders, 9)
	for range 2 * tailOffsets {
		w.produce(orders, 1)
	}
	w.is(hasAll(details(), "do not fit", "orders (id 1 in partition 0, offset 1)", "orders (id 9 in partition 0, offset 2)"), true)
	w.config[keyUnchecked] = "orders"
	w.is(details(), "")

	for _, value := range [][]byte{[]byte("plain"), []byte("plain"), append(framed(77), 4)} { // a few records of another format
		w.produceValue(text, value)
	}
	verified := []mirror.VerifiedTopic{{Name: "text"}}
	Verify(t.Context(), w.env(0, 1), verified)
	w.is(hasAll(strings.Join(verified[0].Details, "\n"), "text (id 77 in partition 0, offset 1)"), true)
}
