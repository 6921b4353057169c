//go:build integration

package connect

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/millstream-io/millstream/tests/servers"
)

// typesClient is a connection to the node that collects the warnings about types.
type typesClient struct {
	viewsPipeline
	conn     *pgconn.PgConn
	warnings []string
	meanings []string // the notes about MySQL's functions
}

func newTypesClient(t *testing.T, s system, setup, more string) *typesClient {
	c := &typesClient{viewsPipeline: newViewsPipeline(t, s, setup, more)}
	config, err := pgconn.ParseConfig("postgres://test@" + c.address + "/millstream?sslmode=disable")
	if err != nil {
		t.Fatal(err)
	}
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if strings.Contains(n.Message, "may differ from the database's") || strings.Contains(n.Message, "keys") {
			c.warnings = append(c.warnings, n.Message)
		} else if strings.HasPrefix(n.Message, "in MySQL") {
			c.meanings = append(c.meanings, n.Message)
		}
	}
	if c.conn, err = pgconn.ConnectConfig(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.conn.Close(t.Context()) })
	c.run("FLUSH")
	return c
}

func (c *typesClient) query(text string, parameters ...[]byte) (rows [][]string) {
	c.t.Helper()
	c.warnings, c.meanings = nil, nil
	result := c.conn.ExecParams(c.t.Context(), text, parameters, nil, nil, nil).Read()
	if result.Err != nil {
		c.t.Errorf("%s: %v", text, result.Err)
	}
	for _, values := range result.Rows {
		r := make([]string, len(values))
		for i, v := range values {
			if r[i] = string(v); v == nil {
				r[i] = servers.Null
			}
		}
		rows = append(rows, r)
	}
	return rows
}

// agrees checks that a query has the rows that another has in the database, without a warning.
func (c *typesClient) agrees(ours, theirs string, parameters ...[]byte) {
	c.t.Helper()
	got, want := c.query(ours, parameters...), c.from.Rows(c.t, theirs)
	if !strings.HasSuffix(ours, ", id") {
		slices.SortFunc(got, slices.Compare)
		slices.SortFunc(want, slices.Compare)
	}
	if len(got)+len(want) > 0 && !reflect.DeepEqual(got, want) || c.warnings != nil {
		c.t.Errorf("%s:\n got %q %q\nwant %q", ours, got, c.warnings, want)
	}
}

// typedColumn is a column of the table t with its values, separated by |. The first two are also the literals of queries.
type typedColumn struct{ name, definition, values string }

func typedTable(columns []typedColumn) string {
	text := "CREATE TABLE t (id int PRIMARY KEY"
	for _, c := range columns {
		text += ", " + c.name + " " + c.definition
	}
	text += "); INSERT INTO t (id) VALUES (99)"
	for id := range 9 {
		text += fmt.Sprintf("; INSERT INTO t VALUES (%d", id)
		for _, c := range columns {
			values := strings.Split(c.values, "|")
			text += ", '" + values[id%len(values)] + "'"
		}
		text += ")"
	}
	return text
}

func (c typedColumn) fill(query string) string {
	values := strings.Split(c.values, "|")
	return strings.NewReplacer("@", c.name, ":a", "'"+values[0]+"'", ":b", "'"+values[1]+"'").Replace(query)
}

// These queries run for each column, as @.
var (
	typedSelects = []string{
		"SELECT id, @ FROM t", "SELECT id FROM t WHERE @ = :a", "SELECT id FROM t WHERE :b < @", "SELECT id FROM t WHERE @ IN (:a, :b)",
		"SELECT id FROM t WHERE @ BETWEEN :a AND :b", "SELECT id, CASE @ WHEN :a THEN 1 ELSE 0 END FROM t",
		"SELECT id FROM t WHERE nullif(@, :a) IS NULL", "SELECT id FROM t WHERE @ IS NOT NULL ORDER BY @ DESC, id",
		"SELECT count(DISTINCT @) FROM t", "SELECT count(*) FROM (SELECT @ FROM t UNION SELECT @ FROM t) u",
		"SELECT id FROM t WHERE @ IN (SELECT @ FROM t WHERE id < 2)", "SELECT id, (SELECT count(*) FROM t u WHERE u.@ = t.@) FROM t",
		"SELECT id, count(*) OVER (PARTITION BY @) FROM t", "SELECT id, coalesce(@, :a) FROM t",
	}
	typedViews = []string{
		"SELECT min(id) AS a, count(*) AS b FROM t GROUP BY @", "SELECT t.id AS a, u.id AS b FROM t JOIN t u ON t.@ = u.@",
		"SELECT id AS a, rank() OVER (ORDER BY t.@) AS b FROM t WHERE @ >= :a",
	}
)

// checkColumns runs those queries, then the views on the table and on a view of it, under changes.
func (c *typesClient) checkColumns(columns []typedColumn) {
	views := make([][]string, len(typedViews))
	for _, column := range columns {
		for _, query := range slices.Concat(typedSelects, typedViews) {
			c.agrees(column.fill(query), column.fill(query))
		}
		first, _, _ := strings.Cut(column.values, "|")
		c.agrees(column.fill("SELECT id FROM t WHERE @ <= $1"), column.fill("SELECT id FROM t WHERE @ <= :a"), []byte(first))
		for i, query := range typedViews {
			views[i] = append(views[i], column.fill("SELECT '@' AS name, a, b FROM ("+query+") q"))
		}
	}
	c.query("CREATE MATERIALIZED VIEW whole AS SELECT * FROM t")
	for i, parts := range views {
		query := strings.ReplaceAll(strings.Join(parts, " UNION ALL "), "FROM t ", "FROM whole t ")
		c.query(fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS %s", i, query))
	}
	c.from.Exec(c.t, "DELETE FROM t WHERE id = 3; UPDATE t SET id = 20 WHERE id = 0")
	c.query("FLUSH")
	c.agrees("SELECT * FROM whole", "SELECT * FROM t")
	for i, parts := range views {
		c.agrees(fmt.Sprintf("SELECT * FROM v%d", i), strings.Join(parts, " UNION ALL "))
	}
}

// checkAll runs queries, one in each line. One that begins with ! must warn, and any other must agree.
func (c *typesClient) checkAll(lines string) {
	c.t.Helper()
	for line := range strings.Lines(lines) {
		if query, warns := strings.CutPrefix(strings.TrimSpace(line), "!"); !warns {
			c.agrees(query, query)
		} else if c.query(query); len(c.warnings) != 1 {
			c.t.Errorf("%s: want one warning, got %q", query, c.warnings)
		}
	}
}

// checkRespelledKeys changes only the case of the keys of the table k, which moves their records to other partitions.
func (c *typesClient) checkRespelledKeys() {
	const groups = "SELECT name, count(*) AS n FROM k GROUP BY name"
	c.from.Exec(c.t, "INSERT INTO k VALUES ('ann'), ('bob'), ('cy'), ('di'), ('ed'), ('flo'), ('gus'), ('hal')")
	c.query("CREATE MATERIALIZED VIEW names AS " + groups)
	c.query("CREATE MATERIALIZED VIEW names2 AS SELECT * FROM names")
	for _, change := range []string{"upper", "lower", "upper"} {
		c.from.Exec(c.t, "UPDATE k SET name = "+change+"(name)")
		c.query("FLUSH")
		c.checkAll("SELECT * FROM k\nSELECT * FROM k WHERE name = 'Ann'")
		c.agrees("SELECT * FROM names2", groups)
		c.agrees("SELECT * FROM names WHERE name = $1", groups+" HAVING name = 'Bob'", []byte("Bob"))
	}
}

var declarableColumns = []typedColumn{
	{"c", "char(3)", "NL|a|NL |DE|a\t|"}, {"ci", "citext", "Ann|bob|ANN|_x|Bob|É|é"}, {"r", "real", "0.1|16777217|-0.3|1e-4|16777216|NaN"},
	{"m", "money", "9|$1,000.50|-3.005|10|(20)|9.00"}, {"n", "cidr", "9.0.0.0/8|10.1/16|10.0.0.0/8|::/0|10.0.0.1"},
	{"ip", "inet", "9.0.0.1/32|10.0.0.2|10.9.0.0/8|::1|10.0.0.10|::FFFF:1.2.3.4|::1.2.3.4|10.0.0.2/24"},
	{"u", "uuid", "A0EEBC999C0B4EF8BB6D6BB9BD380A11|b0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11|00000000-0000-0000-0000-00000000000f"},
	{"i", "interval", "9 minutes|1 day|24 hours|-1 year -2 mons 3 days -00:00:00.000001|0|10:00:01.5"},
	{"j", "jsonb", `null|{"a": null}|"null"|1`}, {"cis", "citext[]", "{a,B}|{c}|{A,b}|{}"}, {"cs", "char(2)[]", `{a}|{b,c}|{"a "}`},
}

const declarableQueries = `SELECT min(c), max(c), min(m), max(m), sum(m), min(ip), max(ip), min(r), min(i), sum(i), lower(min(ci)) FROM t
	SELECT id, c || '.', length(c), octet_length(c), concat(c, '.'), c::char(5), c LIKE 'NL', c LIKE 'NL_', c ~ 'L$', to_jsonb(c) FROM t
	SELECT id, ci LIKE 'a%', ci = 'ann'::text, ci::text = 'ann', 'b' = ANY (cis), cis @> '{b}', c = ANY ('{NL,x}'), c = 'NL '::text FROM t
	SELECT id, m + m, m - '1', m * 3, 1.5 * m, m / 7, m / 7.0, m / m, m::numeric, id::money, 1.005::money, m::text FROM t
	SELECT id, ip::text, n::text, ip::cidr, n::inet, ip > n, concat(ip), '1.2.3.4'::inet < ip, 'A'::citext = 'a' FROM t
	SELECT id, r = 0.1, r = 0.1::real, r IN (0.1, 2), r::float8, r * 2, r + r, coalesce(r, 0), r::text, i::text, i * 2 FROM t
	SELECT id, j IS NULL, jsonb_typeof(j), pg_typeof(c), pg_typeof(m), pg_typeof(r), pg_typeof(i) FROM t
	SELECT t.id, u.id FROM t JOIN t u ON t.ci = u.ci WHERE t.ci = 'Ann'::text`

const postgresTypesSetup = `CREATE EXTENSION citext; CREATE TYPE priority AS ENUM ('low', 'high');
	ALTER TYPE priority ADD VALUE 'other' BEFORE 'high'; CREATE TYPE size AS ENUM ('s', 'm', 'l'); CREATE DOMAIN code AS char(4);
	CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false); CREATE TABLE k (name citext PRIMARY KEY);
	CREATE TABLE w (id uuid PRIMARY KEY, en text COLLATE "en-US-x-icu", nd text COLLATE loose, span int4range, bits varbit, p priority);
	INSERT INTO w VALUES ('a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 'apple', 'a', '[1,3)', '01'), (gen_random_uuid(), 'Banana', 'A', NULL, '');`

// Goal: PostgreSQL's types compare and print as there, or the statement is warned. Method: run the same queries in both.
func TestDatabaseTypesOfPostgres(t *testing.T) {
	columns := append(slices.Clone(declarableColumns), typedColumn{"e", "size", "m|l|s"}, typedColumn{"es", "size[]", "{m}|{l,s}|{s,l}"},
		typedColumn{"d", "code", "NL|b|NL  "}, typedColumn{"v", "varchar(9)", "NL|a|NL |Ann|é|m"},
		typedColumn{"js", "jsonb[]", `{"null"}|{1,NULL}`})
	for _, s := range []system{postgres, newestPostgres} {
		t.Run(s.name, func(t *testing.T) {
			more := "topic.creation.default.partitions=3"
			if s.name != postgres.name {
				more += " value.converter=avro"
			}
			c := newTypesClient(t, s, postgresTypesSetup+typedTable(columns), more)
			c.checkAll(declarableQueries + `
				SELECT min(e), max(e), array_agg(DISTINCT e), max(es), max(e::text), min(greatest(e, 'm')) FROM t
				SELECT t.id, u.id FROM t JOIN t u ON t.c = u.v
				SELECT t.id, u.id FROM t JOIN t u ON t.c = u.v::text AND t.c = u.d
				SELECT t.id, u.id FROM t JOIN t u ON t.ci = u.v
				SELECT coalesce(c, v::text), coalesce(v, c), CASE WHEN id < 4 THEN c ELSE v END, CASE WHEN id < 4 THEN v::text ELSE d END FROM t
				SELECT c, v FROM t UNION ALL SELECT v::text, d FROM t
				SELECT id, n FROM (SELECT id, c FROM t) a JOIN (SELECT id AS n, v::text AS c FROM t) b USING (c)
				SELECT id, lag(e, 1, 'm') OVER (ORDER BY id) > 's', (e, ci) > ('m', 'ANN'), e > ALL (SELECT e FROM t WHERE id = 0) FROM t
				SELECT id, x FROM t, unnest(es) x ORDER BY x, id
				SELECT id FROM t WHERE (c, ci) IN (SELECT d, ci FROM t) OR ci NOT IN (SELECT v FROM t WHERE id < 9)
				SELECT id, v IN (SELECT c FROM t), c IN (SELECT v::text FROM t WHERE id = 2) FROM t
				SELECT id, upper(v), v ILIKE 'É' FROM t
				SELECT * FROM w WHERE id = 'A0EEBC999C0B4EF8BB6D6BB9BD380A11'
				SELECT en, count(span) FROM w WHERE en LIKE 'a%' OR span::text = '' GROUP BY en
				SELECT min(en COLLATE "C"), count(*) FILTER (WHERE en < 'a' COLLATE "C") FROM w
				SELECT max(CASE WHEN span IS NULL THEN 'a' ELSE 'B' END COLLATE "C") FROM w
				!SELECT max(CASE WHEN span IS NULL THEN 'a' ELSE 'B' END) FROM w
				!SELECT min(en) FROM w
				!SELECT id FROM w ORDER BY lower(en) || 'x'
				!SELECT string_agg(nd, ',' ORDER BY en) FROM w
				!SELECT DISTINCT nd FROM w
				!SELECT id FROM w WHERE span = '[1,2]'
				!SELECT lower(span) FROM w
				!SELECT id FROM w ORDER BY bits
				!SELECT strpos(ci, 'a') FROM t
				!CREATE MATERIALIZED VIEW least AS SELECT min(en) FROM w`)
			// Without OFFSET, PostgreSQL filters before it counts.
			const counted = "SELECT * FROM (SELECT ci, count(*) OVER (PARTITION BY ci) FROM t %s) q WHERE ci::text = 'Ann'"
			c.agrees(fmt.Sprintf(counted, ""), fmt.Sprintf(counted, "OFFSET 0"))
			const correlated = "SELECT id, (SELECT count(*) FROM t u WHERE u.v < t.ci::text) FROM t"
			c.query("CREATE MATERIALIZED VIEW correlated AS " + correlated)
			c.checkColumns(columns)
			c.agrees("SELECT * FROM correlated", correlated)
			c.query("CREATE MATERIALIZED VIEW in_avro WITH (VALUE_FORMAT = 'AVRO') AS SELECT * FROM t")
			c.query("CREATE MATERIALIZED VIEW from_avro AS SELECT * FROM in_avro")
			c.query("FLUSH")
			c.agrees("SELECT * FROM from_avro", "SELECT * FROM t")
			c.checkKSQL()
			c.checkRespelledKeys()
		})
	}
}

// checkKSQL checks that a SELECT follows the types in the other dialect too, and that a query by record keys is warned.
func (c *typesClient) checkKSQL() {
	c.query("SET dialect = 'ksql'")
	c.checkAll(`SELECT id FROM t WHERE c = 'NL' AND ci IN ('ANN', 'x') OR e > 'm' OR m > '10' OR i > '10 hours'
		SELECT min(e), max(m), count(DISTINCT ci) FROM t
		SELECT t.id, u.id AS other FROM t JOIN t u ON t.c = u.v
		!CREATE TABLE by_name AS SELECT ci, count(*) AS n FROM t GROUP BY ci`)
	c.query("SET dialect = 'postgres'")
}

// Goal: declared columns behave as PostgreSQL's do, also in the binary format. Method: give both the same statements.
func TestDatabaseTypesDeclared(t *testing.T) {
	c := newTypesClient(t, postgres, "CREATE EXTENSION citext; CREATE TABLE k (id int PRIMARY KEY)", "table.include.list=public.k")
	columns := slices.Clone(declarableColumns)
	columns[1].values = "Ann|bob|ANN|_x" // the database's locale has no other letters
	for statement := range strings.SplitSeq(typedTable(columns), "; ") {
		c.query(statement)
		c.from.Exec(t, statement)
	}
	c.checkAll(declarableQueries)
	for _, column := range columns {
		c.checkAll(column.fill(strings.Join(slices.Concat(typedSelects, typedViews), "\n")))
	}
	for name, send := range map[string]string{"c": "bpcharsend", "m": "cash_send", "ip": "inet_send", "n": "cidr_send", "r": "float4send"} {
		want := c.from.Rows(t, fmt.Sprintf("SELECT pg_typeof(%s)::oid, %s(%[1]s) FROM t WHERE id = 2", name, send))[0]
		got := c.conn.ExecParams(t.Context(), "SELECT "+name+" FROM t WHERE id = 2", nil, nil, nil, []int16{1}).Read()
		if got.Err != nil || fmt.Sprintf(`%d \x%x`, got.FieldDescriptions[0].DataTypeOID, got.Rows[0][0]) != strings.Join(want, " ") {
			t.Fatalf("%s: got %+v, want %v", name, got, want)
		}
		back := c.conn.ExecParams(t.Context(), "SELECT 1 FROM t WHERE id = 2 AND "+name+" = $1", got.Rows[0],
			[]uint32{got.FieldDescriptions[0].DataTypeOID}, []int16{1}, nil).Read()
		if len(back.Rows) != 1 {
			t.Errorf("%s is not found by its binary form: %v", name, back.Err)
		}
	}
}

// Goal: a connector's setting that changes a type is warned of where it matters. Method: use such columns in both ways.
func TestDatabaseTypesOfSettings(t *testing.T) {
	c := newTypesClient(t, postgres, "CREATE TABLE t (id int PRIMARY KEY, n numeric(5, 1), b bytea); INSERT INTO t VALUES (1, 9, 'a')",
		"decimal.handling.mode=string binary.handling.mode=base64")
	c.checkAll("SELECT n FROM t WHERE n::numeric < 10\n!SELECT max(n) FROM t\n!SELECT length(b) FROM t")
}

// Goal: keys that are text are not read as numbers in silence, also if they arrive after the declaration. Method: write them through a
// second declaration.
func TestDatabaseTypesOfKeys(t *testing.T) {
	c := newTypesClient(t, postgres, "CREATE TABLE k (id int PRIMARY KEY, n int); INSERT INTO k VALUES (1, 1)", "")
	c.query("CREATE TABLE texts (id text PRIMARY KEY, n int)")
	c.query("CREATE TABLE numbers (id int PRIMARY KEY, n int) WITH (KAFKA_TOPIC = 'texts')")
	c.query("CREATE STREAM events (id int KEY, n int) WITH (KAFKA_TOPIC = 'texts')")
	c.query("INSERT INTO texts VALUES ('1234', 1)")
	c.checkAll("!SELECT n FROM numbers WHERE id = 1234\n!SELECT id FROM events\n!CREATE MATERIALIZED VIEW v AS SELECT * FROM numbers")
	c.agrees("SELECT n FROM numbers", "SELECT n FROM k")
}

// mysqlCharacters creates the table chars, with a column for each collation and a row for each of the first Unicode characters.
func mysqlCharacters(collations []string) string {
	text := "CREATE TABLE chars (id int PRIMARY KEY"
	for _, name := range collations {
		text += fmt.Sprintf(", %s varchar(3) COLLATE %[1]s", name)
	}
	var rows []string
	for r := range rune(0x180) {
		rows = append(rows, fmt.Sprintf("(%d%s)", r, strings.Repeat(fmt.Sprintf(", _utf8mb4 x'61%x'", string(r)), len(collations))))
	}
	return text + "); INSERT IGNORE INTO chars VALUES " + strings.Join(rows, ", ")
}

// Goal: the same for MySQL and MariaDB. Method: as above; and for each collation, compare all ASCII characters, and check that no
// others are equal here that differ there.
func TestDatabaseTypesOfMySQL(t *testing.T) {
	const texts = "ann|Bob|ANN|ann |a_b|ann\t|a b|ab|"
	columns := []typedColumn{
		{"v", "varchar(9) CHARACTER SET utf8mb4", texts}, {"b", "varchar(9) COLLATE utf8mb4_bin", texts + "é"},
		{"c", "char(5) CHARACTER SET latin1", texts}, {"e", `enum('s', 'm', 'l', 'it''s, \\')`, `M|s|l|it''s, \\`},
	}
	for _, s := range []system{mariadb, mysql} {
		t.Run(s.name, func(t *testing.T) {
			collations := []string{"utf8mb4_unicode_ci", "utf8mb4_unicode_520_ci", "utf8mb4_general_ci", "latin1_swedish_ci", "ascii_general_ci"}
			if s.name == mysql.name {
				collations = append(collations, "utf8mb4_0900_ai_ci", "utf8mb4_0900_bin")
			} else {
				collations = append(collations, "utf8mb4_uca1400_ai_ci", "utf8mb4_general_nopad_ci", "utf8mb4_nopad_bin")
			}
			c := newTypesClient(t, s, typedTable(columns)+";"+mysqlCharacters(collations)+`; CREATE TABLE k (name varchar(9) PRIMARY KEY);
				CREATE TABLE w (id int PRIMARY KEY, s set('b', 'a'), bits bit(4), f float, j json, v text CHARACTER SET utf8mb4);
				INSERT INTO w VALUES (1, 'a', 1, 0.1, 'null', 'ø'), (2, 'b', 2, 0.5, NULL, 'o')`, "topic.creation.default.partitions=3")
			c.checkAll(`SELECT min(lower(e)), max(b) FROM t
				!SELECT min(e), max(e) FROM t
				SELECT id FROM t WHERE e > 2 OR e IN (1, 7)
				SELECT id FROM t WHERE v LIKE 'An_' OR b LIKE 'bob' OR concat(v, 'x') = 'ABX'
				SELECT t.id, u.id FROM t JOIN t u ON t.v = u.b
				SELECT id, f, f * f, v FROM w WHERE s = 'A' AND j IS NOT NULL AND f NOT IN (0.1, 0.2)
				SELECT id FROM w WHERE f = 0.1 OR f = '0.5'
				SELECT id FROM w ORDER BY CASE WHEN id = 1 THEN 'low' ELSE 'high' END, id
				SELECT id FROM w WHERE f = '0.1'
				SELECT id FROM w WHERE f IN ('0.1', '2')
				!SELECT CASE WHEN id = 1 THEN 'a' ELSE 'B' END AS k, count(*) FROM w GROUP BY k ORDER BY k
				!SELECT max(CASE WHEN id = 1 THEN 'a' ELSE 'B' END) FROM w
				!SELECT id FROM w ORDER BY s
				!SELECT id FROM w WHERE bits = '1'
				!SELECT id FROM w WHERE v IN ('o', 'p')
				!SELECT count(*) FROM w GROUP BY v
				!SELECT id FROM t WHERE v = 'ø'
				!CREATE MATERIALIZED VIEW texts AS SELECT DISTINCT v FROM t`)
			for _, name := range collations {
				c.checkCollation(name)
			}
			c.checkColumns(columns)
			c.checkRespelledKeys()
			c.from.Exec(t, "INSERT INTO k VALUES ('søren')")
			c.query("FLUSH")
			c.checkAll("!SELECT * FROM k WHERE name = 'soren'\n!SELECT * FROM names WHERE name = 'soren'")
			c.checkAll("!SELECT * FROM names2 WHERE name IN ('soren', 'x')\n!SELECT * FROM names2 WHERE name = 'SØREN'")
		})
	}
}

// Goal: a comparison of a YEAR has the database's result, or warns of a constant that the database may convert. Method: conditions on the
// table, on a view of it, and on a declaration with int.
func TestDatabaseTypesOfYears(t *testing.T) {
	c := newTypesClient(t, mariadb, `CREATE TABLE t (id int PRIMARY KEY, y year, n int); CREATE VIEW v AS SELECT * FROM t;
		INSERT INTO t VALUES (1, 0, 0), (2, 1999, 99), (3, 2000, 2000), (4, 2020, 20), (5, NULL, 1)`, "")
	check := func() {
		c.query("CREATE MATERIALIZED VIEW v AS SELECT * FROM t")
		c.query("FLUSH")
		for condition := range strings.SplitSeq("y = 2020; y = '1999'; y > 0; y = '0000'; y BETWEEN 100 AND 2000; y IN (0, 2020); y = n; "+
			"2026 - y < 10; y % 100 = 20; CAST(y AS integer) = 20; y IN (SELECT n FROM t); y IN (SELECT max(y) FROM t); "+
			"!y = 20; !y = '99'; !y = '0'; !y < 20; !70 <= y; !y IN (20, 99); !y IN ('00', '1999'); !y BETWEEN 70 AND 20; !y = 10 + 10; "+
			"!y = 20.0; !y = 2020.4; !nullif(y, 20) IS NULL; !20 IN (SELECT y FROM t); !y = ANY ('{20}'); !y = (SELECT 20)", "; ") {
			rest, _ := strings.CutPrefix(condition, "!")
			for _, name := range []string{"t", "v"} {
				c.checkAll(strings.TrimSuffix(condition, rest) + "SELECT id FROM " + name + " WHERE " + rest)
			}
		}
		c.checkAll("!EXPLAIN CREATE MATERIALIZED VIEW w AS SELECT id FROM v WHERE y = 20\nSELECT count(*) FROM t HAVING sum(y) > 20")
		if c.query("SELECT id FROM t WHERE y = $1", []byte("20")); len(c.warnings) != 1 {
			t.Errorf("a parameter: %q", c.warnings)
		}
	}
	check()
	c.agrees("SELECT id FROM t WHERE y = $1", "SELECT id FROM t WHERE y = 2020", []byte("2020"))
	if c.query("SELECT concat_ws('-', y, id) FROM t"); !strings.Contains(strings.Join(c.meanings, " "), "0000") {
		t.Errorf("the year 0 as text: %q", c.meanings)
	}
	c.query("SET dialect = 'ksql'")
	c.checkAll("SELECT id FROM t WHERE 2026 - y < 10 OR y = 1999\n!SELECT id FROM t WHERE y IN (20, 99)")
	c.query("SET dialect = 'postgres'")
	c.query("DROP MATERIALIZED VIEW v")
	c.query("DROP TABLE t")
	topic := c.to.Name + "." + c.from.Name + ".t"
	c.query("CREATE TABLE t (id int PRIMARY KEY, y int, n int) WITH (FORMAT = 'DEBEZIUM', KAFKA_TOPIC = '" + topic + "')")
	check()
}

// Goal: MariaDB's YEAR(2) has the same century from a snapshot as from the log, and each read of it warns until the column is a YEAR.
// Method: it is also the key, so another spelling would leave two rows.
func TestDatabaseTypesOfTwoDigitYears(t *testing.T) {
	c := newTypesClient(t, mariadb, `CREATE TABLE t (y year(2) PRIMARY KEY, n int); INSERT INTO t VALUES (20, 1), (1920, 2)`, "")
	c.from.Exec(t, "UPDATE t SET n = n + 1")
	c.query("FLUSH")
	c.checkAll("SELECT count(*), sum(n) FROM t\n!SELECT y FROM t")
	c.from.Exec(t, "ALTER TABLE t MODIFY y year")
	c.query("FLUSH")
	c.checkAll("SELECT y, n FROM t")
}

func (c *typesClient) checkCollation(name string) {
	c.checkAll("SELECT min(id), count(*) FROM chars WHERE id < 128 GROUP BY " + name)
	if !strings.Contains(name, "unicode") {
		c.checkAll("SELECT id FROM chars WHERE id < 128 ORDER BY " + name + ", id")
	}
	pairs := fmt.Sprintf("SELECT a.id * 1000 + b.id FROM chars a JOIN chars b ON a.%s = b.%[1]s WHERE b.id < 128 AND b.id <> 63", name)
	equal := slices.Concat(c.from.Rows(c.t, pairs)...)
	for _, pair := range c.query(pairs) {
		if !slices.Contains(equal, pair[0]) {
			c.t.Errorf("%s tells the characters %s apart", name, pair[0])
		}
	}
}

// Goal: a statement is warned if and only if it compares a column that is declared without its database's type. Method: a list of
// columns with the types of 0.3.0, read directly and through a view; then the remedy.
func TestDatabaseTypesMisdeclared(t *testing.T) {
	c := newTypesClient(t, postgres, `CREATE TYPE size AS ENUM ('s', 'm'); CREATE TABLE t (id int PRIMARY KEY, c char(3), e size, i interval,
		en text COLLATE "en-US-x-icu", b text COLLATE "C", at timestamptz, r real, m money);
		INSERT INTO t VALUES (1, 'NL', 's', '9 minutes', 'a', 'a', '2026-01-01', 0.1, 5); CREATE VIEW v AS SELECT * FROM t`, "")
	c.query("SET dialect = 'ksql'")
	c.checkAll("!CREATE TABLE reals AS SELECT id, b FROM t WHERE r > 0.1")
	topic := c.to.Name + ".public.t"
	c.query("DROP TABLE reals")
	c.query("DROP TABLE t")
	c.query("CREATE TABLE t (id INT PRIMARY KEY, c STRING, e STRING, i STRING, en STRING, b STRING, at TIMESTAMP, r DOUBLE) " +
		"WITH (FORMAT = 'DEBEZIUM', KAFKA_TOPIC = '" + topic + "')")
	c.query("SET dialect = 'postgres'")
	c.query("CREATE MATERIALIZED VIEW v AS SELECT * FROM t")
	c.query("FLUSH")
	const queries = `SELECT c, e, r * 0, extract(year FROM at + interval '9 days') FROM @ WHERE e = 's' AND en = 'a' AND b < 'x'
		SELECT min(en COLLATE "C"), count(i), count(at) FROM @ GROUP BY date_trunc('day', at)
		!SELECT id FROM @ WHERE c = 'NL'
		!SELECT 1 WHERE EXISTS (SELECT 1 FROM @ WHERE lower(c) IN ('nl', 'de'))
		!SELECT id FROM @ ORDER BY e
		!SELECT id FROM @ WHERE i > '30 minutes'
		!SELECT id FROM @ WHERE at > '2026-01-01'
		!SELECT id FROM @ WHERE at IN ('2026-01-01', '2026-01-02')
		!SELECT id FROM @ WHERE r = 0.1`
	for _, name := range []string{"t", "v"} {
		c.checkAll(strings.ReplaceAll(queries+"\n!EXPLAIN CREATE MATERIALIZED VIEW w AS SELECT max(en) FROM @", "@", name))
	}
	c.query("DROP MATERIALIZED VIEW v")
	c.query("DROP TABLE t")
	c.checkAll(strings.NewReplacer("@", "t", "!", "").Replace(queries + "\nSELECT sum(m) FROM t"))
}
