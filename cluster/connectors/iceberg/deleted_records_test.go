package iceberg

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/topology/connect"
)

const deletedWords = "deleted records of topic orders before the sink read them"

// recreateTopic also ends the sink's offsets.
func (w *world) recreateTopic() {
	w.info.ID, w.reading = w.info.ID+"+", w.reading+"+"
	clear(w.receipts)
	clear(w.offsets)
	clear(w.starts)
}

// settle is the runner's tick, at which it warns of deleted records of some topics. No time passes.
func (a *attempt) settle(topics ...string) {
	a.w.t.Helper()
	a.Gaps(topics)
	_, err := a.Held(a.w.t.Context())
	must(a.w.t, err)
}

// Goal: only a user's acceptance or a remedy ends the warning of deleted records. Method: no record follows the deletion, so only
// the warning itself can cause a commit.
func TestDeletedRecordsOutlastOffsets(t *testing.T) {
	for name, c := range map[string]struct {
		event func(*attempt)
		want  string
	}{
		"restart":    {func(*attempt) {}, ""}, // the task still warns
		"recreation": {func(a *attempt) { a.w.recreateTopic() }, deletedWords},
		"reset":      {func(a *attempt) { a.w.setOffsets(false) }, deletedWords},
		"acceptance": {func(a *attempt) { a.w.setOffsetsUnchanged() }, ""},
		"remedy":     {func(a *attempt) { a.settle(); a.w.recreateTopic() }, ""},
		"remedy in a later reading": {func(a *attempt) {
			a.w.setOffsets(false)
			a = a.restart()
			a.settle("orders")
			a.settle()
		}, deletedWords},
		"moving of some partitions": {func(a *attempt) {
			a.w.setOffsetsUnchanged()
			delete(a.w.receipts, connect.Partition{Topic: "orders"})
		}, deletedWords},
		"acceptance and recreation": {func(a *attempt) {
			a.w.setOffsetsUnchanged()
			a.restart().settle()
			a.w.recreateTopic()
		}, ""},
		"acceptance after which the task still warns": {func(a *attempt) {
			a.w.setOffsetsUnchanged()
			a.restart().settle("orders")
			a.w.recreateTopic()
		}, deletedWords},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a := w.start()
			a.deliver(w.record(0, "", `{"n":1}`))
			a.settle("orders")
			a.expectWarning("")
			c.event(a)
			a = w.start()
			a.settle()
			a = a.restart()
			if a.expectWarning(c.want); c.want != "" {
				a.restart(a.accepting(nil, false)...).expectWarning("")
			}
			w.expect("n", "1")
		})
	}
}

// Goal: a table that begins after the deletion has the copy too, and an accepted one does not cover that of a later reading.
func TestDeletedRecordsOfNewTable(t *testing.T) {
	w := newWorld(t)
	var settings []string
	for n := range 2 {
		a := w.start(settings...)
		a.settle("orders")
		a.deliver(w.record(0, "", fmt.Sprintf(`{"n":%d}`, n)))
		w.setOffsets(false)
		a = a.restart(settings...)
		a.expectWarning(deletedWords)
		settings = a.accepting(settings, false)
	}
}

// Goal: a table that other topics go on writing keeps the warning when the topic is deleted.
func TestDeletedRecordsOfDeletedTopic(t *testing.T) {
	w, settings := newWorld(t), []string{keyTables, "orders"}
	a := w.start(settings...)
	a.deliver(w.record(0, "", `{"n":1}`))
	a.settle("orders")
	w.switchTo("other")
	w.info.ID = "other"
	a.restart(settings...).expectWarning(deletedWords)
}

// Goal: idle tables that records name get the copy, and keep it when a commit has dropped the offsets of the former topic.
func TestDeletedRecordsOfIdleTables(t *testing.T) {
	const tables = 30
	w, settings := newWorld(t), exprRouter("value.to")
	a := w.start(settings...)
	for n := range tables {
		a.deliver(w.routedRow(0, n, fmt.Sprint("t", n)))
	}
	a = a.restart(settings...)
	a.settle("orders")
	a.settle("orders") // those that the first has opened
	w.recreateTopic()
	w.starts[connect.Partition{Topic: "orders"}] = history.Start{Offset: 5}
	a = a.restart(settings...)
	a.settle()
	w.recreateTopic()
	all := a.restart(settings...).Warnings()
	if len(all) != 2 || slices.ContainsFunc(all, func(text string) bool { return !strings.Contains(text, "holds for 29 more") }) {
		t.Errorf("warnings: %q", all)
	}
}

// Goal: a partition that is added, and loses its first records before the sink knows it, is a warning.
func TestDeletedRecordsOfNewPartition(t *testing.T) {
	w, added := newWorld(t), connect.Partition{Topic: "orders", Number: 2}
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1}`))
	delete(w.receipts, added)
	w.starts[added] = history.Start{Offset: 5}
	a.restart().expectWarning("between offsets 0 and 4 of partition 2")
}

// Goal: the warning about records that a user has skipped outlasts their topic, although no record follows.
func TestSkippedRecordsOutlastTopic(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1}`))
	w.offsets[0] = 5
	w.setOffsets(true)
	a = a.restart()
	a.settle()
	w.recreateTopic()
	a.restart().expectWarning("between offsets 1 and 4 of partition 0")
}

// Goal: a truncation after which the task still warns leaves the copy.
func TestDeletedRecordsOutlastTruncation(t *testing.T) {
	w, settings := newWorld(t), []string{keyTruncate, "true"}
	a := w.start(settings...)
	a.deliver(w.insert(`{"id":1}`, `{"id":1}`))
	a.settle("orders")
	a.deliver(w.change("t", "", "null", "null"))
	w.recreateTopic()
	a.restart(settings...).expectWarning(deletedWords)
}

// Goal: a table that has no record of a recreated topic yet notices what the sink misses there, or in a further one.
func TestMissedStartOfRecreatedTopic(t *testing.T) {
	for want, event := range map[string]func(*world){
		"between offsets 0 and 4 of partition 0": func(w *world) {
			w.offsets[0] = 5
			w.setOffsets(true)
		},
		"its topic was created again": func(w *world) {
			w.recreateTopic()
			w.starts[connect.Partition{Topic: "orders"}] = history.Start{Offset: 5}
		},
	} {
		w := newWorld(t)
		a := w.start()
		a.deliver(w.record(0, "", `{"n":1}`))
		w.recreateTopic()
		a = a.restart()
		a.settle("orders") // two commits without a row
		a.settle()
		event(w)
		a = a.restart()
		a.settle()
		a.restart().expectWarning(want)
	}
}

// Goal: a table whose catalog takes no further snapshot expires some before it stores a warning.
func TestWarningWaitsForRoom(t *testing.T) {
	w, settings := newWorld(t), []string{keyRetention, "3600000"}
	a := w.start(settings...)
	for range 5 {
		a.deliver(w.record(0, "", `{"n":1}`))
	}
	most := len(w.tables[orders].Snapshots)
	w.now = w.now.Add(100 * time.Hour)
	w.onCommit = func(apply func() error) error {
		before := w.tables[orders]
		err := apply()
		if len(w.tables[orders].Snapshots) > most {
			w.tables[orders], err = before, errors.New("no room")
		}
		return err
	}
	a = a.restart(settings...)
	a.settle("orders")
	w.recreateTopic()
	a.restart(settings...).expectWarning(deletedWords)
}
