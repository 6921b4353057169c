package iceberg

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

func tableNamed(name string) iceberg.Name { return iceberg.Name{Namespace: "test", Table: name} }

// routedRow returns a record whose field to, and whose topic after the transforms, is a table's name.
func (w *world) routedRow(p record.Partition, n int, to string) connect.Record {
	r := w.record(p, "", fmt.Sprintf(`{"n":%d,"to":%q}`, n, to))
	r.Topic = to
	return r
}

func (w *world) expectNumbers(table, want string) {
	w.t.Helper()
	if got := strings.Join(w.rows(tableNamed(table), "n"), ""); got != want {
		w.t.Errorf("table %s has %s, want %s", table, got, want)
	}
}

// expectOf checks the only warning about a table, or that there is none.
func (a *attempt) expectOf(table, part string) string {
	a.w.t.Helper()
	all := slices.DeleteFunc(a.Warnings(), func(text string) bool { return !strings.HasPrefix(text, `table "test.`+table+`"`) })
	if part == "" && len(all) > 0 || part != "" && (len(all) != 1 || !strings.Contains(all[0], part)) {
		a.w.t.Errorf("warnings of %s: %q, want %q", table, all, part)
	}
	return strings.Join(all, "")
}

func byRegex(pairs ...string) []string {
	settings, tables := []string{keyRouteField, "to"}, []string{}
	for pair := range slices.Chunk(pairs, 2) {
		settings, tables = append(settings, keyOfTable+pair[0]+".route-regex", pair[1]), append(tables, pair[0])
	}
	return append(settings, keyTables, strings.Join(tables, ","))
}

// Goal: a table that has missed records warns, with or without later ones, until it is built again. Method: the settings change and
// change back. One of the missed records is of a partition that the table has not had.
func TestGapAfterChangeBack(t *testing.T) {
	const places = " the records of topic orders between offsets 1 and 1 of partition 0, between offsets 0 and 0 of partition 1,"
	many := "a,b,c,d,e,f,g,h,i,j,k,l,m"
	for name, c := range map[string]struct {
		usual, between []string
		verb           string
	}{
		"another table":    {nil, []string{keyTables, "x"}, "lacks"},
		"one of two":       {[]string{keyTables, "orders,x"}, []string{keyTables, "x"}, "lacks"},
		"one of many":      {[]string{keyTables, "orders," + many}, []string{keyTables, many}, "lacks"},
		"a RegexRouter":    {nil, regexRouter("x"), "lacks"},
		"a new router":     {nil, exprRouter("'x'"), "lacks"},
		"a route-regex":    {byRegex("orders", "orders", "x", "x"), byRegex("orders", "zz", "x", ".*"), "may lack"},
		"an edited router": {exprRouter("value.to"), exprRouter("'x'"), "may lack"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a := w.start(c.usual...)
			a.deliver(w.routedRow(0, 1, "orders"))
			a = a.restart(c.between...)
			a.deliver(w.routedRow(0, 2, "x"), w.routedRow(1, 3, "x"))
			a = a.restart(c.usual...)
			first := a.expectOf("orders", c.verb+places)
			a = a.restart(c.usual...)
			a.deliver(w.routedRow(0, 4, "orders"))
			a = a.restart(c.usual...)
			a.expectOf("orders", first)
			w.expectNumbers("orders", "(1)(4)")

			a.followAdvice(first)
			a = a.restart(c.usual...)
			a.deliver(w.routedRow(0, 1, "orders"), w.routedRow(0, 2, "orders"), w.routedRow(1, 3, "orders"), w.routedRow(0, 4, "orders"))
			a.restart(c.usual...).expectOf("orders", "")
			w.expectNumbers("orders", "(1)(2)(3)(4)")
		})
	}
}

// followAdvice removes the tables that a warning names, and resets the offsets.
func (a *attempt) followAdvice(warning string) {
	for _, match := range regexp.MustCompile(`iceberg rm test\.(\w+)`).FindAllStringSubmatch(warning, -1) {
		delete(a.w.tables, tableNamed(match[1]))
	}
	a.w.reading += "+"
	clear(a.w.receipts)
	clear(a.w.offsets)
	clear(a.w.starts)
}

// setOffsets begins another reading at the ends of the partitions. isLate means that they still have their records.
func (w *world) setOffsets(isLate bool) {
	w.reading += "+"
	clear(w.receipts)
	for p, end := range w.offsets {
		w.starts[connect.Partition{Topic: w.topic, Number: p}] = history.Start{Offset: end, IsLate: isLate}
	}
}

// setOffsetsUnchanged is setOffsets as the runner does it for the committed offsets.
func (w *world) setOffsetsUnchanged() {
	before := maps.Clone(w.receipts)
	w.setOffsets(true)
	for p, text := range before {
		w.receipts[p] = history.Accepted(text, w.offsets[p.Number])
	}
}

// Goal: offsets that are set unchanged let a table that has gone back, or was dropped, continue with a lasting warning.
func TestAcceptedLossWarns(t *testing.T) {
	for _, want := range []string{"its catalog has gone back", "was begun after"} {
		w := newWorld(t)
		a := w.start()
		a.deliver(w.routedRow(0, 1, "orders"))
		earlier := w.tables[orders]
		a.deliver(w.routedRow(0, 2, "orders"))
		if w.tables[orders] = earlier; want == "was begun after" {
			delete(w.tables, orders)
		}
		w.setOffsetsUnchanged()
		a = a.restart().restart()
		a.deliver(w.routedRow(0, 3, "orders"))
		a.restart().expectOf("orders", want)
	}
}

// Goal: accepting one loss of a catalog's commits covers no later one, and an idle partition does not raise the first again.
func TestCatalogGoesBackTwice(t *testing.T) {
	w, accepted := newWorld(t), "none"
	a := w.start()
	a.deliver(w.routedRow(0, 1, "orders"))
	for range 2 {
		earlier := w.tables[orders]
		for range loggedFiles - 1 {
			a.deliver(w.routedRow(1, 2, "orders"))
		}
		w.tables[orders] = earlier
		w.setOffsetsUnchanged()
		a = a.restart(keyDismissed, accepted)
		a.deliver(w.routedRow(0, 3, "orders"))
		_, id, _ := strings.Cut(a.expectOf("orders", "has gone back"), " add ")
		accepted += "," + id[:min(len(id), 8)]
		w.setOffsetsUnchanged()
		a = a.restart(keyDismissed, accepted)
		a.expectOf("orders", "")
	}
}

// Goal: a second restore, which brings back what the first has taken, does not hide the loss of the commits between the two.
func TestCatalogGoesToNewerBackup(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.routedRow(0, 1, "orders"))
	older := w.tables[orders]
	a.deliver(w.routedRow(0, 2, "orders"))
	newer := w.tables[orders]
	w.tables[orders], w.now = older, w.now.Add(time.Minute)
	w.setOffsetsUnchanged()
	a.restart().deliver(w.routedRow(0, 3, "orders"))
	w.tables[orders] = newer
	_, err := w.open("node")
	expectError(t, err, connect.ErrFatal, "has gone back")
}

// Goal: setting the offsets hides no gap, whether the table gets its next record at once, later, or never. The control has missed nothing.
func TestGapOutlastsSettingOfOffsets(t *testing.T) {
	const places = "may lack the records of topic orders between offsets 1 and 1 of partition 0, between offsets 0 and 0 of partition 1,"
	for name, c := range map[string]struct {
		usual, between []string
		isLate         bool
		want           string
	}{
		"another table":  {nil, []string{keyTables, "x"}, true, places},
		"expired":        {nil, []string{keyTables, "x"}, false, places},
		"another router": {exprRouter("value.to"), exprRouter("'x'"), true, places},
		"no change":      {nil, nil, true, ""},
	} {
		for _, restarts := range []int{0, 2} {
			t.Run(fmt.Sprint(name, restarts), func(t *testing.T) {
				w, to := newWorld(t), "x"
				if c.between == nil {
					to = "orders"
				}
				a := w.start(c.usual...)
				a.deliver(w.routedRow(0, 1, "orders"))
				a = a.restart(c.between...)
				a.deliver(w.routedRow(0, 2, to), w.routedRow(1, 3, to))
				w.setOffsets(c.isLate)
				for range restarts + 1 {
					a = a.restart(c.usual...)
					a.expectOf("orders", c.want)
				}
				a.deliver(w.routedRow(0, 4, "orders"))
				a = a.restart(c.usual...)
				warning := a.expectOf("orders", c.want)
				if canRebuild := c.want != "" && c.isLate; strings.Contains(warning, rebuildWords) != canRebuild {
					t.Errorf("the advice in %q", warning)
				} else if canRebuild {
					a.followAdvice(warning)
					a = a.restart(c.usual...)
					a.deliver(w.routedRow(0, 1, "orders"), w.routedRow(1, 3, "orders"))
					a.restart(c.usual...).expectOf("orders", "")
				}
			})
		}
	}
}

// Goal: if records name the tables, also one that is created long after a late start warns, and none after a start at the oldest record.
func TestRoutedTableAfterStart(t *testing.T) {
	for isLate, want := range map[bool]string{true: "may lack the records", false: ""} {
		w, router := newWorld(t), exprRouter("value.to")
		w.offsets[0], w.offsets[1] = 7, 9
		w.setOffsets(isLate)
		a := w.start(router...)
		a.deliver(w.routedRow(0, 1, "first"))
		a = a.restart(router...)
		a.deliver(w.routedRow(0, 2, "second"), w.routedRow(1, 3, "first"))
		a = a.restart(router...)
		if all := strings.Join(a.Warnings(), "\n"); !strings.Contains(all, want) || strings.Contains(all, "test.second") != isLate {
			t.Errorf("late: %v, warnings: %s", isLate, all)
		}
		a.restart(append(router, keyDismissed, "none"+a.gapIDs())...).expectWarning("")
	}
}

// Goal: an upserted table warns of missed changes. An acceptance covers no later gap, and a truncation ends the warning for good.
func TestGapOfUpsertedTable(t *testing.T) {
	w, usual := newWorld(t), []string{keyTruncate, "true"}
	a := w.start(usual...)
	a.deliver(w.change("c", `{"id":1}`, "", `{"id":1}`))
	for _, change := range []connect.Record{w.change("d", `{"id":1}`, `{"id":1}`, ""), w.change("c", `{"id":2}`, "", `{"id":2}`)} {
		a = a.restart(keyTables, "x")
		a.deliver(change)
		a = a.restart(usual...)
		_, id, _ := strings.Cut(a.expectOf("orders", "lacks the records"), " add ")
		usual = append(usual, keyDismissed, id[:min(len(id), 8)])
		a = a.restart(usual...)
		a.expectOf("orders", "")
	}
	w.expect("id", "1")
	a.deliver(w.change("t", "", "", ""))
	if all := fmt.Sprint(a.restart().Warnings()); strings.Contains(all, "records of topic orders") {
		t.Errorf("after a truncation: %s", all)
	}
}

// Goal: a table that has got only some of its records for a while warns too.
func TestGapOfNarrowedRoute(t *testing.T) {
	w, wide := newWorld(t), byRegex("orders", "a|b", "x", "x")
	a := w.start(wide...)
	a.deliver(w.routedRow(0, 1, "a"))
	a = a.restart(byRegex("orders", "a", "x", "b|x")...)
	a.expectOf("orders", "may no longer be written")
	a.deliver(w.routedRow(0, 2, "b"), w.routedRow(0, 3, "a"))
	a.expectOf("orders", "")
	a = a.restart(wide...)
	a.deliver(w.routedRow(0, 4, "b"))
	a.expectOf("orders", "may lack the records of topic orders between offsets 1 and 2 ")
	w.expectNumbers("orders", "(1)(3)(4)")
}

// Goal: records that were only buffered for another table leave no gap, since they come again.
func TestNoGapAfterCrash(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.routedRow(0, 1, "orders"))
	a, second := a.restart(keyTables, "x"), w.routedRow(0, 2, "orders")
	must(t, a.write(second))
	_, err := a.Held(t.Context())
	must(t, err)
	a = a.restart()
	a.deliver(second)
	a.expectOf("orders", "")
	w.expectNumbers("orders", "(1)(2)")
}

// Goal: a table does not warn of changes that leave its own route alone. Method: each step ends with a hole in the offsets, and with
// a record that the table rejects or that is another table's.
func TestNoGapInOrdinaryUse(t *testing.T) {
	mask := []string{"transforms", "r,m", "transforms.m.type", "MaskField$Value", "transforms.m.fields", "to"}
	router := exprRouter("value.to")
	for name, steps := range map[string][][]string{
		"other tables": {nil, {keyTables, "orders,x"}, {keyTables, "y,${topic}"}, nil},
		"other routes": {byRegex("orders", "orders", "x", "x"), byRegex("orders", "orders", "x", "x|y"),
			byRegex("z", "x", "orders", "orders"), byRegex("orders", "orders", "x", "x")},
		"a mask":   {router, slices.Concat(router, mask), router},
		"one edit": {router, exprRouter("value.to ?? 'x'")},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a := w.start(steps[0]...)
			a.deliver(w.routedRow(0, 1, "orders"))
			for _, settings := range steps {
				a = a.restart(settings...)
				if w.offsets[0] += 5; steps[0] == nil {
					expectError(t, a.write(w.record(0, "", `{"n":"text"}`)), connect.ErrUnfit, "")
					must(t, a.commit())
				} else {
					a.deliver(w.routedRow(0, 0, "x"), w.routedRow(1, 0, "x"))
				}
			}
			a.deliver(w.routedRow(0, 2, "orders"), w.routedRow(1, 3, "orders"))
			a.restart(steps[len(steps)-1]...).expectOf("orders", "")
			w.expectNumbers("orders", "(1)(2)(3)")
		})
	}
}

// Goal: a new table warns if its route is newer than the passed records, and not if it has only had none.
func TestLateStartOfRoutedTable(t *testing.T) {
	for name, c := range map[string]struct {
		before, after []string
		want          string
	}{
		"a new RegexRouter": {nil, regexRouter("x"), "lacks the records of topic orders between offsets 0 and 0"},
		"a new router":      {nil, exprRouter("value.to"), "may lack"},
		"a new route":       {byRegex("orders", ".*"), byRegex("orders", "orders", "x", "x"), "may lack"},
		"the same router":   {exprRouter("value.to"), exprRouter("value.to"), ""},
		"the same route":    {byRegex("orders", "orders", "x", "x"), byRegex("orders", "orders", "x", "x", "y", "y"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a := w.start(c.before...)
			a.deliver(w.routedRow(0, 1, "orders"))
			a = a.restart(c.after...)
			a.Starts(map[connect.Partition]history.Start{{Topic: "orders"}: {Offset: 1, IsLate: true}})
			a.deliver(w.routedRow(0, 2, "x"))
			a.restart(c.after...).expectOf("x", c.want)
			w.expectNumbers("x", "(2)")
		})
	}
}

// Goal: a table that is left behind shows no advice to build it again, which would only give the present table its records twice.
// Method: a RegexRouter is removed and added again.
func TestLeftTableHidesItsGap(t *testing.T) {
	w := newWorld(t)
	a := w.start(regexRouter("x")...)
	a.deliver(w.routedRow(0, 1, "x"))
	a = a.restart()
	a.deliver(w.routedRow(0, 2, "orders"))
	a.expectOf("orders", "lacks")
	a.restart(regexRouter("x")...).expectOf("orders", "is no longer written")
}

// Goal: the advice for one table gives no other its records twice.
func TestRebuildCoversSiblings(t *testing.T) {
	w, both := newWorld(t), []string{keyTables, "t1,t2"}
	a := w.start(keyTables, "t1")
	a.deliver(w.routedRow(0, 1, "orders"))
	a = a.restart(both...)
	a.Starts(map[connect.Partition]history.Start{{Topic: "orders"}: {Offset: 1, IsLate: true}})
	a.deliver(w.routedRow(0, 2, "orders"))
	a.followAdvice(a.expectOf("t2", rebuildWords))
	a = a.restart(both...)
	a.deliver(w.routedRow(0, 1, "orders"), w.routedRow(0, 2, "orders"))
	a.expectWarning("")
	w.expectNumbers("t1", "(1)(2)")
	w.expectNumbers("t2", "(1)(2)")
}

// gapIDs returns the IDs of the shared warnings about gaps, each after a comma.
func (a *attempt) gapIDs() (ids string) {
	for _, text := range a.sharedGapWarnings() {
		_, id, _ := strings.Cut(text, " add ")
		ids += "," + strings.Fields(id)[0]
	}
	return ids
}

// Goal: the tables that records name share a warning, whose acceptance covers later tables, and no later gap.
func TestSharedGap(t *testing.T) {
	w, usual, accepted := newWorld(t), exprRouter("value.to"), "none"
	a := w.start(usual...)
	a.deliver(w.routedRow(0, 1, "a"), w.routedRow(0, 2, "b"))
	for _, later := range []string{"c", "d"} {
		a = a.restart(exprRouter("'x'")...)
		a.deliver(w.routedRow(0, 3, "x"))
		a = a.restart(append(usual, keyDismissed, accepted)...)
		a.deliver(w.routedRow(0, 4, "x"))
		a.expectOf("a", "more: test.b")
		accepted += a.gapIDs()
		a = a.restart(append(usual, keyDismissed, accepted)...)
		a.deliver(w.routedRow(0, 5, later))
		a.expectWarning("")
	}
}

// Goal: any receipt parses, and keeps its passage when a table's commit is added. Method: fuzzing.
func FuzzReceipt(f *testing.F) {
	f.Add(receiptText(nil, passage{history.Start{Offset: 3, IsLate: true}, 9, []span{{1, 4, 9}, {2, 0, 4}}}))
	f.Fuzz(func(t *testing.T, text string) {
		before, after := parsePassage(text), parsePassage(withReceipt(text, receipt{Table: "t"}, true))
		if after.end != before.end || after.start.Offset != before.start.Offset || !slices.Equal(after.spans, before.spans[:len(after.spans)]) {
			t.Errorf("%v became %v", before, after)
		}
	})
}

// routedRow is a record that a router has sent to a table.
func routedRow(w *world, p record.Partition, table string) connect.Record {
	r := w.record(p, "", fmt.Sprintf(`{"to":%q}`, table))
	r.Topic = table
	return r
}

func tablesWithReceipts(w *world) int {
	tables := map[string]bool{}
	for _, text := range w.receipts {
		for _, r := range parseReceipts(text) {
			tables[r.Table] = true
		}
	}
	return len(tables)
}

// Goal: after an edit of the router, a partition has receipts only of its own tables, so that each of them would be missed if it were
// dropped. Method: five tables for each of three partitions.
func TestEditOfRouterKeepsReceipts(t *testing.T) {
	const tables = 15
	w := newWorld(t)
	a := w.start(exprRouter("value.to")...)
	for range 2 {
		for i := range tables {
			a.deliver(routedRow(w, record.Partition(i%3), fmt.Sprint("t", i)))
		}
		a = a.restart(exprRouter("value.to ?? 'x'")...)
	}
	if got := tablesWithReceipts(w); got != tables {
		t.Errorf("%d tables have a receipt", got)
	}
}

// Goal: former routes do not crowd out the receipts. Method: many edits, at large offsets.
func TestFormerRoutesLeaveRoomForReceipts(t *testing.T) {
	const tables = 7
	w := newWorld(t)
	a := w.start(exprRouter("value.to")...)
	for edit := range maxSpans {
		w.offsets[0] += 50_000_000
		a = a.restart(exprRouter(fmt.Sprintf("value.to ?? 'x%d'", edit))...)
		for i := range tables {
			a.deliver(routedRow(w, 0, fmt.Sprint("orders_", i)))
		}
	}
	if got := tablesWithReceipts(w); got != tables {
		t.Errorf("%d tables have a receipt", got)
	}
}
