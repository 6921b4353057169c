package main

import (
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/servers"
)

// tables measures SELECTs on captured tables without a view.
func (b *bench) tables() {
	if !b.selected.MatchString("table") {
		return
	}
	hot, updates, large, count := 1000, 1000, 1_000_000, 10_000
	if b.Quick {
		hot, updates, large, count = 100, 3, 1000, 100
	}
	b.restartNode()
	db := servers.Postgres(b.t)
	for table, rows := range map[string]int{"hot": hot, "large": large} {
		db.Exec(b.t, fmt.Sprintf(`CREATE TABLE %[1]s (id int PRIMARY KEY, version int, name text);
			INSERT INTO %[1]s SELECT n, 0, md5(n::text) FROM generate_series(0, %[2]d) n`, table, rows-1))
	}
	b.capture("tables", db.Port, db.Name, db.User)
	b.exec("FLUSH")
	postgres := b.connect(db.URL())
	compare := func(subject string, run func(*pgx.Conn) map[string]float64) {
		defer b.profile(subject)()
		for n := range b.Repetitions {
			b.out.Add(subject, n, run(b.conn))
			b.out.Add(subject+"/postgres", n, run(postgres))
		}
	}
	lookUp := func(conn *pgx.Conn) map[string]float64 { return b.lookUp(conn, "hot", hot, count) }
	compare("table-lookup", lookUp)
	for range updates {
		_, err := postgres.Exec(b.ctx, "UPDATE hot SET version = version + 1")
		b.check(err)
	}
	b.exec("FLUSH")
	b.once("table-catch-up", "SELECT min(version) FROM hot", updates)
	compare("table-updated", lookUp)
	b.once("table-first-use", "SELECT id FROM large WHERE id = 7", 7)
	b.once("table-scan", "SELECT count(name) FROM large", large)
	compare("table-limit", func(conn *pgx.Conn) map[string]float64 {
		took, figures := make([]time.Duration, count/10), map[string]float64{}
		for i := range took {
			begin := time.Now()
			_, err := conn.Exec(b.ctx, "SELECT * FROM large LIMIT 10")
			b.check(err)
			took[i] = time.Since(begin)
		}
		measure.Latencies(figures, took)
		return figures
	})
}

// once measures a single run of a query with one value.
func (b *bench) once(subject, text string, want int) {
	defer b.profile(subject)()
	begin, before := time.Now(), b.cpu(b.node.Pid())
	if got := b.number(text); got != want {
		b.t.Fatalf("%s: %d, want %d", text, got, want)
	}
	b.out.Add(subject, 0, map[string]float64{"seconds": time.Since(begin).Seconds(), "cpu_s": (b.cpu(b.node.Pid()) - before).Seconds()})
}
