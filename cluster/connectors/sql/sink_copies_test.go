package sql_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// Goal: a new connector warns of the rows of an earlier topic, until a remedy is applied. Method: a new name at each step.
func TestSinkFindsOldCopy(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE t (id int PRIMARY KEY)")
		name := ""
		step := func(topicID string, warns bool) string {
			t.Helper()
			name += "x"
			task := d.task(sink, nil)
			task.Connector, task.Topic = name, func(string) (connect.TopicInfo, bool) { return connect.TopicInfo{ID: topicID}, true }
			w := &writer{Sink: sink.Sink(task), t: t}
			defer func() { _ = w.Close() }()
			if err := w.Open(t.Context(), []connect.Partition{partition}); err != nil {
				t.Fatal(err)
			}
			said := strings.Join(w.Sink.(connect.Warner).Warnings(), "")
			if err := w.try(w.parse("t", `{"id":1} {"op":"c","after":{"id":1}}`)...); err != nil || (said != "") != warns {
				t.Fatalf("step %d: %q, %v", len(name), said, err)
			}
			return said
		}
		step("a", false)
		d.has("SELECT id, topic, life FROM millstream_offsets WHERE topic_partition = -3",
			"32298f0ea6a78f98cae115b67592b5cc,t,2d06b2c705025d0ac359b8c29837bdd2")
		step("a", false)
		step("b", true)
		said := step("b", true)
		d.query(said[strings.Index(said, "UPDATE"):strings.LastIndex(said, "`")])
		step("b", false)
		step("c", true)
		d.query("DELETE FROM t")
		step("c", false)
		step("c", false)
	})
}
