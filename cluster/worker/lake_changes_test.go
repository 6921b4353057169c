//go:build node || integration

package worker_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/record"
)

// restore goes on with a backup of the node.
func (w lakeWorld) restore() {
	url := "file://" + filepath.ToSlash(w.t.TempDir())
	w.ok(failed(w.m.Backup(w.ctx, backup.Options{URL: url})))
	w.config.DataDir, w.config.ObjectStore.URL = w.t.TempDir(), w.t.TempDir()
	w.ok(failed(cluster.BackupStore{URL: url}.Restore(w.ctx, backup.RestoreOptions{DataDir: w.config.DataDir})))
	w.start()
}

// says is for a running sink that also warns of a restore.
func (w lakeWorld) says(connector, text string) bool {
	w.t.Helper()
	w.is(connector, "RUNNING RUNNING")
	<-time.After(10 * time.Second) // the clock is fake
	return strings.Contains(w.json(w.status(connector), nil), text)
}

func (w lakeWorld) sql(text string) {
	w.t.Helper()
	w.ok(failed(w.m.SQL().Execute(w.ctx, statements.Request{Text: text})))
}

// Goal: a column that is added by DROP and CREATE has its declared type.
func TestTypesOutlastDrop(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		w.sql("CREATE TABLE p (id INT PRIMARY KEY, n INT) WITH (PARTITIONS = 1); INSERT INTO p VALUES (1, 1)")
		w.create("lake", strings.Replace(icebergOfT, "topics=t", "topics=p", 1))
		w.hasRows("lake", "p", 1)
		w.sql("DROP TABLE p")
		w.start()
		w.sql("CREATE TABLE p (id INT PRIMARY KEY, n INT, d DECIMAL(20,2)); INSERT INTO p VALUES (1, 1, 1.25), (2, 2, 2.5)")
		w.hasRows("lake", "p", 2)
		w.warns("lake", "")
		services, _ := w.services.Load("lake")
		catalog, err := services.(*iceberg.Services).Catalog()
		w.ok(err)
		defer func() { w.ok(catalog.Close()) }()
		table, err := catalog.Load(w.ctx, iceberg.Name{Namespace: "lake", Table: "p"})
		w.ok(err)
		w.has(w.json(table.Schemas, nil), "decimal(20")
	})
}

// Goal: a sink that is behind at a DROP waits for the next CREATE, and then applies its records by their declared key.
func TestSinkWaitsAfterDrop(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		const create = "CREATE TABLE p (id INT PRIMARY KEY, d DECIMAL(10,2))"
		w.sql(create + " WITH (PARTITIONS = 1); INSERT INTO p VALUES (1, 1.1), (2, 2.2), (1, 9.9); DROP TABLE p")
		w.create("lake", strings.Replace(icebergOfT, "topics=t", "topics=p", 1))
		<-time.After(10 * time.Second) // the clock is fake
		w.has(w.json(w.status("lake"), nil), "has no types any more")
		w.sql(create)
		w.hasRows("lake", "p", 2)
	})
}

// Goal: a new sink on a restored topic warns if it may get a row whose tombstone had expired in another partition before the backup.
// Method: as in TestNewSinkGetsDeletedRow.
func TestNewSinkGetsDeletedRowAfterRestore(t *testing.T) {
	for name, c := range map[string]struct {
		before, first, second []string
		warning               string
	}{
		"moved":             {[]string{"a"}, nil, []string{"-a", "b"}, returnedRows},
		"last record":       {[]string{"a"}, nil, []string{"b", "-a"}, returnedRows},
		"only record":       {[]string{"a", "b"}, nil, []string{"-a"}, returnedRows},
		"before the growth": {[]string{"a", "-a", "b"}, nil, []string{"c"}, ""},
		"no earlier row":    {nil, []string{"b"}, []string{"a", "-a", "c"}, ""},
		"nothing removed":   {[]string{"a"}, nil, []string{"b"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withLake(t, func(w lakeWorld) {
				w.write(0, c.before...)
				w.ok(w.m.Client().AddPartitions(w.ctx, "t", 2))
				w.write(0, c.first...)
				w.write(1, c.second...)
				w.compactsTo(2)
				w.restore()
				w.create("lake", icebergOfT)
				w.hasRows("lake", "t", 2)
				w.equal(w.says("lake", returnedRows), fmt.Sprint(c.warning != ""))
				w.equal(w.says("lake", lostTombstones), "false")
				w.start()
				w.equal(w.says("lake", returnedRows), fmt.Sprint(c.warning != ""))
				w.accept("lake")
				w.equal(w.says("lake", returnedRows), "false")
			})
		})
	}
}

// Goal: a sink that was behind at the backup warns of a tombstone that had expired by then, until it is reset. One that was level does
// not. Method: the tombstone is in the partition of its row, or in one that is added.
func TestRestoredSinkMissesTombstone(t *testing.T) {
	for p := range record.Partition(2) {
		t.Run(fmt.Sprint(p), func(t *testing.T) {
			withLake(t, func(w lakeWorld) {
				lacksDeletes := func(connector string) bool { return w.says(connector, lostTombstones) }
				w.write(0, "a")
				for _, name := range []string{"behind", "level"} {
					w.create(name, "class=list topics=t")
					w.warns(name, "")
				}
				w.ok(w.api().Pause(w.ctx, w.who, "behind"))
				w.is("behind", "PAUSED PAUSED")
				if p > 0 {
					w.ok(w.m.Client().AddPartitions(w.ctx, "t", 2))
				}
				w.write(p, "-a", "b")
				w.compactsTo(1 + int(p))
				w.restore()
				w.is("behind", "PAUSED PAUSED")
				w.start() // what it has found outlasts its task
				w.ok(w.api().Resume(w.ctx, w.who, "behind"))
				w.ok(w.api().Resume(w.ctx, w.who, "level")) // a restore pauses connectors
				w.equal(lacksDeletes("behind"), "true")
				w.equal(lacksDeletes("level"), "false")
				w.start()
				w.equal(lacksDeletes("behind"), "true")
				w.whileStopped("behind", func() { w.reset("behind") })
				w.equal(lacksDeletes("behind"), "false")
			})
		})
	}
}

// Goal: a table with mode=append deletes no rows, so neither an expired tombstone nor a reset warns of deleted ones.
func TestAppendedTableMissesNoDeletes(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		w.write(0, "a", "b")
		w.create("lake", icebergOfT+" mode=append")
		w.hasRows("lake", "t", 2)
		w.write(0, "-b")
		w.hasRows("lake", "t", 3)
		w.whileStopped("lake", func() {
			w.write(0, "-a", "c")
			w.compactsTo(1)
		})
		w.hasRows("lake", "t", 4)
		w.warns("lake", "")
		w.whileStopped("lake", func() { w.equal(w.reset("lake"), "The offsets for this connector have been reset successfully") })
	})
}

// Goal: the remedy for a missed tombstone works the first time also with the transform Unwrap.
func TestRebuildOfUnwrappedTable(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		for _, id := range []string{`{"id":1}`, `{"id":2}`} {
			event := `{"before":null,"after":` + id + `,"source":{"table":"t"},"op":"c"}`
			w.ok(failed(w.m.Client().Produce(w.ctx, client.Record{Topic: "t", Key: []byte(id), Value: []byte(event)})))
		}
		w.create("lake", icebergOfT+" transforms=u transforms.u.type=Unwrap")
		w.hasRows("lake", "t", 2)
		w.whileStopped("lake", func() {
			w.write(0, `-{"id":1}`)
			w.compactsTo(1)
		})
		w.warns("lake", lostTombstones)
		w.whileStopped("lake", func() {
			w.ok(w.patch("lake", "iceberg.tables", "lake.again"))
			first := report.Offset{Partition: map[string]any{"kafka_topic": "t", "kafka_partition": int64(0)}}
			w.ok(failed(w.api().AlterOffsets(w.ctx, w.who, "lake", report.Offsets{Offsets: []report.Offset{first}})))
		})
		w.hasRows("lake", "again", 1)
		w.warnsOnce("lake", `"lake.t" is no longer written`)
	})
}

// Goal: the deletion of an offset that a sink cannot have is accepted, and the response says that it has changed nothing.
func TestDeleteUnknownOffset(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		w.ok(failed(w.m.Client().CreateTopic(w.ctx, client.NewTopic{Name: "other", Partitions: 1})))
		w.write(0, "a")
		w.create("lake", icebergOfT+" mode=append")
		w.hasRows("lake", "t", 1)
		of := func(topic string, number int64) report.Offset {
			return report.Offset{Partition: map[string]any{"kafka_topic": topic, "kafka_partition": number}}
		}
		deletes := func(want string, offsets ...report.Offset) {
			t.Helper()
			said, err := w.api().AlterOffsets(w.ctx, w.who, "lake", report.Offsets{Offsets: offsets})
			w.ok(err)
			w.equal(said, want)
		}
		const altered = "The offsets for this connector have been altered successfully"
		const remark = `; the sink has no offset in partition %d of topic %q%s: check the topic's name and the partition`
		w.whileStopped("lake", func() {
			deletes("No offset was changed"+fmt.Sprintf(remark, 0, "typo", ""), of("typo", 0))
			deletes("No offset was changed"+fmt.Sprintf(remark, 0, "other", ""), of("other", 0))
			deletes("No offset was changed"+fmt.Sprintf(remark, 1, "t", ", nor in 1 more"), of("t", 1), of("typo", 0))
			deletes(altered+fmt.Sprintf(remark, 0, "typo", ""), of("t", 0), of("typo", 0))
			deletes(altered, of("t", 0)) // a request can be repeated
		})
	})
}

// Goal: a table that is begun after the sink has passed records says so. Method: a running sink gets another table name.
func TestTableThatBeginsLate(t *testing.T) {
	for name, transform := range map[string]map[string]string{
		"plain":  nil,
		"masked": {"transforms": "x", "transforms.x.type": "MaskField$Value", "transforms.x.fields": "d"},
		"routed": {"transforms": "x", "transforms.x.type": "RegexRouter", "transforms.x.regex": ".*", "transforms.x.replacement": "r"},
	} {
		t.Run(name, func(t *testing.T) {
			withLake(t, func(w lakeWorld) {
				w.sql("CREATE TABLE p (id INT PRIMARY KEY, d INT) WITH (PARTITIONS = 1); INSERT INTO p VALUES (1, 1)")
				config := strings.Replace(icebergOfT, "topics=t", "topics=p iceberg.tables=p", 1)
				for key, value := range transform {
					config += " " + key + "=" + value
				}
				w.create("lake", config)
				w.hasRows("lake", "p", 1)
				w.warns("lake", "")
				w.whileStopped("lake", func() { w.ok(w.patch("lake", "iceberg.tables", "lake.q")) })
				w.sql("INSERT INTO p VALUES (2, 2)")
				w.hasRows("lake", "q", 1)
				w.warns("lake", "lacks the records of topic p between offsets 0 and 0")
			})
		})
	}
}

// Goal: a declaration with fewer decimal places than its records have is a warning. Method: the controls have only more zeros.
func TestSinkRoundsToDeclaredScale(t *testing.T) {
	for _, create := range []string{
		"CREATE STREAM p (n INT, d DECIMAL(10,%d)) WITH (PARTITIONS = 1)",
		"CREATE STREAM p (n INT, d DECIMAL(10,%d)) WITH (PARTITIONS = 1, VALUE_FORMAT = 'DELIMITED')",
		"CREATE STREAM p (n INT, d DECIMAL(10,%d) KEY) WITH (PARTITIONS = 1, KEY_FORMAT = 'JSON')",
	} {
		for amount, want := range map[string]string{"1.25": "decimal places", "1.20": ""} {
			t.Run(amount, func(t *testing.T) {
				withLake(t, func(w lakeWorld) {
					w.sql(fmt.Sprintf(create+"; INSERT INTO p (n, d) VALUES (1, %s); DROP STREAM p; "+create, 2, amount, 1))
					w.create("lake", strings.Replace(icebergOfT, "topics=t", "topics=p", 1))
					w.hasRows("lake", "p", 1)
					w.warns("lake", want)
				})
			})
		}
	}
}
