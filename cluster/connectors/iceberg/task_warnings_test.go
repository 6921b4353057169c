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

const (
	deletedWords   = "deleted records of topic orders before the sink read them"
	recreatedWords = "topic orders was deleted and created again"
)

// expectWarnings takes a part of each warning.
func (a *attempt) expectWarnings(parts ...string) {
	a.w.t.Helper()
	all := a.Warnings()
	isMissing := func(part string) bool { return !strings.Contains(strings.Join(all, "\n"), part) }
	if len(all) != len(parts) || slices.ContainsFunc(parts, isMissing) {
		a.w.t.Errorf("warnings %q, want %q", all, parts)
	}
}

// acceptingAll returns the setting that accepts each warning.
func (a *attempt) acceptingAll() []string {
	var ids []string
	for _, warning := range a.Warnings() {
		ids = append(ids, idsToAccept.FindStringSubmatch(warning)[1])
	}
	return []string{keyDismissed, strings.Join(ids, ",")}
}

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
	causes := map[string]string{}
	for _, name := range topics {
		causes[name] = "a trim has " + deletedWords
	}
	a.Gaps(causes)
	_, err := a.Held(a.w.t.Context())
	must(a.w.t, err)
}

// Goal: only a user's acceptance or a remedy ends the warning of deleted records. Method: no record follows the deletion, so only
// the warning itself can cause a commit.
func TestDeletedRecordsOutlastOffsets(t *testing.T) {
	deleted, recreated, both := []string{deletedWords}, []string{recreatedWords}, []string{deletedWords, recreatedWords}
	for name, c := range map[string]struct {
		event func(*attempt)
		want  []string
	}{
		"restart":    {func(*attempt) {}, nil}, // the task still warns
		"recreation": {func(a *attempt) { a.w.recreateTopic() }, both},
		"reset":      {func(a *attempt) { a.w.setOffsets(false) }, deleted},
		"acceptance": {func(a *attempt) { a.w.setOffsetsUnchanged() }, nil},
		"remedy":     {func(a *attempt) { a.settle(); a.w.recreateTopic() }, recreated},
		"remedy in a later reading": {func(a *attempt) {
			a.w.setOffsets(false)
			a = a.restart()
			a.settle("orders")
			a.settle()
		}, deleted},
		"acceptance in a later reading": {func(a *attempt) {
			a.w.setOffsets(false)
			a.restart().settle()
			a.w.setOffsetsUnchanged()
		}, deleted},
		"moving of some partitions": {func(a *attempt) {
			a.w.setOffsetsUnchanged()
			delete(a.w.receipts, connect.Partition{Topic: "orders"})
		}, deleted},
		"acceptance and recreation": {func(a *attempt) {
			a.w.setOffsetsUnchanged()
			a.restart().settle()
			a.w.recreateTopic()
		}, recreated},
		"acceptance after which the task still warns": {func(a *attempt) {
			a.w.setOffsetsUnchanged()
			a.restart().settle("orders")
			a.w.recreateTopic()
		}, both},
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
			a.expectWarnings(c.want...)
			a.restart(a.acceptingAll()...).expectWarning("")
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

// Goal: idle tables that records name get the copy, and keep it after a commit for a new topic.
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
	a = a.restart(settings...)
	a.settle()
	a.restart(settings...).expectWarnings(deletedWords+". Send those again if you have them. The same holds for 29 more", recreatedWords)
}

// Goal: a partition that is added, and loses its first records before the sink knows it, is a warning.
func TestDeletedRecordsOfNewPartition(t *testing.T) {
	w, added := newWorld(t), connect.Partition{Topic: "orders", Number: 2}
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1}`))
	delete(w.receipts, added)
	w.starts[added] = history.Start{Offset: 5}
	a.restart().expectWarning("between offsets 0 and 4 of partition 2, which retention or a trim has deleted")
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
	a.restart().expectWarnings("between offsets 1 and 4 of partition 0", recreatedWords)
}

// Goal: a truncation after which the task still warns leaves the copy.
func TestDeletedRecordsOutlastTruncation(t *testing.T) {
	w, settings := newWorld(t), []string{keyTruncate, "true"}
	a := w.start(settings...)
	a.deliver(w.insert(`{"id":1}`, `{"id":1}`))
	a.settle("orders")
	a.deliver(w.change("t", "", "null", "null"))
	w.recreateTopic()
	a.restart(settings...).expectWarnings(deletedWords, recreatedWords)
}

// Goal: a table that has no record of a recreated topic yet notices what the sink skips there, and a further topic. A new topic whose
// first records are gone needs no second warning.
func TestEventsInRecreatedTopic(t *testing.T) {
	for want, event := range map[string]func(*world){
		"between offsets 5 and 7 of partition 0": func(w *world) {
			w.offsets[0] = 8
			w.setOffsets(true)
		},
		recreatedWords: (*world).recreateTopic,
	} {
		w := newWorld(t)
		a := w.start()
		a.deliver(w.record(0, "", `{"n":1}`))
		w.recreateTopic()
		w.starts[connect.Partition{Topic: "orders"}] = history.Start{Offset: 5}
		a = a.restart()
		a.settle()
		a.expectWarning(recreatedWords)
		settings := a.acceptingAll()
		event(w)
		a = a.restart(settings...)
		a.settle()
		a.restart(settings...).expectWarning(want)
	}
}

// Goal: the rows that wait for their commit outlast their topic.
func TestDeletionOfTopicCommits(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1}`))
	must(t, a.write(w.record(0, "", `{"n":2}`)))
	a.settle()
	w.expect("n", "1")
	w.info.ID = ""
	a.settle()
	w.expect("n", "1", "2")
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
	a.restart(settings...).expectWarnings(deletedWords, recreatedWords)
}

// Goal: a topic that is created again and again takes one place among a table's warnings.
func TestRecreationsLeaveRoom(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1}`))
	var settings []string
	for range 3 {
		w.recreateTopic()
		a = a.restart(settings...)
		a.settle()
		a.expectWarning(recreatedWords)
		settings = a.acceptingAll()
	}
	if stored := a.targets[orders].Ledger.Warnings; len(stored) != 1 {
		t.Errorf("stored: %q", stored)
	}
}

// Goal: to accept that a table has no room for further warnings hides none that comes later.
func TestWarningsWithoutRoom(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1}`))
	ledger := &a.targets[orders].Ledger
	for n := range 60 {
		ledger.Warn(fmt.Sprint(n), "differs")
	}
	a.task.Config[keyDismissed] = a.acceptingAll()[1]
	ledger.Warn("58", "differs")
	ledger.Warn("59", "differs")
	a.expectWarning("")
	for _, subject := range []string{"60", "59"} {
		ledger.Warn(subject, "differs")
		a.expectWarning("more than the 50 warnings")
	}
}

// Goal: each truncation of a table that two topics feed has to be accepted anew.
func TestTruncationsOfSharedTable(t *testing.T) {
	w, settings := newWorld(t), []string{keyTables, "orders", keyTruncate, "true"}
	w.inputs, w.info.Partitions = map[string]int{"orders": 0, "other": 0}, 1
	a := w.start(settings...)
	a.deliver(w.insert(`{"id":1}`, `{"id":1}`))
	w.switchTo("other")
	for range 2 {
		a = a.restart(settings...)
		a.deliver(w.insert(`{"id":2}`, `{"id":2}`), w.change("t", "", "null", "null"))
		a.expectWarning("lacks the earlier rows of orders")
		settings = a.accepting(settings, false)
	}
}
