package iceberg

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

const isLeft = `table "test.orders" is no longer written`

// switchTo gives the task another topic.
func (w *world) switchTo(topic string) {
	w.topic = topic
	clear(w.receipts)
}

// acceptance returns the setting that accepts the only warning.
func (a *attempt) acceptance() []string {
	a.w.t.Helper()
	all := a.Warnings()
	if len(all) != 1 {
		a.w.t.Fatalf("warnings %q", all)
	}
	_, id, _ := strings.Cut(all[0], " add ")
	return []string{keyDismissed, strings.Fields(id)[0]}
}

// Goal: the table of a former topic warns until each remedy, and an acceptance does not cover a later time.
func TestTableOfFormerTopic(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1}`))
	w.switchTo("orders_2")
	a = a.restart()
	a.deliver(w.record(0, "", `{"n":2}`))
	a = a.restart()
	a.expectWarning(isLeft + ", because topic orders")
	accepted := a.acceptance()
	a = a.restart(accepted...)
	a.expectWarning("")

	w.inputs = map[string]int{"orders": 0, "orders_2": 1}
	w.switchTo("orders")
	a = a.restart()
	a.expectWarning("")
	a.deliver(w.record(0, "", `{"n":3}`))
	w.inputs = nil
	w.switchTo("orders_2")
	a = a.restart(accepted...)
	a.expectWarning(isLeft)
	delete(w.tables, orders)
	must(t, a.commit())
	a.expectWarning("")
}

// Goal: only the first task with a topic warns, and not of another task's table. Method: that task's topic goes while this one runs.
func TestLeftTableHasOneTask(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1}`))
	w.switchTo("other")
	w.task, w.inputs = 1, map[string]int{"other": 1, "orders": 2}
	a = a.restart()
	a.expectWarning("")
	for _, step := range []struct {
		inputs map[string]int
		want   string
	}{
		{map[string]int{"other": 1}, isLeft},
		{map[string]int{"other": 1, "new": 0}, ""},
		{map[string]int{"other": 1}, isLeft},
		{map[string]int{"other": 1, "orders": 2}, ""},
	} {
		w.inputs = step.inputs
		must(t, a.commit())
		a.expectWarning(step.want)
	}
}

func regexRouter(replacement string) []string {
	return []string{
		"transforms", "r", "transforms.r.type", "RegexRouter", "transforms.r.regex", "(.*)", "transforms.r.replacement", replacement,
	}
}

// Goal: new settings warn of a table if they leave it behind, and the removal of a surely left one ends that. Method: pairs of settings.
func TestSettingsLeaveTable(t *testing.T) {
	const mayBeLeft = `table "test.orders" may no longer be written`
	byTime := func(format string) []string {
		return []string{"transforms", "r", "transforms.r.type", "TimestampRouter", "transforms.r.timestamp.format", format}
	}
	mask := []string{"transforms", "r,m", "transforms.m.type", "MaskField$Value", "transforms.m.fields", "n"}
	byField := []string{keyRouteField, "to", keyOfTable + "orders.route-regex", "orders", keyOfTable + "b.route-regex", "b"}
	dynamic := func(field string) []string { return []string{keyDynamic, "true", keyRouteField, field} }
	for name, c := range map[string]struct {
		before, after []string
		want          string
	}{
		"another name":       {nil, []string{keyTables, "x"}, isLeft},
		"a further name":     {nil, []string{keyTables, "${topic},x"}, ""},
		"a new router":       {nil, regexRouter("$1_2"), isLeft},
		"an equal router":    {regexRouter("$1"), regexRouter("orders"), ""},
		"a router by time":   {nil, byTime("yyyy"), mayBeLeft},
		"another format":     {byTime("yyyy"), byTime("yyyyMM"), mayBeLeft},
		"an idle table":      {byTime("yyyy"), byTime("yyyy"), ""},
		"a mask":             {byTime("yyyy"), append(byTime("yyyy"), mask...), ""},
		"a further route":    {append(byField, keyTables, "orders"), append(byField, keyTables, "orders,b"), ""},
		"a removed route":    {append(byField, keyTables, "orders,b"), append(byField, keyTables, "b"), isLeft},
		"an idle dynamic":    {dynamic("to"), dynamic("to"), ""},
		"another name field": {dynamic("to"), dynamic("n"), mayBeLeft},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a := w.start(c.before...)
			a.deliver(w.record(0, "", `{"n":1,"to":"orders"}`))
			a = a.restart(c.after...)
			if a.expectWarning(c.want); c.want == isLeft {
				delete(w.tables, orders)
				a.restart(c.after...).expectWarning("")
			}
		})
	}
}

// Goal: a table that new routers still write ends its warning with its next commit.
func TestLeftTableIsWrittenAgain(t *testing.T) {
	w, settings := newWorld(t), []string{"transforms", "r", "transforms.r.type", "Expr", "transforms.r.topic", "value.to"}
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1}`))
	a = a.restart(settings...)
	a.expectWarning("may no longer be written")
	a.deliver(w.record(0, "", `{"n":2}`))
	a.expectWarning("")
	a.restart(settings...).expectWarning("")
}

// Goal: many tables are examined in steps, and share a warning. A search that has failed says so, and is repeated.
func TestManyLeftTables(t *testing.T) {
	const tables = stepTables + 3
	w := newWorld(t)
	a := w.start(keyDynamic, "true", keyRouteField, "to")
	for i := range tables {
		a.deliver(w.record(0, "", fmt.Sprintf(`{"to":"t%d"}`, i)))
	}
	w.listFailure = errors.New("no listing")
	a = a.restart()
	all := a.Warnings()
	if len(all) != 2 || !strings.HasPrefix(all[0], fmt.Sprint(stepTables-1, " tables")) || !strings.Contains(all[1], "no listing") {
		t.Errorf("warnings %q", all)
	}
	w.listFailure = nil
	for range 3 {
		must(t, a.commit())
	}
	a.expectWarning(fmt.Sprint(tables, " tables are left behind"))
	a = a.restart(a.acceptance()...)
	must(t, a.commit())
	a.expectWarning("")
}

// Goal: an upserted table warns while it has rows of a topic that no longer leads to it. An appended one does not.
func TestRowsOfFormerTopic(t *testing.T) {
	const keeps = `table "test.orders" keeps the rows of topic a,`
	for name, more := range map[string][]string{"fixed": nil, "with transforms": {"transforms", "route"}} {
		t.Run(name, func(t *testing.T) {
			w, settings := newWorld(t), slices.Concat([]string{keyTables, "orders", keyTruncate, "true"}, more)
			w.switchTo("a")
			a := w.start(settings...)
			a.deliver(w.change("c", `{"id":1}`, "", `{"id":1}`))
			w.switchTo("b")
			a = a.restart(settings...)
			a.expectWarning(keeps)
			a.deliver(w.change("c", `{"id":2}`, "", `{"id":2}`))
			a = a.restart(settings...)
			a.expectWarning("offsets test --reset --topic b --yes")
			a = a.restart(append(a.acceptance(), settings...)...)
			a.expectWarning("")

			w.inputs = map[string]int{"a": 0, "b": 0}
			a = a.restart(settings...)
			a.expectWarning("")
			w.inputs = nil
			a = a.restart(settings...)
			a.deliver(w.change("t", "", "", ""))
			a.deliver(w.change("c", `{"id":3}`, "", `{"id":3}`))
			if all := fmt.Sprint(a.restart(settings...).Warnings()); strings.Contains(all, keeps) {
				t.Errorf("after a truncation: %s", all)
			}
		})
	}
	w := newWorld(t)
	a := w.start(keyTables, "orders")
	a.deliver(w.record(0, "", `{"n":1}`))
	w.switchTo("b")
	a.restart(keyTables, "orders").expectWarning("")
}

// Goal: with an external catalog, the sink finds its own tables in its namespaces, in its receipts, and in the built-in catalog. Method:
// the world serves as either catalog of a sink that has not read a record.
func TestLeftTablesOfExternalCatalog(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.record(0, "", `{"n":1}`))
	moved := iceberg.Name{Namespace: "sales", Table: "orders"}
	search := func(builtIn iceberg.Catalog, tables, want string) {
		t.Helper()
		a = a.restart(keyTables, "x")
		a.env.External, a.router.builtIn, a.router.tables = true, false, []string{tables}
		a.reach = newReach(a.task.Config, a.router)
		a.beginSearch()
		a.left.builtIn = builtIn
		a.searchLeft(t.Context())
		a.expectWarning(want)
	}
	search(w, "orders", "of the built-in catalog is no longer written")
	search(nil, "orders", "")
	search(nil, "sales.orders", "drop the table in its catalog")

	w.tables[moved] = w.tables[orders]
	delete(w.tables, orders)
	clear(w.receipts)
	search(nil, "sales.other", `"sales.orders" is no longer written`)
	search(nil, "crm.orders", "")
	w.receipts[w.record(0, "", "").Place.Partition] = withReceipt("", receiptOf(moved, w.tables[moved].Metadata, 1), true)
	search(nil, "crm.orders", `"sales.orders" is no longer written`)
	w.cluster = "two"
	search(nil, "sales.other", "")
}

// Goal: a catalog that does not respond takes little of a task's time, and none once the failure is accepted. Method: requests about
// the tables of another writer, or the listing, last until their deadline, while the task runs for two hours.
func TestSlowCatalog(t *testing.T) {
	const period = 2 * time.Hour
	for name, c := range map[string]struct {
		tables int // 0: the listing is slow
		most   time.Duration
	}{"a listing": {0, time.Minute}, "a table": {1, time.Minute}, "many tables": {500, period / 15}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			a := w.start()
			a.deliver(w.record(0, "", `{"n":1}`))
			for i := range c.tables {
				w.tables[iceberg.Name{Namespace: "test", Table: fmt.Sprint("other", i)}] = w.tables[orders]
			}
			requests, spent := 0, time.Duration(0)
			w.onRead = func(ctx context.Context, name iceberg.Name) error {
				if name == orders || name.Table == "" && c.tables > 0 {
					return nil
				}
				wait := time.Minute // the client's timeout
				if deadline, ok := ctx.Deadline(); ok {
					wait = min(wait, time.Until(deadline))
				}
				requests, spent, w.now = requests+1, spent+wait, w.now.Add(wait)
				return context.DeadlineExceeded
			}
			run := func(settings ...string) {
				a = a.restart(settings...)
				requests, spent = 0, 0
				for end := w.now.Add(period); w.now.Before(end); w.now = w.now.Add(time.Second) {
					before := w.now
					_, err := a.Held(t.Context())
					if must(t, err); w.now.Sub(before) > 10*time.Second {
						t.Fatalf("records have waited for %v", w.now.Sub(before))
					}
				}
			}
			if run(); spent > c.most || requests < 2 {
				t.Errorf("%d requests took %v", requests, spent)
			}
			a.expectWarning("no response within")
			if run(a.acceptance()...); c.tables < 2 && requests > 0 {
				t.Errorf("%d requests after the acceptance", requests)
			}
			a.expectWarning("")
		})
	}
}

func exprRouter(topic string) []string {
	return []string{"transforms", "r", "transforms.r.type", "Expr", "transforms.r.topic", topic}
}

// Goal: an edit of a router does not hide that a table was dropped, since records may still need it.
func TestDroppedTableAfterEditOfRouter(t *testing.T) {
	w, edited := newWorld(t), exprRouter("value.to ?? 'other'")
	a := w.start(exprRouter("value.to")...)
	a.deliver(w.record(0, "", `{"n":1}`))
	delete(w.tables, orders)
	a = a.restart(edited...)
	a.expectWarning("cannot be continued")
	a.restart(append(a.acceptance(), edited...)...).expectWarning("")
}

// Goal: the warning about a table that may only be idle claims no more, and its remedies work. Its acceptance ends when the table is
// surely left behind.
func TestTableThatMayBeIdle(t *testing.T) {
	w, first, edited := newWorld(t), exprRouter("value.to"), exprRouter("value.to ?? 'other'")
	a := w.start(first...)
	a.deliver(w.record(0, "", `{"n":1}`))
	a = a.restart(edited...)
	a.expectWarning("If it is only idle")
	if text := fmt.Sprint(a.Warnings()); strings.Contains(text, "iceberg rm") {
		t.Errorf("it advises to remove the table: %s", text)
	}
	accepted := append(a.acceptance(), edited...)
	a = a.restart(first...)
	a.expectWarning("")
	a = a.restart(accepted...)
	a.expectWarning("")
	w.switchTo("other")
	a.restart(accepted...).expectWarning(isLeft)
}

// Goal: the acceptance of many tables lasts while some of them are written again, and covers no table that a later change leaves.
func TestAcceptanceOfManyTables(t *testing.T) {
	w, byField := newWorld(t), func(field string) []string { return []string{keyDynamic, "true", keyRouteField, field} }
	a := w.start(byField("a")...)
	write := func(field string, tables int) {
		for i := range tables {
			a.deliver(w.record(0, "", fmt.Sprintf(`{%q:"t%d"}`, field, i)))
		}
	}
	write("a", 22)
	a = a.restart(byField("b")...)
	accepted := a.acceptance()
	restart := func(field string) { // also accepts the gaps that the changes leave
		a = a.restart(append(byField(field), accepted...)...)
		accepted[1] += a.gapIDs()
		a = a.restart(append(byField(field), accepted...)...)
	}
	for tables := range 3 {
		restart("b")
		write("b", tables)
		a.expectWarning("")
	}
	restart("c")
	a.expectWarning("22 tables")
	restart("a")
	write("a", 22)
	restart("b")
	a.expectWarning("22 tables")
}
