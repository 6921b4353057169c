package mysql

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/capturing"
	"github.com/millstream-io/millstream/tests/harness"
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

func newRewinding(t *testing.T, db *servers.Database) rewinding {
	db.Exec(t, orders)
	r := rewinding{capturing.NewTopics(t, Source(), connecttest.Task(t, Source(), settings(db, nil))), t, db}
	r.Expect(firstOrder)
	return r
}

// restart kills the server, and runs a shell command in its folder before it starts again.
func (r rewinding) restart(command string) {
	r.Stop()
	r.db.Exec(r.t, "FLUSH ENGINE LOGS")
	r.db.Stop()
	r.db.Run(r.t, "sh", "-c", command)
	r.db.Again(r.t)
}

func (r rewinding) insert(id int) {
	r.t.Helper()
	r.db.Exec(r.t, fmt.Sprintf("INSERT INTO orders VALUES (%d, '')", id))
	r.Expect(fmt.Sprintf(`orders {"id":%d} c {"id":%[1]d,"note":""}`, id))
}

// Goal: the task fails if the server went back and its log has passed the offset again.
// Method: the data directory is copied and put back. A transaction of the same size takes the GTID and the place of the lost one.
func TestRewind(t *testing.T) {
	r := newRewinding(t, servers.MariaDB(t))
	r.restart("rm -rf saved && cp -a data saved")
	r.insert(2)
	lost := time.Now().Unix()
	r.restart("rm -rf data && mv saved data")
	harness.Await(t, time.Minute, func() bool { return time.Now().Unix() > lost }, "the next second, which is the unit of MariaDB's log")
	r.db.Exec(t, "INSERT INTO orders VALUES (3, ''); INSERT INTO orders VALUES (4, '')")
	for range 2 {
		err := r.Until(func() bool { return len(r.Records) > 2 })
		if !errors.Is(err, connect.ErrFatal) || !strings.Contains(err.Error(), "no longer has the transaction") {
			t.Fatalf("want a fatal error about the lost transaction: %v", err)
		}
	}
}

// Goal: neither a crash nor a purge of what was read is taken for a rewind.
// Method: the server is killed after a snapshot, a change, DDL, and a part of a transaction; the last transaction's file is purged.
func TestCrashIsNoRewind(t *testing.T) {
	r := newRewinding(t, servers.MariaDB(t))
	r.restart("true")
	r.insert(2)
	r.restart("true")
	at := r.Positions["log"].At[0]
	r.db.Exec(t, "CREATE VIEW seen AS SELECT 1")
	r.Must(func() bool { return r.Positions["log"].At[0] > at })
	r.restart("true")
	const digits = "(SELECT 0 n UNION SELECT 1 UNION SELECT 2 UNION SELECT 3 UNION SELECT 4 UNION SELECT 5 UNION SELECT 6 UNION SELECT 7)"
	r.db.Exec(t, fmt.Sprintf("INSERT INTO orders SELECT 100 + a.n + 8*b.n + 64*c.n + 512*d.n, REPEAT('x', 2000) "+
		"FROM %s a, %[1]s b, %[1]s c, %[1]s d", digits))
	r.Take(1000, capturing.Any)
	r.Ack()
	r.restart("true")
	r.Next(4096)
	r.insert(3)
	s := r.db.Session(t)
	var newest string
	harness.Await(t, time.Minute, func() bool {
		files := s.Rows(t, "FLUSH BINARY LOGS; SHOW BINARY LOGS")
		newest = files[len(files)-1][0]
		r.Must(func() bool {
			note := r.Positions["log"].Note
			return !strings.HasPrefix(note, byFile) || strings.HasSuffix(note, newest)
		})
		return len(s.Rows(t, "PURGE BINARY LOGS TO '"+newest+"'; SHOW BINARY LOGS")) <= 2
	}, "the log to be purged")
	r.Stop()
	r.insert(4)
}
