package sql_test

import (
	"strings"
	"testing"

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
		step("wide", `{"id":1} {"id":1,"n":1}`, "")
		step("wide", `{"id":1} {"id":1,"n":1}`, "")
		said := step("wide", `{"id":1} {"id":1,"n":2}`, "pk.fields=id,")
		d.query(said[strings.Index(said, "UPDATE"):strings.LastIndex(said, "`")] + "; DELETE FROM wide WHERE n = 1")
		c["pk.fields"] = "id"
		step("t", `{"id":2} null`, "")
		step("wide", `{"id":1} {"id":1,"n":3}`, "")
		d.has("SELECT * FROM wide", "1,3")
	})
}
