package iceberg

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a table that transforms choose warns like any other, also if no record reaches it. Method: the receipts are gone, as after a
// reset or in a topic that was created again. Then the user keeps the table, and sets another name.
func TestIdleRoutedTable(t *testing.T) {
	w, settings := newWorld(t), []string{"transforms", "route"}
	a := w.start(settings...)
	a.deliver(w.change("c", `{"id":1}`, "", `{"id":1}`))
	clear(w.receipts)
	w.reading = "b"
	a = a.restart(settings...)
	if a.expectWarning(""); a.FormerEnd(connect.Partition{Topic: "orders"}) != 1 {
		t.Error("the task cannot tell that the table may have missed tombstones")
	}
	w.info.ID, w.reading = "new", "c"
	a = a.restart(settings...)
	a.expectWarning("rows of a former topic orders")
	a = a.restart(append(settings, keyTables, "${topic}_2")...)
	a.expectWarning("is no longer written")
	w.cluster = "two"
	a = a.restart(settings...)
	a.expectWarning("another cluster has written it")
	clear(w.receipts)
	a.restart(settings...).expectWarning("")
}

// Goal: stored warnings outlast a restart in more tables than the receipts can name, and a failed search for them is a warning.
func TestWarningsOfManyTables(t *testing.T) {
	const tables = 30
	w, settings := newWorld(t), []string{keyDynamic, "true", keyRouteField, "to"}
	a := w.start(settings...)
	for i := range tables {
		a.deliver(w.record(0, "", fmt.Sprintf(`{"to":"t%d","a":[]}`, i)))
	}
	if a = a.restart(settings...); len(a.Warnings()) != tables {
		t.Errorf("%d warnings", len(a.Warnings()))
	}
	clear(w.receipts)
	w.listFailure = errors.New("no listing")
	a = a.restart(settings...)
	a.expectWarning("no listing")
	_, id, _ := strings.Cut(a.Warnings()[0], "add ")
	a.restart(append(settings, keyDismissed, id[:8])...).expectWarning("")
}
