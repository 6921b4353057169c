//go:build node || integration

package statements_test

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
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// feed is the source connector "secret". It writes one record to the topic db.t, and fails or hangs on request.
type feed struct {
	err         atomic.Pointer[error]
	hangs, sent atomic.Bool

	blocks, warns, loads atomic.Bool
	snapshotMs           atomic.Int64
}

func (f *feed) Open(context.Context, connect.Resume) error    { return *f.err.Load() }
func (*feed) Acked(context.Context, []connect.Position) error { return nil }
func (*feed) Close() error                                    { return nil }
func (f *feed) fail(err error)                                { f.err.Store(&err) }

func (f *feed) Read(ctx context.Context) ([]connect.Record, error) {
	for f.blocks.Load() && ctx.Err() == nil {
		<-time.After(time.Second)
	}
	if !f.sent.Swap(true) {
		return []connect.Record{{Topic: "db.t", Value: data.Value{Tree: `{"n":1}`}}}, nil
	}
	<-time.After(100 * time.Millisecond)
	return nil, *f.err.Load()
}

func (f *feed) Warnings() []string {
	return map[bool][]string{true: {"a file has vanished"}}[f.warns.Load()]
}

func (f *feed) SnapshotProgress() []connect.TableProgress {
	return map[bool][]connect.TableProgress{true: {{State: connect.TableReading}}}[f.loads.Load()]
}

var _ capturestate.Source = (*capturingFeed)(nil)

// capturingFeed also reports its table.
type capturingFeed struct {
	*feed
	barrier *capturestate.Barrier
}

func (f *capturingFeed) Attach(b *capturestate.Barrier, _ func(connect.Record) string, _ capturestate.TopicUsed) {
	f.barrier = b
}
func (*capturingFeed) Observe(_, _ *connect.Record) {}
func (*capturingFeed) DeadLettered(*connect.Record) {}

func (*capturingFeed) Placed(_, _ string, _ record.TopicID) {}

func (*capturingFeed) TakeOmissions() []connect.Position { return nil }

func (*capturingFeed) Stored(connect.Resume) ([]capturestate.SourceTable, error) {
	return []capturestate.SourceTable{{Name: "t", Topics: []string{"db.t"}}}, nil
}

func (f *capturingFeed) Checkpoint() *capturestate.Checkpoint {
	if f.hangs.Load() {
		return nil
	}
	tables, _ := f.Stored(connect.Resume{})
	tables[0].ReadMs = f.snapshotMs.Load()
	if tables[0].Snapshot = f.loads.Load(); tables[0].Snapshot {
		return &capturestate.Checkpoint{Tables: tables}
	}
	return &capturestate.Checkpoint{Tables: tables, CompleteAt: time.Now(), Flushed: f.barrier.Requested()}
}

// nowhere is a sink that must stay stopped.
var nowhere = connect.Plugin{Name: "nowhere", Guarantee: connect.AtLeastOnce, Sink: func(connect.Task) connect.Sink { return nil }}

// withFeed runs a feed below the view v. kind says how its topic is known: by "tables", "prefix", "settings", or only as "active",
// which a "lossy" one also is, without a guarantee.
func withFeed(t *testing.T, kind string, do func(world, *feed)) {
	f, c := &feed{}, withLogins
	f.fail(nil)
	p := connect.Plugin{
		Name: "feed-cdc", Guarantee: connect.AtLeastOnce, ValueConverter: "string", Keys: []connect.Key{{Name: "topic.prefix"}},
		Changes: kind == "tables" || kind == "prefix", Source: func(connect.Task) connect.Source { return f },
	}
	switch kind {
	case "tables":
		p.Source = func(connect.Task) connect.Source { return &capturingFeed{feed: f} }
	case "mirror":
		p.Name, p.Source = "sql-source", func(connect.Task) connect.Source { return mirroringFeed{f} }
	case "lossy":
		p.Guarantee = connect.AtMostOnce
	case "settings":
		p.Writes = func(connect.Config) []string { return []string{"db.t"} }
	}
	c.Connect = &worker.Config{Plugins: []connect.Plugin{p, nowhere}}
	withMember(t, c, func(w world) {
		w.do(`CREATE STREAM s (n INT) WITH (KAFKA_TOPIC = 'db.t', PARTITIONS = 1); CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM s;
			CREATE STREAM other (n INT) WITH (PARTITIONS = 1); INSERT INTO other VALUES (2)`)
		config := map[string]string{"connector.class": p.Name, "topic.prefix": "db"}
		_, err := w.m.Connect().Create(w.ctx, w.who, report.Create{Name: "secret", Config: config})
		w.ok(err)
		w.gives("SELECT * FROM v", "[1]")
		w.do("FLUSH")
		do(w, f)
	})
}

// notesOfV waits until the notes of a SELECT of the view v contain a text.
func (w world) notesOfV(part string) (notes string) {
	w.t.Helper()
	for range 120 {
		if notes = fmt.Sprint(w.rows("SELECT * FROM v", "[1]").header.Notes); strings.Contains(notes, part) {
			break
		}
		<-time.After(time.Second)
	}
	w.has(notes, part)
	return notes
}

// Goal: the states of any source connector reach the readers of its topics, and its name and errors only those who may see it.
// Method: each state for each way to know its topics, with a user who may read only the view.
func TestSourceStatesReachReaders(t *testing.T) {
	for _, kind := range []string{"tables", "prefix", "settings", "active", "lossy"} {
		t.Run(kind, func(t *testing.T) {
			withFeed(t, kind, func(w world, f *feed) {
				ann := w.as("ann")
				ann.allow("v", access.Read)
				expect := func(state, reason string) {
					w.has(w.notesOfV("connector secret "+state), reason)
					w.equal(w.rows("SELECT * FROM other", "[2]").header.Notes, "[]")
					_, err := ann.try("FLUSH v")
					if said := fmt.Sprint(ann.notesOfV("connector "+state), err); strings.Contains(said, "secret") || err != nil != (kind == "tables") {
						w.t.Fatalf("%s: ann is told %s", state, said)
					}
				}
				f.fail(errors.New("secret host is down"))
				expect("is retrying", "host is down")
				f.fail(nil)
				w.notesOfV("[]")
				f.fail(connect.Fatal(errors.New("secret log is gone")))
				expect("has failed", "log is gone")
				w.ok(w.m.Connect().Pause(w.ctx, w.who, "secret"))
				expect("is paused", "")
				w.ok(w.m.Connect().Stop(w.ctx, w.who, "secret"))
				w.ok(w.start())
				expect("is stopped", "")
			})
		})
	}
}

// Goal: a connector that hangs warns its readers, and an idle one does not. A FLUSH that waits for it ends when it is canceled, without
// ending another, and when the node closes. Method: a source that stops catching up.
func TestFlushOfAHangingConnector(t *testing.T) {
	withFeed(t, "tables", func(w world, f *feed) {
		<-time.After(2 * capturestate.MaxBehind)
		w.equal(w.notesOfV(""), "[]")
		var flushes sync.WaitGroup
		defer flushes.Wait()
		flush := func(ctx context.Context) <-chan error {
			ended, engine := make(chan error, 1), w.m.SQL()
			flushes.Go(func() {
				_, err := engine.Execute(ctx, statements.Request{Text: "FLUSH v"})
				ended <- err
			})
			<-time.After(time.Second)
			return ended
		}
		f.hangs.Store(true)
		w.notesOfV("has not caught up with its database")
		ctx, cancel := context.WithCancel(w.ctx)
		first, second := flush(ctx), flush(w.ctx)
		cancel()
		w.equal(<-first != nil && len(second) == 0, "true")
		f.hangs.Store(false)
		w.ok(<-second)
		w.equal(w.notesOfV(""), "[]")

		f.hangs.Store(true)
		last := flush(w.ctx)
		w.config.Connect = nil
		w.ok(w.start())
		w.equal(<-last != nil && w.ctx.Err() == nil, "true")
		w.rejects("FLUSH v", "55000", "without Connect")
		w.do("FLUSH other")
		w.notesOfV("connector secret has an unknown state")
		w.equal(w.rows("SELECT * FROM other", "[2]").header.Notes, "[]")
	})
}

// slowRows calls a function for each row.
type slowRows func()

func (slowRows) Begin(statements.Header) error { return nil }
func (s slowRows) Row(row.Row, bool) error     { s(); return nil }
func (slowRows) Flush() error                  { return nil }

// Goal: a pull query warns of a problem that has arisen while it ran. Method: its connector fails during its only row.
func TestLongReadChecksAgain(t *testing.T) {
	withFeed(t, "tables", func(w world, f *feed) {
		ending, err := w.m.SQL().Query(w.ctx, statements.Request{Text: "SELECT * FROM v"}, slowRows(func() {
			f.fail(connect.Fatal(errors.New("the log is gone")))
			<-time.After(time.Second)
		}))
		w.ok(err)
		w.has(ending.Notes, "has failed")
	})
}

// Goal: the dead letters of a query that is no view warn until their topic is deleted. Method: an unreadable record, and a restart.
func TestDeadLettersOfAQueryWarn(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM s (n INT) WITH (PARTITIONS = 1); CREATE STREAM v AS SELECT n FROM s; INSERT INTO s VALUES (1)")
		w.produce(client.Record{Topic: "s", Value: []byte("{")})
		w.do("FLUSH")
		w.outlastDegraded()
		w.notesOfV("has skipped records")
		q := w.do("SHOW QUERIES").Queries[0]
		w.has(q.Why, "has skipped records")
		w.ok(w.m.Client().DeleteTopic(w.ctx, q.DeadLetters))
		w.notesOfV("[]")
	})
}

// Goal: any source passes on its snapshot, its warnings and a hang, and FLUSH says that it has not waited for it. The deletion of a stream
// is no problem. Method: each in turn, after an idle minute.
func TestSourceWithoutTablesWarns(t *testing.T) {
	withFeed(t, "active", func(w world, f *feed) {
		<-time.After(2 * capturestate.MaxBehind)
		w.equal(w.notesOfV(""), "[]")
		for text, cause := range map[string]*atomic.Bool{"snapshot": &f.loads, "a file has vanished": &f.warns, "stuck": &f.blocks} {
			cause.Store(true)
			w.notesOfV(text)
			cause.Store(false)
			w.notesOfV("[]")
		}
		w.has(w.do("FLUSH v").Notes, "stream s may lack earlier writes: its connector secret")
		w.equal(w.do("FLUSH other").Notes, "[]")
		_, err := w.m.Connect().Delete(w.ctx, w.who, "secret", false)
		w.ok(err)
		w.equal(w.notesOfV(""), "[]")
	})
}

// Goal: a node without SQL tells a sink what it knows and what it does not, and records a deletion. Method: restarts without SQL and with.
func TestSourceStatusWithoutSQL(t *testing.T) {
	withFeed(t, "tables", func(w world, _ *feed) {
		w.config.SQL = nil
		w.ok(w.start())
		config := map[string]string{"connector.class": nowhere.Name, "topics": "v"}
		_, err := w.m.Connect().Create(w.ctx, w.who, report.Create{Name: "sink", Config: config, InitialState: report.Stopped})
		w.ok(err)
		_, err = w.m.Connect().Delete(w.ctx, w.who, "secret", false)
		w.ok(err)
		status, err := w.m.Connect().Status(w.ctx, w.who, "sink")
		w.ok(err)
		w.has(status.Warnings, "runs without SQL", "connector secret was deleted")
		w.config.SQL = &statements.Config{}
		w.ok(w.start())
		w.notesOfV("connector secret was deleted")
	})
}

// Goal: a view of an empty table does not wait for a paused connector. Method: the topic is emptied first.
func TestViewStartsBehindPausedConnector(t *testing.T) {
	withFeed(t, "tables", func(w world, _ *feed) {
		w.ok(w.m.Connect().Pause(w.ctx, w.who, "secret"))
		w.do("DROP MATERIALIZED VIEW v; DROP STREAM s DELETE TOPIC")
		w.do(`CREATE TABLE t (id INT PRIMARY KEY, n INT) WITH (KAFKA_TOPIC = 'db.t', FORMAT = 'DEBEZIUM', PARTITIONS = 1);
			CREATE MATERIALIZED VIEW v AS SELECT count(*) + 1 FROM t`)
		w.notesOfV("is paused")
	})
}

// Goal: a paused webhook warns the readers of the topics that its transforms have chosen. Method: restarts before and after the pause.
func TestRoutedWebhookWarns(t *testing.T) {
	hook := connect.Plugin{Name: "hook", Guarantee: connect.AtLeastOnce, ValueConverter: "string"}
	hook.Receive = func(connect.Task, connect.Request) ([]connect.Record, error) {
		return []connect.Record{{Topic: "in", Value: data.Value{Tree: `{"n":1}`}}}, nil
	}
	withMember(t, cluster.Config{Connect: &worker.Config{Plugins: []connect.Plugin{hook}}}, func(w world) {
		w.do("CREATE STREAM v (n INT) WITH (KAFKA_TOPIC = 'out', PARTITIONS = 1)")
		_, err := w.m.Connect().Create(w.ctx, w.who, report.Create{Name: "h", Config: map[string]string{"connector.class": hook.Name,
			"transforms": "r", "transforms.r.type": "RegexRouter", "transforms.r.regex": "in", "transforms.r.replacement": "out"}})
		w.ok(err)
		_, err = w.m.Connect().Receive(w.ctx, "h", connect.Request{})
		w.ok(err)
		w.ok(w.start())
		w.equal(w.notesOfV(""), "[]")
		w.ok(w.m.Connect().Pause(w.ctx, w.who, "h"))
		w.ok(w.start())
		w.notesOfV("connector h is paused")
	})
}

// mirroringFeed reads its table unless it hangs.
type mirroringFeed struct{ *feed }

func (f mirroringFeed) Mirrored(requested uint64) *capturestate.Checkpoint {
	c := &capturestate.Checkpoint{CompleteAt: time.Now(), Flushed: requested}
	if !f.hangs.Load() {
		c.Tables = []capturestate.SourceTable{{Topics: []string{"db.t"}}}
	}
	return c
}

// Goal: accepting a table that is no longer read does not hide its next loss. Method: two rounds.
func TestAcceptanceExpires(t *testing.T) {
	withFeed(t, "mirror", func(w world, f *feed) {
		for range 2 {
			f.hangs.Store(true)
			w.notesOfV("no longer reads the table")
			w.do("CREATE OR REPLACE STREAM s (n INT) WITH (KAFKA_TOPIC = 'db.t')")
			<-time.After(time.Minute)
			w.equal(w.notesOfV(""), "[]")
			f.hangs.Store(false)
			<-time.After(time.Minute)
		}
	})
}
