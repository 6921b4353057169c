package main

import (
	"fmt"

	"github.com/millstream-io/millstream/tests/connectworker"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/sql/tpch"
)

// tpch measures the node's CPU time for query 3 of TPC-H, and for query 19, whose join key is inside an OR.
func (b *bench) tpch() {
	if !b.selected.MatchString("tpch") {
		return
	}
	b.restartNode()
	db, orders := servers.Postgres(b.t), 15_000
	if b.Quick {
		orders = 100
	}
	db.Exec(b.t, tpch.Tables(1, orders))
	b.check(connectworker.Create(b.node.HTTP, "tpch", map[string]string{
		"connector.class": "postgres-cdc", "database.hostname": "127.0.0.1", "database.port": db.Port, "database.dbname": db.Name,
		"database.user": db.User, "database.password": servers.DatabasePassword, "topic.prefix": "tpch",
	}))
	b.exec("FLUSH")
	cost := func(statements ...string) float64 {
		before := b.cpu(b.node.Pid())
		for _, text := range statements {
			b.exec(text)
		}
		return (b.cpu(b.node.Pid()) - before).Seconds()
	}
	for n := range b.Repetitions {
		for _, number := range []int{3, 19} {
			query := `WITH orders AS (SELECT * FROM "tpch.public.orders") ` + tpch.Queries()[number-1] // another subject has that table too
			b.exec(query)                                                                              // the first use builds the tables' indexes
			b.out.Add(fmt.Sprint("tpch/q", number), n, map[string]float64{
				"select_cpu_s": cost(query), "view_cpu_s": cost("CREATE MATERIALIZED VIEW answer AS "+query, "FLUSH answer"),
			})
			b.exec("DROP MATERIALIZED VIEW answer")
		}
	}
}
