//go:build node || integration

package worker_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	icebergsink "github.com/millstream-io/millstream/cluster/connectors/iceberg"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	lostTombstones = "compaction may have removed tombstones of topic t"
	returnedRows   = "deleted rows that another partition still has"
	// The encoders of zstd are pooled, and cannot be shared between synctest bubbles.
	icebergOfT = "class=iceberg-sink topics=t iceberg.control.commit.interval-ms=1000 " +
		"iceberg.tables.write-props.write.parquet.compression-codec=snappy"
)

// lakeWorld has the real iceberg-sink, and the compacted topic t, whose tombstones expire after a minute.
type lakeWorld struct {
	world
	services *sync.Map // by connector
}

func withLake(t *testing.T, f func(w lakeWorld)) {
	services, plugin := &sync.Map{}, icebergsink.Sink()
	plugin.Sink = func(task connect.Task) connect.Sink {
		services.Store(task.Connector, task.Services)
		return icebergsink.Sink().Sink(task)
	}
	c := cluster.Config{SQL: &statements.Config{}, Connect: &worker.Config{Plugins: []connect.Plugin{plugin}}}
	c.ObjectStore.URL = t.TempDir()
	withMember(t, c, func(w world) {
		w.ok(failed(w.m.Client().CreateTopic(w.ctx, client.NewTopic{Name: "t", Partitions: 1, Configs: map[string]string{
			"cleanup.policy": "compact", "delete.retention.ms": "60000", "max.compaction.lag.ms": "1000",
		}})))
		f(lakeWorld{w, services})
	})
}

// write writes a row for each key, or a tombstone if the key begins with a minus.
func (w lakeWorld) write(p record.Partition, keys ...string) {
	for _, key := range keys {
		r := client.Record{Topic: "t", Key: []byte(strings.TrimPrefix(key, "-"))}
		if key[0] != '-' {
			r.Value = []byte(`{"n":1}`)
		}
		w.ok(failed(w.m.Client().Produce(w.ctx, r.At(p))))
	}
}

func (w lakeWorld) compactsTo(records int) {
	w.t.Helper()
	w.becomes(func() any {
		<-time.After(10 * time.Second) // the clock is fake
		return len(w.records("t"))
	}, fmt.Sprint(records))
}

func (w lakeWorld) hasRows(connector, table string, rows int) {
	w.t.Helper()
	w.becomes(func() any {
		services, ok := w.services.Load(connector)
		if !ok {
			return nil
		}
		catalog, err := services.(*iceberg.Services).Catalog()
		if err != nil {
			return err
		}
		defer func() { w.ok(catalog.Close()) }()
		t, err := catalog.Load(w.ctx, iceberg.Name{Namespace: connector, Table: table})
		if err != nil {
			return err
		}
		current, _ := t.Snapshot(t.CurrentSnapshotID)
		return current.Total(iceberg.TotalRows)
	}, fmt.Sprint(rows))
}

// warns looks at a running sink that has had time to catch up. With "", it must have no warning.
func (w lakeWorld) warns(connector, text string) {
	w.t.Helper()
	w.is(connector, "RUNNING RUNNING")
	<-time.After(10 * time.Second) // the clock is fake
	s := w.status(connector)
	w.has(w.json(s, nil), text)
	if s.Degraded.Any() != (text != "") {
		w.t.Fatal(w.json(s, nil))
	}
}

// whileStopped resumes the sink afterwards.
func (w lakeWorld) whileStopped(connector string, f func()) {
	w.ok(w.api().Stop(w.ctx, w.who, connector))
	w.is(connector, "STOPPED")
	f()
	w.ok(w.api().Resume(w.ctx, w.who, connector))
}

func (w lakeWorld) reset(connector string) string {
	said, err := w.api().ResetOffsets(w.ctx, w.who, connector)
	w.ok(err)
	return said
}

// Goal: a sink that has missed a tombstone warns, also after a restart, until either remedy. One that keeps up does not, nor one that
// begins before or after the expiry. Method: sinks are paused while it expires.
func TestSinkMissesTombstone(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		w.create("unused", icebergOfT)
		w.warns("unused", "")
		w.ok(w.api().Pause(w.ctx, w.who, "unused"))
		w.is("unused", "PAUSED PAUSED")
		w.write(0, "a", "b")
		for _, name := range []string{"rebuilt", "accepted", "level"} {
			w.create(name, icebergOfT)
			w.hasRows(name, "t", 2)
		}
		for _, name := range []string{"rebuilt", "accepted"} {
			w.ok(w.api().Pause(w.ctx, w.who, name))
			w.is(name, "PAUSED PAUSED")
		}
		w.write(0, "-a", "c")
		w.compactsTo(2)
		w.create("new", icebergOfT)
		for _, name := range []string{"rebuilt", "accepted", "unused"} {
			w.ok(w.api().Resume(w.ctx, w.who, name))
		}
		for _, name := range []string{"level", "new", "unused"} {
			w.hasRows(name, "t", 2)
			w.warns(name, "")
		}
		w.hasRows("rebuilt", "t", 3)
		w.warns("rebuilt", lostTombstones)
		w.start()
		w.warns("rebuilt", lostTombstones)
		w.warns("accepted", lostTombstones)

		w.whileStopped("rebuilt", func() {
			w.ok(w.patch("rebuilt", "iceberg.tables", "rebuilt.again"))
			w.reset("rebuilt")
		})
		w.hasRows("rebuilt", "again", 2)
		w.warnsOnce("rebuilt", `"rebuilt.t" is no longer written`)
		w.accept("accepted")
		w.warns("accepted", "")
	})
}

// Goal: any sink warns, also if the tombstone was the last record, or in a partition that the sink has never read.
func TestPlainSinkMissesTombstone(t *testing.T) {
	for p := range record.Partition(2) {
		t.Run(fmt.Sprint(p), func(t *testing.T) {
			withLake(t, func(w lakeWorld) {
				w.write(0, "a")
				w.create("copy", "class=list topics=t")
				w.warns("copy", "")
				w.whileStopped("copy", func() {
					if p > 0 {
						w.ok(w.m.Client().AddPartitions(w.ctx, "t", 2))
					}
					w.write(p, "-a")
					w.compactsTo(int(p))
				})
				w.warns("copy", []string{lostTombstones, returnedRows}[p])
				w.whileStopped("copy", func() { w.has(w.reset("copy"), "unless you empty the target") })
				<-time.After(10 * time.Second) // the clock is fake
				w.equal(strings.Contains(w.json(w.status("copy"), nil), lostTombstones), "false")
			})
		})
	}
}

// Goal: a table that was not emptied for a reset warns, although compaction has left none of its records to get again.
func TestResetTableMissesTombstone(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		w.write(0, "a")
		w.create("lake", icebergOfT)
		w.hasRows("lake", "t", 1)
		w.whileStopped("lake", func() {
			w.write(0, "-a", "b")
			w.compactsTo(1)
			w.reset("lake")
		})
		w.hasRows("lake", "t", 2)
		w.warns("lake", lostTombstones)
		w.start()
		w.warns("lake", lostTombstones)
	})
}

// accept sets a sink's offsets unchanged.
func (w lakeWorld) accept(connector string) {
	w.whileStopped(connector, func() {
		offsets, err := w.api().Offsets(w.ctx, w.who, connector)
		w.ok(err)
		w.ok(failed(w.api().AlterOffsets(w.ctx, w.who, connector, offsets)))
	})
}

// Goal: a new sink warns if it may get a row whose tombstone has expired in another partition, and only then. Method: the topic grows
// from one partition to two between some records and others. Two rows remain.
func TestNewSinkGetsDeletedRow(t *testing.T) {
	for name, c := range map[string]struct {
		before, first, second []string
		warning               string
	}{
		"moved":             {[]string{"a"}, nil, []string{"-a", "b"}, returnedRows},
		"before the growth": {[]string{"a", "-a", "b"}, nil, []string{"c"}, ""},
		"no earlier row":    {nil, []string{"b"}, []string{"a", "-a", "c"}, ""},
		"no tombstone":      {[]string{"a"}, nil, []string{"b", "b"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			withLake(t, func(w lakeWorld) {
				w.write(0, c.before...)
				w.ok(w.m.Client().AddPartitions(w.ctx, "t", 2))
				w.write(0, c.first...)
				w.write(1, c.second...)
				w.compactsTo(2)
				w.create("lake", icebergOfT)
				w.hasRows("lake", "t", 2)
				w.warns("lake", c.warning)
				w.start()
				w.warns("lake", c.warning)
				w.accept("lake")
				w.warns("lake", "")
			})
		})
	}
}

// Goal: a table that transforms choose warns of a reset before a record reaches it, and in a later attempt.
func TestResetOfRoutedTable(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		w.write(0, "a")
		w.create("lake", icebergOfT+" transforms=r transforms.r.type=RegexRouter transforms.r.regex=t transforms.r.replacement=u")
		w.hasRows("lake", "u", 1)
		w.whileStopped("lake", func() {
			w.write(0, "-a")
			w.compactsTo(0)
			w.reset("lake")
		})
		w.warns("lake", lostTombstones)
		w.start()
		w.write(0, "b")
		w.hasRows("lake", "u", 2)
		w.warns("lake", lostTombstones)
		w.accept("lake")
		w.warns("lake", "")
	})
}

// Goal: a table that was not emptied for a reset warns if the log now starts beyond its offset. A new one does not.
func TestResetBeyondFormerOffset(t *testing.T) {
	withLake(t, func(w lakeWorld) {
		w.ok(w.m.Client().DeleteTopic(w.ctx, "t"))
		w.ok(failed(w.m.Client().CreateTopic(w.ctx, client.NewTopic{Name: "t", Partitions: 1, Configs: map[string]string{
			"retention.ms": "60000", "segment.ms": "1000",
		}})))
		w.write(0, "a")
		w.create("lake", icebergOfT+" mode=upsert")
		w.hasRows("lake", "t", 1)
		w.whileStopped("lake", func() {
			w.write(0, "-a")
			w.compactsTo(0)
			w.reset("lake")
		})
		w.warns("lake", lostTombstones)
		w.start()
		w.warns("lake", lostTombstones)
		w.accept("lake")
		w.warns("lake", "may lack the records") // the table's own warning has an ID
		_, id, _ := strings.Cut(w.warnsOnce("lake", "between offsets 1 and 1"), " add ")
		w.ok(w.patch("lake", "warnings.dismissed", strings.Fields(id)[0]))
		w.warns("lake", "")
		w.create("new", icebergOfT+" mode=upsert")
		w.warns("new", "")
	})
}

// Goal: the reset of one topic ends the warning about its deletion, before or after it is created again. Method: the request of
// `connect offsets --reset --topic`.
func TestResetOfDeletedTopic(t *testing.T) {
	for _, resetsFirst := range []bool{true, false} {
		t.Run(fmt.Sprint(resetsFirst), func(t *testing.T) {
			withLake(t, func(w lakeWorld) {
				create := func() { w.ok(failed(w.m.Client().CreateTopic(w.ctx, client.NewTopic{Name: "t", Partitions: 1}))) }
				w.write(0, "a")
				w.create("lake", icebergOfT)
				w.hasRows("lake", "t", 1)
				w.whileStopped("lake", func() {
					if w.ok(w.m.Client().DeleteTopic(w.ctx, "t")); !resetsFirst {
						create()
						w.has(w.status("lake").Warnings, "offsets lake --reset --topic t --yes")
					}
					w.ok(w.patch("lake", "iceberg.tables", "lake.again"))
					first := report.Offset{Partition: map[string]any{"kafka_topic": "t", "kafka_partition": int64(0)}}
					if w.ok(failed(w.api().AlterOffsets(w.ctx, w.who, "lake", report.Offsets{Offsets: []report.Offset{first}}))); resetsFirst {
						create()
					}
				})
				w.write(0, "b")
				w.hasRows("lake", "again", 1)
				w.warnsOnce("lake", `"lake.t" is no longer written`)
			})
		})
	}
}

// Goal: a date that a declaration reads with the day first is a warning, also after a restart.
func TestSinkWarnsOfDayFirst(t *testing.T) {
	for name, r := range map[string]client.Record{
		"value":  {Key: []byte(`"2024-01-13"`), Value: []byte(`{"d":"13/01/2024"}`)},
		"nested": {Key: []byte(`"2024-01-13"`), Value: []byte(`{"at":["01.02.2024 10:00:00"]}`)},
		"key":    {Key: []byte(`"01.02.2024"`), Value: []byte(`{}`)},
	} {
		t.Run(name, func(t *testing.T) {
			withLake(t, func(w lakeWorld) {
				w.ok(failed(w.m.SQL().Execute(w.ctx, statements.Request{Text: "CREATE TABLE days (k DATE PRIMARY KEY, d DATE, " +
					"at ARRAY<TIMESTAMP>, s VARCHAR) WITH (KAFKA_TOPIC = 't', KEY_FORMAT = 'JSON', VALUE_FORMAT = 'JSON')"})))
				iso := client.Record{Topic: "t", Key: []byte(`"2024-05-06"`), Value: []byte(`{"d":"2024-01-13","s":"01.02.2024"}`)}
				w.ok(failed(w.m.Client().Produce(w.ctx, iso)))
				w.create("lake", icebergOfT+" schema=sql")
				w.hasRows("lake", "t", 1)
				w.warns("lake", "")
				r.Topic = "t"
				w.ok(failed(w.m.Client().Produce(w.ctx, r)))
				w.hasRows("lake", "t", 2)
				w.warns("lake", "is read with the day first")
				w.start()
				w.warns("lake", "is read with the day first")
			})
		})
	}
}

// Goal: a task that keeps failing before its commit writes a dead letter once. Method: the catalog fails each commit for a while.
func TestRetriesWriteOneDeadLetter(t *testing.T) {
	var refused atomic.Int64
	plugin := icebergsink.Sink()
	plugin.Sink = func(task connect.Task) connect.Sink {
		services := *task.Services.(*iceberg.Services)
		open := services.Catalog
		services.Catalog = func() (iceberg.Catalog, error) {
			c, err := open()
			return refusingCatalog{c, &refused}, err
		}
		task.Services = &services
		return icebergsink.Sink().Sink(task)
	}
	c := cluster.Config{Connect: &worker.Config{Plugins: []connect.Plugin{plugin}}}
	c.ObjectStore.URL = t.TempDir()
	withMember(t, c, func(w world) {
		w.ok(failed(w.m.Client().CreateTopic(w.ctx, client.NewTopic{Name: "t", Partitions: 1})))
		for _, value := range []string{`{"n":1}`, `{"n":{"m":2}}`} {
			w.ok(failed(w.m.Client().Produce(w.ctx, client.Record{Topic: "t", Value: []byte(value)})))
		}
		w.create("lake", icebergOfT)
		w.becomes(func() any {
			<-time.After(10 * time.Second) // the clock is fake
			return refused.Load() > 3
		}, "true")
		w.equal(len(w.records("connect-lake-dead-letter")), "1")
	})
}

type refusingCatalog struct {
	iceberg.Catalog
	refused *atomic.Int64
}

func (c refusingCatalog) Commit(context.Context, *iceberg.Table, iceberg.Change) (*iceberg.Table, error) {
	c.refused.Add(1)
	return nil, errors.New("the catalog is down")
}
