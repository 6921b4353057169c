//go:build integration

package connect

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/twmb/franz-go/pkg/kadm"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/mongoserver"
)

// stopAt stops a source once it has an offset for where, and returns that.
func (w *world) stopAt(name, where string) (at, note string) {
	read := func() bool {
		var all report.Offsets
		succeed(w.t, json.Unmarshal(w.connect("offsets", name, "--output", "json"), &all))
		for _, o := range all.Offsets {
			if o.Partition["where"] == where {
				at, _ = o.Offset["at"].(string)
				note, _ = o.Offset["note"].(string)
			}
		}
		return at != ""
	}
	await(w.t, read, "an offset of %s", where)
	w.connect("stop", name)
	w.call("PATCH", "/connectors/"+name+"/offsets", offsetOf(where, "invalid", "")) // it waits for the tasks to stop
	read()
	return at, note
}

func offsetOf(where, at, note string) report.Offsets {
	return report.Offsets{Offsets: []report.Offset{
		{Partition: map[string]any{"where": where}, Offset: map[string]any{"at": at, "note": note}},
	}}
}

// setOffset expects an error with a text, or success if that is "".
func (w *world) setOffset(name string, to report.Offsets, rejection string) {
	w.t.Helper()
	status, said := w.call("PATCH", "/connectors/"+name+"/offsets", to)
	if (status == http.StatusOK) != (rejection == "") || !bytes.Contains(said, []byte(rejection)) {
		w.t.Fatalf("%v: %d %s", to, status, said)
	}
}

// Goal: an edit that sql-source would ignore is rejected, and the remedy brings exactly the lost rows.
// Method: the topic loses the second of three rows.
func TestHistoryOfEditedRowOffset(t *testing.T) {
	w, db := newBackedUpWorld(t, harness.Binary(t)), servers.Postgres(t)
	db.Exec(t, "CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t VALUES (0)")
	w.create(t, settings{"name": "in", "connector.class": "sql-source", "connection.url": db.URL()}.
		with("table.whitelist=t topic.prefix=q transforms=n transforms.n.type=ExtractField$Value transforms.n.field=n"))
	w.records(t, "qt", 1)
	goBack := restoreTopic.save(w, "qt")
	db.Exec(t, "INSERT INTO t VALUES (1)")
	w.records(t, "qt", 2)
	at, note := w.stopAt("in", "t")
	goBack()
	w.admin = kadm.NewClient(w.client(t))
	db.Exec(t, "INSERT INTO t VALUES (2)")
	w.setOffset("in", offsetOf("t", "1", note), "last row to keep")
	w.setOffset("in", offsetOf("t", "1", ""), "last row to keep")
	w.setOffset("in", offsetOf("t", at, `{"n":"0"}`), "")
	if _, said := w.call("PATCH", "/connectors/in/offsets", offsetOf("T", at, note)); !bytes.Contains(said, []byte("had none")) {
		t.Errorf("a misspelled table: %s", said)
	}
	w.connect("resume", "in")
	exactlyOnce(t, 3, func() []int { return w.numbers(t, "qt", 3) })
}

// Goal: mysql-cdc goes back only if both parts of its offset do. Method: mix the offsets from before and after a row.
func TestHistoryOfEditedBinlogOffset(t *testing.T) {
	w := newBackedUpWorld(t, harness.Binary(t))
	p := w.newPipeline(t, mariadb, servers.MariaDB(t))
	name, topic := p.source["name"], p.to.Name+"."+p.space+".t"
	p.from.Exec(t, plainTable)
	w.create(t, p.source)
	var at, note [3]string
	for n := range at {
		w.connect("resume", name)
		p.from.Exec(t, fmt.Sprintf("INSERT INTO t VALUES (%d, 'x')", n))
		w.records(t, topic, n+1)
		at[n], note[n] = w.stopAt(name, "log")
	}
	w.setOffset(name, offsetOf("log", "1", note[2]), "change both")
	w.setOffset(name, offsetOf("log", at[2], note[0]), "change both")
	w.setOffset(name, offsetOf("table/"+p.space+"/t/1", "1", ""), "connect snapshot")
	w.setOffset(name, offsetOf("log", at[1], note[1]), "")
	w.connect("resume", name)
	w.records(t, topic, 4)
}

// Goal: mongodb-source warns after a restore, and rejects an edit that it would ignore; both remedies read again.
// Method: one document before the backup, and one after it.
func TestHistoryOfEditedTokenOffset(t *testing.T) {
	w, db := newBackedUpWorld(t, harness.Binary(t)), mongoserver.New(t)
	topic := db.Name() + ".c"
	add := func(n int) {
		_, err := db.Collection("c").InsertOne(t.Context(), bson.M{"_id": n})
		succeed(t, err)
	}
	add(0)
	w.create(t, settings{"name": "in", "connector.class": "mongodb-source", "connection.uri": db.URI, "database": db.Name()})
	w.records(t, topic, 1)
	savedAt, savedNote := w.stopAt("in", db.Name())
	restoreData.save(w, "")()
	w.admin = kadm.NewClient(w.client(t))
	add(1)
	w.connect("resume", "in")
	w.awaitSaying("in", "restored or recovered")
	w.records(t, topic, 2)
	at, note := w.stopAt("in", db.Name())
	w.setOffset("in", offsetOf(db.Name(), savedAt, note), "connect snapshot")
	w.setOffset("in", offsetOf(db.Name(), at, ""), "connect snapshot")
	w.setOffset("in", offsetOf(db.Name(), savedAt, savedNote), "")
	before := w.count(topic)
	w.connect("resume", "in")
	w.records(t, topic, before+1)
	w.connect("snapshot", "in", topic, "--truncate")
	w.records(t, topic, before+4)
}

// Goal: postgres-cdc without a snapshot warns if it begins on a used slot, until a snapshot. Method: it is younger than the backup.
func TestHistoryOfAdvancedSlot(t *testing.T) {
	w := newBackedUpWorld(t, harness.Binary(t))
	p := w.newPipeline(t, postgres, servers.Postgres(t))
	p.source = p.source.with("snapshot.mode=never")
	p.from.Exec(t, plainTable)
	goBack := restoreData.save(w, "")
	p.begin()
	w.stopAt(p.source["name"], "log")
	w.connect("resume", p.source["name"])
	p.from.Exec(t, "INSERT INTO t VALUES (0, 'x')")
	p.awaitEqual("t")
	w.awaitQuiet(p.source)
	goBack()
	w.create(t, p.source)
	p.awaitTrouble("existing slot")
	w.node.Stop()
	w.start()
	p.awaitTrouble("existing slot")
	p.snapshot(report.Snapshot{Table: "t"})
	w.admin = kadm.NewClient(w.client(t))
	w.records(t, p.to.Name+".public.t", 1)
	w.awaitQuiet(p.source)
}

func (w *world) awaitQuiet(connector settings) {
	w.t.Helper()
	await(w.t, func() bool { return w.trouble(connector) == nil }, "%s to have no warning", connector["name"])
}

// Goal: redis-source warns of a group that is ahead without its marks, also after a restart, until the remedy brings the entries.
// Method: it is younger than a backup, or a copy from 0.3.0 is put back. A plain upgrade is the negative control.
func TestHistoryOfAdvancedGroup(t *testing.T) {
	t.Run("restore", func(t *testing.T) {
		s := newRedisStream(t, harness.Binary(t))
		goBack := restoreData.save(s.world, "")
		s.create(t, s.source)
		s.add()
		s.awaitQuiet(s.source)
		goBack()
		s.create(t, s.source)
		s.repair("0-0")
	})
	harness.SinceRelease(t, "0.3.0", func(t *testing.T, r harness.Release) {
		for _, older := range []bool{false, true} {
			s := newRedisStream(t, harness.EarlierBinary(t, r.Commit))
			s.create(t, s.source)
			s.add()
			putBack := s.copyOf(s.data())
			if s.add(); older {
				putBack()
			} else {
				s.node.Stop()
			}
			s.binary = harness.Binary(t)
			if s.start(); older {
				s.repair("10-0")
			}
			s.add()
			s.awaitQuiet(s.source)
		}
	})
}

// Goal: a first offset is accepted, and the response says that it moves nothing. Method: a redis-source that has read nothing.
func TestHistoryOfFirstRemoteOffset(t *testing.T) {
	s := newRedisStream(t, harness.Binary(t))
	s.create(t, s.source)
	s.connect("stop", "in")
	status, said := s.call("PATCH", "/connectors/in/offsets", offsetOf("task-0", "1.5", ""))
	if status != http.StatusOK || !bytes.Contains(said, []byte("does not move the source")) {
		t.Errorf("%d %s", status, said)
	}
}

type redisStream struct {
	*world
	redis  redigo.Conn
	source settings
	added  int
}

func newRedisStream(t *testing.T, binary string) *redisStream {
	address := servers.SharedRedis(t).Address
	redis, err := redigo.Dial("tcp", address)
	succeed(t, err)
	t.Cleanup(func() { _ = redis.Close() })
	return &redisStream{world: newBackedUpWorld(t, binary), redis: redis, source: settings{
		"name": "in", "connector.class": "redis-source", "url": "redis://" + address, "streams": t.TempDir(), "topic": "entries",
		"value.field": "n",
	}}
}

// add returns when ten more entries are acknowledged.
func (s *redisStream) add() {
	for range 10 {
		_, err := s.redis.Do("XADD", s.source["streams"], s.added+1, "n", s.added)
		succeed(s.t, err)
		s.added++
	}
	await(s.t, func() bool {
		groups, _ := s.redis.Do("XINFO", "GROUPS", s.source["streams"])
		pending, err := redigo.Values(s.redis.Do("XPENDING", s.source["streams"], "connect-in", "-", "+", 1))
		return strings.Contains(fmt.Sprintf("%s", groups), fmt.Sprintf(" %d-0", s.added)) && err == nil && len(pending) == 0
	}, "the acknowledgements")
}

func (s *redisStream) repair(id string) {
	remedy := fmt.Sprintf(`XGROUP SETID %q "connect-in" %s`, s.source["streams"], id)
	s.awaitSaying("in", remedy)
	s.add()
	s.node.Kill()
	s.start()
	s.awaitSaying("in", remedy)
	s.stopAt("in", "task-0")
	s.setOffset("in", offsetOf("task-0", "1.1", ""), "XGROUP SETID")
	_, err := s.redis.Do("XGROUP", "SETID", s.source["streams"], "connect-in", id)
	succeed(s.t, err)
	s.connect("resume", "in")
	s.admin = kadm.NewClient(s.client(s.t))
	atLeastOnce(s.t, s.added, func() []int { return s.numbers(s.t, "entries", s.added) })
	s.awaitQuiet(s.source)
}

// Goal: the remedy for a query's lost state works, and ends that loss. Method: a view's node goes back to an older copy.
func TestHistoryOfQueryState(t *testing.T) {
	w := newBackedUpWorld(t, harness.Binary(t))
	run := func(text string) string { return string(w.command("sql", "-e", text, "--http", w.http)) }
	const view = "CREATE MATERIALIZED VIEW mv AS SELECT k, count(*) + 4000 AS c FROM s GROUP BY k; FLUSH;"
	run("CREATE STREAM s (k INT) WITH (kafka_topic='s', value_format='json', partitions=1); INSERT INTO s VALUES (1);" + view)
	olderCopy.save(w, "")()
	losses := func() string { return string(w.command("cluster", "losses", "--addr", w.node.GRPC())) }
	await(t, func() bool { return strings.Contains(losses(), "drop its view") }, "the remedy")
	if said := losses(); strings.Contains(said, "app reset sql-") {
		t.Error(said)
	}
	if said := run("DROP MATERIALIZED VIEW mv;" + view + "SELECT * FROM mv;"); !strings.Contains(said, "4001") {
		t.Error(said)
	}
	await(t, func() bool { return !strings.Contains(losses(), "drop its view") }, "the end of the loss")
}
