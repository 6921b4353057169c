//go:build integration

package workers

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client/schemas"
	"github.com/millstream-io/millstream/proto/access"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/workers/rawworker"
	"github.com/millstream-io/millstream/topology/actor/call"
)

func (w world) awaitState(to call.Address, want string) {
	w.Helper()
	w.eventually(func() string {
		snapshot, err := w.client.ActorState(w.ctx, to)
		return fmt.Sprintf("<%s> %v", snapshot.State, err)
	}, "<"+want+">")
}

// Goal: each change of a table reaches its actor once and exactly, and a truncation is reported. Method: postgres-cdc writes JSON and
// Avro to three partitions, and testdata/orders.py follows the rows by their key and by a column.
func TestCapturedRows(t *testing.T) {
	for _, converter := range []string{"json", "avro"} {
		t.Run(converter, func(t *testing.T) {
			w, db := newWorld(t), servers.Postgres(t)
			db.Exec(t, `CREATE TABLE orders (id bigint PRIMARY KEY, customer text, total numeric(24,2),
					placed timestamptz DEFAULT '2024-03-01 12:30:00.123456Z', tag bytea DEFAULT '\xff00');
				ALTER TABLE orders REPLICA IDENTITY FULL;
				INSERT INTO orders VALUES (9007199254740993, 'ada', 1234567890123456789012.50)`)
			w.createTopics("shop.public.orders")
			w.capture(db, map[string]string{"key.converter": converter, "value.converter": converter})
			harness.LaunchProgram(t, harness.CurrentPython().Command(t, "testdata/orders.py", w.node.GRPC(), "shop.public.orders"))
			state := func(actorType, id, want string) {
				w.awaitState(call.Address{App: "orders", Type: actorType, ID: id}, want)
			}
			const rest = " 2024-03-01T12:30:00.123456+00:00 ff00"
			state("order", "9007199254740993", `["read 1234567890123456789012.50`+rest+`"]`)

			db.Exec(t, `INSERT INTO orders SELECT n, 'ada', 1.10 FROM generate_series(1, 30) n;
				UPDATE orders SET customer = 'bob', total = 2.20 WHERE id <= 20;
				DELETE FROM orders WHERE id <= 10;
				INSERT INTO orders VALUES (1, 'eve', 3)`)
			state("order", "1", `["create 1.10`+rest+`","update 2.20`+rest+`","delete","create 3.00`+rest+`"]`)
			state("customer", "ada", `"1234567890123456789023.50"`)
			state("customer", "bob", `"22.00"`)
			if failures := w.state("orders", app.Running).Workers.Failures; len(failures) > 0 {
				t.Fatalf("%+v", failures)
			}
			db.Exec(t, "TRUNCATE orders")
			w.state("orders", app.Running, "Undeliverable", "the table was truncated")
			w.eventually(func() string { return w.run("topic ls") }, "orders-dead-letter")
			w.records("orders-dead-letter", 1)
			w.has(w.run("actor resend orders"), "it is the TRUNCATE", "actor delete")
		})
	}
}

// Goal: a resend takes no state back to an older row, and its remedies work. Method: a delete and two updates become dead letters, and
// one of those rows changes again.
func TestResendOfCapturedRows(t *testing.T) {
	w, db, fixed := newWorld(t), servers.Postgres(t), filepath.Join(t.TempDir(), "fixed")
	state := func(id, want string) { w.awaitState(call.Address{App: "latest", Type: "row", ID: id}, `"`+want+`"`) }
	db.Exec(t, "CREATE TABLE words (id int PRIMARY KEY, word text); INSERT INTO words VALUES (1, 'old'), (2, 'old'), (3, 'old')")
	w.createTopics("shop.public.words")
	w.capture(db, map[string]string{})
	harness.LaunchProgram(t, harness.CurrentPython().Command(t, "testdata/latest.py", w.node.GRPC(), "shop.public.words", fixed))
	state("3", "old")
	resend := func() string { return w.run("actor resend latest") }
	db.Exec(t, "DELETE FROM words WHERE id = 3")
	w.eventually(resend, "sent: 0, sent before: 0, not sent: 1", "if the row has not come back")
	db.Exec(t, "UPDATE words SET word = 'bad'; UPDATE words SET word = 'new' WHERE id = 1")
	w.eventually(resend, "sent: 0, sent before: 0, not sent: 3", "connect snapshot")

	w.ok(os.WriteFile(fixed, nil, 0o600))
	w.has(resend(), "not sent: 3")
	w.has(w.run("actor resend latest --offset 0"), "sent: 1,", "warning: this change of a captured row", "exit: <nil>")
	state("3", "deleted")
	state("1", "new")
	w.has(w.run("connect snapshot "+db.Name+" public.words"), "exit: <nil>")
	state("2", "bad")
}

// Goal: actors get each row's changes in order across added partitions. Method: a backlog of updates, a growth, and deletes.
func TestCapturedRowsAcrossGrowth(t *testing.T) {
	const topic, rows, updates = "shop.public.words", 20, 100
	w, db := newWorld(t), servers.Postgres(t)
	db.Exec(t, fmt.Sprintf("CREATE TABLE words (id int PRIMARY KEY, word text); INSERT INTO words SELECT generate_series(1, %d), ''", rows))
	w.createTopics(topic)
	w.capture(db, map[string]string{})
	w.records(topic, rows)
	db.Exec(t, strings.Repeat("UPDATE words SET word = 'old';", updates))
	w.records(topic, rows*(1+updates))
	w.has(w.run("topic add-partitions "+topic+" 3 --yes"), "exit: <nil>")
	db.Exec(t, "DELETE FROM words")
	w.records(topic, rows*(3+updates))
	harness.LaunchProgram(t, harness.CurrentPython().Command(t, "testdata/latest.py", w.node.GRPC(), topic, t.TempDir()))
	for range 2 {
		for id := range rows {
			w.awaitState(call.Address{App: "latest", Type: "row", ID: fmt.Sprint(id + 1)}, `"deleted"`)
		}
		w.eventually(func() string { return w.run("app describe latest --output json") }, "\n  \"lag_records\": 0")
	}
}

func (w world) capture(db *servers.Database, config map[string]string) {
	host, port, err := net.SplitHostPort(db.Address)
	w.ok(err)
	maps.Copy(config, map[string]string{
		"connector.class": "postgres-cdc", "database.hostname": host, "database.port": port, "database.dbname": db.Name,
		"database.user": db.User, "database.password": servers.DatabasePassword, "topic.prefix": "shop",
	})
	text, err := json.Marshal(map[string]any{"name": db.Name, "config": config})
	w.ok(err)
	file := filepath.Join(w.TempDir(), "connector.json")
	w.ok(os.WriteFile(file, text, 0o600))
	w.has(w.run("connect create "+file), "exit: <nil>")
}

// Goal: an application reads only the schemas that its owner may, and a missing ACL drops no message. Method: a record has the schema of
// another topic, and its type skips failed messages.
func TestSchemasNeedACLs(t *testing.T) {
	t.Parallel()
	const password = "a long enough password"
	keys := harness.NewKeys(t)
	node := harness.StartServer(t, t.TempDir(), keys.Options()...)
	admin := as(t, node, keys, "admin", keys.Admin)
	admin.createTopics("a.in")
	admin.ok(admin.client.SetPassword(admin.ctx, "ann", password))
	admin.allow("ann", access.Topic, "a", access.Read, access.Write, access.Alter)
	admin.allow("ann", access.Group, "a", access.Read)
	registry := schemas.New(node.HTTP(), schemas.Options{TLS: keys.TLS(), User: "admin", Password: keys.Admin})
	defer registry.Close()
	v, err := registry.Register(admin.ctx, "other-value", schema.Schema{Type: schema.Avro, Text: `"long"`})
	admin.ok(err)

	ann, r := as(t, node, keys, "ann", password), rawworker.Registration("a", "v1")
	r.Types[0].OnError = apiv1.WorkerErrorPolicy_WORKER_ERROR_POLICY_SKIP
	ann.connect(r).Serve(func(b *apiv1.WorkBatch) *apiv1.WorkResult {
		if len(b.Details) == 0 {
			return &apiv1.WorkResult{BatchId: b.Id, States: b.States, Stops: []*apiv1.WorkStop{{Error: "not JSON", NeedsJson: true}}}
		}
		return &apiv1.WorkResult{BatchId: b.Id, States: [][]byte{b.Details[0].Json}}
	})
	const fortyTwo = 42 << 1
	admin.produce("a.in", "x="+string([]byte{0, 0, 0, 0, byte(v.ID), fortyTwo}))
	ann.state("a", app.Failed, "SchemaUnavailable", "may not describe")
	admin.allow("ann", access.Topic, "other", access.Describe)
	ann.ok(ann.client.ResumeApp(ann.ctx, "a"))
	ann.counts("a", "x=42")
}

// Goal: a node that would ignore the options of an input refuses them, and defines nothing. Method: the binary of 0.3.0.
func TestReleasedNodeRefusesOptions(t *testing.T) {
	t.Parallel()
	const anyPort = "127.0.0.1:0"
	node, err := harness.TryProgram(t, exec.Command(harness.EarlierBinary(t, "6a023fc3"), "server", "--data", t.TempDir(),
		"--kafka-listen", anyPort, "--grpc-listen", anyPort, "--nats-listen", anyPort, "--http-listen", anyPort))
	if err != nil {
		t.Fatal(err)
	}
	w := at(t, node)
	out, _ := harness.CurrentPython().Command(t, "testdata/orders.py", w.node.GRPC(), "orders").CombinedOutput() // it exits with an error
	w.has(string(out), "is too old for methods, Input and Output")
	_, err = w.client.DescribeApp(w.ctx, "orders", false)
	w.fails(err, fault.UnknownApp)
}
