package sql_test

import (
	"os"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// Goal: a warning that a table differs outlasts its task, and each remedy ends it. Method: a new task after each step.
func TestSinkKeepsDifferences(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE t (id int PRIMARY KEY, v text); CREATE TABLE wide (id int, n int, PRIMARY KEY (id, n))")
		c := connect.Config{"truncate.enabled": "true"}
		w := d.writer("", c)
		step := func(topic, line, want string) string {
			t.Helper()
			r := w.parse(topic, line)[0]
			r.Headers = []record.Header{{Key: origin.Header, Value: []byte("in:log@1.1.1")}}
			if err := w.try(r); err != nil {
				t.Fatal(err)
			}
			_ = w.Close()
			w.Sink = d.writer("", c).Sink
			got := strings.Join(w.Sink.(connect.Warner).Warnings(), "")
			if !strings.Contains(got, want) || want == "" && got != "" {
				t.Fatalf("after %s: %q", line, got)
			}
			return got
		}
		const partial = `{"id":1} {"op":"c","after":{"id":1,"v":"` + change.Unavailable + `"}}`
		for _, remedy := range []string{`{"id":1} null`, `null {"op":"t","source":{},"before":null,"after":null}`, `{"id":1} {"v":"a"}`} {
			step("t", partial, "TOAST")
			step("t", `{"id":2} {"v":"b"}`, "TOAST")
			step("t", remedy, "")
		}
		step("t", `{"id":3} {"id":3}`, "")
		step("t", `{"id":3} {"id":103}`, "differs between the key and the value")
		step("t", `null {"op":"t","source":{},"before":null,"after":null}`, "")
		d.query("CREATE TABLE log (id int, n int); CREATE TABLE backward (id int, n int, PRIMARY KEY (n, id))")
		for table, warning := range map[string]string{"log": "a new row for each change", "backward": "keeps a record's old row"} {
			step(table, `{"id":1} {"id":1,"n":1}`, warning)
			step(table, `null {"op":"t","source":{},"before":null,"after":null}`, "")
		}
		step("wide", `{"id":1} {"id":1,"n":1}`, "")
		step("wide", `{"id":1} {"id":1,"n":1}`, "")
		said := step("wide", `{"id":1} {"id":1,"n":2}`, "pk.fields=id ")
		d.query(said[strings.Index(said, "UPDATE"):strings.LastIndex(said, "`")] + "; DELETE FROM wide WHERE n = 1")
		c["pk.fields"] = "id"
		step("t", `{"id":2} null`, "")
		step("wide", `{"id":1} {"id":1,"n":3}`, "")
		d.has("SELECT * FROM wide", "1,3")
	})
}

// Goal: a pk.fields beyond the record's key warns of old rows, except in a history. Method: a row whose other column stays, and changes.
func TestSinkWithWiderKeyFields(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		for _, c := range []struct{ table, key, deletes, form, same, changed string }{
			{"a", "id, n", "true", "@", "", "several rows"},
			{"b", "id, n", "true", `{"op":"u","after":@}`, "", "several rows"},
			{"c", "n, id", "true", "@", "old row", "old row"},
			{"d", "id, n", "false", "@", "", ""},
		} {
			d.query("CREATE TABLE " + c.table + " (id int, n int, PRIMARY KEY (" + c.key + "))")
			w := d.writer("", connect.Config{"pk.fields": "n,id", "delete.enabled": c.deletes, "offsets.table": "offsets_" + c.table})
			for _, step := range [][2]string{{"5", c.same}, {"5", c.same}, {"6", c.changed}} {
				r := w.parse(c.table, `{"id":1} `+strings.Replace(c.form, "@", `{"id":1,"n":`+step[0]+"}", 1))[0]
				r.Headers = []record.Header{{Key: origin.Header, Value: []byte("in:log@1.1.1")}}
				err := w.try(r)
				got := strings.Join(w.Sink.(connect.Warner).Warnings(), "")
				if err != nil || !strings.Contains(got, step[1]) || step[1] == "" && got != "" {
					t.Errorf("%s, n=%s: %q, %v", c.table, step[0], got, err)
				}
			}
		}
	})
}

// Goal: stored warnings stay readable, and keep the ids by which their remedies end them. Method: a sample of their rows.
func TestStoredDifferences(t *testing.T) {
	sample, err := os.ReadFile("../../../tests/stored/testdata/sql-sink-warnings-1.sql")
	if err != nil {
		t.Fatal(err)
	}
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE t (id int PRIMARY KEY, v text);" + strings.TrimSpace(string(sample)))
		w := d.writer("", connect.Config{"truncate.enabled": "true"})
		for i, line := range []string{`{"id":2} {"v":"a"}`, `{"id":1} {"v":"a"}`, `null {"op":"t","source":{},"before":null,"after":null}`} {
			err := w.try(w.parse("t", line)[0])
			if got := w.Sink.(connect.Warner).Warnings(); err != nil || len(got) != 2-i {
				t.Errorf("after %s: %q, %v", line, got, err)
			}
		}
	})
}

// Goal: the sink names the columns of a table's key that no setting names, unless it compares them with the key of a change.
func TestSinkFindsKeys(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		for table, c := range map[string]struct{ fields, line, want string }{
			"plain":   {"", `null {"id":1}`, "id"},
			"named":   {"id", `null {"id":1}`, ""},
			"changes": {"", `{"id":1} {"op":"c","after":{"id":1}}`, ""},
			"floats":  {"", `{"id":1.5} {"op":"c","after":{"id":1}}`, "id"},
		} {
			d.query("CREATE TABLE " + table + " (id int PRIMARY KEY)")
			w := d.writer("", connect.Config{"transforms": "t", "pk.fields": c.fields, "offsets.table": "offsets_" + table})
			err := w.try(w.parse(table, c.line)[0])
			if got := strings.Join(w.Sink.(history.KeyFinder).FoundKeys(partition.Topic), ","); err != nil || got != c.want {
				t.Errorf("%s: %q, %v", table, got, err)
			}
		}
	})
}

// Goal: a truncation in the middle of a batch does not end the warning about the rows after it.
func TestSinkWarnsAfterTruncation(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE t (id int)")
		w := d.writer("", connect.Config{"truncate.enabled": "true"})
		const row = `{"id":1} {"id":1}`
		records := w.parse("t", row, row, `null {"op":"t","source":{},"before":null,"after":null}`, row, row)
		for i := range records {
			records[i].Headers = []record.Header{{Key: origin.Header, Value: []byte("in:log@1.1.1")}}
		}
		err := w.try(records...)
		if got := w.Sink.(connect.Warner).Warnings(); err != nil || len(got) != 1 || !strings.Contains(got[0], "a new row for each change") {
			t.Errorf("%q, %v", got, err)
		}
	})
}
