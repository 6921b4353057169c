//go:build node || integration

package postgres_test

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/gateway/postgres"
)

// BenchmarkCopy is the workload of benchmarks/pgwrites in one process, for profiles.
func BenchmarkCopy(b *testing.B) {
	const rows = 1_000_000
	var data bytes.Buffer
	for id := range rows {
		fmt.Fprintf(&data, "%d\t0\tcustomer number %[1]d\t2026-01-01 10:%02d:00\n", id, id%60)
	}
	measure := func(b *testing.B, transfer func() (pgconn.CommandTag, error)) {
		b.ReportAllocs()
		for b.Loop() {
			if tag, err := transfer(); err != nil || tag.RowsAffected() != rows {
				b.Fatal(tag, err)
			}
		}
		b.ReportMetric(float64(b.N)*rows/b.Elapsed().Seconds(), "rows/s")
	}
	load := func(b *testing.B, conn *pgconn.PgConn) (pgconn.CommandTag, error) {
		return conn.CopyFrom(b.Context(), bytes.NewReader(data.Bytes()), "COPY t FROM STDIN")
	}
	b.Run("from/text", func(b *testing.B) {
		conn := connectToTable(b)
		measure(b, func() (pgconn.CommandTag, error) { return load(b, conn) })
	})
	b.Run("to/binary", func(b *testing.B) {
		conn := connectToTable(b)
		_, err := load(b, conn)
		ok(b, err)
		for _, text := range []string{"CREATE MATERIALIZED VIEW v AS SELECT * FROM t", "FLUSH"} {
			ok(b, conn.Exec(b.Context(), text).Close())
		}
		measure(b, func() (pgconn.CommandTag, error) {
			return conn.CopyTo(b.Context(), io.Discard, "COPY (SELECT * FROM v) TO STDOUT (FORMAT binary)")
		})
	})
}

// connectToTable starts a node that has an empty table t, and connects to it over TCP.
func connectToTable(b *testing.B) *pgconn.PgConn {
	engine := startNode(b, cluster.Config{}).SQL()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	ok(b, err)
	options := postgres.Options{CopyDisk: diskWith(b, 1<<30)}
	var serving sync.WaitGroup
	serving.Go(func() { postgres.Serve(b.Context(), l, engine, options) })
	b.Cleanup(serving.Wait)
	conn, err := pgconn.Connect(b.Context(), "postgres://ann@"+l.Addr().String()+"/millstream?sslmode=disable")
	ok(b, err)
	b.Cleanup(func() { _ = conn.Conn().Close() })
	ok(b, conn.Exec(b.Context(), "CREATE TABLE t (id bigint PRIMARY KEY, n int, name text, at timestamp) WITH (PARTITIONS = 3)").Close())
	return conn
}
