//go:build node || integration

package postgres_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/internal/tempfile"
	"github.com/millstream-io/millstream/cluster/statements"
)

// stockLines returns rows of the table stock as CSV, of 1 KiB each.
func stockLines(from, to int) string {
	var lines strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&lines, "%01021d,1\n", i)
	}
	return lines.String()
}

func filesOn(t *testing.T, disk tempfile.Disk) int {
	synctest.Wait()
	files, err := os.ReadDir(disk.Dir)
	ok(t, err)
	return len(files)
}

// Goal: a slow COPY FROM holds up nobody, and may take long. Method: in fake time, it sends 6 MiB and then a row every five minutes for an
// hour. Between those another session changes a row and reads it, which must take no time.
func TestSlowCopyFrom(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		const rows, lateRows = 6 << 10, 12
		disk := diskWith(t, 1<<30)
		g := serve(t, engine, postgres.Options{CopyDisk: disk})
		other, loader := g.withStock(), g.connect()
		other.ask("INSERT INTO stock VALUES ('a', 0)", "INSERT 0 1 | I")
		loader.ask("COPY stock FROM STDIN CSV", "CopyInResponse")
		loader.send(messages{copyData(stockLines(0, rows))})
		for i := range lateRows {
			began := time.Now()
			other.ask("UPDATE stock SET n = n + 1; SELECT sum(n) FROM stock", fmt.Sprintf("UPDATE 1 | (sum:20) | [%d] | SELECT 1 | I", i+1))
			equal(t, time.Since(began).Truncate(time.Second), "0s")
			<-time.After(5 * time.Minute)
			ok(t, loader.Conn.SetDeadline(time.Time{}))
			loader.send(messages{copyData(stockLines(rows+i, rows+i+1))})
		}
		equal(t, filesOn(t, disk), "1")
		loader.send(messages{&pgproto3.CopyDone{}})
		loader.expect(fmt.Sprintf("COPY %d | I", rows+lateRows))
		other.ask("SELECT count(*) FROM stock WHERE n = 1", fmt.Sprintf("(count:20) | [%d] | SELECT 1 | I", rows+lateRows))
		equal(t, filesOn(t, disk), "0")
	})
}

// Goal: the spool loses no byte, an error names its line, and a disk without room fails only the load that needs it. Method: files around
// the buffer's size and beyond the disk's, on a disk that works and on one that does not.
func TestSpoolOfCopyFrom(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		small, broken := diskWith(t, 5<<20), diskWith(t, 1<<30)
		broken.Dir = filepath.Join(broken.Dir, "a file")
		ok(t, os.WriteFile(broken.Dir, nil, 0o600))
		c := serve(t, engine, postgres.Options{}).withStock()
		for _, step := range []struct {
			disk       tempfile.Disk
			data, want string
		}{
			{diskWith(t, 0), stockLines(0, 1023), "COPY 1023"},
			{diskWith(t, 0), stockLines(0, 5000), "53100"},
			{broken, stockLines(0, 5000), "58030"},
			{small, stockLines(0, 1024), "COPY 1024"},
			{small, stockLines(0, 5000), "53100"},
			{small, stockLines(3000, 4500) + "x,y\n" + stockLines(0, 1000), "22P02 COPY stock, line 1501, column n"},
			{small, "a,1\n" + stockLines(0, 2500), "COPY 2501"},
		} {
			conn, err := pgx.ConnectConfig(t.Context(), serve(t, engine, postgres.Options{CopyDisk: step.disk}).config())
			ok(t, err)
			tag, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(step.data), "COPY stock FROM STDIN CSV")
			got := tag.String()
			if e, failed := errors.AsType[*pgconn.PgError](err); failed {
				t.Log(e.Message, "; ", e.Hint)
				got = strings.TrimSpace(e.Code + " " + e.Where)
			}
			equal(t, got, step.want)
			equal(t, collect(t, conn, "SELECT 1"), "[[1]]")
			equal(t, filesOn(t, small), "0")
		}
		c.ask("SELECT count(*), sum(item::numeric) FROM stock WHERE item <> 'a'", "(count:20 sum:1700) | [2500 3123750] | SELECT 1 | I")
	})
}

// Goal: rows are written to the table as it is when they have arrived, or not at all. Method: change it before CopyDone.
func TestCopyFromChangedTable(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		g := serve(t, engine, postgres.Options{})
		loader := g.connect()
		other, err := pgx.ConnectConfig(t.Context(), g.config())
		ok(t, err)
		for _, step := range [][3]string{
			{"(id int PRIMARY KEY, n int) WITH (PARTITIONS = 5)", "COPY 2 | I", "[[2]]"},
			{"(id int PRIMARY KEY, n int CHECK (n < 4))", "ERROR 23514 | I", "[[0]]"},
			{"(n int, id int PRIMARY KEY)", "ERROR 40001@6 | I", "[[0]]"},
			{"(id int PRIMARY KEY, n text)", "ERROR 40001@6 | I", "[[0]]"},
		} {
			equal(t, collect(t, other, "CREATE TABLE t (id int PRIMARY KEY, n int) WITH (PARTITIONS = 1)"), "[]")
			loader.ask("COPY t FROM STDIN CSV", "CopyInResponse")
			equal(t, collect(t, other, "DROP TABLE t DELETE TOPIC"), "[]")
			equal(t, collect(t, other, "CREATE TABLE t "+step[0]), "[]")
			loader.send(messages{copyData("1,2\n3,4\n"), &pgproto3.CopyDone{}})
			loader.expect(step[1])
			equal(t, collect(t, other, "SELECT count(*) FROM t"), step[2])
			equal(t, collect(t, other, "DROP TABLE t DELETE TOPIC"), "[]")
		}
	})
}
