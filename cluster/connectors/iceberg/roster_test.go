package iceberg

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// Goal: a dropped table that has no receipt left warns when it is created again, until the advice is followed. A new table does not.
func TestDroppedTableWithoutReceipt(t *testing.T) {
	w, router := newWorld(t), exprRouter("value.to")
	a := w.start(router...)
	for i := range 30 {
		a.deliver(w.routedRow(0, i, fmt.Sprint("t", i)))
	}
	delete(w.tables, tableNamed("t0"))
	a = a.restart(router...)
	a.deliver(w.routedRow(0, 30, "fresh"))
	a.expectWarning("cannot find 1 of the tables")
	a.deliver(w.routedRow(1, 31, "t0"))
	a = a.restart(router...)
	a.followAdvice(a.expectOf("t0", "was dropped and has been created again"))
	a = a.restart(router...)
	a.deliver(w.routedRow(0, 0, "t0"), w.routedRow(1, 31, "t0"))
	a.restart(router...).expectOf("t0", "")
	w.expectNumbers("t0", "(0)(31)")
}

// Goal: a roster keeps its size and every table, and rarely errs while it counts as certain. Method: seeded names.
func TestRosterForgetsNoTable(t *testing.T) {
	for _, c := range []struct{ tables, mostMistakes int }{{100, 0}, {700, 10}, {1000, 200}, {5000, 10_000}} {
		prefix, text := rand.New(rand.NewPCG(1, uint64(c.tables))).Uint32(), ""
		for i := range c.tables {
			text = withTable(text, tableNamed(fmt.Sprint(prefix, "_", i)))
		}
		r, mistakes := parseRoster(text), 0
		for i := range c.tables + 10_000 {
			switch has := r.has(tableNamed(fmt.Sprint(prefix, "_", i))); {
			case i < c.tables && !has:
				t.Fatalf("table %d of %d is forgotten", i, c.tables)
			case i >= c.tables && has:
				mistakes++
			}
		}
		t.Log(c.tables, mistakes, r.isCertain())
		if len(text) > maxRosterBytes || mistakes > c.mostMistakes || r.isCertain() != (c.tables <= 700) {
			t.Errorf("%d tables: %d bytes, %d mistakes, certain: %v", c.tables, len(text), mistakes, r.isCertain())
		}
	}
}

// Goal: any text parses, and keeps a table that is added. Method: fuzzing.
func FuzzRoster(f *testing.F) {
	f.Add(withTable(withTable("", tableNamed("a")), tableNamed("b")))
	f.Fuzz(func(t *testing.T, text string) {
		if !parseRoster(withTable(text, orders)).has(orders) {
			t.Error("the table is missing")
		}
	})
}

// Goal: a table that is dropped after the offsets were set warns too, and offsets that are set unchanged cause no warning.
func TestRosterOutlastsSettingOfOffsets(t *testing.T) {
	for _, isUnchanged := range []bool{true, false} {
		w, settings := newWorld(t), exprRouter("value.to")
		a := w.start(settings...)
		for i := range 30 {
			a.deliver(w.routedRow(0, i, fmt.Sprint("t", i)))
		}
		w.offsets[0]++ // a commit marker
		if isUnchanged {
			w.setOffsetsUnchanged()
		} else {
			w.setOffsets(false)
		}
		a = a.restart(settings...)
		if !isUnchanged {
			settings = append(settings, keyDismissed, "none"+a.gapIDs())
		}
		a.deliver(w.routedRow(0, 30, "fresh"))
		delete(w.tables, tableNamed("t0"))
		a = a.restart(settings...)
		a.expectWarning("cannot find 1 of the tables")
		a.deliver(w.routedRow(0, 31, "t0"))
		a.expectOf("t0", "was dropped")
	}
}
