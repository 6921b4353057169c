//go:build node || integration

package transient_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: conditions on the whole key are look-ups, find equal keys of other bytes, and EXPLAIN says so. Method: a table for each type.
func TestLookUps(t *testing.T) {
	w := start(t, cluster.Config{})
	const postgres = "SET 'dialect' = 'postgres'; "
	for i, c := range []struct{ key, rows, where string }{
		{"int", "(1, 1, 7), (2, 1, 8)", "k IN (1, 3, 1) AND j = 1"},
		{"int", "(1, 1, 7), (1, 2, 8)", "(k, j) IN ((1, 1), (2, 2))"},
		{"bigint", "(1, 1, 7)", "k = ANY (ARRAY[1, 2]) AND j = 1"},
		{"numeric", "(1.5, 1, 6), (1.50, 1, 7)", "k IN (1.500, 1.5) AND j = 1"},
		{"numeric(8, 2)", "(2, 1, 7)", "k = 2 AND j = 1"},
		{"float8", "('-0', 1, 7)", "k = 0 AND j = 1"},
		{"char(3)", "('NL', 1, 7)", "k = 'NL ' AND j = 1"},
		{"citext", "('ann', 1, 6), ('Ann', 1, 7)", "k = 'ANN' AND j = 1"},
		{"timestamp", "('2026-01-01 00:00:00.000001', 1, 7), ('2026-01-01', 1, 8)", "k = '2026-01-01 00:00:00.000001' AND j = 1"},
	} {
		t.Run(c.key, func(t *testing.T) {
			w.t = t
			w.execute(fmt.Sprintf(postgres+"CREATE TABLE t%d (k %s, j int, n int, PRIMARY KEY (k, j)) WITH (PARTITIONS = 1)", i, c.key))
			w.execute(fmt.Sprintf(postgres+"INSERT INTO t%d VALUES %s", i, c.rows))
			text := fmt.Sprintf("SELECT n FROM t%d WHERE ", i)
			w.ask(postgres + text + c.where).ends("7")
			for where, want := range map[string]string{c.where: "(index, by key)", "k = $1 AND j = $2": "(index, by key)", "j = 1": "(index)"} {
				if plan := w.execute(postgres + "EXPLAIN " + text + where)[1].Queries[0].Plan; !strings.Contains(plan, want) {
					t.Errorf("%s: %s", where, plan)
				}
			}
		})
	}
}

// Goal: an index never answers for another declaration or topic. Method: each changes between two reads.
func TestIndexOfReplacedTable(t *testing.T) {
	w := start(t, cluster.Config{})
	w.write("customers", 1, "1.0", `{"name":"a"}`)
	w.write("customers", 2, "1.00", `{"name":"b"}`)
	w.ask("SELECT name FROM customers").ends("a", "b")
	const declare = "CREATE TABLE customers (id DOUBLE PRIMARY KEY, name VARCHAR) WITH (KEY_FORMAT = 'JSON', PARTITIONS = 3)"
	w.execute("DROP TABLE customers;" + declare)
	w.ask("SELECT name FROM customers").ends("b")
	w.execute("DROP TABLE customers DELETE TOPIC")
	w.execute(declare)
	w.write("customers", 1, "1.0", `{"name":"c"}`)
	w.ask("SELECT name FROM customers").ends("c")
}

// readOwnWrites has concurrent clients write through one node and read through the next, while a reader is stalled on each.
func readOwnWrites(nodes []*world) {
	resume := make(chan struct{})
	defer close(resume)
	nodes[0].write("customers", 0, "first", `{}`)
	var clients sync.WaitGroup
	for client := range 3 * len(nodes) {
		writer, reader := nodes[client%len(nodes)], nodes[(client+1)%len(nodes)]
		reader.askWith("SELECT * FROM customers", func() error { <-resume; return nil })
		clients.Go(func() {
			for n := range 20 {
				writer.write("customers", n, fmt.Sprint(client), fmt.Sprintf(`{"name":"%d"}`, n))
				reader.ask(fmt.Sprintf("SELECT name FROM customers WHERE id = '%d'", client)).ends(fmt.Sprint(n))
			}
		})
	}
	clients.Wait()
}
