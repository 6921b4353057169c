//go:build node || integration

package postgres_test

import (
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
)

// logLines receives a line with each write.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// smallNode is a gateway with the shares of a container of 512 MiB.
type smallNode struct {
	*gateway
	postgres.Options
	log logLines
}

// serveSmall checks at the end that all memory is back.
func serveSmall(t *testing.T, engine postgres.Engine) *smallNode {
	n := &smallNode{log: make(logLines, 100)}
	n.Requests, n.Responses, n.Queries = budget.NewPool(48<<20), budget.NewPool(48<<20), budget.NewPool(48<<20)
	n.Logger = slog.New(slog.NewTextHandler(n.log, nil))
	t.Cleanup(func() { equal(t, n.Requests.Usage(0).Used+n.Responses.Usage(0).Used+n.Queries.Usage(0).Used, "0") })
	n.gateway = serve(t, engine, n.Options)
	return n
}

func (g *gateway) open() *pgconn.PgConn {
	conn, err := pgconn.ConnectConfig(g.t.Context(), &g.config().Config)
	ok(g.t, err)
	return conn
}

func sortOf(rows int) string {
	return fmt.Sprintf("SELECT g, repeat('x', 10000) || g FROM generate_series(1, %d) g ORDER BY 1 DESC", rows)
}

func heldCursor(number int, text string) string {
	return fmt.Sprintf("DECLARE c%d CURSOR WITH HOLD FOR %s; MOVE 1 IN c%[1]d", number, text)
}

// Goal: cursors that are each within sql.session_bytes share one budget, and closing one makes room. Method: 16 held sorts of 10 MB,
// where a client may hold 36 MiB.
func TestCursorsShareMemory(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		n := serveSmall(t, engine)
		c := n.connect()
		for i := range 3 {
			c.ask(heldCursor(i, sortOf(1000)), "DECLARE CURSOR | MOVE 1 | I")
		}
		for i := 3; i < 16; i++ {
			c.ask(heldCursor(i, sortOf(1000)), "ERROR 53200 | I")
		}
		equal(t, n.Queries.Usage(1).Holders[0].Client, "pipe")
		n.connect().ask("SELECT 1 AS a", "(a:23) | [1] | SELECT 1 | I")
		c.ask("CLOSE c0; "+heldCursor(3, sortOf(1000)), "CLOSE CURSOR | DECLARE CURSOR | MOVE 1 | I")
		c.ask("CLOSE ALL", "CLOSE CURSOR ALL | I")
		synctest.Wait()
		equal(t, n.Queries.Usage(0).Used, "0")
	})
}

// Goal: every kind of memory is refused with 53200, and the connection goes on. Method: a statement for each, above 36 MiB.
func TestOutOfMemory(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		c := serveSmall(t, engine).open()
		run := func(text string) error { return c.Exec(t.Context(), text).Close() }
		ok(t, run("CREATE STREAM s (text VARCHAR)"))
		for _, text := range []string{
			"COPY (" + sortOf(5000) + ") TO STDOUT",
			"SELECT 1 IN (" + strings.Repeat("1,", 500_000) + "1)",
			"SELECT " + strings.Repeat("x, ", 20) + "1 FROM (SELECT repeat('x', 1000000 + g) x FROM generate_series(1, 1) g OFFSET 0) a",
			"INSERT INTO s VALUES " + strings.Repeat("(repeat('x', 500000)), ", 50) + "('')",
		} {
			if err := run(text); sqlstate(err) != "53200" {
				t.Errorf("%.60s: %v", text, err)
			}
		}
		var err error
		for i := 0; err == nil; i++ {
			_, err = c.Prepare(t.Context(), fmt.Sprint(i), "SELECT $1 IN ("+strings.Repeat("1,", 1000)+"1)", nil)
		}
		equal(t, sqlstate(err), "53200")
		ok(t, c.ExecParams(t.Context(), "DEALLOCATE ALL", nil, nil, nil, nil).Read().Err)
		equal(t, c.ExecParams(t.Context(), "SELECT * FROM s", nil, nil, nil, nil).Read().CommandTag, "SELECT 0")
	})
}

// Goal: a client that stalls is cut off and named, and sooner if its memory is needed. Method: each way to stall, in fake time.
func TestCutOff(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		n := serveSmall(t, engine)
		named := func(why string) {
			t.Helper()
			if line := <-n.log; !strings.Contains(line, `"client cut off" listener=postgres user="" remote=pipe`) || !strings.Contains(line, why) {
				t.Errorf("the log has %s, want %q", line, why)
			}
		}
		for _, part := range []string{"Q\x00", "Q\x00\x10\x00\x00SELECT"} {
			c := n.connect()
			_, err := io.WriteString(c.Conn, part)
			ok(t, err)
			c.expect("FATAL 08P01 | closed")
			named("its message is incomplete: the client moved nothing for 30s")
		}
		c := n.connect()
		c.send(query(sortOf(3400)))
		named("its responses are unread: the client moved nothing for 30s")
		c.expect("closed")

		n.connect().send(query(sortOf(3400)))
		synctest.Wait()
		ok(t, n.open().Exec(t.Context(), "SELECT length('"+strings.Repeat("x", 2<<20)+"')").Close())
		named("memory that others need")
	})
}

// Goal: deadlines count progress, so idle and slow clients are not harmed. Method: a message and a result that each take minutes, while
// most of the share of queries is in use.
func TestSlowClient(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		n := serveSmall(t, engine)
		idle, slow := n.connect(), n.connect()
		idle.ask(heldCursor(0, sortOf(3000)), "DECLARE CURSOR | MOVE 1 | I")
		for _, b := range encode(query(sortOf(50))...) {
			<-time.After(time.Second)
			_, err := slow.Conn.Write([]byte{b})
			ok(t, err)
		}
		for range 1 + 50 {
			<-time.After(2 * time.Second)
			_, err := slow.Frontend.Receive()
			ok(t, err)
		}
		slow.expect("SELECT 50 | I")
		idle.ask("MOVE ALL IN c0", "MOVE 2999 | I")
		equal(t, len(n.log), "0")
	})
}

func liveBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties each sync.Pool
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// Goal: charges are near the real cost. Method: compare the pool with the live heap, for 16 MiB of each kind of statement and cursor.
func TestChargesFollowHeap(t *testing.T) {
	engine, pool := startNode(t, cluster.Config{}).SQL(), budget.NewPool(1<<30)
	c := serve(t, engine, postgres.Options{Queries: pool}).open()
	ok(t, c.Exec(t.Context(), "CREATE STREAM s (n INT, text VARCHAR) WITH (PARTITIONS = 32); INSERT INTO s VALUES (1, 'a')").Close())
	const series = " FROM generate_series(1, 20000) g "
	for _, text := range []string{
		"SELECT n, upper(text) FROM s WHERE n = $1 AND text LIKE 'a%' ORDER BY 2 LIMIT 10",
		"SELECT n FROM s WHERE n IN (" + strings.Repeat("1,", 2000) + "1)",
		"SELECT " + strings.Repeat("n + 1, ", 500) + "1 FROM s",
		"SELECT text, count(*) FROM s GROUP BY text EMIT CHANGES",
		"INSERT INTO s VALUES " + strings.Repeat("(1, 'a'), ", 1000) + "($1, $2)",
		"FOR " + sortOf(300),
		"FOR SELECT g" + series + "ORDER BY -g",
		"FOR SELECT g, count(*)" + series + "GROUP BY g",
		"FOR SELECT g" + series + "JOIN generate_series(1, 20000) h ON g = h",
		"FOR SELECT sum(g) OVER (ORDER BY g)" + series,
		"FOR SELECT n FROM s WHERE n IN (" + strings.Repeat("1,", 2000) + "1)",
		"FOR SELECT " + strings.Repeat("n + 1, ", 500) + "1 FROM s",
		"FOR SELECT text, count(*) FROM s GROUP BY text EMIT CHANGES",
	} {
		// The heap is the whole process's, and what earlier tests have left may be freed during a measurement.
		near := false
		for attempt := 0; attempt < 3 && !near; attempt++ {
			ratio := chargedPerHeapByte(t, c, pool, text)
			t.Logf("%.2f times the heap: %.70s", ratio, text)
			near = ratio >= 0.6 && ratio <= 4
		}
		if !near {
			t.Error("that is too far off")
		}
	}
}

// chargedPerHeapByte prepares a text many times, or declares cursors if it begins with FOR.
func chargedPerHeapByte(t *testing.T, c *pgconn.PgConn, pool *budget.Pool, text string) float64 {
	ok(t, c.Exec(t.Context(), "DISCARD ALL").Close())
	ok(t, c.Exec(t.Context(), "SET auto.offset.reset = 'earliest'").Close())
	before := liveBytes()
	for i := 0; pool.Usage(0).Used < 16<<20; i++ {
		if query, isCursor := strings.CutPrefix(text, "FOR "); isCursor {
			ok(t, c.Exec(t.Context(), heldCursor(i, query)).Close())
		} else {
			_, err := c.Prepare(t.Context(), fmt.Sprint(i), text, nil)
			ok(t, err)
		}
	}
	return float64(pool.Usage(0).Used) / float64(liveBytes()-before)
}
