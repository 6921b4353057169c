//go:build node || integration

package statements_test

import (
	"context"
	"fmt"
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
