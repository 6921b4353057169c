//go:build integration

package connect

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// Goal: no snapshot publishes a hidden column whose rename only that snapshot finds, and the status says how to go on.
// Method: while the connector is stopped, the column is renamed, and the table gets a reason for a snapshot.
func TestCopiesKeepRenamedColumnHidden(t *testing.T) {
	const (
		mask    = "column.mask.with.3.chars"
		rename  = "ALTER TABLE t RENAME COLUMN mail TO address"
		replace = "CREATE TABLE n (id int PRIMARY KEY, address text, v text); INSERT INTO n SELECT * FROM t; DROP TABLE t; " +
			"ALTER TABLE n RENAME TO t"
	)
	w := newWorld(t)
	for name, c := range map[string]struct {
		setting, then string
		isRequested   bool
	}{
		"renamed":                {mask, rename, true},
		"excluded":               {"column.exclude.list", rename, true},
		"its name is reused":     {mask, rename + "; ALTER TABLE t ADD mail text", true},
		"replaced":               {mask, replace, false},
		"replaced and requested": {mask, replace, true},
	} {
		for _, s := range onBoth {
			t.Run(s.name+"/"+name, func(t *testing.T) {
				t.Parallel()
				p := w.newPipeline(t, s, s.database(t))
				p.from.Exec(t, "CREATE TABLE t (id int PRIMARY KEY, mail text, v text); INSERT INTO t VALUES (1, 'secret', 'a')")
				p.source = p.source.with(`snapshot.mode=when_needed table.include.list=.*\.t ` + c.setting + `=.*\.mail`)
				path, topic := "/connectors/"+p.source["name"], p.source["topic.prefix"]+"."+p.space+".t"
				w.create(t, p.source)
				t.Cleanup(func() { p.call("DELETE", path, nil) })
				await(t, func() bool {
					_, offsets := p.call("GET", path+"/offsets", nil)
					return strings.Contains(string(offsets), `"table/`+p.space+`/t"`)
				}, "the snapshot")
				p.call("PUT", path+"/stop", nil)
				await(t, func() bool { return len(w.status(p.source["name"]).Tasks) == 0 }, "the stop")
				if p.from.Exec(t, c.then); c.isRequested {
					p.snapshot(report.Snapshot{Table: "t"})
				}
				p.call("PUT", path+"/resume", nil)
				p.awaitTrouble(`the hidden columns ["mail"] as ["address"]`)

				p.call("PUT", path+"/config", p.source.with(c.setting+`=.*\.(mail|address)`))
				await(t, func() bool {
					reads := 0
					for _, r := range w.records(t, topic, 1) {
						if text := string(r.Value); strings.Contains(text, "secret") {
							t.Fatalf("published: %s", text)
						} else if strings.Contains(text, `"op":"r"`) {
							reads++
						}
					}
					return reads == 2
				}, "the second snapshot")
				p.awaitNoTrouble()
			})
		}
	}
}

// Goal: a hidden column that is published under another name of its table causes a warning. The control is another new table.
func TestCopiesWarnOfRenamedTableWithHiddenColumn(t *testing.T) {
	w := newWorld(t)
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			p := w.newPipeline(t, s, s.database(t))
			p.from.Exec(t, "CREATE TABLE t (id int PRIMARY KEY, mail text); INSERT INTO t VALUES (1, 'secret')")
			p.source = p.source.with(`column.exclude.list=.*\.t\.mail`)
			p.begin()
			p.from.Exec(t, "CREATE TABLE other (id int PRIMARY KEY, mail text, v text); INSERT INTO other VALUES (1, 'a', 'b')")
			p.awaitEqual("other")
			p.awaitNoTrouble()
			p.from.Exec(t, "ALTER TABLE t RENAME TO former")
			p.awaitTrouble(`.former" has the same columns as`, `["mail"]`)
		})
	}
}

// Goal: a dismissal lets a replaced table be read, also where the task has failed for it, and the copy loses its former rows.
func TestCopiesAfterDismissalOfHiddenColumn(t *testing.T) {
	w := newWorld(t)
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			p := w.newPipeline(t, s, s.database(t))
			p.from.Exec(t, "CREATE TABLE t (id int PRIMARY KEY, mail text); INSERT INTO t VALUES (1, 'secret')")
			p.source = p.source.with(`snapshot.mode=when_needed table.include.list=.*\.t column.exclude.list=.*\.mail`)
			p.sink = p.sink.with(truncates)
			p.begin()
			p.awaitEqual("id FROM t")
			p.from.Exec(t, "CREATE TABLE n (id int PRIMARY KEY, v text); INSERT INTO n VALUES (2, 'a'); DROP TABLE t; ALTER TABLE n RENAME TO t")
			p.awaitTrouble(`the hidden columns ["mail"] as ["v"]`)
			p.snapshot(report.Snapshot{Table: "t", Dismiss: true})
			p.awaitEqual("id, v FROM t")
			p.awaitNoTrouble()
		})
	}
}

// Goal: a hidden column that is published without a new table or a known rename causes a warning. Method: two tables swap their names.
// Then the column is renamed, and the source forgets all that it has stored.
func TestCopiesWarnOfSwapAndOfReset(t *testing.T) {
	w := newWorld(t)
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			p := w.newPipeline(t, s, s.database(t))
			p.from.Exec(t, "CREATE TABLE t (id int PRIMARY KEY, mail text); CREATE TABLE u (id int PRIMARY KEY, mail text); "+
				"INSERT INTO t VALUES (1, 'secret'); INSERT INTO u VALUES (2, 'a')")
			p.source = p.source.with(`snapshot.mode=when_needed column.exclude.list=.*\.t\.mail`)
			p.sink = p.sink.with(truncates)
			p.begin()
			p.awaitEqual("id FROM t", "u")
			p.awaitNoTrouble()
			swap := "RENAME TABLE t TO x, u TO t, x TO u"
			if s.postgres {
				swap = "ALTER TABLE t RENAME TO x; ALTER TABLE u RENAME TO t; ALTER TABLE x RENAME TO u"
			}
			p.from.Exec(t, swap)
			p.awaitTrouble(`.u" has the same columns as`)

			path := "/connectors/" + p.source["name"]
			p.call("PUT", path+"/stop", nil)
			await(t, func() bool { return len(w.status(p.source["name"]).Tasks) == 0 }, "the stop")
			p.from.Exec(t, "ALTER TABLE t RENAME COLUMN mail TO address")
			if status, answer := p.call("DELETE", path+"/offsets", nil); status/100 != 2 {
				t.Fatalf("%d %s", status, answer)
			}
			p.call("PUT", path+"/resume", nil)
			p.awaitTrouble(`no captured column matches .*\.t\.mail`)
		})
	}
}
