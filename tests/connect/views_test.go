//go:build integration

package connect

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// viewsPipeline is change capture of one database, and SQL over it through the node's PostgreSQL listener.
type viewsPipeline struct {
	*pipeline
	address string
}

func newViewsPipeline(t *testing.T, s system, setup, more string) viewsPipeline {
	address := harness.FreeAddress(t)
	p := newWorld(t, "--postgres-listen", address).newPipeline(t, s, s.database(t))
	p.from.Exec(t, setup)
	p.create(t, p.source.with(more))
	return viewsPipeline{p, address}
}

func (p viewsPipeline) try(text string) (rows [][]string, err error) {
	conn, err := pgconn.Connect(p.t.Context(), "postgres://test@"+p.address+"/millstream?sslmode=disable")
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close(p.t.Context()) }()
	result := conn.ExecParams(p.t.Context(), text, nil, nil, nil, nil).Read()
	for _, values := range result.Rows {
		r := make([]string, len(values))
		for i, v := range values {
			if r[i] = string(v); v == nil {
				r[i] = servers.Null
			}
		}
		rows = append(rows, r)
	}
	return rows, result.Err
}

func (p viewsPipeline) run(text string) [][]string {
	p.t.Helper()
	rows, err := p.try(text)
	if err != nil {
		p.t.Fatalf("%s: %v", text, err)
	}
	return rows
}

// awaitEqual waits until a query of the node has the rows that another has in the database.
func (p viewsPipeline) awaitEqual(ours, theirs string) {
	p.t.Helper()
	var said lazy
	want := p.from.Rows(p.t, theirs)
	await(p.t, func() bool {
		got, err := p.try(ours)
		if said.text = rowsDiffer(want, got); err != nil {
			said.text = err.Error()
		}
		return said.text == ""
	}, "%s: %v", ours, &said)
}

const (
	shopTables = `CREATE TABLE customers (id int PRIMARY KEY, region varchar(10));
		CREATE TABLE orders (id int PRIMARY KEY, customer int, total decimal(10, 2), placed date);
		INSERT INTO customers VALUES (0, 'north'), (1, 'south'), (2, NULL), (3, 'north')`
	revenueQuery = `SELECT region, count(*) AS n, sum(total) AS total, max(placed) AS latest
		FROM orders o LEFT JOIN customers c ON c.id = o.customer GROUP BY region`
)

func (p viewsPipeline) changeShop(r *rand.Rand, from, to int) {
	var all []string
	for id := from; id < to; id++ {
		all = append(all, fmt.Sprintf("INSERT INTO orders VALUES (%d, %d, %d.%02d, '2024-01-%02d')",
			id, r.IntN(5), r.IntN(100), r.IntN(100), 1+r.IntN(28)), []string{
			fmt.Sprintf("UPDATE orders SET customer = %d, total = total + 1 WHERE id = %d", r.IntN(5), r.IntN(to)),
			fmt.Sprintf("UPDATE orders SET id = -id WHERE id = %d", r.IntN(to)),
			fmt.Sprintf("DELETE FROM orders WHERE id = %d", r.IntN(to)),
			fmt.Sprintf("UPDATE customers SET region = 'r%d' WHERE id = %d", r.IntN(3), r.IntN(4)),
		}[r.IntN(4)])
	}
	p.from.Exec(p.t, strings.Join(all, ";"))
}

// Goal: a view over captured tables needs no declaration, and equals its SELECT in the database. Method: random changes and a kill,
// with each encoding. The table orders is empty, and so has no topic, when the view is created.
func TestCapturedViews(t *testing.T) {
	for name, more := range map[string]string{
		"default": "", "mariadb": "", "unwrapped": "unwrap=true", "no tombstones": "tombstones.on.delete=false",
		"avro": "key.converter=avro value.converter=avro", "protobuf": "key.converter=protobuf value.converter=protobuf",
		"embedded schemas": "key.converter.schemas.enable=true value.converter.schemas.enable=true",
		"routed":           `transforms=r transforms.r.type=RegexRouter transforms.r.regex=.*\.(\w+) transforms.r.replacement=$1`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, r := postgres, rand.New(rand.NewPCG(1, uint64(len(more))))
			if name == "mariadb" {
				s = mariadb
			}
			p := newViewsPipeline(t, s, shopTables, more)
			p.run("CREATE MATERIALIZED VIEW revenue AS " + revenueQuery)
			p.changeShop(r, 0, 100)
			p.awaitEqual("SELECT * FROM revenue", revenueQuery)
			p.changeShop(r, 100, 200)
			p.node.Kill()
			p.start()
			p.changeShop(r, 200, 300)
			p.awaitEqual("SELECT * FROM revenue", revenueQuery)
			p.awaitEqual(revenueQuery, revenueQuery)
		})
	}
}

// Goal: captured columns keep their types and values, and the catalog lists a table before its first use. Method: compare with
// PostgreSQL's own output. The keys of ticks differ by less than SQL's millisecond.
func TestCapturedTypes(t *testing.T) {
	for _, converter := range []string{"json", "avro"} {
		p := newViewsPipeline(t, postgres, `CREATE TABLE wide (a int, b text, c bigint, d numeric(30, 4), e numeric, f float8, g boolean,
				h bytea, i date, j time, k timestamp, l timestamptz, m jsonb, n int[], o uuid, PRIMARY KEY (b, a));
			INSERT INTO wide VALUES (1, 'é"', 9007199254740993, 12345678901234567890.1234, 1.500, 0.1, true, '\x00ff', '2024-02-29',
				'10:15:00.25', '2024-01-31 10:15:00.125', '2024-01-31 10:15:00+02', '{"a": [1, "x"]}', '{1,NULL}', gen_random_uuid());
			INSERT INTO wide (a, b) VALUES (2, '');
			CREATE TABLE ticks (at timestamptz PRIMARY KEY);
			INSERT INTO ticks VALUES ('2024-01-01 00:00:00.000001Z'), ('2024-01-01 00:00:00.000002Z');
			CREATE TABLE keyless (n int); ALTER TABLE keyless REPLICA IDENTITY FULL`, "value.converter="+converter)
		for _, query := range []string{
			"SELECT column_name, data_type FROM information_schema.columns WHERE table_name = 'wide' AND column_name <> 'b'",
			"SELECT a, b, c, d, e * 2, f, g, h, i, j, k, l AT TIME ZONE 'UTC', m, n, o FROM wide", "SELECT count(*) FROM ticks",
		} {
			p.awaitEqual(query, query)
		}
		for text, want := range map[string]string{"SELECT * FROM keyless": "primary key", "INSERT INTO wide (a, b) VALUES (3, '')": "only read"} {
			if _, err := p.try(text); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %q", text, err, want)
			}
		}
	}
}
