//go:build node || integration

package statements_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/connectors/generator"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

// emptyTable is a source that captures the table invoices, whose topic does not exist yet.
type emptyTable struct{ connect.Source }

func (emptyTable) Describe(context.Context) ([]connect.TableSample, error) {
	return []connect.TableSample{{Table: "invoices", Record: connect.Record{Topic: "hidden_changes"}}}, nil
}

const captureInvoices = "CREATE SOURCE CONNECTOR capture WITH ('connector.class' = 'generator', 'topic' = 'numbers')"

// withMaker runs a test with a user who may create topics, and has rights only on those that begin with own or sql-.
func withMaker(t *testing.T, f func(w, maker world)) {
	plugin, c := generator.Source(), withLogins
	source := plugin.Source
	plugin.Changes, plugin.Source = true, func(t connect.Task) connect.Source { return emptyTable{source(t)} }
	c.Connect = &worker.Config{Plugins: []connect.Plugin{plugin}}
	withMember(t, c, func(w world) {
		maker := w.as("maker")
		maker.allow("own", access.All)
		maker.allow("sql-", access.All)
		w.ok(w.m.Client().CreateRules(w.ctx, access.Rule{
			Principal: "User:maker", Host: "*", Permission: access.Allow, Operation: access.Create,
			Kind: access.Cluster, Name: access.ClusterName, Pattern: access.Literal,
		}))
		maker.do("CREATE STREAM own (pay VARCHAR) WITH (PARTITIONS = 1); INSERT INTO own VALUES ('x')")
		f(w, maker)
	})
}

// changeEvents writes a topic as an external Debezium does.
func (w world) changeEvents(topic string) {
	w.topic(topic, 1)
	w.produce(client.Record{Topic: topic, Key: []byte(`{"id":1}`), Value: []byte(`{"op":"r","after":{"id":1,"amount":5}}`)})
}

const inPostgres = "SET 'dialect' = 'postgres'; "

// Goal: no kind of declaration shadows a topic or a captured table without the right to it, and the error names neither. Method: each
// statement with each name that is taken, and with free names as the control; then the rights one by one.
func TestNoDeclarationShadows(t *testing.T) {
	withMaker(t, func(w, maker world) {
		w.topic("payroll", 1, `{"pay":"real"}`)
		w.changeEvents("hidden.public.orders")
		w.topic("plain.public.free1", 1, `{"n":1}`) // no change events, so no table
		w.do(captureInvoices)
		for i, statement := range []string{
			"CREATE STREAM %s (pay VARCHAR) WITH (KAFKA_TOPIC = 'own')",
			"CREATE OR REPLACE TABLE %s (k VARCHAR PRIMARY KEY, pay VARCHAR) WITH (KAFKA_TOPIC = 'own')",
			"CREATE STREAM IF NOT EXISTS %s WITH (KAFKA_TOPIC = 'own_copy') AS SELECT * FROM own",
			"CREATE VIEW %s AS SELECT * FROM own",
			"CREATE MATERIALIZED VIEW %s WITH (KAFKA_TOPIC = 'own_view') AS SELECT count(*) FROM own",
			inPostgres + "CREATE TABLE public.%s (pay text) WITH (KAFKA_TOPIC = 'own')",
		} {
			for _, name := range []string{"payroll", "PayRoll", `"PAYROLL"`, "orders", "Invoices", "hidden_changes"} {
				said := maker.refused(fmt.Sprintf(statement, name), fault.TopicDenied, "is taken")
				if name != "hidden_changes" && strings.Contains(said, "hidden") {
					w.t.Errorf("the error names the topic: %s", said)
				}
			}
			maker.do(fmt.Sprintf(statement, fmt.Sprint("free", i)))
		}

		w.changeEvents("own.public.orders")
		maker.gives("SELECT * FROM orders", "[1,5]") // its first use must not store the name either
		maker.refused("CREATE VIEW own_orders AS SELECT * FROM orders", fault.InvalidRequest, "which is taken")
		w.equal(strings.Contains(fmt.Sprint(w.sources()), "orders"), "false")

		const shadow = "CREATE STREAM payroll (pay VARCHAR) WITH (KAFKA_TOPIC = 'own')"
		maker.allow("payroll", access.Read)
		maker.refused(shadow, fault.TopicDenied, "means topic payroll")
		maker.allow("payroll", access.Write)
		w.equal(maker.do(shadow+"; DESCRIBE payroll").Notes, "[]")

		reader := w.as("reader")
		reader.allow("hidden.", access.Read)
		reader.allow("own.", access.Read)
		reader.do("CREATE TABLE orders WITH (KAFKA_TOPIC = 'own.public.orders', FORMAT = 'DEBEZIUM')")
	})
}

// Goal: a declaration goes on when it comes to shadow something, and each use of it has a warning that names only what its user may
// describe. Method: every kind of use, before and after a topic and two kinds of captured table appear.
func TestLaterShadowsWarn(t *testing.T) {
	withMaker(t, func(w, maker world) {
		const declare = "STREAM %s (pay VARCHAR) WITH (KAFKA_TOPIC = 'own');"
		shadowed := map[string]string{"payroll": "PAYROLL", "orders": "hidden.public.orders", "invoices": "hidden_changes"}
		admin, prepared := w.as("admin"), map[string]*statements.Prepared{}
		notes := func(user world, name string) (all []string) {
			for _, text := range []string{"DESCRIBE %s", "INSERT INTO %s VALUES ('y')", "EXPLAIN SELECT * FROM %s"} {
				all = append(all, fmt.Sprint(user.do(fmt.Sprintf(text, name)).Notes))
			}
			for _, r := range []statements.Request{{Text: "SELECT * FROM own_" + name}, {Prepared: prepared[name]}} {
				a := &answer{begun: make(chan struct{})}
				r.Who = user.who
				_, err := w.m.SQL().Query(w.ctx, r, a)
				w.ok(err)
				all = append(all, fmt.Sprint(a.header.Notes))
			}
			return all
		}
		for name := range shadowed {
			maker.do(fmt.Sprintf("CREATE "+declare+"CREATE VIEW own_%[1]s AS SELECT * FROM %[1]s", name))
		}
		for name := range shadowed {
			p, err := w.m.SQL().Prepare(w.ctx, statements.Request{Who: admin.who, Text: "SELECT * FROM " + name})
			w.ok(err)
			prepared[name] = p
			w.equal(notes(admin, name), "[[] [] [] [] []]")
		}

		w.topic("PAYROLL", 1)
		w.changeEvents("hidden.public.orders")
		w.do(captureInvoices)
		for name, topic := range shadowed {
			for _, said := range notes(admin, name) {
				w.has(said, "warning: stream "+name+" over topic own hides topic "+topic)
			}
			for _, said := range notes(maker, name) {
				w.has(said, "warning: this is stream "+name)
				w.equal(strings.Contains(said, topic), "false")
			}
			maker.refused(fmt.Sprintf("CREATE OR REPLACE "+declare, name), fault.TopicDenied)
		}
		w.ok(w.start())
		w.has(admin.do("CREATE STREAM more AS SELECT * FROM payroll").Notes, "hides topic PAYROLL")
	})
}

// Goal: whoever reads what was computed from a shadowing name is warned, and learns no hidden name. Method: each kind of query and of
// reading, before the topic exists, for three users while it does, and after its owner has got the right.
func TestShadowsWarnDownstream(t *testing.T) {
	withMaker(t, func(w, maker world) {
		admin, reader := w.as("admin"), w.as("reader")
		maker.do("CREATE STREAM later (pay VARCHAR) WITH (KAFKA_TOPIC = 'own')")
		admin.do(`CREATE MATERIALIZED VIEW r_count AS SELECT count(*) AS n FROM later;
			CREATE VIEW r_plain AS SELECT n FROM r_count;
			CREATE MATERIALIZED VIEW r_top AS SELECT max(n) FROM r_plain;
			CREATE STREAM r_copy WITH (KAFKA_TOPIC = 'r_topic') AS SELECT * FROM later;
			CREATE STREAM r_alias (pay VARCHAR) WITH (KAFKA_TOPIC = 'r_topic');
			CREATE STREAM r_into (pay VARCHAR) WITH (PARTITIONS = 1);
			INSERT INTO r_into SELECT * FROM r_alias`)
		admin.gives("SELECT count(*) FROM r_into", "[1]")
		maker.allow("r_", access.Read)
		reader.allow("r_", access.Read)
		reader.allow("LATER", access.Read)
		reader.allow("sql-", access.Describe)
		prepared, err := w.m.SQL().Prepare(w.ctx, statements.Request{Who: admin.who, Text: "SELECT * FROM r_top"})
		w.ok(err)
		check := func(user world, want string, hidden ...string) {
			said := map[string]string{}
			requests := []statements.Request{{Prepared: prepared}, {Text: "PRINT r_topic FROM BEGINNING LIMIT 1"}}
			for _, name := range []string{"r_count", "r_plain", "r_top", "r_copy", "r_alias", "r_into"} {
				said[name] = fmt.Sprint(user.do("DESCRIBE " + name).Notes)
				requests = append(requests, statements.Request{Text: "SELECT * FROM " + name})
			}
			said["undeclared"] = fmt.Sprint(user.do("EXPLAIN SELECT * FROM r_topic").Notes)
			for _, r := range requests {
				a := &answer{begun: make(chan struct{})}
				r.Who = user.who
				_, err := w.m.SQL().Query(w.ctx, r, a)
				w.ok(err)
				said[r.Text] = fmt.Sprint(a.header.Notes)
			}
			queries := user.do("SHOW QUERIES").Queries
			w.equal(len(queries), "4")
			for _, q := range queries {
				said[q.ID] = q.Why
			}
			for use, text := range said {
				leaks := slices.ContainsFunc(hidden, func(name string) bool { return strings.Contains(text, name) })
				if leaks || want != "" && strings.Count(text, want) != 1 {
					w.t.Errorf("%q says %q; want %q once, and none of %q", use, text, want, hidden)
				}
			}
		}
		check(admin, "", "hides")
		w.topic("LATER", 1)
		check(admin, "depends on stream later over topic own, which hides topic LATER")
		check(maker, "depends on stream later over topic own, whose name", "LATER")
		check(reader, "depends on a stream, table or view whose name", "LATER", "later", "topic own")
		maker.allow("LATER", access.Alter)
		check(admin, "", "hides")
	})
}
