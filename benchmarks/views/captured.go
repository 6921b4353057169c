package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/connectworker"
	"github.com/millstream-io/millstream/tests/servers"
)

const (
	customers   = 10_000
	regions     = 10
	changeEvery = time.Millisecond
	readEvery   = 5 * time.Millisecond
)

// captured measures views over tables of PostgreSQL.
func (b *bench) captured() {
	if !b.selected.MatchString("lookup") && !b.selected.MatchString("freshness") {
		return
	}
	b.restartNode()
	db := servers.Postgres(b.t)
	db.Exec(b.t, fmt.Sprintf(`CREATE TABLE customers (id int PRIMARY KEY, region int, name text);
		CREATE TABLE orders (id serial PRIMARY KEY, customer int, total numeric(10, 2));
		INSERT INTO customers SELECT n, n %% %d, md5(n::text) FROM generate_series(0, %d) n`, regions, customers-1))
	b.capture("shop", db.Port, db.Name, db.User)
	b.exec("CREATE MATERIALIZED VIEW names AS SELECT id, region, name FROM customers")
	b.exec(`CREATE MATERIALIZED VIEW revenue AS SELECT region, count(*) AS n, sum(total) AS total
		FROM orders o JOIN customers c ON c.id = o.customer GROUP BY region`)
	b.await("the snapshot", func() bool { return b.number("SELECT count(*) FROM names") == customers && b.caughtUp() })
	postgres, count := b.connect(db.URL()), 10_000
	if b.Quick {
		count = 100
	}
	for n := range b.Repetitions {
		if b.selected.MatchString("lookup") {
			profiled := b.profile("lookup")
			b.out.Add("lookup", n, b.lookUp(b.conn, "names", customers, count))
			profiled()
			b.out.Add("lookup/postgres", n, b.lookUp(postgres, "customers", customers, count))
		}
		if b.selected.MatchString("freshness") {
			b.out.Add("freshness", n, b.freshness(postgres, n*count, count))
		}
	}
}

func (b *bench) capture(name, port, database, user string) {
	b.check(connectworker.Create(b.node.HTTP, name, map[string]string{
		"connector.class": "postgres-cdc", "database.hostname": "127.0.0.1", "database.port": port, "database.dbname": database,
		"database.user": user, "database.password": servers.DatabasePassword, "topic.prefix": name,
	}))
}

func (b *bench) lookUp(conn *pgx.Conn, table string, rows, count int) map[string]float64 {
	took, figures := make([]time.Duration, count), map[string]float64{}
	for i := range took {
		var name string
		begin := time.Now()
		b.check(conn.QueryRow(b.ctx, "SELECT name FROM "+table+" WHERE id = $1", rand.IntN(rows)).Scan(&name))
		took[i] = time.Since(begin)
	}
	measure.Latencies(figures, took)
	return figures
}

// freshness inserts orders for the regions in turn, after the given number of earlier ones. So a region's count says how many of
// its orders are visible.
func (b *bench) freshness(postgres *pgx.Conn, earlier, count int) map[string]float64 {
	committed, visible := make([]time.Time, count), make([]time.Time, count)
	begin, written := time.Now(), make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < count && err == nil; i++ {
			time.Sleep(time.Until(begin.Add(time.Duration(i) * changeEvery)))
			_, err = postgres.Exec(b.ctx, "INSERT INTO orders (customer, total) VALUES ($1, 9.50)", i%customers)
			committed[i] = time.Now()
		}
		written <- err
	}()
	var seen [regions]int
	for tick := time.Tick(readEvery); slices.Min(seen[:]) < count/regions; <-tick {
		if time.Since(begin) > timeLimit {
			b.check(errors.Join(errors.New("the view lacks orders"), <-written))
		}
		var region, n int
		rows, _ := b.conn.Query(b.ctx, "SELECT region, n FROM revenue") // ForEachRow returns the error
		_, err := pgx.ForEachRow(rows, []any{&region, &n}, func() error {
			for ; seen[region] < n-earlier/regions; seen[region]++ {
				visible[seen[region]*regions+region] = time.Now()
			}
			return nil
		})
		b.check(err)
	}
	b.check(<-written)
	took := make([]time.Duration, count)
	figures := map[string]float64{"changes_per_s": float64(count) / committed[count-1].Sub(begin).Seconds()}
	for i := range took {
		took[i] = visible[i].Sub(committed[i])
	}
	measure.Latencies(figures, took)
	return figures
}
