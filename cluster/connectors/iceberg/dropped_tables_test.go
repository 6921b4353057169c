package iceberg

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

var idsToAccept = regexp.MustCompile(`add ([0-9a-f,]+) to warnings.dismissed(?:, or (\w+))?`)

// accepting adds the IDs of the only warning to some settings, or with isForAll its ID for every dropped table.
func (a *attempt) accepting(settings []string, isForAll bool) []string {
	a.w.t.Helper()
	all := a.Warnings()
	if len(all) != 1 {
		a.w.t.Fatalf("warnings: %q", all)
	}
	ids := idsToAccept.FindStringSubmatch(all[0])
	id := ids[1]
	if isForAll {
		id = ids[2]
	}
	if at := slices.Index(settings, keyDismissed); at >= 0 {
		id += "," + settings[at+1]
	}
	return slices.Concat(settings, []string{keyDismissed, id})
}

// wait lets so many minutes pass.
func (a *attempt) wait(minutes int) {
	for range minutes {
		must(a.w.t, a.commit())
	}
}

// Goal: the warning about a dropped table outlasts its receipt, and so does its acceptance, which does not cover another table.
func TestDroppedTableOutlastsItsReceipt(t *testing.T) {
	for _, router := range [][]string{exprRouter("value.to"), {keyDynamic, "true", keyRouteField, "to"}} {
		w := newWorld(t)
		a := w.start(router...)
		a.deliver(w.routedRow(0, 0, "old"))
		delete(w.tables, tableNamed("old"))
		a.wait(1)
		a.expectOf("old", "was dropped")
		accepted := a.accepting(router, false)
		a = a.restart(accepted...)
		a.expectWarning("")
		a.feed(15, 1)
		a = a.restart(router...)
		a.expectWarning("cannot find 1 of the tables that it has written from orders")
		a = a.restart(accepted...)
		a.expectWarning("")

		delete(w.tables, tableNamed("t0"))
		a = a.restart(accepted...)
		a.expectWarning("cannot find 1 of the tables")
		accepted = a.accepting(router, true)
		delete(w.tables, tableNamed("t1"))
		delete(w.tables, tableNamed("t14"))
		a = a.restart(accepted...)
		a.expectWarning("")
	}
}

// Goal: a dropped table is not counted beside its name, also if the tables of another partition displace its receipt at the start.
func TestDroppedTableWarnsOnce(t *testing.T) {
	for range 10 { // the order of the partitions is random
		w, router := newWorld(t), exprRouter("value.to")
		a := w.start(router...)
		for i := range 15 {
			a.deliver(w.routedRow(1, 0, fmt.Sprint("t", i)))
		}
		for i := range 15 {
			a.deliver(w.routedRow(0, 0, fmt.Sprint("t", 14-i)))
		}
		delete(w.tables, tableNamed("t1"))
		a.restart(router...).expectWarning("was dropped")
	}
}

// Goal: the IDs of nameless tables accept them, also if the roster has shortened its hashes, and the advice ends the warning too.
func TestNamelessTablesAreAcceptedOrBuiltAgain(t *testing.T) {
	w, router := newWorld(t), exprRouter("value.to")
	a := w.start(router...)
	a.feed(15, 0)
	for p, text := range w.receipts {
		if head, encoded := cutRoster(text); encoded != "" {
			r := parseRoster(encoded)
			for i := range r.hashes {
				r.hashes[i] >>= 5
			}
			r.shift = 5
			w.receipts[p] = joinRoster(head, r.String())
		}
	}
	a = a.restart(router...)
	a.expectWarning("too many tables to watch")
	router = a.accepting(router, false)
	a = a.restart(router...)
	a.expectWarning("")
	delete(w.tables, tableNamed("t0"))
	delete(w.tables, tableNamed("t1"))
	a = a.restart(router...)
	a.expectWarning("cannot find 2 of the tables")
	a = a.restart(a.accepting(router, false)...)
	a.expectWarning("")
	clear(w.tables)
	a.followAdvice("")
	a = a.restart(router...)
	a.feed(15, 0)
	a.restart(router...).expectWarning("")
}

// Goal: an idle table without a receipt warns of what another program has done to it, whether the task runs or starts.
func TestIdleTableIsWatched(t *testing.T) {
	name := tableNamed("t0")
	for why, event := range map[string]func(w *world, first *iceberg.Table){
		"was dropped": func(w *world, _ *iceberg.Table) {
			m := iceberg.NewMetadata(iceberg.Draft{Fields: w.tables[name].Schema().Fields}, "another", root+"another", w.now.UnixMilli())
			w.keep(name, m)
		},
		"rolled back": func(w *world, first *iceberg.Table) {
			m := *w.tables[name].Metadata
			m.CurrentSnapshotID = first.CurrentSnapshotID
			w.keep(name, &m)
		},
		"by another program": func(w *world, _ *iceberg.Table) { w.deleteRows(name) },
		"has gone back":      func(w *world, first *iceberg.Table) { w.tables[name] = first },
	} {
		t.Run(why, func(t *testing.T) {
			w, router := newWorld(t), exprRouter("value.to")
			a := w.start(router...)
			a.feed(1, 0)
			first := w.tables[name]
			a.feed(15, 1)
			a = a.restart(router...)
			a.wait(15)
			if a.expectWarning(""); a.targets[name] != nil {
				t.Fatal("the table is open")
			}
			event(w, first)
			a.wait(15)
			a.expectOf("t0", why)
			a.restart(router...).expectOf("t0", why)
		})
	}
}

// Goal: a failed look at an idle table is a warning until its next turn, and one that is dropped while the task runs warns by its name.
func TestWatchOfIdleTableFails(t *testing.T) {
	w, router := newWorld(t), exprRouter("value.to")
	a := w.start(router...)
	a.feed(15, 0)
	a = a.restart(router...)
	w.onRead = func(_ context.Context, name iceberg.Name) error {
		if name == tableNamed("t0") {
			return errors.New("no response")
		}
		return nil
	}
	a.wait(15)
	a.expectWarning(`table "test.t0": no response`)
	w.onRead = nil
	a.wait(15)
	a.expectWarning("")
	delete(w.tables, tableNamed("t0"))
	a.wait(15)
	a.expectWarning(`table "test.t0" was dropped or not restored`)
}

// Goal: an accepted drop does not cover the next one of the same table.
func TestTableIsDroppedTwice(t *testing.T) {
	w, router := newWorld(t), exprRouter("value.to")
	a := w.start(router...)
	a.feed(15, 0)
	delete(w.tables, tableNamed("t0"))
	a = a.restart(router...)
	accepted := a.accepting(router, false)
	a = a.restart(accepted...)
	a.feed(15, 1)
	delete(w.tables, tableNamed("t0"))
	a.wait(1)
	a.expectOf("t0", "was dropped")
	a.restart(accepted...).expectWarning("cannot find 1 of the tables")
}

// Goal: a full roster takes no other program's table for a dropped one. Method: hashes that have lost all their bits fit any name.
func TestOtherTablesAreNotTakenForDroppedOnes(t *testing.T) {
	w, router := newWorld(t), exprRouter("value.to")
	a := w.start(router...)
	a.feed(15, 0)
	for p, text := range w.receipts {
		head, _ := cutRoster(text)
		w.receipts[p] = joinRoster(head, roster{shift: hashBits, hashes: []uint32{0}}.String())
	}
	_, err := w.Create(t.Context(), tableNamed("other"), iceberg.Draft{Fields: w.tables[tableNamed("t0")].Schema().Fields})
	must(t, err)
	a = a.restart(router...)
	a = a.restart(a.accepting(router, false)...)
	a.expectWarning("")
	delete(w.tables, tableNamed("t0"))
	a.wait(15)
	a.expectWarning(`table "test.t0" was dropped`)
}

// Goal: the status says so if an idle table has no room among the watched ones.
func TestTooManyIdleTables(t *testing.T) {
	a := newWorld(t).start(exprRouter("value.to")...)
	for i := range maxOpenTables {
		a.watch(tableNamed(fmt.Sprint("t", i)), true)
	}
	a.expectWarning("")
	a.watch(orders, true)
	a.expectWarning("too many tables to watch")
}

// Goal: tables that a field has named in many namespaces are found again and watched, also in a slow catalog, which does not hold up the
// start, and also if every dropped table is accepted.
func TestNamelessTablesInOtherNamespaces(t *testing.T) {
	for _, dismissed := range []string{"none", iceberg.WarningID(anyDroppedSubject)} {
		w, rolledBack := newWorld(t), iceberg.Name{Namespace: "n1", Table: "t"}
		a := w.start(keyDynamic, "true", keyRouteField, "to", keyDismissed, dismissed)
		a.env.External, a.router.builtIn = true, false
		for i := range 20 {
			a.deliver(w.routedRow(0, i, fmt.Sprintf("n%d.t", i)))
		}
		delete(w.tables, iceberg.Name{Namespace: "n0", Table: "t"})
		m := *w.tables[rolledBack].Metadata
		m.CurrentSnapshotID = 0
		w.keep(rolledBack, &m)
		w.onRead = func(context.Context, iceberg.Name) error { w.now = w.now.Add(time.Second); return nil }
		clear(a.targets)
		began := w.now
		if a.openIdle(t.Context()); w.now.Sub(began) > 2*searchTimeout {
			t.Errorf("the start takes %v", w.now.Sub(began))
		}
		if all := strings.Join(a.Warnings(), "\n"); !strings.Contains(all, "still searching") {
			t.Errorf("with %s accepted, the first warnings are %q", dismissed, all)
		}
		a.wait(40)
		all := strings.Join(a.Warnings(), "\n")
		if !strings.Contains(all, "rolled back") || strings.Contains(all, "cannot find 1 of") != (dismissed == "none") {
			t.Errorf("with %s accepted, the warnings are %q", dismissed, all)
		}
	}
}

// deleteRows adds another program's snapshot that says so. It has the same files.
func (w *world) deleteRows(name iceberg.Name) {
	t := w.tables[name]
	s, _ := t.Snapshot(t.CurrentSnapshotID)
	s.ID, s.ParentID, s.Sequence, s.Summary = s.ID+1, s.ID, s.Sequence+1, maps.Clone(s.Summary)
	s.Summary["operation"] = "delete"
	w.keep(name, t.Apply(iceberg.Change{Snapshot: &s}, w.now.UnixMilli()))
}

// Goal: rows that another program has deleted cause a warning that stays, also beneath a compaction, which alone causes none.
func TestEditByAnotherProgram(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.routedRow(0, 1, "orders"))
	w.otherCommit(7)
	a.deliver(w.routedRow(0, 2, "orders"))
	a.expectWarning("")
	w.deleteRows(orders)
	w.otherCommit(8)
	a.deliver(w.routedRow(0, 3, "orders"))
	a = a.restart()
	a.expectOf("orders", "deleted by another program")
	a.restart(a.accepting(nil, false)...).expectWarning("")
}

// Goal: an accepted rollback stays accepted, but covers neither a further one, nor one of the table that is built again.
func TestTableIsRolledBackTwice(t *testing.T) {
	w, settings := newWorld(t), exprRouter("value.to")
	a := w.start(settings...)
	for range 2 {
		a.feed(1, 0)
		first, warning := w.tables[tableNamed("t0")].CurrentSnapshotID, ""
		a.feed(1, 1)
		for _, snapshot := range []int64{first, 0} {
			m := *w.tables[tableNamed("t0")].Metadata
			m.CurrentSnapshotID = snapshot
			w.keep(tableNamed("t0"), &m)
			if a.wait(1); snapshot == 0 { // the sink no longer looks at a table that it cannot continue
				a = a.restart(settings...)
			}
			warning = a.expectOf("t0", "rolled back")
			settings = a.accepting(settings, false)
			a = a.restart(settings...)
			a.expectWarning("")
		}
		a.followAdvice(warning)
		a = a.restart(settings...)
	}
}

// Goal: a dropped table still warns after the offsets were moved, and when a record creates it again.
func TestDroppedTableOutlastsMovingOfOffsets(t *testing.T) {
	w, router := newWorld(t), exprRouter("value.to")
	a := w.start(router...)
	a.feed(15, 0)
	delete(w.tables, tableNamed("t14"))
	w.moveOffsets()
	a = a.restart(router...)
	a = a.restart(append(router, keyDismissed, "none"+a.gapIDs())...)
	a.expectWarning("cannot find 1 of the tables")
	a.deliver(w.routedRow(0, 1, "t14"))
	a.expectOf("t14", "build it again")
}

// Goal: the failed load of a table that is not the sink's is retried.
func TestFailedLookIsRepeated(t *testing.T) {
	w, router := newWorld(t), exprRouter("value.to")
	a := w.start(router...)
	a.feed(1, 0)
	_, err := w.Create(t.Context(), tableNamed("other"), iceberg.Draft{Fields: w.tables[tableNamed("t0")].Schema().Fields})
	must(t, err)
	w.onRead = func(_ context.Context, name iceberg.Name) error {
		if name == tableNamed("other") {
			return errors.New("no response")
		}
		return nil
	}
	a = a.restart(router...)
	a.expectWarning("no response")
	w.onRead = nil
	a.wait(5)
	a.expectWarning("")
}

// Goal: an accepted warning of doubled rows does not cover those that follow a restore of the catalog, which warns too.
func TestOffsetsAreSetBackAgainAfterRestore(t *testing.T) {
	w := newWorld(t)
	a, settings := w.start(), []string(nil)
	a.deliver(w.routedRow(0, 1, "orders"), w.routedRow(0, 2, "orders"))
	earlier := w.tables[orders]
	for round := range 2 {
		w.tables[orders], w.offsets[0] = earlier, 1
		w.moveOffsets()
		a = a.restart(settings...)
		a.deliver(w.routedRow(0, 2, "orders"))
		all := strings.Join(a.Warnings(), "\n")
		if !strings.Contains(all, "has records twice") || strings.Contains(all, "has gone back") != (round == 1) {
			t.Fatalf("in round %d the warnings are %q", round, all)
		} else if round == 0 {
			settings = a.accepting(nil, false)
		}
	}
}

// Goal: a table that goes back after a move of the offsets warns, also beneath an accepted gap.
func TestGoingBackAfterMovingOfOffsets(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.routedRow(0, 1, "orders"))
	earlier := w.tables[orders]
	a.deliver(w.routedRow(0, 2, "orders"))
	w.offsets[0]++
	w.moveOffsets()
	a = a.restart()
	accepted := a.accepting(nil, false)
	w.tables[orders] = earlier
	a.restart(accepted...).expectOf("orders", "has gone back")
}

// moveOffsets is setOffsets as the runner does it for offsets after the start.
func (w *world) moveOffsets() {
	before := maps.Clone(w.receipts)
	w.setOffsets(true)
	for p, text := range before {
		w.receipts[p] = history.Lasting(text)
	}
}
