//go:build integration

package connect

import (
	"testing"
)

const timedRows = `INSERT INTO ticks VALUES
	(1, '2026-01-31 23:59:59.999998', '2026-01-31 23:59:59.999998', '23:59:59.999999'),
	(2, '2026-01-31 23:59:59.999999', '2026-01-31 23:59:59.999999', '00:00:00.000001'),
	(3, '2026-02-01 00:00:00', '2026-02-01 00:00:00', '10:00:00'), (4, '1969-12-31 23:59:59.000001', NULL, NULL)`

// Goal: microseconds get from a database through two views into sql-sink, in keys and in values. Method: compare the copy with its
// origin, before and after a deletion of one of two keys within a millisecond.
func TestCapturedTimes(t *testing.T) {
	for _, format := range []string{"JSON", "AVRO"} {
		s, columns, more := postgres, "a timestamp, b timestamptz, c time", ""
		if format == "AVRO" {
			s, columns, more = mariadb, "a datetime(6), b timestamp(6) NULL, c time(6)", "value.converter=avro"
		}
		p := newViewsPipeline(t, s, "CREATE TABLE ticks (id int PRIMARY KEY, "+columns+");"+timedRows, more)
		p.to.Exec(t, "CREATE TABLE latest ("+columns+", PRIMARY KEY (a))")
		p.run("CREATE MATERIALIZED VIEW every AS SELECT * FROM ticks")
		p.run("CREATE MATERIALIZED VIEW latest WITH (FORMAT = '" + format + "') AS SELECT a, max(b) AS b, max(c) AS c FROM every GROUP BY a")
		p.create(t, p.sink.with("topics.regex=latest"))
		const january = "SELECT id FROM ticks WHERE b BETWEEN '2026-01-01' AND '2026-01-31 23:59:59.999999'"
		for _, id := range []string{"0", "1"} {
			p.from.Exec(t, "DELETE FROM ticks WHERE id = "+id)
			p.awaitEqual(january, january)
			var said lazy
			await(t, func() bool {
				said.text = rowsDiffer(p.from.Rows(t, "SELECT a, b, c FROM ticks"), p.to.Rows(t, "SELECT a, b, c FROM latest"))
				return said.text == ""
			}, "the copy through %s: %v", format, &said)
		}
	}
}

// Goal: with time.precision.mode=connect, a row is found by its own time. Method: compare with PostgreSQL.
func TestCapturedMilliseconds(t *testing.T) {
	p := newViewsPipeline(t, postgres, "CREATE TABLE ticks (id int PRIMARY KEY, a timestamp, b timestamptz, c time);"+timedRows,
		"time.precision.mode=connect")
	for _, condition := range []string{"a = '1969-12-31 23:59:59.000001'", "c = time '23:59:59.999999'", "b = '2026-01-31 23:59:59.999999Z'"} {
		p.awaitEqual("SELECT id FROM ticks WHERE "+condition, "SELECT id FROM ticks WHERE "+condition)
	}
}
