package redis

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

// world is the server, emptied.
type world struct {
	*servers.Redis
	t    *testing.T
	conn redigo.Conn
}

func newWorld(t *testing.T) world {
	w := world{Redis: servers.SharedRedis(t), t: t}
	var err error
	if w.conn, err = redigo.Dial("tcp", w.Address); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = w.conn.Close() })
	w.do("FLUSHALL")
	return w
}

func (w world) do(name string, args ...any) any {
	w.t.Helper()
	reply, err := w.conn.Do(name, args...)
	if err != nil {
		w.t.Fatal(err)
	}
	return reply
}

func (w world) says(want, name string, args ...any) {
	w.t.Helper()
	reply := w.do(name, args...)
	if n, ok := reply.(int64); ok {
		reply = fmt.Sprint(n)
	}
	if got := fmt.Sprintf("%s", reply); got != want {
		w.t.Fatalf("%s %v gives %s, want %s", name, args, got, want)
	}
}

func (w world) task(p connect.Plugin, c connect.Config) connect.Task {
	c["url"] = "redis://" + w.Address
	return connecttest.Task(w.t, p, c)
}

func (w world) pending() any { return element(w.do("XPENDING", "s", "connect-test"), 0) }

// Goal: what is not acknowledged comes again, also from a task that is no more; a preview and Forget leave nothing behind.
// Method: two tasks read and die; one takes over.
func TestPendingEntriesComeFirst(t *testing.T) {
	w := newWorld(t)
	for i := 1; i <= 5; i++ {
		w.do("XADD", "s", i, "n", i)
	}
	task := w.task(Source(), connect.Config{"streams": "s,quiet", "topic": "t", "value.field": "n", "batch.size": "2"})
	preview := task
	preview.Preview = true
	connecttest.Pairs(t, connecttest.Read(t, Source(), preview, nil).Next(3), "=1", "=2", "=3")
	w.says("[]", "XINFO", "GROUPS", "s")
	w.says("0", "EXISTS", "quiet")

	task.Count = 2
	first := connecttest.Read(t, Source(), task, nil)
	connecttest.Pairs(t, first.Next(1), "=1")
	first.Ack()
	task.Number = 1
	connecttest.Pairs(t, connecttest.Read(t, Source(), task, nil).Next(2), "=3", "=4")
	w.do("XDEL", "s", 3)

	task.Number, task.Count = 0, 1
	heir := connecttest.Read(t, Source(), task, first.Positions)
	connecttest.Pairs(t, heir.Next(3), "=2", "=4", "=5")
	if w.pending() != int64(4) || heir.Source.(connect.Measurer).Figures()["missed_records"] != 1 {
		t.Fatalf("%v are pending; %v", w.pending(), heir.Source.(connect.Measurer).Figures())
	}
	if heir.Ack(); w.pending() != int64(0) {
		t.Fatalf("%v are pending", w.pending())
	}
	w.do("DEL", "quiet")
	if err := Source().Forget(t.Context(), task); err != nil {
		t.Fatal(err)
	}
	w.says("[]", "XINFO", "GROUPS", "s")
}

// Goal: an entry that a replaced task attempt takes late is not left pending for ever; fields become JSON, and binary ones a bad
// record.
// Method: the test is that task attempt.
func TestIdleEntriesAreClaimed(t *testing.T) {
	w := newWorld(t)
	task := w.task(Source(), connect.Config{"streams": "s", "topic": "t", "key.field": "id", "claim.idle.ms": "100"})
	r := connecttest.Read(t, Source(), task, nil)
	w.do("XADD", "s", "*", "id", "7", "say", "old", "say", `"é"`)
	w.do("XADD", "s", "*", "raw", "\xff")
	w.do("XREADGROUP", "GROUP", "connect-test", "task-0", "STREAMS", "s", ">")
	got := r.Next(2)
	connecttest.Pairs(t, got[:1], `7={"id":"7","say":"\"é\""}`)
	if got[0].Bad != nil || got[1].Bad == nil || time.Since(got[0].Time).Abs() > time.Hour {
		t.Fatal(got)
	}
}

// Goal: latest counts once for a stream, so a group that Redis has lost skips nothing. Method: Redis forgets all between two task
// attempts, and the second has one more stream.
func TestLostGroupSkipsNothing(t *testing.T) {
	w := newWorld(t)
	c := connect.Config{"streams": "s", "topic": "t", "value.field": "n", "start": "latest"}
	w.do("XADD", "s", "*", "n", "old")
	first := connecttest.Read(t, Source(), w.task(Source(), c), nil)
	w.do("XADD", "s", "*", "n", 1)
	connecttest.Pairs(t, first.Next(1), "=1")
	first.Ack()

	w.do("FLUSHALL")
	w.do("XADD", "s", "*", "n", 2)
	w.do("XADD", "more", "*", "n", "old")
	c["streams"] = "s,more"
	second := connecttest.Read(t, Source(), w.task(Source(), c), first.Positions)
	w.do("XADD", "s", "*", "n", 3)
	connecttest.Pairs(t, second.Next(1), "=2")
}

// Goal: records go through a stream as they are, and a key of another type costs only its record.
// Method: the source reads what the sink wrote.
func TestThroughAStream(t *testing.T) {
	w := newWorld(t)
	w.do("SET", "taken", "x")
	batch := connecttest.Batch("s", 0, "a=\x00\r\n\xff", "b=refused", "c", "=")
	batch[0].Headers, batch[1].Topic = []record.Header{{Key: "value", Value: []byte("h")}}, "taken"
	batch[0].Digest = "d"
	connecttest.Write(t, Sink(), w.task(Sink(), connect.Config{"stream.maxlen": "1000", "include.digest": "true"})).Put(batch, 1)
	task := w.task(Source(), connect.Config{"streams": "s", "topic": "t", "key.field": "key", "value.field": "value"})
	got := connecttest.Read(t, Source(), task, nil).Next(3)
	connecttest.Pairs(t, got, "a=\x00\r\n\xff", "c", "=")
	if headers := fmt.Sprintf("%s", got[0].Headers[2:]); headers != "[{place s/0/0} {value h} {digest d}]" {
		t.Fatal(headers)
	}
}

// Goal: strings and hashes follow rows, tombstones and change envelopes.
// Method: one batch of each kind of value for both.
func TestTablesFollowChanges(t *testing.T) {
	w := newWorld(t)
	batch := connecttest.Batch("t", 0,
		`1={"a":1,"b":"x","long":"kept"}`, `1={"op":"u","after":{"a":2,"b":null,"long":"__debezium_unavailable_value"}}`,
		`2={"a":1}`, `2`, `3={"a":1}`, `3={"op":"d","before":{"a":1}}`,
		`={"a":1}`, `4=text`, `5={"op":"t","source":{}}`, `6={ "op": "+", "n": null }`)
	w.do("SET", "t:6", "x")
	connecttest.Write(t, Sink(), w.task(Sink(), connect.Config{"redis.type": "hash", "ttl.ms": "1h"})).Put(batch, 6, 7, 8, 9)
	w.says("-1", "TTL", "t:6")
	w.says("[a 2 long kept]", "HGETALL", "t:1")
	w.says("0", "EXISTS", "t:2", "t:3")

	batch[1] = connecttest.Batch("t", 1, `1={"op":"u","after":{"a":2}}`)[0]
	task := w.task(Sink(), connect.Config{"redis.type": "string", "redis.key": "s/${key}", "ttl.ms": "1h"})
	connecttest.Write(t, Sink(), task).Put(batch, 6, 8)
	w.says(`[{"a":2} text { "op": "+", "n": null }]`, "MGET", "s/1", "s/4", "s/6")
	w.says("0", "EXISTS", "s/2", "s/3")
	w.says("1", "PERSIST", "s/1")
}

// Goal: Check names the setting to look at, over TLS and with authentication.
// Method: one fault at a time.
func TestCheck(t *testing.T) {
	w := newWorld(t)
	w.do("SET", "text", "x")
	listener := w.Secured
	for key, fault := range map[string]connect.Config{
		"": {}, "password": {"password": "wrong-one"}, "url": {"tls.ca": ""}, "streams": {"streams": "text"}, "database": {"database": "99"},
		"tls.ca": {"url": "redis://" + w.Address},
	} {
		c := connect.Config{
			"url": "rediss://" + listener.Address, "tls.ca": listener.CA, "username": listener.User, "password": listener.Password,
			"streams": "s", "topic": "t",
		}
		maps.Copy(c, fault)
		connecttest.Blames(t, Source(), c, key)
	}
	connecttest.Blames(t, Sink(), connect.Config{"url": "redis://" + w.Address, "username": "nobody"}, "password")
	connecttest.Blames(t, Sink(), connect.Config{"url": "redis://" + w.Address, "redis.key": "${nothing}"}, "redis.key")
}

// Goal: the guard passes every sound reply however it is cut, and none that would exhaust memory or the stack.
// Method: seeded random replies in random pieces; endless ones as the negative control.
func TestGuard(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	var reply func(depth int) string
	reply = func(depth int) string {
		n := random.IntN(4)
		if depth == 0 || random.IntN(3) == 0 {
			return []string{"+OK\r\n", "$-1\r\n", "*-1\r\n", "$0\r\n\r\n", "$14\r\n*99999999999\r\n\r\n"}[random.IntN(5)]
		}
		text := fmt.Sprintf("*%d\r\n", n)
		for range n {
			text += reply(depth - 1)
		}
		return text
	}
	for range 500 {
		var g boundedConn
		text := reply(5) + reply(5)
		for piece := range slices.Chunk([]byte(text), 1+random.IntN(9)) {
			if !g.scan(piece) {
				t.Fatalf("%q is refused", text)
			}
		}
	}
	for _, text := range []string{"*99999999999\r\n", "$999999999\r\n", strings.Repeat("*1\r\n", 99), strings.Repeat("+", 1<<17)} {
		if new(boundedConn).scan([]byte(text)) {
			t.Errorf("%.20q passes", text)
		}
	}
}

// Goal: entries that are trimmed before they are read are a warning, and those that were read are none.
// Method: a task attempt after each of three trims.
func TestTrimmedEntries(t *testing.T) {
	w := newWorld(t)
	task := w.task(Source(), connect.Config{"streams": "s", "topic": "t", "value.field": "v"})
	w.do("XADD", "s", "*", "v", "read")
	first := connecttest.Read(t, Source(), task, nil)
	first.Next(1)
	first.Ack()
	for _, v := range []string{"a", "b", "c"} {
		w.do("XADD", "s", "*", "v", v)
	}
	for missed, kept := range []int{3, 2} {
		w.do("XTRIM", "s", "MAXLEN", kept)
		s := connecttest.Read(t, Source(), task, first.Positions).Source.(*source)
		if got := s.Warnings(); len(got) != missed || s.Figures()["missed_records"] != int64(missed) {
			t.Errorf("with %d entries: %v, %v", kept, got, s.Figures())
		}
	}
	connecttest.Read(t, Source(), task, first.Positions).Next(2)
	w.do("XTRIM", "s", "MAXLEN", 1)
	w.do("XADD", "s", "MAXLEN", 2, "*", "v", "d")
	if got := connecttest.Read(t, Source(), task, first.Positions).Source.(*source).Warnings(); got != nil {
		t.Errorf("an old loss is told again: %v", got)
	}
}

// Goal: a source whose offsets have gone back waits, and both remedies work; a crash is no alarm, and a new reader only warns.
// Method: task attempts start from the same offsets, before and after the next entry is acknowledged.
func TestOlderOffsetsWait(t *testing.T) {
	for _, c := range []struct {
		group          string
		tasks, streams int
	}{{"", 1, 1}, {"shared", 1, 1}, {"", 3, 1}, {"", 1, 300}} {
		w, streams := newWorld(t), "s"
		for i := range c.streams {
			streams += fmt.Sprint(",a", i)
			w.do("XADD", fmt.Sprint("a", i), 1, "n", 1)
		}
		task := w.task(Source(), connect.Config{"streams": streams, "topic": "t", "value.field": "n", "group": c.group})
		task.Number, task.Count = c.tasks-1, c.tasks
		w.do("XADD", "s", 9, "n", 9)
		w.do("XADD", "s", 10, "n", 10)
		first := connecttest.Read(t, Source(), task, nil)
		first.Next(c.streams + 1)
		first.Ack()
		readAndGoBack := func() (skip []string) {
			second := connecttest.Read(t, Source(), task, maps.Clone(first.Positions))
			connecttest.Pairs(t, second.Next(1), "=10")
			second.Ack()
			connecttest.Read(t, Source(), task, second.Positions)
			older := Source().Source(task)
			defer func() { _ = older.Close() }()
			err := older.Open(t.Context(), connect.Resume{Positions: first.Positions})
			if !strings.Contains(fmt.Sprint(err), "XGROUP SETID") {
				t.Fatal(c, err)
			}
			return strings.Fields(strings.ReplaceAll(strings.Split(err.Error(), "`")[3], `"`, ""))
		}
		readAndGoBack()
		w.do("XGROUP", "SETID", "s", group(task), "9-0")
		skip := readAndGoBack()
		other := task
		other.Connector = "other"
		if got := connecttest.Read(t, Source(), other, nil).Source.(*source).Warnings(); (got != nil) != (c.group != "") {
			t.Error(c, got)
		}
		w.do(skip[0], redigo.Args{}.AddFlat(skip[1:])...)
		connecttest.Read(t, Source(), task, first.Positions)
	}
}

// Goal: marks keep their format and do not pile up, and a source warns if it cannot write or judge them.
// Method: a named group is read, read again without offsets, and read without the permission.
func TestMarks(t *testing.T) {
	w := newWorld(t)
	task := w.task(Source(), connect.Config{"streams": "s", "topic": "t", "group": "g"})
	read := func(from int) string {
		r := connecttest.Read(t, Source(), task, nil)
		for id := from; id < from+12; id++ {
			w.do("XADD", "s", id, "n", 1)
			r.Next(1)
			r.Ack()
		}
		return strings.Join(r.Source.(*source).Warnings(), "\n")
	}
	got, consumers := read(1), list(w.do("XINFO", "CONSUMERS", "s", "g"))
	if got != "" || len(consumers) != 3 || !strings.HasSuffix(fmt.Sprintf("%s", element(consumers[1], 1)), ".0000000000000012:12-0") {
		t.Errorf("%s, %s", got, consumers)
	}
	if got := read(20); !strings.Contains(got, "no offset of that") {
		t.Error(got)
	}
	w.do("ACL", "SETUSER", "default", "-xgroup", "+xgroup|create", "+xgroup|delconsumer")
	defer w.do("ACL", "SETUSER", "default", "+@all")
	if got := read(40); !strings.Contains(got, "CREATECONSUMER") {
		t.Error(got)
	}
}

// Goal: only a sink whose entries have a place warns of a missing digest. Method: each type.
func TestSinkWarnsWithoutDigest(t *testing.T) {
	for kind, warns := range map[string]bool{"": true, "stream": true, "hash": false, "string": false} {
		if got := Sink().Warn(connect.Config{"redis.type": kind}); (got != nil) != warns {
			t.Errorf("redis.type %q: %v", kind, got)
		}
	}
}

// Goal: a Redis that went back skips nothing, since the group goes back with its stream. Method: a dump is restored, and the ID of the lost
// entry is used again.
func TestRestoredStreamSkipsNothing(t *testing.T) {
	w := newWorld(t)
	task := w.task(Source(), connect.Config{"streams": "s", "topic": "t", "value.field": "n"})
	r := connecttest.Read(t, Source(), task, nil)
	add := func(id int, value string) {
		w.do("XADD", "s", id, "n", value)
		connecttest.Pairs(t, r.Next(1), "="+value)
		r.Ack()
	}
	add(1, "kept")
	dump := w.do("DUMP", "s")
	add(2, "lost")
	w.do("RESTORE", "s", 0, dump, "REPLACE")
	r = connecttest.Read(t, Source(), task, r.Positions)
	add(2, "new")
}
