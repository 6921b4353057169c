package iceberg

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// compact adds another program's snapshot that changes no row.
func (w *world) compact(name iceberg.Name) {
	w.deleteRows(name)
	t := w.tables[name]
	s, _ := t.Snapshot(t.CurrentSnapshotID)
	s.Summary["operation"] = "replace"
}

// expireAll keeps only the current snapshot.
func (w *world) expireAll(name iceberg.Name) {
	t, change := w.tables[name], iceberg.Change{}
	for _, s := range t.Snapshots {
		if s.ID != t.CurrentSnapshotID {
			change.Expired = append(change.Expired, s.ID)
		}
	}
	w.keep(name, t.Apply(change, w.now.UnixMilli()))
}

// Goal: the expiry of other programs' snapshots hides no edit, and causes no warning if the sink has seen that they were compactions.
// Method: an open table and an idle one, with the sink's maintenance and without; the sink sees the snapshots, or does not.
func TestSnapshotsOfOthersExpire(t *testing.T) {
	for _, c := range []struct {
		isEdited, isSeen bool
		want             string
	}{{true, true, "deleted by another program"}, {false, true, ""}, {true, false, "before the sink saw them"}} {
		for _, table := range []string{"t0", "t14"} {
			for _, maintenance := range []string{"true", "false"} {
				w, settings, name := newWorld(t), append(exprRouter("value.to"), keyMaintenance, maintenance), tableNamed(table)
				a := w.start(settings...)
				a.feed(15, 0)
				a = a.restart(settings...)
				if w.compact(name); c.isEdited {
					w.deleteRows(name)
				}
				if w.compact(name); c.isSeen {
					a.wait(2)
				}
				w.compact(name)
				w.expireAll(name)
				a.wait(2)
				a.expectWarning(c.want)
				a = a.restart(settings...)
				a.expectWarning(c.want)
				a.deliver(w.routedRow(0, 1, table))
				a.restart(settings...).expectWarning(c.want)
			}
		}
	}
}

// Goal: one ID accepts unseen snapshots in all tables, but no edit that the sink sees, also if unseen ones follow it.
func TestUnseenSnapshotsAreAccepted(t *testing.T) {
	w, router := newWorld(t), exprRouter("value.to")
	a := w.start(router...)
	a.feed(15, 0)
	for name := range w.tables {
		w.compact(name)
		w.compact(name)
		w.expireAll(name)
	}
	a = a.restart(router...)
	a.expectWarning("To build it again")
	a = a.restart(a.accepting(router, false)...)
	if a.expectWarning(""); len(a.targets) == len(w.tables) {
		t.Error("all tables are open")
	}
	name := tableNamed("t1")
	w.deleteRows(name)
	a.wait(1)
	a.expectWarning("deleted by another program")
	w.compact(name)
	w.compact(name)
	w.expireAll(name)
	a.wait(1)
	a.expectWarning("deleted by another program")
}

// Goal: a review is stored once, and its warning ends if the edit is rolled back before the sink's next commit.
func TestEditIsUndone(t *testing.T) {
	w := newWorld(t)
	a := w.start()
	a.deliver(w.routedRow(0, 1, "orders"))
	own := w.tables[orders].CurrentSnapshotID
	w.deleteRows(orders)
	a.wait(1)
	reviewed := w.tables[orders]
	if a.wait(3); w.tables[orders] != reviewed {
		t.Error("the sink keeps committing")
	}
	a.expectWarning("deleted by another program")
	m := *reviewed.Metadata
	m.CurrentSnapshotID = own
	w.keep(orders, &m)
	a.wait(1)
	if a.expectWarning(""); strings.Contains(w.tables[orders].Properties["millstream.review"], "edited") {
		t.Error("the review still has the edit")
	}
	a.deliver(w.routedRow(0, 2, "orders"))
	a.restart().expectWarning("")
}

// Goal: a column that another program drops or renames, at any depth, is a warning that stays. One that it adds is none.
func TestColumnsOfOthers(t *testing.T) {
	for change, edit := range map[string]func(columns []iceberg.Field, nested *iceberg.Field) []iceberg.Field{
		"drop": func(columns []iceberg.Field, _ *iceberg.Field) []iceberg.Field {
			return slices.DeleteFunc(columns, func(f iceberg.Field) bool { return f.Name == "a" })
		},
		"rename": func(columns []iceberg.Field, nested *iceberg.Field) []iceberg.Field {
			nested.Name = "other"
			return columns
		},
		"add": func(columns []iceberg.Field, _ *iceberg.Field) []iceberg.Field {
			return append(columns, iceberg.Field{ID: 100, Name: "note", Type: iceberg.Type{Kind: iceberg.String}})
		},
	} {
		w, want := newWorld(t), "dropped or renamed by another program"
		if change == "add" {
			want = ""
		}
		a := w.start()
		a.deliver(w.record(0, "", `{"a":1,"s":{"b":2}}`))
		m := w.tables[orders]
		columns := slices.Clone(m.Schema().Fields)
		s := &columns[slices.IndexFunc(columns, func(f iceberg.Field) bool { return f.Name == "s" })]
		s.Type.Fields = slices.Clone(s.Type.Fields)
		w.keep(orders, m.Apply(iceberg.Change{Schema: &iceberg.Schema{ID: m.NextSchemaID(), Fields: edit(columns, &s.Type.Fields[0])}}, 0))
		w.tables[orders].Schemas = w.tables[orders].Schemas[1:] // as an expiry may leave them
		a = a.restart()
		a.expectWarning(want)
		a.deliver(w.record(0, "", `{"a":3,"s":{"b":4}}`))
		a.restart().expectWarning(want)
	}
}

// Goal: each idle table is looked at within a minute, from the start on, also if there are more than the task has ticks.
func TestRoundOfIdleTables(t *testing.T) {
	const tables, tick = 40, 5 * time.Second
	w, router := newWorld(t), exprRouter("value.to")
	a := w.start(router...)
	a.feed(tables, 0)
	a = a.restart(router...)
	for name := range w.tables {
		w.deleteRows(name)
	}
	for range lookAgainTime/tick + 1 {
		w.now = w.now.Add(tick)
		_, err := a.Held(t.Context())
		must(t, err)
	}
	if got := len(a.Warnings()); got != tables {
		t.Errorf("%d of %d tables warn", got, tables)
	}
}
