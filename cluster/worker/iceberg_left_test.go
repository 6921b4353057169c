//go:build node || integration

package worker_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	icebergsink "github.com/millstream-io/millstream/cluster/connectors/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/topology/connect"
)

// allWarnings returns those of a sink with any number of tasks, which have had time to catch up.
func (w lakeWorld) allWarnings(connector string) []string {
	w.t.Helper()
	<-time.After(20 * time.Second) // the clock is fake
	s := w.status(connector)
	for _, task := range s.Tasks {
		w.equal(task.State, "RUNNING")
		s.Warnings = append(s.Warnings, task.Warnings...)
	}
	w.equal(s.Degraded.Any(), fmt.Sprint(len(s.Warnings) > 0))
	return s.Warnings
}

// warnsOnce returns the only warning of all tasks together.
func (w lakeWorld) warnsOnce(connector, text string) string {
	w.t.Helper()
	all := w.allWarnings(connector)
	if len(all) != 1 || !strings.Contains(all[0], text) {
		w.t.Fatalf("warnings: %q", all)
	}
	return all[0]
}

// Goal: a table whose topic has left the settings is one warning of a sink with several tasks, until a remedy. Method: the first task is
// left without a partition, since its other topic does not exist.
func TestTableOfRemovedTopic(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		const left = "is no longer written"
		w.create("lake", strings.Replace(icebergOfT, "topics=t", "topics=absent,b,c,d tasks.max=3", 1))
		for _, topic := range []string{"b", "c", "d"} {
			w.produce(topic, `{"n":1}`)
			w.hasRows("lake", topic, 1)
		}
		w.equal(w.allWarnings("lake"), "[]")
		w.ok(w.patch("lake", "topics", "absent,b,c"))
		w.has(w.warnsOnce("lake", left), `"lake.d"`, "`millstream iceberg rm lake.d --yes`")
		w.start()
		w.warnsOnce("lake", left)
		w.ok(w.patch("lake", "topics", "absent,b,c,d"))
		w.equal(w.allWarnings("lake"), "[]")
		w.ok(w.patch("lake", "topics", "b,c"))
		_, id, _ := strings.Cut(w.warnsOnce("lake", left), "add ")
		w.ok(w.patch("lake", "warnings.dismissed", id[:8]))
		w.equal(w.allWarnings("lake"), "[]")
	})
}

// Goal: the deletion of a topic is noticed, whichever task has read it. Method: a pattern, whose topics go one by one.
func TestTableOfDeletedTopic(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		w.create("lake", strings.Replace(icebergOfT, "topics=t", "topics.regex=in. tasks.max=3 mode=append", 1))
		topics := []string{"in1", "in2", "in3", "in4"}
		for _, topic := range topics {
			w.produce(topic, `{"n":1}`)
			w.hasRows("lake", topic, 1)
		}
		accepted := []string{iceberg.WarningID("deleted topics")}
		w.ok(w.patch("lake", "warnings.dismissed", accepted[0]))
		for _, topic := range topics[:3] {
			w.equal(w.allWarnings("lake"), "[]")
			w.ok(w.m.Client().DeleteTopic(w.ctx, topic))
			before, id, _ := strings.Cut(w.warnsOnce("lake", "is no longer written"), "add ")
			w.has(before, `"lake.`+topic+`"`)
			accepted = append(accepted, id[:8])
			w.ok(w.patch("lake", "warnings.dismissed", strings.Join(accepted, ",")))
		}
	})
}

// Goal: a sink warns of a deleted topic of which no table has a record, until each remedy.
func TestDeletedTopicWithoutTable(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		w.produce("a", `{"n":1}`)
		w.ok(failed(w.m.Client().CreateTopic(w.ctx, client.NewTopic{Name: "b", Partitions: 1})))
		w.create("lake", strings.Replace(icebergOfT, "topics=t", "topics=a,b iceberg.tables=t", 1))
		w.hasRows("lake", "t", 1)
		w.equal(w.allWarnings("lake"), "[]")
		w.ok(w.m.Client().DeleteTopic(w.ctx, "b"))
		w.start()
		_, id, _ := strings.Cut(w.warnsOnce("lake", "topic b was deleted"), "add ")
		w.ok(w.patch("lake", "warnings.dismissed", id[:8]))
		w.equal(w.allWarnings("lake"), "[]")
		w.ok(w.patch("lake", "topics", "a"))
		w.ok(w.patch("lake", "warnings.dismissed", ""))
		w.equal(w.allWarnings("lake"), "[]")
	})
}

// Goal: a sink without any topic, which opens no plugin, warns too, and with the same ID.
func TestTableOfSinkWithoutTopics(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		w.write(0, "a")
		w.create("lake", icebergOfT)
		w.hasRows("lake", "t", 1)
		w.ok(w.patch("lake", "topics", "later"))
		warning := w.warnsOnce("lake", `"lake.t" is no longer written`)
		w.produce("later", `{"n":1}`)
		w.equal(w.warnsOnce("lake", ""), warning)
	})
}

// Goal: many tables of a sink without any topic share a warning, whose acceptance lasts when one of the topics returns.
func TestManyTablesOfSinkWithoutTopics(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		const tables = 22
		for i := range tables {
			w.produce(fmt.Sprint("in", i), `{"n":1}`)
		}
		w.create("lake", strings.Replace(icebergOfT, "topics=t", "topics.regex=in.+", 1))
		for i := range tables {
			w.hasRows("lake", fmt.Sprint("in", i), 1)
		}
		w.ok(w.patch("lake", "topics.regex", "later"))
		_, ids, _ := strings.Cut(w.warnsOnce("lake", "22 tables"), " add ")
		w.ok(w.patch("lake", "warnings.dismissed", strings.Fields(ids)[0]))
		w.equal(w.allWarnings("lake"), "[]")
		w.ok(w.patch("lake", "topics.regex", "in0"))
		w.equal(w.allWarnings("lake"), "[]")
	})
}

// Goal: the search for left tables does not make a status read secrets or compile transforms. Method: the plugin counts its validations,
// which are a part of the same step.
func TestStatusDoesNotPrepareIcebergSink(t *testing.T) {
	var validations atomic.Int64
	plugin := icebergsink.Sink()
	plugin.Validate = func(connect.Config) []connect.Problem { validations.Add(1); return nil }
	c := cluster.Config{Connect: &worker.Config{Plugins: []connect.Plugin{plugin}}}
	c.ObjectStore.URL = t.TempDir()
	withMember(t, c, func(plain world) {
		w := lakeWorld{world: plain}
		w.produce("t", `{"n":1}`)
		w.create("lake", icebergOfT)
		w.equal(w.allWarnings("lake"), "[]")
		before := validations.Load()
		w.status("lake")
		w.equal(validations.Load()-before, "1") // for the warnings of its sources, as of every sink
	})
}

// Goal: a table that the sink writes again warns of the records in between, also without a later one, and after restarts.
func TestTableWithGap(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		const gap = `"lake.t1" lacks the records of topic u between offsets 1 and 1 of partition `
		w.produce("u", `{"n":1}`)
		w.create("lake", strings.Replace(icebergOfT, "topics=t", "topics=u iceberg.tables=t1,t2", 1))
		w.hasRows("lake", "t1", 1)
		w.ok(w.patch("lake", "iceberg.tables", "t2"))
		w.warnsOnce("lake", "it lacks the records that the sink has passed meanwhile")
		w.produce("u", `{"n":2}`)
		w.hasRows("lake", "t2", 2)
		w.ok(w.patch("lake", "iceberg.tables", "t1,t2"))
		w.has(w.warnsOnce("lake", gap), "iceberg rm lake.t1 ", "iceberg rm lake.t2 ")
		w.start()
		w.warnsOnce("lake", gap)
		w.produce("u", `{"n":3}`)
		w.hasRows("lake", "t1", 2)
		w.hasRows("lake", "t2", 3)
		w.start()
		w.warnsOnce("lake", gap)
	})
}
