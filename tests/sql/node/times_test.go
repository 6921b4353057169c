//go:build integration

package node

import (
	"encoding/binary"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

func (n *node) expect(query, want string) {
	n.t.Helper()
	if got := fmt.Sprint(n.run(query)); got != want {
		n.t.Errorf("%s: %s, want %s", query, got, want)
	}
}

// Goal: declared tables and their views have PostgreSQL's times in each format. Method: the same statements on both sides.
func TestDeclaredTimes(t *testing.T) {
	p := pair{postgres: servers.Postgres(t).Session(t), node: newNode(t)}
	for _, format := range []string{"JSON", "AVRO", "PROTOBUF", "JSON_SR"} {
		named, with := strings.NewReplacer("#", format).Replace, " WITH (FORMAT = '"+format+"')"
		const table = "CREATE TABLE t# (at timestamp PRIMARY KEY, z timestamptz, c time, i interval, r timestamp(4), l timestamptz[])"
		const rows = `; SET TIME ZONE 'Asia/Kolkata'; INSERT INTO t# VALUES
			('2026-01-01 23:30:00.000001', '2026-01-31 23:59:59.999999', '23:59:59.999999', '-1 us', '2026-01-01 00:00:00.12345', '{epoch}'),
			('2026-01-01 23:30:00.000002', '2026-02-01', '00:00:00.000001', '1 month 2 us', NULL, '{1969-01-01 00:00:00.000007Z}'),
			('2026-01-01 23:30:00+05', '2026-02-01 00:00:00.000001', '00:00', '2 us', '2026-01-01', '{epoch,2026-01-01 00:00:00.5005}');`
		p.run(named(table + " WITH (KEY_FORMAT = 'JSON', VALUE_FORMAT = '#')" + rows))
		p.postgres.Rows(t, named(table+rows))
		for _, view := range []string{"v#%s AS SELECT * FROM t#", "w#%s AS SELECT c, i, min(at) AS at, avg(i / 3) FROM v# GROUP BY c, i"} {
			p.run("CREATE MATERIALIZED VIEW " + fmt.Sprintf(named(view), with))
			p.postgres.Rows(t, "CREATE VIEW "+fmt.Sprintf(named(view), ""))
		}
		p.run(named("CREATE MATERIALIZED VIEW x# AS SELECT * FROM w#; FLUSH"))
		p.postgres.Rows(t, named("CREATE VIEW x# AS SELECT * FROM w#"))
		for _, query := range []string{
			"data_type, datetime_precision FROM information_schema.columns WHERE lower(table_name) = lower('t#')",
			"timestamp(3) '2026-01-01 00:00:00.1236', time(0) without time zone '10:00:00.5'",
			"* FROM t#", "* FROM v#", "* FROM x#", "c FROM t# WHERE at = '2026-01-01 23:30:00.000002'",
			"c FROM v# WHERE at = '2026-01-01 23:30:00.000001'", "c FROM t# WHERE at > '2026-01-01 23:30' AND at < '2026-01-01 23:30:00.000002'",
			"c FROM t# WHERE z BETWEEN '2026-01-01' AND '2026-01-31 23:59:59.999999'", "at FROM t# ORDER BY at DESC LIMIT 2",
			"(at AT TIME ZONE 'UTC' AT TIME ZONE 'Europe/Berlin')::text FROM t#", "at, count(*) OVER (ORDER BY at RANGE '1 us' PRECEDING) FROM t#",
			"a.c, b.c FROM t# a JOIN v# b ON a.at = b.at + interval '1 us'",
			"z::timestamp(2), z::timestamp(5), z::timestamp FROM t# GROUP BY 1, 2, 3",
		} {
			query = "SELECT " + named(query)
			if difference := p.difference(query, p.postgres.Rows(t, query)); difference != "" {
				t.Errorf("%s: %s", query, difference)
			}
		}
	}
}

// Goal: a record is found by its own time, in a column of either precision. Method: literals, and parameters in both formats.
func TestOwnTime(t *testing.T) {
	const own = "2026-01-01T23:59:59.9996Z"
	n := newNode(t)
	n.run("CREATE STREAM fine (at timestamptz); SET 'dialect' = 'ksql'")
	n.run("CREATE STREAM coarse (at TIMESTAMP) WITH (KAFKA_TOPIC = 'fine'); SET 'dialect' = 'postgres'")
	if err := n.producer.ProduceSync(t.Context(), &kgo.Record{Topic: "fine", Value: []byte(`{"at":"` + own + `"}`)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	n.run("CREATE MATERIALIZED VIEW keyed AS SELECT DISTINCT at FROM coarse; FLUSH")
	n.expect("SELECT coalesce(c.at, f.at), greatest(c.at, f.at) FROM fine f, coarse c",
		"[[2026-01-01 23:59:59.999+00 2026-01-01 23:59:59.9996+00]]")
	at, _ := time.Parse(time.RFC3339, own)
	encoded := [][]byte{[]byte(own), binary.BigEndian.AppendUint64(nil, uint64(at.Sub(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC))/1000))}
	for _, name := range []string{"fine", "coarse", "keyed"} {
		for _, condition := range []string{
			"at = $1", "$1 = at", "at >= $1::timestamptz", "at IN ($1::timestamptz, 'epoch')", "at = ANY (ARRAY[$1::timestamptz])",
			"at BETWEEN $1 AND '9999-12-31 23:59:59.999999+00'", "at::timestamp = $1", "(at, 1) >= ($1::timestamptz, 1)",
		} {
			query := "SELECT at FROM " + name + " WHERE " + condition
			n.expect(strings.NewReplacer("$1", "'"+own+"'", "SELECT at", "SELECT count(*)").Replace(query), "[[1]]")
			for format := range int16(2) {
				oids := []uint32{uint32(format) * pgtype.TimestamptzOID}
				r := n.conn.ExecParams(t.Context(), query, encoded[format:format+1], oids, []int16{format}, []int16{1}).Read()
				if r.Err != nil || len(r.Rows) != 1 || (string(r.Rows[0][0]) == string(encoded[1])) != (name == "fine") {
					t.Errorf("%s in format %d: %x, %v", query, format, r.Rows, r.Err)
				}
			}
		}
	}
}

// Goal: a view of 0.3.0 keeps its state and types when its script runs again, and retracts what that release has rounded. Method: upgrade.
func TestStoredTimes(t *testing.T) {
	const script = `CREATE OR REPLACE TABLE t (at timestamp PRIMARY KEY, took interval, r timestamp(3));
		CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT took / 3 AS third, max(at::timestamptz(3)) AS at FROM t GROUP BY 1;
		CREATE OR REPLACE MATERIALIZED VIEW w AS SELECT at, count(*) FROM v GROUP BY at;
		CREATE OR REPLACE MATERIALIZED VIEW december AS SELECT took FROM t WHERE at <= '2025-12-31 23:59:59.999999';`
	n := &node{t: t, dir: t.TempDir(), address: harness.FreeAddress(t)}
	const anyPort = "127.0.0.1:0"
	var err error
	n.server, err = harness.TryProgram(t, exec.Command(harness.EarlierBinary(t, "6a023fc3"), "server", "--data", n.dir,
		"--postgres-listen", n.address, "--kafka-listen", anyPort, "--grpc-listen", anyPort, "--nats-listen", anyPort, "--http-listen", anyPort))
	if err != nil {
		t.Fatal(err)
	}
	n.connect()
	n.run(script + "INSERT INTO t VALUES ('2026-01-01', '2 seconds')")
	n.run("SELECT * FROM w EMIT CHANGES LIMIT 1")
	n.run("SELECT * FROM december EMIT CHANGES LIMIT 1")
	n.restart(n.server.Stop)
	n.run(script + "INSERT INTO t VALUES ('2026-01-01 00:00:00.0006', '5 seconds'); FLUSH")
	n.expect("SELECT * FROM v WHERE at = '2026-01-01 00:00:00.0006'", "[[00:00:01.667 2026-01-01 00:00:00+00]]")
	n.expect("SELECT at, count FROM t JOIN w USING (at)", "[[2026-01-01 00:00:00+00 1]]")
	n.expect("SELECT * FROM december", "[[00:00:05]]")
	n.run("CREATE MATERIALIZED VIEW anew AS SELECT took / 3 AS third FROM t; FLUSH")
	n.expect("SELECT * FROM anew", "[[00:00:01.666667]]")
}
