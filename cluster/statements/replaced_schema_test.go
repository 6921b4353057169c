//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// inSchemaFormats runs a test on one node for each format with a schema. declare creates or replaces a table with the key id.
func inSchemaFormats(t *testing.T, test func(w world, format string, declare func(name, columns string) []string)) {
	withMember(t, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		for _, format := range []string{"avro", "protobuf", "json_sr"} {
			test(w, format, func(name, columns string) []string {
				return w.do(inPostgres + "CREATE OR REPLACE TABLE " + name + " (id int PRIMARY KEY, " + columns + ") WITH (VALUE_FORMAT = '" +
					format + "')").Notes
			})
		}
	})
}

// Goal: rows can be changed after their table has dropped columns. Method: drop one of each type. The control is another table over the
// same topic, which has never had them.
func TestUpdateAfterDroppedColumn(t *testing.T) {
	inSchemaFormats(t, func(w world, name string, declare func(name, columns string) []string) {
		declare(name, `n int, "Old" text, at timestamp, d numeric(5,2), day date, clock time, a int[], x numeric, u uuid, raw bytea,
			f real, span interval, yes boolean`)
		for id := range 2 {
			w.do(inPostgres + fmt.Sprintf(`INSERT INTO %s VALUES (%d, 1, 'a', '2024-01-01 00:00:00.000001', 1.25, '2024-01-01', '10:00:00.000001',
				'{1}', 1.10, gen_random_uuid(), 'ab', 1.1, '1 day', true)`, name, id))
		}
		w.equal(declare(name, "n int"), "[]")
		w.do(fmt.Sprintf("CREATE TABLE %s_other (id INT PRIMARY KEY, n INT) WITH (KAFKA_TOPIC = '%[1]s', VALUE_FORMAT = '%[1]s')", name))
		w.rejects("UPDATE "+name+"_other SET n = 9", "0A000", "that the columns do not hold")
		w.do(inPostgres + "UPDATE " + name + " SET n = 2 WHERE id = 0")
		w.do(inPostgres + "INSERT INTO " + name + " VALUES (1, 3) ON CONFLICT (id) DO UPDATE SET n = excluded.n")
		w.rows(inPostgres+"SELECT * FROM "+name+" ORDER BY id", "[0,2 1,3]")
	})
}

// Goal: after each change of a type that keeps the values, writes work, or a warning has the remedy. Method: make the change, follow the
// warning if there is one, and change an old row.
func TestWritesAfterWiderType(t *testing.T) {
	inSchemaFormats(t, func(w world, format string, declare func(name, columns string) []string) {
		for i, c := range [][4]string{
			{"int", "text", "1", "1"}, {"int", "numeric(20,2)", "1", "1.00"}, {"int", "bigint", "1", "1"}, {"int", "double precision", "1", "1"},
			{"bigint", "numeric", "1", "1"}, {"numeric(5,2)", "numeric(9,3)", "1.25", "1.250"}, {"numeric(5,2)", "numeric", "1.25", "1.25"},
			{"boolean", "text", "true", "true"}, {"int[]", "text[]", "'{1}'", "{1}"},
		} {
			name := fmt.Sprint(format, i)
			declare(name, "n int, v "+c[0])
			w.do(inPostgres + "INSERT INTO " + name + " VALUES (1, 1, " + c[2] + ")")
			notes := fmt.Sprint(declare(name, "n int, v "+c[1]))
			insert := inPostgres + "INSERT INTO " + name + " VALUES (2, 1, NULL)"
			if _, err := w.try(insert); (err != nil) != strings.Contains(notes, "will fail") {
				t.Errorf("%s %v: notes %s, and then %v", format, c, notes, err)
			} else if err != nil {
				w.has(notes, "millstream schema compat "+name+"-value --set none")
				w.ok(w.m.Schemas().SetLevel(w.ctx, name+"-value", schema.None))
			}
			w.do(insert + "; UPDATE " + name + " SET n = 2")
			w.rows(inPostgres+"SELECT n, v::text FROM "+name+" WHERE id = 1", `[2,"`+c[3]+`"]`)
		}
	})
}
