//go:build node || integration

package statements_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
)

// Goal: the statements of a dump check a captured table, and change nothing. Method: the right ones for namesakes in two schemas, beside
// an ordinary table of that name; then other columns, another key, and names that are no captured tables.
func TestExternalTablesAreOnlyChecked(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const external = " WITH (external='true')"
		w.event("db.eu.sales", `"id":2`, `"amount":7`, "")
		w.event("db.us.sales", `"id":3`, `"amount":8`, "")
		for _, name := range []string{"eu.sales", "us.sales"} {
			w.warns("CREATE TABLE "+name+" (id bigint NOT NULL, amount bigint)"+external, "warning", false)
			w.do(inPostgres + "ALTER TABLE ONLY " + name + " ADD CONSTRAINT sales_pkey PRIMARY KEY (id)")
		}
		w.do(inPostgres + "CREATE TABLE public.sales (id int PRIMARY KEY)")
		w.rows(inPostgres+"SELECT a.amount, b.amount FROM eu.sales a, us.sales b", "[7,8]")

		const everyType = `(a inet, b cidr, c money, d "char", e name, f oid, g character(3), h character varying(3)[], i json, j jsonb,
			k uuid, l interval, m numeric(5,2), n real, o smallint, p bytea, q time without time zone, r timestamp with time zone)`
		w.warns("CREATE TABLE eu.sales "+everyType+external, "keeps its columns (id bigint, amount bigint)", true)
		w.warns("CREATE TABLE eu.sales (id bigint, amount text)"+external, "keeps its columns", true)
		w.rejects(inPostgres+"ALTER TABLE eu.sales ADD PRIMARY KEY (amount)", "42P16", "another primary key")
		for _, name := range []string{"eu.missing", "missing", "public.sales"} {
			w.rejects(inPostgres+"CREATE TABLE "+name+" (id int)"+external, "42P01", "start its connector")
		}
	})
}
