package postgres

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/capturing"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// rewinding is a connector for the table orders, whose server crashes or goes back.
type rewinding struct {
	*capturing.Topics
	t  *testing.T
	db *servers.Database
}

const (
	otherWrites = "INSERT INTO other SELECT generate_series(1, 2000)"
	manyOrders  = "INSERT INTO orders SELECT generate_series(100, 20099)"
)

func newRewinding(t *testing.T, db *servers.Database) rewinding {
	db.Exec(t, orders+"CREATE TABLE other (n int)")
	t.Cleanup(func() {
		db.Exec(t, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active AND NOT temporary")
	})
	own := connect.Config{"table.include.list": "public.orders", "table.poll.interval.ms": "50"}
	task := connecttest.Task(t, Source(), settings(db, own))
	r := rewinding{capturing.NewTopics(t, Source(), task), t, db}
	r.Expect(firstOrder)
	return r
}

// restart crashes the server, and runs a shell command in its folder before it starts again.
func (r rewinding) restart(command string) {
	r.Stop()
	r.db.Stop()
	r.db.Run(r.t, "sh", "-c", command)
	r.db.Again(r.t)
}

func (r rewinding) crash()   { r.restart("true") }
func (r rewinding) save()    { r.restart("rm -rf saved && cp -a data saved") }
func (r rewinding) restore() { r.restart("rm -rf data && mv saved data") }

func (r rewinding) insert(id int) {
	r.t.Helper()
	r.db.Exec(r.t, fmt.Sprintf("INSERT INTO orders VALUES (%d)", id))
	r.Expect(fmt.Sprintf(`orders {"id":%d} c {"id":%[1]d,"note":null}`, id))
}

func (r rewinding) end() uint64 {
	end, _ := parseLSN(r.db.Rows(r.t, "SELECT pg_current_wal_flush_lsn()")[0][0])
	return end
}

// pass runs statements that yield no record, and waits until the offset is after them.
func (r rewinding) pass(sql string) {
	r.db.Exec(r.t, sql)
	end := r.end()
	r.Must(func() bool { return r.Positions["log"].At[0] >= end })
}

// overtake takes the log past the offset while the connector is stopped.
func (r rewinding) overtake() {
	for r.end() <= r.Positions["log"].At[0] {
		r.db.Exec(r.t, otherWrites)
	}
}

// fails expects the same failure of two task attempts, and that neither has moved the offset.
func (r rewinding) fails(words string) {
	r.t.Helper()
	r.overtake()
	r.db.Exec(r.t, "INSERT INTO orders VALUES (99)")
	at, records := r.Positions["log"], len(r.Records)
	for range 2 {
		err := r.Until(func() bool { return len(r.Records) > records })
		if !errors.Is(err, connect.ErrFatal) || !strings.Contains(err.Error(), words) || r.Positions["log"] != at {
			r.t.Fatalf("want a fatal error with %q at %v: %v at %v", words, at, err, r.Positions["log"])
		}
	}
}

// Goal: the task fails if the server went back with its slot and its log has passed the offset again, unless the topics are unaffected.
// Method: the data directory is copied and put back, with various transactions lost and added.
func TestRewind(t *testing.T) {
	for name, run := range map[string]func(rewinding){
		"a lost transaction": func(r rewinding) {
			r.insert(2)
			r.restore()
			r.fails("no longer has the transaction")
			at := r.Positions["log"]
			at.At = connect.Mark{r.end()} // as a user who accepts the loss
			r.Positions["log"] = at
			r.insert(3)
		},
		"a transaction below the offset": func(r rewinding) {
			r.pass(otherWrites)
			r.restore()
			r.db.Exec(r.t, "INSERT INTO orders VALUES (2)")
			r.fails("did not have when it was read")
		},
		"a partly read transaction": func(r rewinding) {
			r.db.Exec(r.t, manyOrders)
			r.Take(3000, capturing.Any)
			r.Ack()
			r.restore()
			r.fails("no longer has the transaction")
		},
		"only other tables": func(r rewinding) {
			r.pass(otherWrites)
			r.restore()
			r.overtake()
			r.insert(2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRewinding(t, servers.Postgres(t))
			r.insert(50)
			r.save()
			run(r)
		})
	}
}

// Goal: a crash, which also sets the slot back, is not taken for a rewind.
// Method: the server crashes after each kind of thing that moves the offset or changes what the slot sends.
func TestCrashIsNoRewind(t *testing.T) {
	r := newRewinding(t, servers.Postgres(t))
	r.crash() // after a snapshot
	r.insert(2)
	r.crash()
	confirmed := r.db.Rows(t, "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_name = current_database()")
	if slot, _ := parseLSN(confirmed[0][0]); slot >= r.Positions["log"].At[0] {
		t.Fatal("the crash has not set the slot back")
	}
	r.pass(otherWrites + "; COMMIT; CREATE TABLE empty (n int); COMMIT; ANALYZE")
	r.crash()
	r.db.Exec(t, manyOrders)
	r.Take(3000, capturing.Any)
	r.Ack()
	r.crash()
	r.Next(20000)
	r.crash()
	r.insert(3)

	r.Stop() // a table joins the publication, and has a snapshot
	r.db.Exec(t, "CREATE TABLE more (id int PRIMARY KEY); INSERT INTO more VALUES (1)")
	r.Task.Config["table.include.list"] = "public.orders,public.more"
	r.Expect(`more {"id":1} r {"id":1}`)
	r.crash()
	r.db.Exec(t, "INSERT INTO more VALUES (2)")
	r.Expect(`more {"id":2} c {"id":2}`)
	r.Stop() // it leaves, after the last transaction
	r.Task.Config["table.include.list"] = "public.orders"
	r.pass(otherWrites)
	r.crash()
	r.insert(4)
	for id := 5; id < 10; id++ { // the last confirmation races with the next task attempt
		r.Stop()
		r.insert(id)
	}
}
