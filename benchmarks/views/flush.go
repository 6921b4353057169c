package main

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

// flush measures FLUSH on a chain of three views that each repartition: right after an INSERT, and again with nothing to do.
func (b *bench) flush() {
	if !b.selected.MatchString("flush") {
		return
	}
	b.restartNode()
	b.exec("CREATE TABLE chain0 (id int PRIMARY KEY, n int) WITH (PARTITIONS = 2)")
	for i := range 3 {
		b.exec(fmt.Sprintf("CREATE MATERIALIZED VIEW chain%d AS SELECT id / 2 AS id, sum(n)::int AS n FROM chain%d GROUP BY 1", i+1, i))
	}
	subjects, count, rows := []string{"flush/insert", "flush/idle"}, 30, 0
	if b.Quick {
		count = 3
	}
	for n := range b.Repetitions {
		took := map[string][]time.Duration{}
		for range count {
			rows++
			b.exec(fmt.Sprintf("INSERT INTO chain0 VALUES (%d, 1)", rows))
			for _, subject := range subjects {
				begin := time.Now()
				b.exec("FLUSH chain3")
				took[subject] = append(took[subject], time.Since(begin))
				if got := b.number("SELECT sum(n) FROM chain3"); got != rows {
					b.check(fmt.Errorf("after FLUSH the last view counts %d of %d rows", got, rows))
				}
			}
		}
		for _, subject := range subjects {
			figures := map[string]float64{}
			measure.Latencies(figures, took[subject])
			b.out.Add(subject, n, figures)
		}
	}
}
