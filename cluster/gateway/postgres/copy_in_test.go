//go:build node || integration

package postgres_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
)

func copyData(text string) pgproto3.FrontendMessage { return &pgproto3.CopyData{Data: []byte(text)} }

const stockInOrder = "COPY (SELECT * FROM stock ORDER BY item) TO STDOUT CSV"

// Goal: COPY FROM follows the protocol, and writes all rows or none. Method: each way to end one, and then a look at the table.
func TestCopyFromMessages(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		c, done := serve(t, engine, postgres.Options{}).withStock(), &pgproto3.CopyDone{}
		for _, step := range []struct {
			data messages
			want string
		}{
			{messages{copyData("a,"), &pgproto3.Flush{}, copyData(""), &pgproto3.Sync{}, copyData("1\nb,2"), done}, "COPY 2 | I"},
			{messages{done}, "COPY 0 | I"},
			{messages{copyData("x,1\ny,one\n"), copyData("z,3\n"), done}, "ERROR 22P02 | I"},
			{messages{copyData("y,one\n" + strings.Repeat("x,1\n", 20_000)), done}, "ERROR 22P02 | I"},
			{messages{copyData("x,1\n,2\n"), done}, "ERROR 23502 | I"},
			{messages{copyData("x,1\n"), &pgproto3.CopyFail{Message: "no more"}}, "ERROR 57014 | I"},
		} {
			c.ask("COPY stock FROM STDIN CSV", "CopyInResponse")
			c.send(step.data)
			c.expect(step.want)
		}
		c.send(synced(parse("", `COPY public.stock (N, "item") FROM STDIN`), bind("", "", 0), execute("", 0)))
		c.expect("Parse | Bind | CopyInResponse")
		c.send(synced(copyData("3\tc\n"), done))
		c.expect("COPY 1 | I")
		c.ask(stockInOrder, "CopyOutResponse | a,1 | b,2 | c,3 | CopyDone | COPY 3 | I")

		c.ask("SELECT 1 AS n; COPY nothing FROM STDIN", "(n:23) | [1] | SELECT 1 | ERROR 42P01@21 | I")
		c.ask("COPY stock (item, size) FROM STDIN", "ERROR 42703@19 | I")
		c.ask("COPY stock FROM STDIN (QUOTE '~')", "ERROR 0A000 | I")
	})
}

// Goal: COPY FROM is a write for its transaction. Method: run it where only reads may run, and roll back after one and after a failed one.
func TestCopyFromInTransactions(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		c := serve(t, engine, postgres.Options{}).withStock()
		for _, mode := range []string{"READ ONLY", "ISOLATION LEVEL REPEATABLE READ"} {
			c.ask("BEGIN "+mode+"; COPY stock FROM STDIN", "BEGIN | ERROR 25006 | E")
			c.ask("ROLLBACK", "ROLLBACK | I")
		}
		for _, step := range [][3]string{{"a,1\n", "COPY 1 | T", "ERROR 0A000 | I"}, {"b,1\nc,x\n", "ERROR 22P02 | E", "ROLLBACK | I"}} {
			c.ask("BEGIN; COPY stock FROM STDIN CSV", "BEGIN | CopyInResponse")
			c.send(messages{copyData(step[0]), &pgproto3.CopyDone{}})
			c.expect(step[1])
			c.ask("ROLLBACK", step[2])
		}
		c.ask(stockInOrder, "CopyOutResponse | a,1 | CopyDone | COPY 1 | I")
	})
}

// Goal: WHERE sees defaults and precedes constraints, DEFAULT stands for them, and an error has its code, line and hint. Method: load
// files one after the other, and then look at the table.
func TestCopyFromRows(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		conn, err := pgx.ConnectConfig(t.Context(), serve(t, engine, postgres.Options{}).config())
		ok(t, err)
		equal(t, collect(t, conn, "CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL DEFAULT 7 CHECK (n > 0), s text DEFAULT 'none')"), "[]")
		for _, step := range [][3]string{
			{"(s, n, id) FROM STDIN (FORMAT csv, DEFAULT 'D')", "D,D,1\n\"D\",2,2\n", "COPY 2"},
			{"(id, n) FROM STDIN CSV WHERE n > 0 AND t.s = 'none'", "3,3\n4,-1\n,\n", "COPY 1"},
			{"FROM STDIN (FORMAT csv, DEFAULT 'D') WHERE n = 7", "5,D,x\n6,6,y\n", "COPY 1"},
			{"FROM STDIN CSV HEADER", "id,n,s\n7,1,\"a\nb\"\n8,0,c\n9,1,d\n", "23514|COPY t, line 4||0"},
			{"FROM STDIN CSV", "7,1,a\n8,,b\n", "23502|COPY t, line 2||0"},
			{"FROM STDIN CSV", "7,1,a\n8,NA,b\n", "22P02|COPY t, line 2, column n|to read it as NULL, write NULL 'NA'|0"},
			{"FROM STDIN CSV", "7,1,a\n8,1," + strings.Repeat("x", 2<<20), "54000|COPY t, line 2||0"},
			{"FROM STDIN CSV WHERE 1 / n = 1", "7,1,a\n8,0,b\n", "22012|COPY t, line 2||0"},
			{"FROM STDIN WHERE m > 0", "", "42703|||6"},
			{"FROM STDIN WHERE n", "", "42804|||6"},
			{"FROM STDIN WHERE count(*) > 0", "", "42803|||6"},
			{"FROM STDIN WHERE n IN (SELECT 1)", "", "0A000|||6"},
		} {
			tag, err := conn.PgConn().CopyFrom(t.Context(), strings.NewReader(step[1]), "COPY t "+step[0])
			got := tag.String()
			if e, failed := errors.AsType[*pgconn.PgError](err); failed {
				got = fmt.Sprintf("%s|%s|%s|%d", e.Code, e.Where, e.Hint, e.Position)
			}
			if got != step[2] {
				t.Errorf("%s: %s, want %s: %v", step[0], got, step[2], err)
			}
		}
		equal(t, collect(t, conn, "SELECT * FROM t ORDER BY id"), "[[1 7 none] [2 2 D] [3 3 none] [5 7 x]]")
	})
}

// Goal: a client that stops, leaves or breaks the protocol has written nothing. Method: each after a row, and then a look at the table.
func TestCopyFromInterrupted(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		g := serve(t, engine, postgres.Options{MessageTimeout: time.Second, CursorTimeout: 5 * time.Second})
		c := g.withStock()
		begin := func(c *client, then string) *client {
			c.ask("COPY stock FROM STDIN CSV", "CopyInResponse")
			_, err := io.WriteString(c.Conn, string(encode(copyData("item of a row,1\n")))+then)
			ok(t, err)
			return c
		}
		begin(g.connect(), "").expect("FATAL 57P05 | closed")
		begin(g.connect(), "d\x00\x00\x01\x00x").expect("FATAL 08P01 | closed")
		begin(g.connect(), string(encode(query("SELECT 1")...))).expect("FATAL 08P01")
		ok(t, begin(g.connect(), "").Conn.Close())
		c.ask("SET statement_timeout = '2s'", "SET | I")
		begin(c, "").expect("ERROR 57014 | I")
		c.send(messages{copyData("late,1\n"), &pgproto3.CopyDone{}})
		synctest.Wait()
		c.ask(stockInOrder, "CopyOutResponse | CopyDone | COPY 0 | I")
	})
}

// Goal: pgx loads many rows in the format binary. Method: CopyFrom, and then aggregates.
func TestCopyFromPgx(t *testing.T) {
	inBubble(t, func(t *testing.T, engine *statements.Engine) {
		conn, err := pgx.ConnectConfig(t.Context(), serve(t, engine, postgres.Options{}).config())
		ok(t, err)
		equal(t, collect(t, conn, "CREATE TABLE things (id int8 PRIMARY KEY, price numeric(6, 2), at timestamptz, tags text[])"), "[]")
		at := time.Date(1999, 1, 2, 3, 4, 5, 6e3, time.UTC)
		count, err := conn.CopyFrom(t.Context(), pgx.Identifier{"things"}, []string{"id", "price", "at", "tags"},
			pgx.CopyFromSlice(20_000, func(i int) ([]any, error) { return []any{i, 0.25, at, []string{"a,b"}}, nil }))
		ok(t, err)
		equal(t, count, "20000")
		equal(t, collect(t, conn, "SELECT count(*), sum(price)::text, max(at) = $1, max(tags[1]) FROM things", at), "[[20000 5000.00 true a,b]]")
	})
}
