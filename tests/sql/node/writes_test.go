//go:build integration

package node

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/tests/servers"
)

const writtenColumns = `(
	id integer NOT NULL, region text DEFAULT 'eu'::text NOT NULL, n bigint DEFAULT 5 CHECK (n < 90), price numeric(6,2), note text,
	at timestamp DEFAULT '2024-01-01 10:00:00.000123', CONSTRAINT positive CHECK (price >= 0 OR note IS NULL), PRIMARY KEY (id, region))`

// writeForms have ? for a small number, @ for a region and # for a value that may be NULL or DEFAULT. Where a key changes it becomes
// one that no other row of the statement leaves, since PostgreSQL's result would depend on the order of the rows.
var writeForms = []string{
	"INSERT INTO w (id, region, n) VALUES (?, @, #), (?, @, #), (?, DEFAULT, #) ON CONFLICT DO NOTHING",
	"INSERT INTO w (id, price, note) VALUES (?, ?.555, 'a'), (?, ? - 2, NULL) ON CONFLICT (region, id) DO NOTHING",
	"INSERT INTO w AS o (id, n) VALUES (?, #), (?, #) ON CONFLICT (id, region) DO UPDATE SET n = (o.n + excluded.n) % 80",
	"INSERT INTO w VALUES (?, @, ?) ON CONFLICT ON CONSTRAINT w_pkey DO UPDATE SET (n, note) = (DEFAULT, 'again') WHERE w.n > excluded.n",
	"INSERT INTO w (id, region) SELECT g, @ FROM generate_series(?, 9) g ON CONFLICT (id, region) DO UPDATE SET price = w.n / 3.0",
	"INSERT INTO w (id, region, note) SELECT id, 'us', '?' FROM w WHERE region = 'eu' AND n > ? ON CONFLICT DO NOTHING",
	"INSERT INTO w (id, region) VALUES (#, @) ON CONFLICT DO NOTHING",
	"INSERT INTO w (id) VALUES (?) ON CONFLICT (id, region) DO UPDATE SET region = 'us'",
	"UPDATE w SET n = n + ? WHERE id = ? AND region = @",
	"UPDATE w SET n = n * ?, at = at + interval '1.000007 seconds' WHERE id > ?",
	"UPDATE w SET n = 60 / (id - ?) WHERE n IS NULL",
	"UPDATE w SET n = #, note = id || region WHERE id IN (?, ?)",
	"UPDATE w o SET price = o.price - ?, note = NULL WHERE price IS NOT NULL",
	"UPDATE w SET price = '?.005', n = ?.5 WHERE id = ?",
	"UPDATE w SET region = 'us' WHERE id = ? AND region = 'eu'",
	"UPDATE w SET id = ? WHERE id = ?",
	"UPDATE w SET id = id - 10 WHERE id >= 10",
	"UPDATE w SET id = id + 10 WHERE id < ?",
	"UPDATE w SET region = NULL WHERE id = ?",
	"UPDATE w SET n = (SELECT max(o.n) FROM w o WHERE o.id < w.id) WHERE region = @",
	"UPDATE w SET n = v.d FROM (VALUES (?, ?), (20, 1)) v (k, d) WHERE id = v.k",
	"WITH s AS (SELECT region r, count(*) c FROM w GROUP BY 1) UPDATE w SET n = s.c FROM s WHERE s.r = region AND id < ?",
	"DELETE FROM w WHERE id = ? AND region = @",
	"DELETE FROM w WHERE n > ? * 9 OR EXISTS (SELECT FROM w o WHERE o.id = w.id + 10)",
	"DELETE FROM w USING (SELECT ? k UNION ALL SELECT ?) u WHERE id = u.k AND note IS NULL",
}

// fixedWrites run first, on no rows and on some.
var fixedWrites = []string{
	"INSERT INTO w DEFAULT VALUES", "UPDATE w SET nothing = 1", "UPDATE w SET n = 1, n = 2", "UPDATE w SET n = true", "UPDATE w SET n = 'x'",
	"UPDATE w SET n = sum(n)", "DELETE FROM w RETURNING count(*)", "DELETE FROM nowhere", "UPDATE w SET n = 1 FROM w",
	"INSERT INTO w (id) VALUES (1) ON CONFLICT (id) DO NOTHING", "INSERT INTO w (id) VALUES (1) ON CONFLICT DO UPDATE SET n = 1",
	"INSERT INTO w (id) VALUES (1) ON CONFLICT ON CONSTRAINT other DO NOTHING",
	"INSERT INTO w (id) VALUES (1) ON CONFLICT (id, region) DO UPDATE SET n = n + 1",
	"INSERT INTO w (id, n) VALUES (1, 1), (2, 2), (3, 3), (4, 99)",
	"INSERT INTO w (id, n) VALUES (1, 1), (2, 2), (3, 3) RETURNING *, 'x', n + 1",
	"UPDATE w SET n = u.d FROM (SELECT 2 k, 7 d) u WHERE id = k RETURNING *", "UPDATE w SET price = 10000",
	"DELETE FROM w USING (SELECT 1 k) u WHERE id = k RETURNING u.*, w.n AS was, (SELECT count(*) FROM w)",
}

func randomWrite(r *rand.Rand, extended bool) (text string, parameters [][]byte) {
	if r.IntN(150) == 0 {
		return "TRUNCATE w", nil
	}
	form := writeForms[r.IntN(len(writeForms))]
	for _, c := range form {
		switch region := []string{"eu", "us"}[r.IntN(2)]; {
		case c == '?':
			text += fmt.Sprint(r.IntN(10))
		case c == '@' && extended:
			parameters = append(parameters, []byte(region))
			text += fmt.Sprint("$", len(parameters))
		case c == '@':
			text += "'" + region + "'"
		case c == '#' && extended:
			parameters = append(parameters, fmt.Append(nil, r.IntN(10)))
			text += fmt.Sprint("$", len(parameters))
		case c == '#':
			text += []string{"NULL", "DEFAULT", "3", "'8'"}[r.IntN(4)]
		default:
			text += string(c)
		}
	}
	return text + []string{"", " RETURNING id, n, price * 2 AS twice, at"}[r.IntN(2)], parameters
}

// response describes the SQLSTATE, or else the tag, the columns and the rows in any order.
func response(t *testing.T, conn *pgconn.PgConn, text string, parameters [][]byte, extended bool) (description, message string) {
	var reader *pgconn.ResultReader
	var err error
	if extended {
		reader = conn.ExecParams(t.Context(), text, parameters, nil, nil, nil)
	} else if all := conn.Exec(t.Context(), text); all.NextResult() {
		defer func() { _ = all.Close() }()
		reader = all.ResultReader()
	} else {
		err = all.Close()
	}
	var lines []string
	if reader != nil {
		for _, f := range reader.FieldDescriptions() {
			description += fmt.Sprint(f.Name, ":", f.DataTypeOID, " ")
		}
		result := reader.Read()
		for _, values := range result.Rows {
			lines = append(lines, fmt.Sprintf("%q", values))
		}
		description, err = description+result.CommandTag.String(), result.Err
	}
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		return refusal.Code, refusal.Message
	} else if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	slices.Sort(lines)
	return description + "\n" + strings.Join(lines, "\n"), ""
}

// judged is a node and a PostgreSQL with the table w and a view of it.
type judged struct {
	*node
	postgres *pgconn.PgConn
}

func newJudged(t *testing.T, partitions int) judged {
	postgres, err := pgconn.Connect(t.Context(), servers.Postgres(t).URL())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = postgres.Conn().Close() })
	j := judged{newNode(t), postgres}
	const view = "VIEW totals AS SELECT region, count(*) c, sum(n) n, max(at) at FROM w GROUP BY region"
	j.run(fmt.Sprintf("CREATE TABLE w %s WITH (PARTITIONS = %d); CREATE MATERIALIZED %s", writtenColumns, partitions, view))
	if _, err := postgres.Exec(t.Context(), "CREATE TABLE w "+writtenColumns+"; CREATE "+view).ReadAll(); err != nil {
		t.Fatal(err)
	}
	return j
}

// differs runs a statement on both. If several rows fail for different reasons, either may be reported.
func (j judged) differs(text string, parameters [][]byte, extended bool) string {
	want, _ := response(j.t, j.postgres, text, parameters, extended)
	got, message := response(j.t, j.conn, text, parameters, extended)
	ofRows := []string{"22012", "23514", "21000"}
	if got == want || slices.Contains(ofRows, got) && slices.Contains(ofRows, want) && strings.Contains(text, "60 /") {
		return ""
	}
	return fmt.Sprintf("%s %q\ngot  %s %s\nwant %s", text, parameters, got, message, want)
}

// Goal: writes have PostgreSQL's tags, rows and errors, and leave its table and view. Method: seeded statements in both protocols, on one
// partition and on several, with a kill half way. The control is a row that only the node gets.
func TestWritesAgree(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		for _, partitions := range []int{1, 4} {
			t.Run(fmt.Sprintf("seed=%d,partitions=%d", seed, partitions), func(t *testing.T) {
				j, r := newJudged(t, partitions), rand.New(rand.NewPCG(uint64(seed), uint64(partitions)))
				for _, text := range fixedWrites {
					if d := j.differs(text, nil, false) + j.differs("SELECT * FROM w", nil, false); d != "" {
						t.Error(d)
					}
				}
				const steps = 600
				for step := 1; step <= steps; step++ {
					extended := r.IntN(2) == 0
					text, parameters := randomWrite(r, extended)
					d := j.differs(text, parameters, extended) + j.differs("SELECT * FROM w", nil, false)
					if step%100 == 0 {
						j.run("FLUSH")
						d += j.differs("SELECT * FROM totals", nil, false)
					}
					if d != "" {
						t.Fatalf("step %d, %s:\n%s", step, text, d)
					}
					if step == steps/2 {
						j.restart(j.server.Kill)
					}
				}
				if j.run("INSERT INTO w (id) VALUES (77)"); j.differs("DELETE FROM w", nil, false) == "" {
					t.Error("a further row makes no difference")
				}
			})
		}
	}
}
