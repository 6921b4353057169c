package smoke

import (
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/millstream-io/millstream/tests/workers/rawworker"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Goal: a materialized view follows inserts and updates. Method: sums by city, before and after an account moves.
func TestMaterializedView(t *testing.T) {
	n := startNode(t)
	n.sql("CREATE TABLE accounts (id int PRIMARY KEY, city text, balance bigint)")
	n.sql("INSERT INTO accounts VALUES (1, 'Oslo', 10), (2, 'Oslo', 5), (3, 'Lima', 7)")
	n.sql("CREATE MATERIALIZED VIEW by_city AS SELECT city, sum(balance) FROM accounts GROUP BY city")
	n.awaitRows("SELECT * FROM by_city ORDER BY city", "[[Lima 7] [Oslo 15]]")
	n.sql("INSERT INTO accounts VALUES (2, 'Lima', 6)")
	n.awaitRows("SELECT * FROM by_city ORDER BY city", "[[Lima 13] [Oslo 10]]")
}

// Goal: a source connector brings its input to a topic, in order. Method: a file of three lines.
func TestConnector(t *testing.T) {
	files := t.TempDir()
	n := startNode(t, "--connect-files", files)
	n.ok(os.WriteFile(filepath.Join(files, "access.log"), []byte("one\ntwo\nthree\n"), 0o600))
	n.createTopic("access")
	n.request(http.MethodPost, "/connectors", "application/json",
		`{"name": "access-log", "config": {"connector.class": "file-source", "file": "access.log", "topic": "access"}}`)
	n.equal("the topic", n.consume("access", 3), "one two three")
}

// Goal: a virtual actor keeps its own state from one call to the next, and what it emits reaches a topic. Method: a worker whose
// actors reply with the number of their messages.
func TestVirtualActor(t *testing.T) {
	n := startNode(t)
	n.createTopic("tally.in")
	n.createTopic("totals")
	worker, err := rawworker.Connect(n.ctx, n.GRPC(), rawworker.Registration("tally", "v1"))
	n.ok(err)
	ended := worker.Serve(rawworker.Count)
	t.Cleanup(func() {
		worker.Kill()
		t.Logf("the worker has ended: %v", <-ended)
	})
	for _, c := range []struct{ id, message, reply string }{{"ada", "hello", "1"}, {"bob", "hello", "1"}, {"ada", "emit totals", "2"}} {
		to := call.Address{App: "tally", Type: "counter", ID: c.id}
		reply, err := n.client.CallActor(n.ctx, call.Request{To: to, Message: []byte(c.message)})
		n.ok(err)
		n.equal("the reply of "+c.id, string(reply), c.reply)
	}
	n.equal("the emitted record", n.consume("totals", 1), "2")
}
