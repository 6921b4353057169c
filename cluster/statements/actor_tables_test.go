//go:build node || integration

package statements_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

type account struct {
	Balance int64 `json:"balance"`
}

// keeper is a type whose state is its last message.
func keeper[S any](name string) actor.Type[S, S, actor.None] {
	return actor.NewType[S, S, actor.None](name)
}

var accounts = keeper[account]("account")

func keep[S any](b *topology.Builder, t actor.Type[S, S, actor.None], opts ...actor.Option) {
	actor.Define(b, t, func(ctx *actor.Context[S, S, actor.None], state S) error {
		ctx.Create()
		ctx.State = state
		return nil
	}, opts...)
}

// runApp returns when the application takes calls.
func (w world) runApp(name string, define func(*topology.Builder)) (stop func()) {
	w.t.Helper()
	b := topology.NewBuilder(name)
	define(b)
	topo, err := b.Build()
	w.ok(err)
	ctx, cancel := context.WithCancel(w.ctx)
	m, done := w.m.Member, make(chan struct{})
	go func() {
		defer close(done)
		_ = m.Run(ctx, topo) // it ends with the context or the node
	}()
	w.becomes(func() any {
		types, _ := w.m.Client().ActorTypes(w.ctx, name)
		return len(types) == len(topo.Graph().Mailboxes) && types[0].Status == call.Running
	}, "true")
	return func() {
		cancel()
		<-done
	}
}

func (w world) runBank(opts ...actor.Option) (stop func()) {
	return w.runApp("bank", func(b *topology.Builder) { keep(b, accounts, opts...) })
}

func set[S any](w world, app string, t actor.Type[S, S, actor.None], id string, state S) {
	w.t.Helper()
	_, err := actor.Call(w.ctx, w.m, app, t, id, state)
	w.ok(err)
}

func (w world) deposit(id string, balance int64) { set(w, "bank", accounts, id, account{balance}) }

// strictly checks rows in the dialect postgres, where a warning is an error.
func (w world) strictly(query, want string) {
	w.t.Helper()
	a := w.rows(postgres+"SET 'read.on.warning' = 'error';"+query, want)
	w.noWarning(statements.Result{Notes: a.header.Notes})
}

func (w world) cannotAsk(query string, parts ...string) string {
	w.t.Helper()
	_, err := w.ask(postgres + query)
	w.has(err, parts...)
	return fmt.Sprint(err)
}

func (w world) noWarning(r statements.Result) {
	w.t.Helper()
	if strings.Contains(fmt.Sprint(r.Notes), "warning") {
		w.t.Fatal(r.Notes)
	}
}

// Goal: the states of a type are a table under each of its names, for SELECT, views, joins and push queries, which follow calls, edits,
// deletions, expiry and a restart without a warning. Method: a few accounts, of which two have ids that a captured key would confuse.
func TestActorTable(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		stop := w.runBank(actor.ExpireAfter(10 * time.Minute))
		w.strictly("SELECT table_schema, column_name, data_type FROM information_schema.columns WHERE table_name = 'account'",
			`["bank","id","text" "bank","state","jsonb"]`)
		w.strictly("SELECT * FROM bank.account", "[]")
		for i, id := range []string{"1", `{"id":1}`, "ada"} {
			w.deposit(id, int64(i+1))
			w.strictly("SELECT state->>'balance' FROM bank.account WHERE id = '"+id+"'", fmt.Sprintf(`["%d"]`, i+1))
		}
		w.strictly(`SELECT count(*) FROM "bank-account-changelog" JOIN bank.account USING (id)`, "[3]")
		w.rows("SELECT count(*) FROM `bank.account`", "[3]")
		w.has(w.do("EXPLAIN SELECT * FROM `bank.account` WHERE id = 'ada'"), "index, by key")

		w.do(postgres + "CREATE TABLE owners (id text PRIMARY KEY, city text) WITH (PARTITIONS = 4); INSERT INTO owners VALUES ('ada', 'Oslo')")
		for _, statement := range []string{
			"CREATE TABLE typed (name text PRIMARY KEY, balance bigint, state jsonb) WITH (KAFKA_TOPIC = 'bank-account-changelog')",
			"CREATE MATERIALIZED VIEW balances AS SELECT id, (state->>'balance')::bigint AS balance FROM bank.account",
			"CREATE MATERIALIZED VIEW cities AS SELECT city, sum(balance) FROM typed LEFT JOIN owners ON name = id GROUP BY city",
		} {
			w.noWarning(w.do(postgres + statement))
		}
		w.has(w.do("CREATE TABLE odd (id VARCHAR PRIMARY KEY, state VARCHAR) WITH (KAFKA_TOPIC = 'bank-account-changelog')").Notes,
			"has a value for state")
		w.strictly("SELECT * FROM balances ORDER BY 2", `["1",1 "{\"id\":1}",2 "ada",3]`)
		w.strictly("SELECT count(DISTINCT id) FROM balances", "[3]")
		w.rows(postgres+"SET 'auto.offset.reset' = 'earliest'; SELECT state FROM bank.account WHERE id = 'ada' EMIT CHANGES LIMIT 1",
			`[{"balance": 3}]`)

		for _, c := range []call.Command{{Verb: "edit", State: []byte(`{"balance":9}`)}, {Verb: "delete"}} {
			c.To = call.Address{App: "bank", Type: "account", ID: map[string]string{"edit": "ada", "delete": "1"}[c.Verb]}
			_, err := w.m.Client().ActorOperator().ControlActors(w.ctx, c)
			w.ok(err)
		}
		stop()
		w.ok(w.start())
		w.strictly("SELECT * FROM typed ORDER BY 2", `["{\"id\":1}",2,{"balance": 2} "ada",9,{"balance": 9}]`)
		w.noWarning(w.do("FLUSH"))
		w.strictly("SELECT * FROM cities ORDER BY 2", `[null,2 "Oslo",9]`)

		defer w.runBank(actor.ExpireAfter(time.Second))()
		w.gives("SELECT * FROM typed", "[]")
		w.do("FLUSH balances")
		w.strictly("SELECT * FROM balances", "[]")
	})
}

// Goal: a SELECT sees only committed states, waits for a commit that is under way, and warns of one that does not end. Method: a
// transaction of the test writes the changelog, as a task does.
func TestActorTableAwaitsCommits(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		defer w.runBank()()
		w.deposit("ada", 1)
		const query = "SELECT state->'balance' FROM bank.account"
		inTransaction := func(state string, then func() error) error {
			return w.m.Client().Transact(w.ctx, "task", func(tx *client.Tx) error {
				_, err := tx.Produce(w.ctx, client.Record{
					Topic: "bank-account-changelog", Key: []byte("ada"), Value: mailbox.AppendState(nil, 1, []byte(state)),
				})
				w.ok(err)
				return then()
			})
		}
		w.has(inTransaction(`{"balance":2}`, func() error {
			w.cannotAsk("SET 'read.on.warning' = 'error';"+query, "a commit of the actors", "has not ended")
			return errors.New("aborted")
		}), "aborted")
		w.strictly(query, "[1]")

		rows := make(chan []string)
		w.ok(inTransaction(`{"balance":3}`, func() error {
			go func() {
				a, _ := w.ask(postgres + query) // it has no rows after an error
				rows <- a.rows
			}()
			<-time.After(time.Second) // in fake time: until the query waits
			return nil
		}))
		w.equal(<-rows, "[3]")
	})
}

type ownSerde struct{ serde.Serde[account] }

// Goal: each built-in serde is read as its value, and another one only if a declaration names its format. Method: a type for each, in
// an application with a dash; the test writes states with the notes of Python to a changelog.
func TestActorSerdes(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		own := keeper[account]("own").WithSerdes(ownSerde{serde.JSON[account]()}, nil, nil)
		documents := keeper[map[string]any]("py-doc")
		stop := w.runApp("my-app", func(b *topology.Builder) {
			keep(b, keeper[int64]("long"))
			keep(b, keeper[int32]("short"))
			keep(b, keeper[float64]("ratio"))
			keep(b, keeper[bool]("flag"))
			keep(b, keeper[string]("word"))
			keep(b, keeper[[]byte]("raw"))
			keep(b, own)
			keep(b, documents)
		})
		set(w, "my-app", keeper[int64]("long"), "a", math.MinInt64)
		set(w, "my-app", keeper[int32]("short"), "a", -7)
		set(w, "my-app", keeper[float64]("ratio"), "a", 0.1)
		set(w, "my-app", keeper[float64]("ratio"), "b", math.Inf(-1))
		set(w, "my-app", keeper[bool]("flag"), "a", true)
		set(w, "my-app", keeper[string]("word"), "a", "42")
		set(w, "my-app", keeper[string]("word"), "b", "")
		set(w, "my-app", keeper[[]byte]("raw"), "a", []byte{0, 255})
		set(w, "my-app", own, "a", account{5})
		for id, fields := range map[string]string{"a": `"pin":"**********"`, "b": `"$value":[3]`} {
			state := mailbox.AppendState(nil, 1, []byte(`{`+fields+`,"$millstream":{".pin":{"secret":"1234"}}}`))
			_, err := w.m.Client().Produce(w.ctx, client.Record{Topic: "my-app-py-doc-changelog", Key: []byte(id), Value: state})
			w.ok(err)
		}
		set(w, "my-app", documents, "c", map[string]any{"$value": 1, "text": "$millstream"})
		set(w, "my-app", documents, "d", map[string]any{"$millstream": map[string]any{".pin": 1}})
		for name, want := range map[string]string{
			"long": "[-9223372036854775808]", "ratio": `[0.1 "-Infinity"]`, "flag": "[true]", "word": `["42" ""]`, "raw": `["AP8="]`,
			`"py-doc"`: `[{"pin": "**********"} [3] {"text": "$millstream", "$value": 1} {"$millstream": {".pin": 1}}]`,
		} {
			w.strictly(`SELECT state FROM "my-app".`+name+" ORDER BY id", want)
		}
		w.cannotAsk("SELECT * FROM my_app.py_doc", `did you mean "my-app"."py-doc"?`)
		w.cannotAsk(`SELECT * FROM "my-app".own`, "a serde of their program", "FORMAT = 'ACTOR_JSON'")
		declare := func(name, columns, format string) string {
			return postgres + fmt.Sprintf("CREATE TABLE %s %s WITH (KAFKA_TOPIC = 'my-app-%[1]s-changelog', FORMAT = '%[3]s')",
				name, columns, format)
		}
		w.refused(declare("long", "", "ACTOR_FLOAT64"), fault.InvalidRequest, "ACTOR_INT64, not ACTOR_FLOAT64")
		w.refused(declare("long", "(id int PRIMARY KEY)", "ACTOR"), fault.InvalidRequest, "the id, as text")
		w.refused(declare("long", "(id text PRIMARY KEY, a int, b int)", "ACTOR"), fault.InvalidRequest, "no fields")
		w.do(declare("own", "", "ACTOR_JSON"))
		w.do(declare("raw", "(id text PRIMARY KEY, b bytea)", "ACTOR"))
		w.do(declare("ratio", "(id text PRIMARY KEY, f float8)", "ACTOR"))
		w.strictly("SELECT state, encode(b, 'hex'), sum(f) FROM own, raw, ratio GROUP BY 1, 2", `[{"balance": 5},"00ff","-Infinity"]`)

		stop()
		w.ok(w.start())
		w.strictly(`SELECT state FROM "my-app".long`, "[-9223372036854775808]")
		w.cannotAsk(`SELECT * FROM "my-app".short`, "is unknown", "start it")
		w.do(declare("short", "", "ACTOR_INT32"))
		w.strictly("SELECT state FROM short", "[-7]")
	})
}

// Goal: after a reset no reader has the old states or the old serde in silence. Method: the type comes back with float64 for int64, and
// with more partitions.
func TestActorTableAfterReset(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const view = postgres + "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT * FROM app.n"
		stop := w.runApp("app", func(b *topology.Builder) { keep(b, keeper[int64]("n")) })
		set(w, "app", keeper[int64]("n"), "old", 1)
		w.do(view + "; CREATE TABLE listed (id text PRIMARY KEY, n bigint) WITH (KAFKA_TOPIC = 'app-n-changelog'); FLUSH v")
		prepared := w.prepare("SELECT * FROM app.n")
		w.equal(w.run(prepared), `["old",1]`)
		stop()
		_, err := w.m.ResetApp(w.ctx, "app", true)
		w.ok(err)
		w.cannotAsk("SELECT * FROM app.n", "was deleted", "start its application")

		stop = w.runApp("app", func(b *topology.Builder) { keep(b, keeper[float64]("n"), actor.Partitions(7)) })
		set(w, "app", keeper[float64]("n"), "new", 0.5)
		w.strictly("SELECT * FROM app.n", `["new",0.5]`)
		w.equal(w.run(prepared), `["new",0.5]`)
		w.cannotAsk("SELECT * FROM listed", "ACTOR_FLOAT64, not ACTOR_INT64")
		w.cannotAsk("SET 'read.on.warning' = 'error'; SELECT * FROM v", "create the view again")
		w.noWarning(w.do("DROP MATERIALIZED VIEW v;" + view + "; FLUSH v"))
		w.strictly("SELECT * FROM v", `["new",0.5]`)

		stop()
		w.ok(w.start())
		w.cannotAsk("SELECT * FROM app.n", "is unknown")
		w.cannotAsk("SELECT * FROM listed", "is unknown")
	})
}

// Goal: accepting a reset does not accept another serde. Method: a persistent query, whose int64 come back as float64.
func TestActorQueryWithOtherSerde(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		stop := w.runApp("app", func(b *topology.Builder) { keep(b, keeper[int64]("n")) })
		set(w, "app", keeper[int64]("n"), "old", 1)
		w.do("CREATE TABLE listed (id VARCHAR PRIMARY KEY, n BIGINT) WITH (KAFKA_TOPIC = 'app-n-changelog');" +
			"CREATE TABLE copied AS SELECT id, n FROM listed; FLUSH")
		w.strictly("SELECT * FROM copied", `["old",1]`)
		stop()
		_, err := w.m.ResetApp(w.ctx, "app", true)
		w.ok(err)
		w.runApp("app", func(b *topology.Builder) { keep(b, keeper[float64]("n")) })
		set(w, "app", keeper[float64]("n"), "new", 0.5)
		w.becomes(func() any {
			w.do("RESUME copied")
			<-time.After(time.Second) // the clock is fake
			got := &answer{begun: make(chan struct{})}
			_, err := w.m.SQL().Query(w.ctx, statements.Request{Text: "SELECT * FROM copied"}, got)
			return err == nil && strings.Contains(fmt.Sprint(got.header.Notes), "ACTOR_FLOAT64, not ACTOR_INT64")
		}, "true")
	})
}

// Goal: SQL neither writes nor deletes a changelog. Method: every statement that could.
func TestActorTableIsReadOnly(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		defer w.runBank()()
		w.deposit("ada", 1)
		const over = " WITH (KAFKA_TOPIC = 'bank-account-changelog')"
		w.do(sales + "CREATE TABLE t" + over + "; CREATE STREAM s (id VARCHAR KEY, amount BIGINT)" + over)
		for _, statement := range []string{
			"INSERT INTO `bank-account-changelog` VALUES ('a', '1')", "INSERT INTO `bank.account` VALUES ('a', '1')",
			"INSERT INTO t VALUES ('a', '1')", "INSERT INTO s SELECT * FROM sales", "CREATE STREAM c" + over + " AS SELECT * FROM sales",
			"DROP TABLE t DELETE TOPIC",
		} {
			w.refused(statement, fault.PolicyViolation, "has the states of actors")
		}
		w.refused("CREATE STREAM c"+over, fault.InvalidRequest, "FORMAT = 'ACTOR'")
		w.refused("CREATE TABLE c WITH (FORMAT = 'ACTOR', PARTITIONS = 1)", fault.UnknownTopicOrPartition, "no actor type")
		w.do(postgres + "DROP TABLE t; DROP TABLE s")
		w.strictly("SELECT id FROM bank.account", `["ada"]`)
	})
}

// Goal: Read on the changelog is what a SELECT and a view need; without it a type looks like none, and nobody can take its name. Method:
// the errors for a real and an invented type, before and after the admin's first use.
func TestActorTablePermissions(t *testing.T) {
	withMember(t, withLogins, func(w world) {
		defer w.runBank()()
		w.deposit("ada", 1)
		ann := w.as("ann")
		for _, prefix := range []string{"mine", "sql-", "bank-mailbox", "bank-replies", "bank.account"} {
			ann.allow(prefix, access.Read, access.Write, access.Create)
		}
		ann.refused("CREATE STREAM `bank.account` (a INT) WITH (KAFKA_TOPIC = 'mine', PARTITIONS = 1)", fault.TopicDenied, "is taken")
		for range 2 {
			for _, from := range []string{"bank.account", `"bank-account-changelog"`, "account"} {
				invented := ann.cannotAsk("SELECT * FROM " + strings.ReplaceAll(from, "account", "invoice"))
				w.equal(ann.cannotAsk("SELECT * FROM "+from), strings.ReplaceAll(invented, "invoice", "account"))
			}
			ann.strictly("SELECT count(*) FROM pg_namespace WHERE nspname = 'bank'", "[0]")
			w.strictly("SELECT id FROM bank.account", `["ada"]`)
		}
		const view = postgres + "CREATE MATERIALIZED VIEW mine AS SELECT id FROM bank.account"
		ann.allow("bank-account-changelog", access.Describe)
		ann.refused(view, fault.TopicDenied)
		ann.cannotAsk("SELECT * FROM bank.account", "read")
		ann.allow("bank-account-changelog", access.Read)
		ann.strictly("SELECT id FROM bank.account", `["ada"]`)
		ann.do(view)
		ann.forbidAll()
		w.has(w.states("VIEW_MINE_1 PAUSED")[0].Why, "its owner", "bank-account-changelog")
	})
}

// Goal: a name that means both a captured table and an actor type is rejected at its first use, and warned of later. Method: an external
// Debezium captures bank.account.
func TestActorTableWithNamesake(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		defer w.runBank()()
		w.strictly("SELECT * FROM bank.account", "[]")
		w.topic("db.bank.account", 1)
		w.produce(client.Record{Topic: "db.bank.account", Key: []byte(`{"id":1}`), Value: []byte(`{"op":"r","after":{"id":1}}`)})
		w.becomes(func() any {
			return strings.Contains(fmt.Sprint(w.rows(postgres+"SELECT * FROM bank.account", "[]").header.Notes), "is ambiguous")
		}, "true")
		w.do("DROP TABLE `bank.account`")
		for _, name := range []string{"bank.account", `"bank.account"`} {
			w.cannotAsk("SELECT * FROM "+name, "db.bank.account, bank-account-changelog")
		}
	})
}

// Goal: no format of actors is stored during an upgrade, and a SELECT works. Method: the engine is told of an upgrade.
func TestActorTableDuringUpgrade(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		defer w.runBank()()
		w.deposit("ada", 1)
		a := &answer{begun: make(chan struct{})}
		_, err := statements.DuringUpgrade(w.m.SQL()).Query(w.ctx, statements.Request{Text: postgres + "SELECT id FROM bank.account"}, a)
		w.equal(fmt.Sprint(a.rows, err), `["ada"] <nil>`)
		for _, statement := range []string{
			"CREATE TABLE t WITH (KAFKA_TOPIC = 'bank-account-changelog')", "CREATE MATERIALIZED VIEW v AS SELECT id FROM bank.account",
			"CREATE VIEW v AS SELECT id FROM bank.account",
		} {
			w.has(statements.AsDuringUpgrade(w.ctx, w.m.SQL(), postgres+statement), "only a SELECT can read the states")
		}
		w.equal(w.sources(), "[]")
	})
}

// Goal: a headless node starts again although its applications only run after it. Method: a file with a view and a declaration.
func TestActorTableInHeadlessFile(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		stop := w.runApp("app", func(b *topology.Builder) { keep(b, keeper[int64]("n")) })
		set(w, "app", keeper[int64]("n"), "a", 1)
		const file = postgres + `CREATE TABLE listed (id text PRIMARY KEY, n bigint) WITH (KAFKA_TOPIC = 'app-n-changelog');
			CREATE MATERIALIZED VIEW v AS SELECT state FROM app.n;`
		w.do(file)
		stop()
		for range 2 {
			w.ok(w.startWith(file))
			w.gives(postgres+"SELECT state, n FROM v, listed", "[1,1]")
		}
	})
}
