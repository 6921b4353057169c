//go:build integration

package connect

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// Goal: what belongs to no column's type is as in MySQL, or warns: the place of NULL, untyped numbers, and literals. Method: the same
// queries in both, on a table without text and on a view of it.
func TestDatabaseTypesDefaultsOfMySQL(t *testing.T) {
	const (
		choice = "CASE WHEN id = 1 THEN 'a' ELSE 'B' END"
		view   = " VIEW v AS SELECT id, n, f, " + choice + " AS k FROM t"
		top    = "SELECT id, n FROM v ORDER BY n DESC, id LIMIT 2"
	)
	for _, s := range []system{mariadb, mysql} {
		c := newTypesClient(t, s, `CREATE TABLE t (id int PRIMARY KEY, n int, f float); CREATE`+view+`;
			INSERT INTO t VALUES (1, 5, 0.1), (2, NULL, 0.5), (3, 4, NULL); CREATE TABLE e (id enum('s', 'm') PRIMARY KEY, a enum('a', 'B'));
			INSERT INTO e VALUES ('s', 'a'), ('m', 'B')`, "")
		c.checkAll("SELECT id FROM t ORDER BY n, id\nSELECT max(a) FROM e\n!SELECT max(id) FROM e")
		c.agrees("SELECT max(id::text) FROM e", "SELECT 's'")
		c.query("CREATE MATERIALIZED" + view)
		c.query("CREATE MATERIALIZED VIEW top AS " + top)
		c.query("FLUSH")
		c.agrees("SELECT * FROM top", top)
		c.agrees("SELECT id FROM t ORDER BY n NULLS LAST, id", "SELECT id FROM t ORDER BY n IS NULL, n")
		c.agrees("SELECT n, rank() OVER w, rank() OVER (ORDER BY max(n) NULLS LAST) + 1 AS r FROM t GROUP BY n WINDOW w AS (ORDER BY n)",
			"SELECT n, rank() OVER (ORDER BY n), rank() OVER (ORDER BY n IS NULL, n) + 1 FROM t")
		c.agrees("SELECT string_agg(id::text, ',' ORDER BY n) FROM t", "SELECT group_concat(id ORDER BY n) FROM t")
		c.agrees("SELECT id FROM t WHERE f = ANY ($1) OR f = ANY ('{0.1}')", "SELECT id FROM t WHERE f IN (0.1, 0.5)", []byte("{0.1,0.5}"))
		for _, test := range []string{"f = $1", "$1 < f", "f IN ($1, 7)", "f BETWEEN 0 AND $1", "nullif($1, f) IS NULL", "(f, id) = ($1, 1)",
			"$1 IN (SELECT f FROM t)", "CASE f WHEN $1 THEN true END", "f = ANY (SELECT 0.1) OR f = $1", "(f, id) IN (($1, 1), (7, 7))"} {
			quoted := "SELECT id FROM t WHERE " + strings.Replace(test, "$1", "'0.1'", 1)
			c.agrees(quoted, quoted)
			c.agrees("SELECT id FROM t WHERE "+test, quoted, []byte("0.1"))
		}
		for from, k := range map[string]string{"t": choice, "v": "k"} {
			c.checkAll(strings.NewReplacer("@", from, "#", k).Replace(`SELECT id, rank() OVER (ORDER BY n DESC) FROM @
				SELECT n, id FROM @ UNION SELECT n, 7 FROM t ORDER BY n, id
				SELECT id FROM @ WHERE # = 'a' OR # LIKE 'B%' ORDER BY lower(#), id
				SELECT count(*) FROM @ GROUP BY #
				!SELECT id FROM @ WHERE # = 'b'
				!SELECT id FROM @ WHERE # IN ('x', 'a ')
				!SELECT id FROM @ WHERE # LIKE 'A%'
				!SELECT id FROM @ WHERE # < 'b'
				!SELECT id FROM @ WHERE 'a' = 'A'
				!SELECT id FROM @ ORDER BY concat(#, id)
				!SELECT # FROM @ UNION SELECT 'A'
				!SELECT greatest(#, 'c') FROM @`))
			c.agrees(fmt.Sprintf(`SELECT max(%s COLLATE "C") FROM %s`, k, from), "SELECT 'a'")
		}
		c.query("TERMINATE v")
		c.checkAll("SELECT id FROM v ORDER BY n, id\nSELECT id FROM v WHERE k = 'a'\n!SELECT id FROM v WHERE k = 'b'")
	}
}

// Goal: an expression has a note if and only if MariaDB has another result, and its remedy has none. Method: rows that show it.
func TestDatabaseTypesMeaningsInMySQL(t *testing.T) {
	c := newTypesClient(t, mariadb, `CREATE TABLE t (id int PRIMARY KEY, n int, s varchar(9) COLLATE utf8mb4_bin, d date, a datetime(3),
		f double, m decimal(9, 2), c time, l varchar(9) CHARSET latin1); INSERT INTO t (id) VALUES (4); INSERT INTO t VALUES
		(1, 7, 'héllo', '2024-01-31', '2024-01-31 10:00:01.5', 2.5, 2.5, '10:00', 'é'),
		(2, -3, 'abab', '2023-01-01', NULL, 1, -1.25, '23:00', 'a')`, "")
	for e := range strings.SplitSeq(`concat(s, 'x'); concat(id, 'x', coalesce(s, '')); greatest(n, 1); least(id, 2); concat_ws('', a);
		concat_ws('', s, n, d); s || 'a'; n / 2; f / 2; m / 3; round(m / 3, 2); avg(id); round(avg(id), 2); avg(f); n % 2; n + 1; -n;
		stddev(f); variance(f); var_pop(f); stddev_samp(n); log(id); round(f); round(f, 0); round(m, 1); n ^ 2; n & 4; n & -2; n | 1; ~n;
		n << 40; n >> 1; bit_or(n); length(s); length('a'); char_length(s); substring(s, -2); substr(s, 2, 2); substr(s, instr(s, 'b') + 1);
		left(s, n); right(s, 2); lpad(s, n, 'x'); left(s, greatest(coalesce(n, 0), 0)); trim(BOTH 'ba' FROM s); trim(LEADING 'a' FROM s);
		regexp_replace(s, 'l', 'x'); format('1234.5', 1); cast(n AS char); d + 1; d - date '2020-01-01'; date(a + interval '1' day);
		c + interval '2' hour; extract(week FROM d); extract(second FROM a); extract(year FROM d); unix_timestamp(a); from_unixtime(id);
		localtime; CASE WHEN d = '2024-01-31 10:00:00' THEN 1 END; CASE WHEN d = '2024-01-31 00:00:00' THEN 1 END;
		ascii(right(s, 4)); md5(s); md5(l); octet_length(l); regexp_substr(s, 'l'); cast(m AS decimal); cast(m AS decimal(5, 1));
		'a\nb'; 'a\_b'; 1 /* '\n' */; lpad(s, 9, ''); rpad(s, 9, ''); rpad(s, 9, 'x'); lpad(s, 9, nullif('', '')); round(avg(id), 4);
		round(avg(id), 12); round(m / 3, 6); concat_ws('', d + interval '1' day); date(d + interval '1' day);
		CASE WHEN a < d + interval '1' day THEN 1 END;
		id FROM t INTERSECT ALL SELECT id; least(t.id, u.id) FROM t LEFT JOIN t u ON u.id = t.n UNION SELECT 1`, ";") {
		query := "SELECT " + e + " FROM t"
		if why := rowsDiffer(c.from.Rows(t, query), c.query(query)); (why != "") != (c.meanings != nil) {
			t.Errorf("%s: notes %q, difference %q", query, c.meanings, why)
		}
	}
	for _, step := range []struct {
		text  string
		notes int
	}{
		{"SELECT div(n, 2), n::numeric / 2, n::bigint | 1, date_part('week', d), regexp_replace(s, 'l', '', ''), s ~ 'a' FROM t", 0},
		{"SELECT d + interval '1' day FROM t", 1}, {`SELECT E'\n', d::timestamp + interval '1' day, round(m::numeric / 3, 9) FROM t`, 0},
		{"SELECT bit_or(n::bigint) FROM t", 0}, {"SELECT 7 / 2", 0},
		{"CREATE MATERIALIZED VIEW v AS SELECT id, n / 2 AS half FROM t", 1}, {"SELECT * FROM v", 0}, {"SELECT half / 2 FROM v", 1},
	} {
		if c.query(step.text); len(c.meanings) != step.notes {
			t.Errorf("%s: %q", step.text, c.meanings)
		}
	}
}

// Goal: infinite dates and timestamps are as in PostgreSQL, and what cannot be computed from them fails. Method: the same queries in
// both, with each format of a view, and in the binary protocol.
func TestDatabaseTypesInfinite(t *testing.T) {
	const values = "infinity|2024-01-31|-infinity|9000-01-01"
	columns := []typedColumn{{"d", "date", values}, {"l", "timestamp", values}, {"z", "timestamptz", values}}
	for _, more := range []string{"", "value.converter=avro"} {
		c := newTypesClient(t, postgres, typedTable(columns), more)
		utc := c.from.Session(t)
		utc.Rows(t, "SET TIME ZONE 'UTC'")
		check := func(ours, theirs string) {
			got, want := c.ask(ours), expectation{rows: utc.Rows(t, theirs), postgres: true}
			if verdict, why := want.judge(got); verdict != exactAnswer {
				t.Errorf("%s: %s: %s", ours, verdict, why)
			}
		}
		for _, column := range columns {
			for _, query := range slices.Concat(typedSelects, typedViews) {
				check(column.fill(query), column.fill(query))
			}
			c.checkBinaryInfinity(column)
		}
		for i, query := range []string{
			"SELECT d, l, z, count(*) FROM t GROUP BY d, l, z", "SELECT d, l, z, array_agg(d) FROM t GROUP BY d, l, z",
			"SELECT DISTINCT d, l, z FROM t", "SELECT id FROM t WHERE z > now() AND d > current_date",
			"SELECT id, count(*) OVER (ORDER BY l RANGE BETWEEN interval '1 day' PRECEDING AND interval '1 day' FOLLOWING) FROM t",
			"SELECT min(d), max(z) FROM t WHERE d = l AND l <> 'infinity'",
			"SELECT a.id, b.id AS b FROM t a JOIN t b ON b.l BETWEEN a.l + interval '1 day' AND a.l + interval '2 days'",
			`SELECT isfinite(d), 1 + d AS a, z - interval '1 month' AS b, date_trunc('month', l), z::date, d::timestamp(0), to_jsonb(l),
				l AT TIME ZONE 'CET' AS c, l::text, d + time '10:00' AS e, CASE WHEN isfinite(d) THEN d - date '2020-01-01' END AS f FROM t`,
		} {
			check(query, query)
			c.query(fmt.Sprintf("CREATE MATERIALIZED VIEW v%d WITH (FORMAT = '%s') AS %s", i, []string{"JSON", "AVRO", "PROTOBUF"}[i%3], query))
			c.from.Exec(t, "UPDATE t SET id = id + 100 WHERE id % 2 = 0")
			c.query("FLUSH")
			check(fmt.Sprint("SELECT * FROM v", i), query)
		}
		c.checkCopiedInfinity()
		for _, e := range []string{"d - d", "z - now()", "extract(year FROM d)", "age(l)", "to_char(z, 'YYYY')", "l::time", "z::bigint",
			"dateadd(DAYS, 1, d)", "timestampadd(DAYS, 1, z)", "format_timestamp(z, 'yyyy')",
			"unix_timestamp(z)", "unix_date(d)", "format_date(d, 'yyyy')", "date_bin('1 day', l)", "generate_series(l, l, '1 day')"} {
			if r := c.ask("SELECT " + e + " FROM t"); !strings.Contains(fmt.Sprint(r.problems), "infinite") {
				t.Errorf("%s: %+v", e, r)
			}
		}
	}
}

// checkCopiedInfinity has sql-sink copy a view in JSON and one in Protobuf.
func (c *typesClient) checkCopiedInfinity() {
	c.create(c.t, c.sink.with("topics.regex=copy_.*"))
	const rows = "SELECT id, d, l, z FROM "
	for _, format := range []string{"json", "protobuf"} {
		c.to.Exec(c.t, "CREATE TABLE copy_"+format+" (id int PRIMARY KEY, d date, l timestamp, z timestamptz)")
		c.query(fmt.Sprintf("CREATE MATERIALIZED VIEW copy_%s WITH (FORMAT = '%[1]s') AS %st", format, rows))
		var said lazy
		await(c.t, func() bool {
			said.text = rowsDiffer(c.from.Rows(c.t, rows+"t"), c.to.Rows(c.t, rows+"copy_"+format))
			return said.text == ""
		}, "the copy through %s: %v", format, &said)
	}
}

func (c *typesClient) checkBinaryInfinity(column typedColumn) {
	for _, id := range []string{"0", "2"} {
		from := " FROM t WHERE id = " + id
		want := c.from.Rows(c.t, "SELECT "+column.definition+column.fill("_send(@)")+from)[0][0]
		got := c.conn.ExecParams(c.t.Context(), "SELECT "+column.name+from, nil, nil, nil, []int16{1}).Read()
		if len(got.Rows) != 1 || fmt.Sprintf(`\x%x`, got.Rows[0][0]) != want {
			c.t.Fatalf("%s: got %+v, want %s", column.name, got, want)
		}
		back := c.conn.ExecParams(c.t.Context(), "SELECT 1"+from+column.fill(" AND @ = $1"), got.Rows[0], nil, []int16{1}, nil).Read()
		if len(back.Rows) != 1 {
			c.t.Errorf("%s is not found by its binary form: %v", column.name, back.Err)
		}
	}
}
