package bind_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/legacy"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// streams is the shop with some more sources. Values after the declared columns are ROWTIME, ROWPARTITION and ROWOFFSET.
func streams(t testing.TB) *database {
	d := load(t, `
CREATE STREAM bids (Item TEXT KEY, bidder INT, price BIGINT);
CREATE STREAM asks (item TEXT, price INT);
CREATE STREAM carts (shop INT KEY, till INT KEY, lines ARRAY<STRUCT<sku TEXT, n INT>>);
CREATE TABLE rates (item TEXT PRIMARY KEY, rate INT);
CREATE TABLE hourly (item TEXT PRIMARY KEY, n BIGINT);
CREATE TABLE bag (item TEXT, copy INT PRIMARY KEY);`+script(t, "shop.sql")+`
INSERT INTO bids VALUES ('pen', 1, 10, 1000, 0, 0), ('pen', 2, 30, 12000, 0, 1), ('pen', 1, 20, 4000, 1, 0), (NULL, 9, 5, 2000, 1, 1);
INSERT INTO asks VALUES ('pen', 11, 3000), ('ink', 7, 3000), ('pen', 31, 9000);
INSERT INTO carts VALUES (1, 1, ARRAY[STRUCT(sku := 'pen', n := 2), STRUCT(sku := 'ink', n := 1)]);
INSERT INTO rates VALUES ('pen', 1, 0), ('pen', 2, 5000);
INSERT INTO bag VALUES ('pen', 1), ('pen', 2);`)
	d.relations["hourly"].Source.WindowMs = 3_600_000
	d.relations["bag"].Source.Columns[1].Hidden = true
	return d
}

// streamQueries has what PostgreSQL cannot check, with the names and the rows.
var streamQueries = map[string]string{
	"SELECT * FROM bag": "item: pen, pen",
	"SELECT item, count(*) AS N FROM bids GROUP BY item HAVING n > 0":   "Item N: pen 3",
	"SELECT count(*) FROM refunds":                                      "count: ",
	"SELECT (SELECT count(*) FROM refunds)":                             "count: 0",
	"SELECT ksql_col_0 FROM (SELECT 1 + 1)":                             "col_0: 2",
	"SELECT price FROM bids WHERE ROWTIME > '1970-01-01T00:00:03'":      "price: 20, 30",
	"SELECT date_trunc(month, joined) AS m FROM customers WHERE id = 1": "m: 2023-01-01",
	"SELECT latest_by_offset(p) AS p FROM (SELECT price p FROM bids)":   "p: 30",
	"SELECT count(DISTINCT g) FROM generate_series(1, 5000) g":          "count: 5000",
	"SELECT explode(lines)->sku FROM carts":                             "sku: ink, pen",
	"SELECT l.sku, l->n FROM carts, unnest(lines) l":                    "sku n: ink 1, pen 2",
	"SELECT lines[1]->* FROM carts":                                     "sku n: pen 2",

	"SELECT windowstart, sum(price) FROM bids WINDOW TUMBLING (SIZE 10 SECONDS) GROUP BY item": "windowstart sum: 0 30, 10000 30",
	"SELECT WINDOWSTART s, WINDOWEND e FROM bids WINDOW SESSION (5 SECONDS) GROUP BY item":     "s e: 1000 4000, 12000 12000",

	"SELECT count(*) FROM (SELECT item FROM bids UNION ALL SELECT item FROM asks) WINDOW TUMBLING (SIZE 10 SECONDS)": "count: 1, 6",

	"SELECT window_end, max(bids.price) FROM TUMBLE(bids, ROWTIME, INTERVAL '10' SECOND) GROUP BY 1": "window_end max: 10000 20, 20000 30",

	"SELECT window_start s FROM HOP(asks, ROWTIME, INTERVAL '2' SECOND, INTERVAL '4' SECOND) WHERE price = 31": "s: 6000, 8000",

	"SELECT window_end e FROM SESSION(asks, ROWTIME, INTERVAL '2' SECOND)": "e: 11000, 5000, 5000",

	"SELECT window_end e FROM " +
		"TABLE(SESSION(TABLE asks PARTITION BY item, DESCRIPTOR(ROWTIME), INTERVAL '7' SECOND))": "e: 10000, 16000, 16000",

	"SELECT b.price, a.price FROM bids b JOIN asks a WITHIN (0 SECONDS, 2 SECONDS) ON a.item = b.item": "b_price a_price: 10 11",

	"SELECT price * rate p FROM bids b JOIN rates FOR SYSTEM_TIME AS OF b.ROWTIME r ON r.item = b.item":  "p: 10, 20, 60",
	"SELECT price * rate p FROM bids b JOIN rates FOR SYSTEM_TIME AS OF PROCTIME() r ON r.item = b.item": "p: 20, 40, 60",
}

// Goal: ksqlDB's rules and the operators of time give the right rows. Method: results that are small enough to work out.
func TestStreamQueries(t *testing.T) {
	d := streams(t)
	for text, want := range streamQueries {
		a, err := d.query(text, syntax.KSQL)
		if got := strings.Join(a.names, " ") + ": " + strings.Join(a.rows, ", "); err != nil || got != want {
			t.Errorf("%s\n got  %s, %v\n want %s", text, got, err, want)
		}
	}
}

// outputs has statements that the old planner refuses, with their sink's columns (* marks the key) or a part of their error.
var outputs = map[string]string{
	"CREATE STREAM s AS SELECT bidder, item FROM bids PARTITION BY bidder, price":   "(bidder* Item price*)",
	"CREATE STREAM s AS SELECT item FROM bids PARTITION BY NULL":                    "(Item)",
	"CREATE STREAM s AS SELECT item FROM (SELECT * FROM bids WHERE price > 1)":      "(Item*)",
	"CREATE STREAM s AS SELECT item FROM bids UNION ALL SELECT item FROM asks":      "(Item)",
	"CREATE TABLE t AS SELECT as_value(item) v, count(*) FROM bids GROUP BY item":   "(v count Item*)",
	"CREATE TABLE t AS SELECT n FROM (SELECT count(*) n FROM bids GROUP BY bidder)": "(n bidder*)",
	"CREATE TABLE t AS SELECT DISTINCT item, price FROM asks":                       "(item* price*)",
	"CREATE TABLE t AS SELECT id, sku, price FROM orders JOIN products USING (sku)": "(id* sku price)",
	"CREATE TABLE t AS SELECT id, vip FROM staff FULL JOIN customers USING (id)":    "(id* vip)",
	"CREATE TABLE t AS SELECT name FROM staff JOIN customers USING (name)":          "(name id* id_2*)",
	"CREATE TABLE t AS SELECT id, sku FROM orders RIGHT JOIN products USING (sku)":  "have no key",
	"CREATE TABLE t AS SELECT explode(tags) FROM products":                          "have no key",
	"CREATE TABLE t AS SELECT * FROM bids":                                          "write CREATE STREAM",
	"CREATE STREAM s AS SELECT NULL AS n FROM bids":                                 "CAST",
	"CREATE STREAM s AS SELECT 1":                                                   "reads a stream or a table",
	"CREATE STREAM s AS SELECT * FROM bids LIMIT 1":                                 "leave LIMIT out",
	"CREATE STREAM s AS SELECT * FROM bids JOIN asks USING (item)":                  "write WITHIN",
	"CREATE STREAM s AS SELECT * FROM rates JOIN asks USING (item)":                 "name the stream first",
	"CREATE STREAM s AS SELECT * FROM asks FULL JOIN rates USING (item)":            "use JOIN or LEFT JOIN",
	"INSERT INTO asks SELECT * FROM (SELECT * FROM asks)":                           "for ever",
	"INSERT INTO asks SELECT price FROM bids":                                       "CAST(… AS INT)",
	"INSERT INTO sales SELECT price FROM bids":                                      "is a view",
	"SELECT copy FROM bag":                                                       "no column copy",
	"SELECT item a, price A FROM bids":                                           "another name",
	"SELECT item FROM bids WHERE ROWTIME > 'noon'":                               "cannot be read as a TIMESTAMP",
	"SELECT item FROM bids WINDOW TUMBLING (SIZE 1 HOUR)":                        "add GROUP BY",
	"SELECT count(*) FROM rates WINDOW TUMBLING (SIZE 1 HOUR)":                   "rates is a table",
	"SELECT count(*) FROM bids EMIT FINAL":                                       "needs a WINDOW",
	"SELECT count(*) FROM bids WINDOW TUMBLING (SIZE 1 HOUR) EMIT FINAL":         "GRACE PERIOD",
	"SELECT count(*) FROM bids WINDOW HOPPING (SIZE 1 DAY, ADVANCE BY 1 SECOND)": "longer ADVANCE BY",
	"SELECT * FROM bids JOIN rates WITHIN 1 HOUR ON true":                        "rates is a table",
	"SELECT * FROM TUMBLE(bids, item, INTERVAL '1' HOUR)":                        "takes a TIMESTAMP",
	"SELECT * FROM bids b JOIN asks FOR SYSTEM_TIME AS OF b.ROWTIME a ON true":   "is for a table",
	"WITH r AS (SELECT random() x) SELECT * FROM r a, r b":                       "refer to it once",
}

// Goal: new forms of statements get a key that identifies their rows, or an error. Method: a table of statements.
func TestOutputs(t *testing.T) {
	d := streams(t)
	for text, want := range outputs {
		out, err := d.bind(text, syntax.KSQL)
		got := fmt.Sprint(err)
		if err == nil {
			names := out.Sink.ColumnNames()
			for _, i := range out.Key {
				names[i] += "*"
			}
			got = "(" + strings.Join(names, " ") + ")"
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s\n got  %s\n want %s", text, got, want)
		}
	}
}

func randomStatement(r *rand.Rand) string {
	one := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	value := func() string {
		return one("a.item", "ITEM", "b.item", "c.item", "a.price", "b.price", "rate", "a.ROWKEY", "a.rowtime", "windowStart",
			"shop", "till", "1", "2", "'all'", "x", "upper(a.item)", "CAST(a.item AS VARCHAR)", "coalesce(a.item, b.item)", "a.item")
	}
	item := func() string {
		return one("*", "a.*", value(), value(), value()+one(" AS x", " AS Count", " AS col_0"), "count(*)", "max("+value()+")")
	}
	join := func(alias, with string) string {
		return one(" JOIN ", " LEFT JOIN ", " JOIN ", " FULL JOIN ") +
			one("rates "+alias, "asks "+alias+" WITHIN 1 HOUR GRACE PERIOD 1 HOUR") +
			" ON " + one(with+".item = "+alias+".item", alias+".ROWKEY = "+with+".item", with+".price = "+alias+".price")
	}
	create := one("CREATE STREAM s ", "CREATE TABLE s ") +
		one("", "", "WITH (KEY_FORMAT = 'JSON')", "WITH (KEY_FORMAT = 'NONE')", "WITH (KEY_IN_VALUE = false, PARTITIONS = 2)") + " AS "
	return one("", create, create, create, "INSERT INTO "+one("asks ", "bids ")) +
		"SELECT " + item() + one("", ", "+item(), ", "+item()+", "+item()) +
		" FROM " + one("bids", "asks", "rates", "hourly", "carts") + " a" +
		one("", "", join("b", "a"), join("b", "a")+join("c", one("a", "b"))) +
		one("", "", " PARTITION BY "+value(), one("", " WINDOW TUMBLING (SIZE 1 HOUR)")+" GROUP BY "+value()+one("", ", "+value())) +
		" EMIT CHANGES"
}

// Goal: what the old planner accepts gets the same columns and the same sink. Method: seeded random statements go to both.
func TestSameOutputsAsTheOldPlanner(t *testing.T) {
	d, r, accepted := streams(t), rand.New(rand.NewPCG(1, 2)), 0
	env := source.Env{Formats: format.BuiltIn(), Source: func(n syntax.Name) (source.Source, error) {
		return *d.relations[n.Text].Source, nil
	}}
	for range 6000 {
		text := randomStatement(r)
		statements, err := syntax.Parse(text)
		check(t, err)
		old, err := legacy.Compile(statements[0], env, legacy.Options{App: "old", Revision: legacy.NewestRevision})
		if err != nil {
			continue
		}
		accepted++
		out, err := d.bind(text, syntax.KSQL)
		if err != nil {
			t.Fatalf("%s\n %v", text, err)
		}
		columns := out.Plan.Root.Columns[:out.Plan.Visible]
		sameColumns := strings.HasPrefix(text, "INSERT") || reflect.DeepEqual(columns, old.Columns)
		if !sameColumns || !reflect.DeepEqual(out.Sink, old.Sink) || out.Upsert != old.Upsert {
			t.Fatalf("%s\n got  %v %v %v\n want %v %v %v", text, columns, out.Sink, out.Upsert, old.Columns, old.Sink, old.Upsert)
		}
	}
	if accepted < 400 {
		t.Errorf("only %d statements were compared", accepted)
	}
}
