package sql_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// refusals is statements, and a part of the error of each.
var refusals = map[string]string{
	"CREATE STREM s AS SELECT * FROM visits":                                                "STREAM",
	"SELECT cont(*) FROM visits":                                                            "1:8: ",
	"SELECT card_numbr FROM attempts":                                                       "did you mean card_number?",
	"SELECT nope, id FROM visits WHERE other = 1":                                           "1:35: there is no column other",
	"SELECT * FROM attempts WHERE amount > 'x'":                                             "BIGINT",
	"SELECT * FROM attempts WHERE amount":                                                   "takes a condition",
	`SELECT * FROM visits WHERE ip = "1.2.3.4"`:                                             "single quotes",
	"SELECT * FROM visits WHERE count(*) > 1":                                               "1:28: ",
	"SELECT ip, count(*) FROM visits GROUP BY id":                                           "add it to GROUP BY",
	"SELECT id AS a, ip AS A FROM visits":                                                   "another name",
	"SELECT id FROM visits WINDOW (SIZE 1 HOUR)":                                            "add GROUP BY",
	"SELECT count(*) FROM visits WINDOW (SIZE 1 HOUR) EMIT FINAL":                           "GRACE PERIOD",
	"SELECT count(*) FROM visits WINDOW HOPPING (SIZE 1 DAY, ADVANCE BY 1 SECOND)":          "longer ADVANCE BY",
	"SELECT max(id) FROM customers GROUP BY name":                                           "cannot take back",
	"SELECT id FROM orders JOIN customers ON customer = customers.id":                       "orders.id or customers.id",
	"SELECT * FROM orders JOIN customers ON customer = name":                                "joined by its key",
	"SELECT * FROM orders JOIN payments ON id = order_id":                                   "WITHIN",
	"SELECT * FROM orders JOIN payments WITHIN 1 HOUR ON id = customer":                     "one side of ON",
	"SELECT * FROM orders LEFT JOIN payments WITHIN 1 HOUR ON id = order_id":                "GRACE PERIOD",
	"SELECT * FROM orders FULL JOIN payments WITHIN 1 HOUR ON id = order_id":                "not there yet",
	"SELECT * FROM orders JOIN orders WITHIN 1 HOUR ON id = id":                             "alias",
	"CREATE TABLE t AS SELECT * FROM visits":                                                "CREATE STREAM",
	"CREATE STREAM s AS SELECT NULL AS n FROM visits":                                       "CAST",
	"CREATE STREAM s AS SELECT * FROM visits LIMIT 1":                                       "LIMIT",
	"CREATE STREAM s WITH (KAFKA_TOPIC = 'visits') AS SELECT * FROM visits":                 "for ever",
	"CREATE STREAM s WITH (VALUE_FORMAT = 'JSNO') AS SELECT * FROM visits":                  "did you mean JSON?",
	"CREATE STREAM s (a INT) WITH (PARTITONS = 1)":                                          "did you mean PARTITIONS?",
	"CREATE STREAM s (a INT) WITH (TIMESTAMP = 'a')":                                        "is INT",
	"CREATE STREAM s (a INT, A INT)":                                                        "already",
	"CREATE TABLE t (a INT)":                                                                "PRIMARY KEY",
	"INSERT INTO visits SELECT amount AS id FROM attempts":                                  "CAST(… AS INT)",
	"INSERT INTO visits VALUES (1)":                                                         "1 values for 3 columns",
	"INSERT INTO customers (name) VALUES ('n')":                                             "needs a key",
	"INSERT INTO visits (id) VALUES ('x')":                                                  "column id",
	"SELECT * FROM customers a JOIN customers b ON a.id = b.id JOIN orders o ON o.id = 'x'": "name the stream first",
}

// Goal: what cannot run is rejected with its place and with what to write. Method: a table of statements.
func TestRefusals(t *testing.T) {
	for text, want := range refusals {
		_, err := declared(t).compile(text)
		if len(syntax.Errors(err)) == 0 || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\n got  %v\n want %s", text, err, want)
		}
	}
}

// Goal: no statement makes the planner panic, and every error has a place. Method: fuzzing, from those above and some that run.
func FuzzCompile(f *testing.F) {
	for text := range refusals {
		f.Add(text)
	}
	f.Add("CREATE TABLE out " + fraud + "> 3")
	f.Add("CREATE TABLE out AS SELECT a.name FROM customers a FULL JOIN customers b ON a.id = b.id")
	f.Add("CREATE STREAM out WITH (FORMAT = 'JSON') AS SELECT *, ROWKEY AS k FROM orders PARTITION BY amount + 1")
	f.Add("INSERT INTO payments SELECT customer, sum(amount) FROM orders GROUP BY customer")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := declared(t).compile(text); err != nil && len(syntax.Errors(err)) == 0 {
			t.Fatalf("no place: %v", err)
		}
	})
}
