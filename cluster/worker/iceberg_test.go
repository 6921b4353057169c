//go:build node || integration

package worker_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// lender shows what the node lends to a plugin with the name of iceberg-sink.
type lender struct {
	services atomic.Pointer[iceberg.Services] // of the last task
	opened   sharedText                       // the partitions of each task
	written  sharedText
	away     atomic.Bool // the database of the captured tables
	asked    sharedText  // the connectors that have described their tables
	wider    atomic.Bool // those tables have a second column
}

func (l *lender) config() cluster.Config {
	return cluster.Config{SQL: &statements.Config{}, Connect: &worker.Config{Plugins: []connect.Plugin{{
		Name: iceberg.SinkName, Tables: true, Keys: []connect.Key{{Name: "schema"}}, KeyConverter: "auto", ValueConverter: "auto",
		Sink: func(t connect.Task) connect.Sink { return lent{l, t} },
	}, {
		Name: "tables", Changes: true, Keys: []connect.Key{{Name: "topic.prefix"}},
		Source: func(t connect.Task) connect.Source { return described{lent{l, t}} },
	}}}}
}

type lent struct {
	*lender
	task connect.Task
}

func (lent) Close() error { return nil }

func (s lent) Open(_ context.Context, parts []connect.Partition) error {
	s.services.Store(s.task.Services.(*iceberg.Services))
	_, err := fmt.Fprintln(&s.opened, s.task.Number, parts)
	return err
}

func (s lent) Write(_ context.Context, records []connect.Record) (err error) {
	for _, r := range records {
		_, err = fmt.Fprintf(&s.written, "%s %t;", data.AppendJSON(nil, r.Value), r.Value.Schema != nil)
	}
	return err
}

// described is a source with one table, which has no key, and whose rows are not in an envelope.
type described struct{ lent }

func (described) Open(context.Context, connect.Resume) error      { return nil }
func (described) Acked(context.Context, []connect.Position) error { return nil }

func (described) Read(ctx context.Context) ([]connect.Record, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (s described) Describe(context.Context) ([]connect.TableSample, error) {
	if _, err := fmt.Fprint(&s.asked, s.task.Connector, " "); err != nil || s.away.Load() {
		return nil, errors.New("the database is away")
	}
	row := &data.Schema{Type: data.TypeStruct, Fields: []data.Field{{Name: "id", Schema: &data.Schema{Type: data.TypeInt64}}}}
	if s.wider.Load() {
		row.Fields = append(row.Fields, data.Field{Name: "note", Schema: &data.Schema{Type: data.TypeString}})
	}
	value := data.Value{Schema: row, Tree: data.Object{{Name: "id"}}}
	return []connect.TableSample{{Table: "t", Record: connect.Record{Topic: s.task.Config["topic.prefix"] + ".public.t", Value: value}}}, nil
}

// start runs the sink, and returns what its task has got.
func (l *lender) start(w world) *iceberg.Services {
	l.services.Store(nil)
	w.produce("in")
	w.create("lake", "class=iceberg-sink topics=in")
	w.becomes(func() any { return l.services.Load() != nil }, "true")
	return l.services.Load()
}

// Goal: one task gets all partitions of a topic, and SinkPartitions visits them all. Method: two topics and two tasks.
func TestIcebergSinkGetsWholeTopics(t *testing.T) {
	var l lender
	withMember(t, l.config(), func(w world) {
		for _, topic := range []string{"a", "b"} {
			w.ok(failed(w.m.Client().CreateTopic(w.ctx, client.NewTopic{Name: topic, Partitions: 2})))
		}
		w.create("lake", "class=iceberg-sink topics=a,b tasks.max=2")
		w.becomes(func() any { return slices.Sorted(strings.Lines(l.opened.String())) },
			fmt.Sprint([]string{fmt.Sprintln(0, partitionsOf("a")), fmt.Sprintln(1, partitionsOf("b"))}))
		visited := 0
		worker.SinkPartitions(w.api(), "connect-lake", func(record.MemberID, string, record.Partition) { visited++ })
		w.equal(visited, "4")
	})
}

func partitionsOf(topic string) []connect.Partition {
	return []connect.Partition{{Topic: topic}, {Topic: topic, Number: 1}}
}

// Goal: an index outlasts its attempt and the node, can be wiped, and goes with its connector. Method: its mark, and its folder. The
// test leaves it open, as a plugin that panics would.
func TestIndexOfIcebergSink(t *testing.T) {
	var l lender
	withMember(t, l.config(), func(w world) {
		open := func(wipe bool) state.StateDB {
			w.becomes(func() any { return l.services.Load() != nil }, "true")
			db, err := l.services.Load().OpenIndex(wipe)
			w.ok(err)
			return db
		}
		l.start(w)
		w.ok(open(false).Apply([]state.StateRow{{Key: []byte("k"), Value: []byte("v")}}, []byte("mark")))
		for _, restart := range []func(){func() { w.ok(w.patch("lake", "schema", "other")) }, w.start} {
			l.services.Store(nil)
			restart()
			w.equal(string(open(false).Mark()), "mark")
		}
		l.services.Store(nil)
		w.start()
		w.equal(len(open(true).Mark()), "0")
		indexes := func() any {
			all, err := os.ReadDir(filepath.Join(w.config.DataDir, "state"))
			w.ok(err)
			return len(slices.DeleteFunc(all, func(e os.DirEntry) bool { return !strings.Contains(e.Name(), "iceberg") }))
		}
		w.equal(indexes(), "1")
		w.remove("lake", false)
		w.becomes(indexes, "0")
	})
}

// Goal: the sink gets the present types of a captured table, from its connector alone, and an error instead of none. Method: two sources.
func TestCapturedRow(t *testing.T) {
	var l lender
	withMember(t, l.config(), func(w world) {
		w.create("shop", "class=tables topic.prefix=shop")
		w.create("crm", "class=tables topic.prefix=crm")
		services := l.start(w)
		columns := func(topic string) any {
			row, err := services.CapturedRow(w.ctx, topic)
			if row == nil {
				return err
			}
			return len(row.Fields)
		}
		w.equal(columns("in"), "<nil>")
		w.equal(columns("shop.public.t"), "1")
		w.equal(l.asked.String(), "shop ")
		l.wider.Store(true)
		w.becomes(func() any { return columns("shop.public.t") }, "2")
		l.away.Store(true)
		w.has(columns("crm.public.t"), "connector crm", "the database is away")
		w.equal(columns("in"), "<nil>")
	})
}

// Goal: with schema=sql a topic waits for its declaration, and is then read with its types. Method: a record before CREATE STREAM.
func TestIcebergSinkReadsDeclarations(t *testing.T) {
	var l lender
	withMember(t, l.config(), func(w world) {
		execute := func(text string) { w.ok(failed(w.m.SQL().Execute(w.ctx, statements.Request{Text: text}))) }
		says := func(part string) {
			w.becomes(func() any { return strings.Contains(w.json(w.status("lake"), nil), part) }, "true")
		}
		w.produce("in", `{"n":1,"undeclared":2}`)
		w.create("lake", "class=iceberg-sink topics=in schema=sql")
		says("no stream or table is declared")
		execute("CREATE STREAM one (n BIGINT) WITH (KAFKA_TOPIC = 'in', VALUE_FORMAT = 'JSON')")
		w.becomes(func() any { return strings.ToLower(l.written.String()) }, `{"n":1} true;`)
		execute("CREATE STREAM two (n VARCHAR) WITH (KAFKA_TOPIC = 'in', VALUE_FORMAT = 'JSON')")
		w.produce("in", `{"n":2}`)
		says("declare it differently")
		execute("DROP STREAM two")
		w.becomes(func() any { return strings.HasSuffix(strings.ToLower(l.written.String()), `{"n":2} true;`) }, "true")
		w.equal(len(w.records("connect-lake-dead-letter")), "0")
	})
}

// Goal: a source's warnings reach the status of iceberg-sink. Method: pause the source of its topic.
func TestIcebergSinkHasWarningsOfItsSource(t *testing.T) {
	var l lender
	withMember(t, l.config(), func(w world) {
		w.far.last.Store(1)
		w.create("numbers", "class=numbers topic=in")
		w.holds("in", "1")
		l.start(w)
		w.ok(w.api().Pause(w.ctx, w.who, "numbers"))
		w.becomes(func() any { return strings.Contains(fmt.Sprint(w.status("lake").Warnings), "numbers") }, "true")
	})
}
