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
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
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
		more := ""
		if leavesOut := s.services.Load().LeavesOut; leavesOut != nil && leavesOut(r.Topic, r.StoredKey, r.StoredValue) {
			more = " (has more)"
		}
		_, err = fmt.Fprintf(&s.written, "%s %t%s;", data.AppendJSON(nil, r.Value), r.Value.Schema != nil, more)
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
			row, err := services.CapturedRow(w.ctx, topic, time.Now())
			if row == nil {
				return err
			}
			return len(row.Fields)
		}
		w.equal(columns("in"), "<nil>")
		w.equal(columns("shop.public.t"), "1")
		w.equal(l.asked.String(), "shop ")
		l.wider.Store(true)
		w.equal(columns("shop.public.t"), "2")
		l.away.Store(true)
		w.has(columns("crm.public.t"), "connector crm", "the database is away")
		w.equal(columns("in"), "<nil>")
	})
}

// Goal: a sink gets the types of a captured table under the names that its transforms give the columns.
func TestCapturedRowFollowsTransforms(t *testing.T) {
	var l lender
	withMember(t, l.config(), func(w world) {
		l.wider.Store(true)
		w.create("shop", "class=tables topic.prefix=shop")
		w.produce("in")
		w.create("lake", "class=iceberg-sink topics=in transforms=t transforms.t.type=ReplaceField transforms.t.renames=id:note,note:id")
		w.becomes(func() any { return l.services.Load() != nil }, "true")
		row, err := l.services.Load().CapturedRow(w.ctx, "shop.public.t", time.Now())
		w.ok(err)
		w.equal(fmt.Sprint(row.Fields[0].Name, " ", row.Fields[0].Schema.Type), "note int64")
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
		w.becomes(func() any { return strings.ToLower(l.written.String()) }, `{"n":1} true (has more);`)
		execute("CREATE STREAM two (n VARCHAR) WITH (KAFKA_TOPIC = 'in', VALUE_FORMAT = 'JSON')")
		w.produce("in", `{"n":2}`)
		says("declare it differently (stream ")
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

// Goal: a deleted connector's tables go only to their owner, or to a user with all rights on their topics. Method: three users.
func TestIcebergTablesOfADeletedConnector(t *testing.T) {
	c := withLogins
	c.Connect = &worker.Config{Plugins: []connect.Plugin{clustertest.TableSink()}}
	withMember(t, c, func(w world) {
		ann, bob, boss := w.as("ann"), w.as("bob"), w.as("boss")
		const anns, bobs = "class=iceberg-sink topics=orders", "class=iceberg-sink topics=own table=orders"
		for _, u := range []world{ann, bob, boss} {
			u.allow(access.Create, "")
			u.allow(access.Read, "own")
		}
		written := func(topic string) {
			w.produce(topic, "1")
			w.becomes(func() any { s := w.status("lake"); return len(s.Tasks) > 0 && s.Tasks[0].Records > 0 }, "true")
		}
		w.produce("own")
		w.produce("orders")
		ann.allow(access.Read, "orders")
		ann.create("lake", anns)
		written("orders")
		ann.ok(ann.patch("lake", "tasks.max", "2"))
		ann.remove("lake", false)
		ann.create("lake", anns)
		ann.remove("lake", false)

		bob.create("lake", "class=list topics=own")
		bob.has(bob.put("lake", settings(bobs)), "cannot change")
		bob.remove("lake", false)
		boss.allow(access.Alter, "")
		boss.create("lake", bobs)
		boss.remove("lake", false)
		for _, op := range []access.Operation{access.Read, access.Write, access.Delete} {
			err := bob.try("lake", bobs)
			bob.refused(err, fault.TopicDenied, "tables that are not yours")
			bob.equal(strings.Contains(err.Error(), "orders"), "false")
			bob.allow(op, "orders")
		}
		bob.create("lake", bobs)
		written("own")
		bob.remove("lake", false)
		ann.refused(ann.try("lake", anns), fault.TopicDenied) // the table has his rows now
	})
}

// Goal: a sink's owner learns nothing of a source that she may not see. Method: the same failure as its owner, a stranger, and an admin.
func TestCapturedRowOfAnotherUser(t *testing.T) {
	var l lender
	c := l.config()
	c.Security = withLogins.Security
	withMember(t, c, func(w world) {
		ann, bob, boss := w.as("ann"), w.as("bob"), w.as("boss")
		for _, u := range []world{ann, bob, boss} {
			u.allow(access.Create, "")
			u.allow(access.Read, "in")
		}
		boss.allow(access.Alter, "")
		ann.allow(access.Write, "crm.public.t")
		l.away.Store(true)
		ann.create("secret", "class=tables topic.prefix=crm")
		for u, want := range map[world]string{ann: "true true", bob: "false false", boss: "true true"} {
			text := fmt.Sprint(failed(l.start(u).CapturedRow(w.ctx, "crm.public.t", time.Now())))
			w.has(text, "cannot read the types")
			w.equal(fmt.Sprint(strings.Contains(text, "secret"), strings.Contains(text, "the database is away")), want)
			u.remove("lake", false)
		}
	})
}

// Goal: only the declarations of a sink's owner and of super users govern it. Method: a stranger's, her own, and a super user's.
func TestIcebergSinkIgnoresDeclarationsOfOthers(t *testing.T) {
	var l lender
	c := l.config()
	c.Security = withLogins.Security
	withMember(t, c, func(w world) {
		ann, bob, root := w.as("ann"), w.as("bob"), w.as("admin")
		root.who.Principal.Super = true
		declare := func(u world, name, kind string) {
			text := fmt.Sprintf("CREATE STREAM %s (n %s) WITH (KAFKA_TOPIC = 'in', VALUE_FORMAT = 'JSON')", name, kind)
			w.ok(failed(w.m.SQL().Execute(w.ctx, statements.Request{Who: u.who, Text: text})))
		}
		says := func(part string) {
			w.becomes(func() any { return strings.Contains(strings.ToLower(w.json(w.status("lake"), nil)), part) }, "true")
		}
		w.produce("in", `{"n":1}`)
		for _, u := range []world{ann, bob} {
			u.allow(access.Create, "")
			u.allow(access.Read, "in")
		}
		declare(bob, "his", "VARCHAR")
		ann.create("lake", "class=iceberg-sink topics=in schema=sql")
		says("only other users have declared it")
		declare(ann, "hers", "BIGINT")
		w.becomes(func() any { return strings.ToLower(l.written.String()) }, `{"n":1} true;`)
		declare(root, "supers", "DOUBLE")
		w.produce("in", `{"n":2}`)
		says("2 streams and tables declare it differently (stream hers, stream supers)")
	})
}

// Goal: tables are unused only once their connector is stopped and its tasks have ended. Method: versions of the metadata.
func TestIcebergTablesAwaitTheirTasks(t *testing.T) {
	await := func(target report.State, versionsWithTasks int) (looks int, err error) {
		table := func() *placement.Table {
			body := fmt.Appendf(nil, `{"form":1,"plugin":%q,"wish":%q}`, iceberg.SinkName, target)
			t := &placement.Table{Definitions: map[string][]definition.Definition{"connector": {{Name: "lake", Body: body}}}}
			if looks++; looks <= versionsWithTasks {
				t.Apps = map[string]*placement.App{placement.ConnectorApp("lake"): {Tasks: map[string]placement.Task{"0": {}}}}
			}
			return t
		}
		changed := make(chan struct{})
		close(changed)
		err = worker.TableGuard(table, func() <-chan struct{} { return changed })(t.Context(), "lake")
		return looks, err
	}
	for _, target := range []report.State{report.Running, report.Paused} {
		if _, err := await(target, 0); !errors.Is(err, fault.PolicyViolation) {
			t.Errorf("%s: %v", target, err)
		}
	}
	if looks, err := await(report.Stopped, 2); err != nil || looks != 3 {
		t.Errorf("it has looked %d times: %v", looks, err)
	}
}

// Goal: a table that SQL has created needs no setting for its types. Method: a key whose bytes begin like a schema id, and a date.
func TestIcebergSinkReadsTablesOfSQL(t *testing.T) {
	var l lender
	withMember(t, l.config(), func(w world) {
		w.ok(failed(w.m.SQL().Execute(w.ctx, statements.Request{
			Text: "SET dialect = 'postgres'; CREATE TABLE t (id bigint PRIMARY KEY, d date); INSERT INTO t VALUES (16777216, '2020-01-01')",
		})))
		w.create("lake", "class=iceberg-sink topics=t")
		w.becomes(func() any { return l.written.String() }, `{"id":16777216,"d":"2020-01-01"} true;`)
	})
}
